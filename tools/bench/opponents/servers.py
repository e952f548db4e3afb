"""Servers: runs other streaming servers on loopback, with their defaults, for comparisons."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

from tools.bench.stage import Server, running
from tools.testbed.cluster import wait_until
from tools.testbed.ports import free_ports

NGINX_MODULE = Path("/usr/lib/nginx/modules/ngx_rtmp_module.so")
"""Part of Debian's libnginx-mod-rtmp."""
NGINX = """
load_module {module}; daemon off; worker_processes 1; pid {directory}/pid; error_log {directory}/error.log;
events {{ worker_connections 16384; }}
rtmp {{ server {{ listen 127.0.0.1:{port}; chunk_size 65536; {applications} }} }}
"""
SRS = """
listen 127.0.0.1:{port}; max_connections 800; daemon off; pid {directory}/srs.pid; query_latest_version off;
srs_log_tank file; srs_log_file {directory}/srs.log;
vhost __defaultVhost__ {{ {cluster} }}
"""
MEDIAMTX = """
{{logLevel: error, rtsp: false, webrtc: false, srt: false, rtmpAddress: "127.0.0.1:{port}",
 hlsAddress: "127.0.0.1:{http}", hlsSegmentDuration: 2s, hlsPartDuration: 300ms, paths: {{{paths}}}}}
"""
"""Its segments and parts are as long as those of a node."""


@contextmanager
def nginx(directory: Path, applications: str = "", origin: Server | None = None) -> Iterator[Server]:
    """Run nginx-rtmp during the block, with these applications or `live`, which may pull streams from an `origin`."""
    pull = f"pull {origin.url};" if origin else ""
    applications = applications or f"application live {{ live on; {pull} }}"
    yield from _run(directory, NGINX, "nginx", "-p", str(directory), "-c", applications=applications)


@contextmanager
def srs(directory: Path, program: str, origin: Server | None = None) -> Iterator[Server]:
    """Run SRS during the block; as an edge if it has an `origin`."""
    cluster = f"cluster {{ mode remote; origin {urlsplit(origin.url).netloc}; }}" if origin else ""
    yield from _run(directory, SRS, program, "-c", cluster=cluster)


@contextmanager
def mediamtx(directory: Path, program: str, origin: Server | None = None) -> Iterator[Server]:
    """Run MediaMTX during the block; it may pull streams from an `origin`."""
    paths = f'"~^live/(.+)$": {{source: "{origin.url}/$G1", sourceOnDemand: true}}' if origin else "all_others: "
    yield from _run(directory, MEDIAMTX, program, paths=paths)


def _run(directory: Path, template: str, *command: str, **more: str) -> Iterator[Server]:
    """Run a command with its configuration as the last argument; `more` are further fields of the template."""
    port, http = free_ports(), free_ports()
    config = directory / f"{port}.conf"
    config.write_text(template.format(directory=directory, port=port, http=http, module=NGINX_MODULE, **more))
    with running(*command, str(config)) as process:

        def listens() -> bool:
            assert process.poll() is None, f"{command[0]} has ended: {process.communicate()[0]}"
            with socket.socket() as probe:
                return not probe.connect_ex(("127.0.0.1", port))

        wait_until(listens, f"{command[0]} listens")
        yield Server(f"rtmp://127.0.0.1:{port}/live", process.pid, http)
