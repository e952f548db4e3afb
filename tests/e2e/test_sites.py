"""The commands of docs/sites.md, on two hosts."""

import re
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.e2e.pages import Shell, block, until
from tools.testbed.network import HERE, Network, available
from tools.testbed.player import playing
from tools.testbed.tasks import asynctest

PAGE = "sites.md"


@pytest.mark.skipif(not available(), reason="needs root, and /dev/net/tun")
@asynctest
async def test_two_sites_are_one_mesh_after_the_commands_of_the_page(tmp_path: Path, recording: str) -> None:
    with Network("fra", "ams") as network, ExitStack() as stack:
        sites = ("fra", "ams")
        hosts = "".join(f"{network[name].address} {name}.example.com\n" for name in sites)
        words = {"10.1.0.0/16": f"{network[HERE].address}/32", "10.2.0.0/16": f"{network['ams'].address}/32"}
        words |= {"10.2.0.7": network["ams"].address, "FILE": recording}
        fra, ams = (stack.enter_context(Shell(name, network[name], tmp_path, hosts, words)) for name in sites)
        fra.said(block(PAGE, "tools/meshctl keygen"))
        (tmp_path / "sites.toml").write_text(fra.here(block(PAGE, "[mesh]")))
        for site, command in zip((fra, ams), block(PAGE, "python3 node.py").splitlines(), strict=True):
            site.stay(command)
        for site in fra, ams:
            await until(lambda site=site: site.said("tools/meshctl nodes").count(" alive ") == 2, "both are alive")
        token, publish = block(PAGE, "tools/meshctl token").splitlines()
        urls = fra.said(token)
        assert "?token=" in urls, urls
        fra.stay(publish.replace("TOKEN", re.search(r"token=(\S+)", urls)[1]))
        await until(lambda: " live " in ams.said("tools/meshctl streams"), "the stream is live")
        async with playing(f"http://{network['ams'].address}:8080/live/demo.flv?redirect=0&wait=60") as (player,):
            await player.has(50)
            tree = block(PAGE, "tools/meshctl tree")
            await until(lambda: "└── ams  1 player" in fra.said(tree), "the tree has the player")
        route = fra.said(block(PAGE, "tools/meshctl route"))
        assert f"http://{network['ams'].address}:8080/live/demo.flv" in route, route
