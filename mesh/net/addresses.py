"""IP addresses: finds those of this host, and tells which hosts can be trusted without a secret."""

import asyncio
import ipaddress
import logging
import os
import socket
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from pathlib import Path
from urllib.parse import urlsplit

import psutil

from mesh.config import Address, Config
from mesh.control.url import is_loopback

logger = logging.getLogger("mesh.discovery")

VIRTUAL = ("docker", "br-", "veth", "virbr", "cni", "podman", "lxc", "flannel", "cali")
"""Name prefixes of the interfaces for containers and virtual machines, which other hosts cannot reach."""
LOOPBACK = "lo"
LOOPBACKS = "127.0.0.0/8", "::1/128"
TUNNELS = [ipaddress.ip_network(network) for network in ("2001::/32", "2002::/16")]
"""Teredo and 6to4: any host on the internet can have such an address, even if Python does not count it as global."""
_last: list[str] = []
"""The addresses of this host at the last check."""

IP = ipaddress.IPv4Address | ipaddress.IPv6Address
Network = ipaddress.IPv4Network | ipaddress.IPv6Network


def usable() -> list[str]:
    """The addresses of this host, best first: private, global, link-local, loopback; in each group, IPv4 first.

    Addresses that are only valid with a scope, like fe80::1%eth0, are left out.
    """
    return [host for host in _hosts() if "%" not in host]


def on_the_lan() -> list[str]:
    """The addresses at which neighbours on the network reach this host; those with a scope only if it has no others."""
    found = [host for host in _hosts() if not is_loopback(host)]
    return [host for host in found if "%" not in host] or found


def outward(interface: str) -> bool:
    """Whether an interface of this name leads to other hosts."""
    return interface != LOOPBACK and not interface.startswith(VIRTUAL)


@lru_cache(256)
def trusted(host: str) -> bool:
    """Whether a host is trusted without a secret, because its address is loopback or private."""
    ip = parse_ip(host)
    return ip is not None and not ip.is_global and not within(host, TUNNELS)


def within(host: str, networks: Iterable[Network]) -> bool:
    """Whether this is an address in one of these networks."""
    ip = parse_ip(host)
    return ip is not None and any(ip in network for network in networks)


def private_to(networks: Sequence[str], in_container: bool) -> Callable[[str], bool]:
    """Return a function that says whether a client's address counts as private.

    Loopback and these networks do. So do all `trusted` addresses, unless this node is `in_container`: Docker's proxy
    and Kubernetes replace the address of every client by a private one.
    """
    if in_container:
        logger.info("in a container, only loopback and auth.private count as private: others may stand for any client")
    own = [ipaddress.ip_network(network) for network in (*LOOPBACKS, *networks)]
    return lambda host: within(host, own) or (not in_container and trusted(host))


def lan_of(host: str) -> str:
    """The usual network around an address of a LAN, like "192.168.1.0/24"; "" for any other host."""
    ip = parse_ip(host)
    if ip is None or ip.is_loopback or not trusted(host):
        return ""
    return str(ipaddress.ip_network((ip, 24 if ip.version == 4 else 64), strict=False))


def own_names(config: Config) -> frozenset[str]:
    """The host names that clients may use for this node, in lower case."""
    host = socket.gethostname().lower()
    public = urlsplit(config.node.public_url).hostname or ""
    names = {"localhost", host, host.partition(".")[0], f"{host.partition('.')[0]}.local", public}
    return frozenset({*names, config.node.name.lower(), config.mesh.advertise.lower(), *config.http.names} - {""})


def in_container() -> bool:
    """Whether this process runs in a container."""
    return "KUBERNETES_SERVICE_HOST" in os.environ or any(map(os.path.exists, ("/.dockerenv", "/run/.containerenv")))


def parse_ip(host: str) -> IP | None:
    """An address, without its scope; IPv4 inside IPv6 (::ffff:1.2.3.4) becomes IPv4. None if this is no address."""
    try:
        ip = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return None
    return (ip.ipv4_mapped or ip) if isinstance(ip, ipaddress.IPv6Address) else ip


@lru_cache(4096)
def canonical(host: str) -> str:
    """The address that `parse_ip` returns, as text; anything else is returned unchanged."""
    return str(parse_ip(host) or host)


@lru_cache(4096)
def subscriber(address: str) -> str:
    """What identifies one internet connection: a whole IPv4 address, or the /64 network of an IPv6 address."""
    ip = parse_ip(address)
    if ip is None or ip.version == 4 or ip.is_loopback:
        return canonical(address)
    return str(ipaddress.ip_network((int(ip), 64), strict=False))


def _hosts() -> list[str]:
    try:
        stats = psutil.net_if_stats()
        found = {
            address.address
            for name, addresses in psutil.net_if_addrs().items()
            if (outward(name) or name == LOOPBACK) and name in stats and stats[name].isup
            for address in addresses
            if address.family in (socket.AF_INET, socket.AF_INET6)
        }
    except OSError:  # no free file descriptor: use the last result
        return [*_last]
    _last[:] = sorted(found, key=_rank)
    return [*_last]


def _rank(host: str) -> tuple[int, int, int]:
    ip = ipaddress.ip_address(canonical(host))
    order = (not ip.is_global, ip.is_global, ip.is_link_local, ip.is_loopback)
    return max(rank for rank, fits in enumerate(order) if fits), ip.version, int(ip)


async def resolve(address: Address) -> list[Address]:
    """Look up a host name, and return its addresses, or none if that fails. An IP address is returned as it is."""
    try:
        found = await asyncio.get_running_loop().getaddrinfo(*address, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError) as error:
        logger.debug("cannot resolve %s: %s", address, error)
        return []
    return list(dict.fromkeys([Address(str(host), address.port) for *_, (host, *_) in found]))


def name_servers(path: Path = Path("/etc/resolv.conf")) -> list[str]:
    """The name servers that this host asks."""
    try:
        lines = [line.split() for line in path.read_text(errors="replace").splitlines()]
    except OSError:
        return []
    return [words[1] for words in lines if words[:1] == ["nameserver"] and len(words) > 1]
