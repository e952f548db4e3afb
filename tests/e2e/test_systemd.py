"""The installation steps of the pages, and configs/mediamesh.service under a real systemd. pip needs its index."""

import re
from collections.abc import Iterator
from pathlib import Path
from shutil import copy, which

import pytest

from tests.e2e.lan import Lan
from tests.e2e.machine import Machine, booted
from tests.e2e.pages import block
from tools.testbed.certificate import certify
from tools.testbed.cluster import ROOT, wait_until
from tools.testbed.network import available

CONFIG = "/etc/mediamesh/mediamesh.toml"
UNDER_SYSTEMD = rf"""
sed -i '/secret_file/d; s|/etc/letsencrypt/live/a.example.com|/etc/mediamesh|' {CONFIG}
echo MESH_SECRET=$(meshctl keygen /root/secret && cat /root/secret) > /etc/mediamesh/environment
chmod 600 /etc/mediamesh/environment
groupadd -rf ssl-cert
install -g ssl-cert -m 640 /root/cert.pem /etc/mediamesh/fullchain.pem
install -g ssl-cert -m 640 /root/key.pem /etc/mediamesh/privkey.pem
sed -i '/^\[Service]/a SupplementaryGroups=ssl-cert' /etc/systemd/system/mediamesh.service
echo 10.7.0.1 a.example.com >> /etc/hosts
"""
"""What a user does after reading "Under systemd" in docs/production.md."""
CURL = "curl -fsSL --cacert /root/cert.pem https://a.example.com"

pytestmark = [
    pytest.mark.soak,
    pytest.mark.skipif(not available() or not which("systemd-nspawn"), reason="needs root, and systemd-container"),
]


@pytest.fixture
def lan(tmp_path: Path) -> Iterator[Lan]:
    with Lan(tmp_path) as lan:
        yield lan


@pytest.fixture
def machine(tmp_path: Path, lan: Lan) -> Iterator[Machine]:
    with booted(tmp_path, lan.host("a", "10.7.0.1/24")) as machine:
        yield machine


def install(machine: Machine, workers: int) -> None:
    """Follow the unit and the page, and delete the checkout. The stop timeout is made shorter than a drain."""
    steps = re.findall(r"^#   (.*)", (ROOT / "configs/mediamesh.service").read_text(), re.MULTILINE)
    machine.run(" && ".join(["cd /checkout", *steps, "rm -r /checkout"]), online=True)
    certify(machine.root / "root", "a.example.com")
    settings = f"[node]\nname = 'a'\nworkers = {workers}\n[cache]\nseconds = 120\n"
    (machine.root / CONFIG[1:]).write_text(block("production.md", "[mesh]") + settings)
    machine.run(f"{UNDER_SYSTEMD}sed -i /^TimeoutStopSec/s/=.*/=2/ /etc/systemd/system/mediamesh.service")
    machine.run("systemctl daemon-reload; systemctl restart mediamesh")


def publish(machine: Machine) -> None:
    """Publish over RTMPS with a token. The stream has only one keyframe, so that draining a player takes seconds."""
    url = re.search(r"rtmps://\S+token=\S+", machine.run("meshctl token publish live/demo"))[0]
    machine.run("ffmpeg -f lavfi -i testsrc2=size=160x120 -t 120 -c:v libx264 -preset ultrafast -g 9999 /root/f.flv")
    machine.run(f"systemd-run ffmpeg -re -i /root/f.flv -c copy -f flv '{url}'")


@pytest.mark.parametrize("workers", [1, 2])
def test_the_service_restarts_serves_reloads_and_drains(
    machine: Machine, lan: Lan, tmp_path: Path, workers: int
) -> None:
    run = machine.run
    install(machine, workers)
    run(f"{CURL}/readyz")  # systemctl has waited for this
    run("kill -9 $(systemctl show -P MainPID mediamesh)")
    wait_until(lambda: {"NRestarts=1", "SubState=running"} <= {*run("systemctl show mediamesh").split()}, "it is back")
    run("kill -STOP $(systemctl show -P MainPID mediamesh)")
    wait_until(lambda: {"NRestarts=2", "SubState=running"} <= {*run("systemctl show mediamesh").split()}, "it is back")

    lan.host("b", "10.7.0.2/24")
    other = lan.start("b", mesh__secret_file=copy(machine.root / "root/secret", tmp_path))
    wait_until(lambda: run("meshctl nodes").count(" alive ") == 2, "the nodes meet by multicast DNS")
    other.stop()

    publish(machine)
    run("ffmpeg -analyzeduration 1 -i https://a.example.com/live/demo.flv?wait=60 -t 1 -c copy -f null -")
    assert "mjpeg" in run(f"{CURL}/live/demo.jpg | ffprobe -show_streams -")

    run(f"echo '[log' >> {CONFIG}; ! systemctl reload mediamesh")
    run(f"""sed -i '$c [log]\\nformat = "json"' {CONFIG}; systemctl reload mediamesh""")
    wait_until(lambda: run("journalctl").count("log.format changed") == workers, "all workers have reloaded")

    run(f"systemd-run {CURL}/live/demo.flv -No /root/played")
    wait_until((machine.root / "root/played").exists, "a player is connected")
    assert run("systemctl stop mediamesh; systemctl show -P Result mediamesh") == "success\n"
    wait_until(lambda: run("journalctl").count('all clients have left"') == workers, "all workers have drained")
    assert "Traceback" not in run("journalctl")


def test_make_and_pipx_install_the_commands(machine: Machine) -> None:
    machine.run("cd /checkout; make install; python3 node.py --version", online=True)
    machine.run("cd /checkout; " + block("production.md", "tools/meshctl keygen").splitlines()[0])
    machine.run("cd /checkout; .venv/bin/pip install pipx; .venv/bin/pipx install .; rm -r /checkout", online=True)
    machine.run("cd ~/.local/bin; ./mediamesh --version; ./meshctl --version")
