"""A node works on conda-forge's newest Python, with the newest packages. micromamba and pip need their indexes."""

import subprocess
from pathlib import Path
from shutil import copytree, ignore_patterns, which

import pytest

from tools.testbed.cluster import ROOT, Cluster, wait_until
from tools.testbed.ports import free_ports
from tools.testbed.programs import TEST_SOURCE

pytestmark = [pytest.mark.soak, pytest.mark.skipif(not which("micromamba"), reason="needs micromamba")]


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """The command of a node, installed from a copy of this checkout."""
    prefix = tmp_path_factory.mktemp("python") / "conda"
    source = copytree(ROOT, prefix.with_name("source"), ignore=ignore_patterns(".*"))
    subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", "python", "pip"], check=True)
    subprocess.run([prefix / "bin/python", "-m", "pip", "install", "--quiet", source], check=True)
    return [str(prefix / "bin/mediamesh")]


@pytest.mark.parametrize("workers", ["1", "2"])
def test_a_stream_is_relayed_and_plays_in_every_format(
    cluster: Cluster, tmp_path: Path, program: list[str], workers: str
) -> None:
    ports = {"http__listen": f"127.0.0.1:{free_ports(3)}", "mesh__listen": f"127.0.0.1:{free_ports(6)}"}
    secret = tmp_path / "secret"
    secret.write_text("a secret of this mesh")
    secret.chmod(0o600)
    a = cluster.create("a", node__workers=workers, mesh__secret_file=str(secret), **ports)
    b = cluster.create("b", mesh__secret_file=str(secret))
    a.program = b.program = program
    cluster.start("a", "b")
    with subprocess.Popen([*TEST_SOURCE, "-f", "flv", f"{a.rtmp}/live/x"]) as publisher:
        try:
            wait_until(lambda: b.stream("live/x"), "the stream is live")
            urls = [f"{b.http}/live/x.{suffix}?redirect=0" for suffix in ("flv", "mp4", "ts", "m3u8", "jpg")]
            for url in f"{b.rtmp}/live/x", *urls:
                frames = 1 if ".jpg" in url else 50
                decoder = ["ffmpeg", "-v", "error", "-i", url, "-an", "-frames:v", str(frames), "-f", "framecrc", "-"]
                assert subprocess.check_output(decoder, text=True, timeout=120).count("\n0,") == frames, url
        finally:
            publisher.kill()
