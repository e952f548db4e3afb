import asyncio
from contextlib import ExitStack

from mesh import config
from mesh.control.doctor import PORTS, AskReach, Finding, Reach, SeedReport
from mesh.net.admin import doctor
from mesh.net.admin.doctor import Doctor
from mesh.net.listen import listen
from mesh.net.peers.gossip import Gossip
from tests.net.asynctest import asynctest, until
from tests.net.meeting import meeting


def practice(gossip: Gossip, seeds: str = "") -> Doctor:
    """A doctor for a node, which was given these seeds."""
    mesh = config.load(None, [f"mesh.seeds={seeds}", "mesh.mdns=false"], {})[0].mesh
    return Doctor(mesh, gossip)


@asynctest
async def test_those_who_have_met_find_nothing_wrong(tmp_path):
    async with meeting(tmp_path) as place:
        gossips = await place.three()
        seed = f"127.0.0.1:{gossips[0].metadata.control}"
        _, ours, _ = (practice(gossip, seed) for gossip in gossips)
        with ExitStack() as relays:
            for gossip in gossips:
                relays.enter_context(listen("media", f"127.0.0.1:{gossip.metadata.media}"))
            found = await ours.examine()
    assert found.suspects == found.partial == ()
    assert [(own.port, sorted(own.open)) for own in found.addresses] == [(port, ["a", "c"]) for port in PORTS]
    assert found.seeds == (SeedReport(seed, seed, "open", "a"),)
    for peer, name in zip(found.peers, "ac", strict=True):
        assert (peer.node, peer.status, peer.address) == (name, "alive", "127.0.0.1")
        assert peer.age_ms >= 0 and peer.ports == dict.fromkeys(PORTS, "open")


@asynctest
async def test_a_port_that_is_closed_is_found_from_both_ends(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()  # without a relay, so that nobody listens on their media ports
        ours, _ = practice(a), practice(b)
        found = await ours.examine()
        assert found.partial == ("c",)
        says = "no program listens on its media port: is a node running there, with this port?"
        assert Finding("port", "b at 127.0.0.1", says) in found.suspects
        says = "b finds no program on its media port: is mesh.listen right?"
        assert Finding("advertise", "a", says) in found.suspects


@asynctest
async def test_seeds_that_do_not_do_are_named(tmp_path):
    with listen("here", "127.0.0.1:0") as foreign, listen("here", "127.0.0.1:0") as closed:
        seeds = [f"127.0.0.1:{socket.getsockname()[1]}" for socket in (foreign, closed)]
        closed.close()
        async with meeting(tmp_path) as place:
            a = await place.start("a")
            found = await practice(a, ",".join([*seeds, "nowhere.invalid"])).examine()
    assert [(seed.address, seed.verdict, seed.node) for seed in found.seeds] == [
        (seeds[0], "open", ""),
        (seeds[1], "refused", ""),
        ("", "", ""),
    ]
    assert [suspect.suspect for suspect in found.suspects] == ["seed", "port", "name"]


@asynctest
async def test_a_name_server_that_does_not_answer_is_named_in_time(tmp_path, monkeypatch):
    monkeypatch.setattr(doctor, "resolve", lambda address: asyncio.Event().wait())
    monkeypatch.setattr(doctor, "name_servers", lambda: ["192.0.2.53"])
    monkeypatch.setattr(doctor, "LOOK_UP_S", 0.01)
    async with meeting(tmp_path) as place:
        found = await practice(await place.start("a"), "seed.example").examine()
    says = "this host cannot resolve it: the name server 192.0.2.53 does not answer"
    assert Finding("name", "seed.example", says) in found.suspects


@asynctest
async def test_what_keeps_strangers_out_is_told(tmp_path):
    async with meeting(tmp_path) as place:
        a = await place.start("a", "mesh.name=one")
        b = await place.start("b", "mesh.name=other", seeds=[a])
        await until(lambda: b.security.problems.known)
        found = await practice(b, f"127.0.0.1:{a.metadata.control}").examine()
        (suspect,) = found.suspects
        assert (suspect.suspect, suspect.where) == ("mesh name", f"127.0.0.1:{a.metadata.control}")
        assert suspect.says == "belongs to another mesh (this is mesh one, not other)" == found.seeds[0].trouble


@asynctest
async def test_one_examination_is_made_at_a_time_and_one_peer_is_helped_once_at_a_time(tmp_path, monkeypatch):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()
        probed = []

        async def slowly(addresses):
            probed.append(addresses)
            await until(lambda: len(probed) + sum(it.done() for it in asking) >= len(asking))  # all have arrived
            return {}

        monkeypatch.setattr(doctor, "probe_all", slowly)
        practice(b)
        asking = [asyncio.create_task(a.questions.ask(AskReach(), Reach, [b.id], within_s=60)) for _ in range(10)]
        await asyncio.gather(*asking)
        assert len(probed) == 1
