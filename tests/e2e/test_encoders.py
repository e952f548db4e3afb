"""The ways from encoders to several nodes that docs/encoders.md describes."""

import shlex
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from shutil import which

import pytest

from tests.e2e.pages import Shell, block
from tests.e2e.shape import KEY, aligned, url
from tools.testbed.cluster import Cluster, Node, eventually, wait_until
from tools.testbed.flv import VIDEO
from tools.testbed.network import HERE, Network, available
from tools.testbed.player import playing
from tools.testbed.programs import program
from tools.testbed.tasks import asynctest


@asynctest
async def test_when_a_node_dies_the_other_output_of_ffmpeg_continues_at_the_next_frame(
    cluster: Cluster, recording: str
) -> None:
    a, b = cluster.start("a", "b", stream__standby="true")
    command = block("encoders.md", "ffmpeg -re -i FILE -map 0")
    for node in a, b:
        command = command.replace(f"rtmp://{node.name}/live/demo", f"{node.rtmp}/{KEY}")
    async with program(*shlex.split(command.replace("FILE", recording))):
        await eventually(lambda: (a.stream(KEY) or {}).get("standby"), "one node leads, and the other one stands by")
        leader, other = (a, b) if a.json(f"/api/v1/streams/{KEY}")["leader"] == "a" else (b, a)
        await aligned(other)
        async with playing(url(other)) as (player,):
            await player.has(50)
            leader.kill()
            await player.has(len(player.frames) + 75)
            pictures = [tag.timestamp for tag in player.frames if tag.kind == VIDEO]
            assert {after - before for before, after in pairwise(pictures)} == {40}, "25 a second, and none is missing"


@pytest.mark.skipif(not available(), reason="needs root, and /dev/net/tun")
@asynctest
async def test_ffmpeg_in_a_loop_continues_at_the_next_address_of_the_name(tmp_path: Path, recording: str) -> None:
    with Network("a", "b") as network, Cluster(tmp_path, network) as cluster:
        nodes = [cluster.create(name, rtmp__listen=f"{network[name].address}:1935") for name in "ab"]
        cluster.start("a", "b")
        hosts = "".join(f"{node.address} live.example.com\n" for node in nodes)
        with Shell("c", network[HERE], tmp_path, hosts, {"FILE": recording}) as encoder:
            encoder.stay(block("encoders.md", "while"))
            await eventually(lambda: all(node.stream("live/demo") for node in nodes), "the stream is live")
            leader, other = sorted(nodes, key=lambda node: node.name != node.stream("live/demo")["leader"])
            async with playing(f"{other.http}/live/demo.flv?redirect=0") as (player,):
                await player.has(50)
                leader.kill()
                await eventually(
                    lambda: (other.stream("live/demo") or {}).get("leader") == other.name, "the other one leads"
                )
                await player.has(len(player.frames) + 50)


@pytest.mark.soak
@pytest.mark.skipif(not available() or not which("keepalived"), reason="needs root, and Debian's keepalived")
def test_the_virtual_address_moves_when_its_node_dies(tmp_path: Path) -> None:
    with Network("a", "b") as network, Cluster(tmp_path, network) as cluster, ExitStack() as stack:
        nodes = cluster.start("a", "b", http__listen=":8080")
        shells = {it: stack.enter_context(Shell(it.name, network[it.name], tmp_path, "", {})) for it in nodes}
        shells[nodes[0]].said(f"ip link add lan type veth peer name lan netns {nodes[1].pid}")  # VRRP needs Ethernet
        (tmp_path / "conf").write_text(Path("configs/keepalived.conf").read_text().replace("eth0", "lan"))
        for number, shell in enumerate(shells.values(), 1):
            shell.said(f"ip address add 10.7.0.{number}/24 dev lan; ip link set lan up")
            shell.stay(f"keepalived -nP -f {tmp_path}/conf -p {tmp_path}/{number}.pid -r {tmp_path}/{number}.vrrp")

        def holders() -> list[Node]:
            return [node for node, shell in shells.items() if "10.7.0.200" in shell.said("ip address")]

        (first,) = wait_until(holders, "a node has the address")
        first.kill()
        wait_until(lambda: holders() == [node for node in nodes if node is not first], "the other one has it")
