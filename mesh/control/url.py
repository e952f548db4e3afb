"""The URLs at which clients reach nodes and streams."""

import ipaddress
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple
from urllib.parse import quote, urlencode

from msgspec import structs

from mesh.config import Address
from mesh.formats import FORMATS
from mesh.gossip.member import Member
from mesh.gossip.tables import Tables


@lru_cache(1024)
def is_loopback(host: str) -> bool:
    """Whether a host name or address is only valid on this machine."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def for_others(addresses: Sequence[str]) -> Sequence[str]:
    """Those of a node's addresses at which other machines can reach it; loopback only if it has no other."""
    return [host for host in addresses if not is_loopback(host)] or addresses


@lru_cache(1024)
def is_ip(host: str) -> bool:
    """Whether a host is an IP address, and not a name."""
    try:
        return bool(ipaddress.ip_address(host))
    except ValueError:
        return False


class ClientPath(NamedTuple):
    """How a client has reached this node, from which follows which addresses of other nodes it can reach."""

    host: str = ""
    """The name or address of this machine that the client has used; "" if it belongs to a proxy."""
    secure: bool = False
    """Whether the client uses TLS, with this node or with a proxy in front of it."""
    direct: bool = True
    """Whether the client has connected to this node's own address, without a proxy or a mapped port."""
    private: bool = True
    """Whether the client has a private address."""

    def passed_on(self) -> "ClientPath":
        """The way for a URL that this client gives to others, which are probably on other machines."""
        return self._replace(host="") if is_loopback(self.host) else self


def node_url(member: Member, scheme: str, tables: Tables, way: ClientPath) -> str:
    """The URL of a node for this client; `scheme` is ws or the name of a port, and becomes its TLS form if needed."""
    metadata, name = member.metadata, "http" if scheme == "ws" else scheme
    if name == "http" and (front := metadata.public or (metadata.https if way.secure else "")):
        return front.replace("http", scheme, 1)
    if way.secure and metadata.https and (port := metadata.port(f"{name}s")):
        return f"{name}s://{metadata.https.split('/')[2].partition(':')[0]}:{port}"
    return f"{scheme}://{Address(_host(member, tables, way), metadata.port(name))}"


def redirect_target(member: Member, way: ClientPath) -> Member:
    """A node as a redirect addresses it: a worker by its own HTTP port, if that is open to this client.

    At the shared port, the client could reach a worker that is full or lacks the stream, and would have to stay there.
    """
    metadata = member.metadata
    if metadata.own_http and (metadata.worker_ports or way.private):
        return replace(member, metadata=structs.replace(metadata, http=metadata.own_http))
    return member


def reaches(member: Member, tables: Tables, way: ClientPath) -> bool:
    """Whether this client can probably connect to another node at its `node_url` for HTTP."""
    metadata, me = member.metadata, tables.members[tables.me].metadata
    if member.is_beside(tables.members[tables.me]):
        return False
    if metadata.public:
        return metadata.public != me.public and (metadata.public.startswith("https:") or not way.secure)
    if not way.direct:
        return False
    if way.secure:
        return metadata.https not in ("", me.https)
    host = _host(member, tables, way)
    return way.private or not is_ip(host) or ipaddress.ip_address(host).is_global


def reached(tables: Tables, way: ClientPath) -> frozenset[str] | None:
    """The ids of the nodes on other hosts to which this client can probably connect; None if it can to all."""
    me = tables.members[tables.me]
    others = [it for it in tables.members.values() if it.id != me.id and it.status.living and not it.is_beside(me)]
    found = [it.id for it in others if reaches(it, tables, way)]
    return None if len(found) == len(others) else frozenset(found)


def reaches_workers(tables: Tables, way: ClientPath) -> bool:
    """Whether this client can probably connect to the own ports of this host's workers, which have no TLS."""
    return not way.secure and reaches(tables.members[tables.me], tables, way)


def _host(member: Member, tables: Tables, way: ClientPath) -> str:
    """The host of a node: the client's own choice for nodes of this machine, or else where this node reaches it."""
    ours = member.id == tables.me or is_loopback(member.address)
    first = next(iter(member.metadata.addresses), "127.0.0.1")
    return (way.host if ours else member.address if is_ip(first) else first) or first


def stream_url(
    member: Member, stream: str, proto: str, tables: Tables, way: ClientPath, query: Sequence[tuple[str, str]] = ()
) -> str:
    """The URL of a stream at a node for this client, in the format with this name."""
    form = FORMATS[proto]
    question = f"?{urlencode(query)}" if query else ""
    return f"{node_url(member, form.scheme, tables, way)}/{quote(stream)}{form.suffix}{question}"
