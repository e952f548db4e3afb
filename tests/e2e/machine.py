"""A temporary copy of this machine with systemd as process 1. Needs root, and Debian's systemd-container."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil

from tools.testbed.cluster import ROOT, wait_until
from tools.testbed.network import Host

BOOT = """
mount -t tmpfs tmpfs "$PWD"; cd "$PWD"; mkdir upper work root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
mount -t tmpfs tmpfs /run
rm -rf root/.dockerenv root/etc/systemd/system/* root/{etc,opt,var/lib,var/lib/private}/mediamesh
mkdir root/checkout; git -C "$0" ls-files | tar -c -C "$0" -T - | tar -x -C root/checkout
for group; do mkdir "$group"; echo $$ > "$group/cgroup.procs"; done
exec systemd-nspawn --quiet --directory=root --machine=a --register=no --keep-unit --link-journal=no \
    --resolv-conf=off --console=passive --boot systemd.unit=basic.target
"""
"""All changes stay in memory, and the services of this machine are not started in the copy."""


class Machine:
    """The running copy, which has the files of this checkout in `/checkout`."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self.root = Path(f"/proc/{pid}/root")

    def run(self, command: str, online: bool = False) -> str:
        """Run a command as root, which must succeed, and return its output. If `online`, it uses the real network."""
        enter = ["nsenter", f"--target={self._pid}", "--mount", "--pid", "--uts", *([] if online else ["--net"])]
        environ = {key: value for key, value in os.environ.items() if online and not key.startswith("PYTHON")}
        environ |= {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "HOME": "/root"}
        done = subprocess.run([*enter, "bash", "-ec", command], env=environ, capture_output=True, text=True)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout


@contextmanager
def booted(directory: Path, host: Host) -> Iterator[Machine]:
    """Boot a copy in the network of `host`, with a control group of its own; pytest shows its journal on failure."""
    mounts = [it for it in psutil.disk_partitions(all=True) if it.fstype == "cgroup2" or "name=systemd" in it.opts]
    groups = [f"{it.mountpoint}/mediamesh-test-{os.getpid()}" for it in mounts]
    with host.entered():
        nspawn = psutil.Popen(["unshare", "--mount", "bash", "-ec", BOOT, ROOT, *groups], cwd=directory)

    def started() -> list[Machine]:
        assert nspawn.poll() is None, "systemd-nspawn has ended"
        machines = [Machine(child.pid) for child in nspawn.children()]
        return [it for it in machines if all(os.path.exists(it.root / f) for f in ("checkout", "run/systemd/private"))]

    try:
        (machine,) = wait_until(started, "systemd runs")
        try:
            yield machine
        finally:
            print(machine.run("journalctl --lines=100"))
    finally:
        nspawn.terminate()
        nspawn.wait()
        for group in groups:
            for folder, _, _ in os.walk(group, topdown=False):
                os.rmdir(folder)
