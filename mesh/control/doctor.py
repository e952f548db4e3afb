"""Doctor: finds out why nodes do not connect, from what this node observes and what its peers report."""

from collections.abc import Iterator, Sequence
from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta

from mesh.control.reply import DEPRECATED, Reply
from mesh.gossip.member import Status
from mesh.wire import Message

PORTS: Final = ("control", "gossip", "media")


class PortState(StrEnum):
    """The result of a TCP connection to an address."""

    OPEN = "open"
    REFUSED = "refused"
    """The host answers, but no program listens on the port."""
    SILENT = "silent"
    """The host does not answer, or there is no route to it."""


class AskReach(Message, tag=66, frozen=True):
    """Ask a peer to which addresses of this node it can connect."""


class Reach(Message, tag=67, frozen=True):
    """The answer to `AskReach`: each address and its `PortState`."""

    rows: Annotated[tuple[tuple[str, str], ...], Meta(max_length=4096)]


class AdvertisedAddress(Reply, frozen=True):
    """One address that this node advertises, and the peers that can and cannot connect to it."""

    address: str
    port: str
    """One of `PORTS`."""
    open: tuple[str, ...]
    refused: tuple[str, ...]
    silent: tuple[str, ...]


class SeedReport(Reply, frozen=True, omit_defaults=False):
    """One configured seed, at one of the addresses that its name resolves to."""

    seed: str
    address: str = ""
    """Empty if the name cannot be resolved."""
    verdict: str = ""
    node: str = ""
    """The name of the node at this address, if this node has connected to it."""
    trouble: str = ""
    """What is wrong with it: the end of a sentence that begins with the address, or why there is none."""


class PeerReport(Reply, frozen=True):
    """Another node, and the link to it."""

    node: str
    status: Status
    address: str
    """The host at which this node reaches it, or else the one from which it has connected."""
    age_ms: int | None
    """Time since its last message; None if it has left or is dead."""
    rtt_ms: float | None
    loss: float | None
    ports: dict[str, str]
    """The result of a connection to each of its `PORTS`."""
    trouble: str = ""


class ConnectionProblem(Reply, frozen=True):
    """An address that has failed to connect to this node, or the other way round."""

    address: str
    suspect: str
    trouble: str
    times: int


class Finding(Reply, frozen=True):
    """One probable cause, and where to look."""

    suspect: str
    where: str
    says: str


class Examination(Reply, frozen=True):
    """What a node has found out about its connections."""

    node: str
    mesh: str
    secret: bool
    mdns: bool
    advertise: str
    protocol_version: int
    """The version of the protocol between nodes."""
    protocol: Annotated[int, DEPRECATED]
    addresses: tuple[AdvertisedAddress, ...]
    seeds: tuple[SeedReport, ...]
    peers: tuple[PeerReport, ...]
    troubles: tuple[ConnectionProblem, ...]
    suspects: tuple[Finding, ...]
    partial: tuple[str, ...] = ()
    """Peers that did not answer in time."""


def diagnose(found: Examination) -> tuple[Finding, ...]:
    """The probable causes, the most serious first."""
    troubles = [Finding(it.suspect, it.address, it.trouble) for it in found.troubles]
    suspects = [*_discovery(found), *troubles, *_seeds(found), *_peers(found.peers), *_addresses(found)]
    return tuple(dict.fromkeys(suspects))


def _discovery(found: Examination) -> Iterator[Finding]:
    if any(peer.age_ms is not None for peer in found.peers):
        return
    if not found.seeds and not found.mdns:
        yield Finding("discovery", found.node, "it has no seeds, and mesh.mdns is off: set mesh.seeds to another node")
    elif not found.seeds:
        yield Finding("discovery", found.node, "multicast DNS has found no node: set mesh.seeds to another node")


def _seeds(found: Examination) -> Iterator[Finding]:
    own = " or ".join(row.address for row in found.addresses if row.port == "control")
    for seed in found.seeds:
        if not seed.address:
            yield Finding("name", seed.seed, f"this host cannot resolve it{seed.trouble and f': {seed.trouble}'}")
        elif not seed.node and not seed.trouble:
            yield from _closed(seed.verdict, seed.address, "control")
            if seed.verdict == PortState.OPEN:
                says = f"accepts connections but does not answer: can the node there connect to this one at {own}?"
                yield Finding("seed", seed.address, says)


def _peers(peers: Sequence[PeerReport]) -> Iterator[Finding]:
    for peer in peers:
        where = f"{peer.node} at {peer.address}"
        for port, verdict in peer.ports.items():
            yield from _closed(verdict, where, port)
        if peer.status == Status.UNREACHABLE and {*peer.ports.values()} == {PortState.OPEN}:
            yield Finding(
                "advertise", where, "its ports are open, but it sends nothing: is another program listening there?"
            )


def _closed(verdict: str, where: str, port: str) -> Iterator[Finding]:
    if verdict == PortState.REFUSED:
        yield Finding("port", where, f"no program listens on its {port} port: is a node running there, with this port?")
    elif verdict == PortState.SILENT:
        yield Finding("firewall", where, f"its {port} port does not answer: it is blocked, or there is no such host")


def _addresses(found: Examination) -> Iterator[Finding]:
    """An unreachable address is only a problem for peers that cannot reach any other one either."""
    key = "mesh.advertise" if found.advertise else "mesh.listen"
    for port in PORTS:
        rows = [row for row in found.addresses if row.port == port]
        reached = {node for row in rows for node in row.open}
        for node in sorted({node for row in rows for node in (*row.refused, *row.silent)} - reached):
            silent = any(node in row.silent for row in rows)
            if silent and found.advertise:
                says = f"{node} gets no answer from its {port} port at {found.advertise}: is {key} right?"
                yield Finding("advertise", found.node, says)
            elif silent:
                yield Finding("firewall", found.node, f"{node} gets no answer from its {port} port at any address")
            else:
                yield Finding("advertise", found.node, f"{node} finds no program on its {port} port: is {key} right?")
