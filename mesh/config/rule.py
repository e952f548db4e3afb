"""Rules: the values that a key accepts (addresses, sizes, durations), and how each is parsed.

The type of each field is `Annotated` with its rule, so the dataclasses in `section.py` are the only list of keys.
"""

import ipaddress
import re
from collections.abc import Callable, Mapping
from functools import partial
from typing import Annotated, Any, NamedTuple, Self
from urllib.parse import parse_qsl, urlsplit

from msgspec import Meta, convert

MESH_PORT = 7400
"""The default port for other nodes, also of seeds without a port."""

MAX_WORKERS = 64

RATES = {"b/s": 1, "kb/s": 10**3, "Mb/s": 10**6, "Gb/s": 10**9}
UNITS = {"": 1, "B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "kB": 10**3, "MB": 10**6, "GB": 10**9}

REDIS_OPTIONS = {"db", "ssl_ca_certs", "ssl_certfile", "ssl_keyfile", "ssl_check_hostname", "ssl_cert_reqs"}
"""Query parameters of a Redis URL that the redis package supports."""

SECRET = r"[!-~]{8,200}"
NODE_URL = r"https?://[0-9A-Za-z._:\[\]-]{1,255}(/[0-9A-Za-z._~-]{1,63}){0,4}"
"""The URL of a node's HTTP, with the path under which a proxy may show it."""
WORD = r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}"


class Address(NamedTuple):
    """A host and a port. The host "" stands for every address of this machine."""

    host: str
    port: int

    @classmethod
    def parse(cls, text: str, port: int | None = None) -> Self:
        """Parse "host:port", "[v6]:port" or, if a default `port` is given, a host alone. Raises `ValueError`."""
        match = re.fullmatch(r"(?:\[([^][]*:[^][]*)\]|([^:\[\]]*))(?::([0-9]{1,5}))?", text)
        v6, host, digits = match.groups() if match else (text, None, None)
        number = port if digits is None else int(digits)
        if number is None or number > 65535:
            raise ValueError(f"{text!r} is not an address")
        return cls(_host(v6 or host or ""), number)

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Rule(NamedTuple):
    """The values that a key accepts."""

    toml: type
    """The type in TOML: str, int (or a string), list (of strings), bool, float (or an integer) or dict (a table)."""
    expected: str
    """A description of these values, which completes "cache.bytes is 7, expected ..."."""
    read: Callable[[Any], Any] = lambda value: value
    """Converts the TOML value, or each (key, value) of a table. Raises `ValueError` for a wrong one."""
    secret: bool = False
    """Whether the value may contain a password, so that error messages must not quote it."""


def _host(text: str) -> str:
    if ":" in text or re.fullmatch("[0-9.]+", text):
        return str(ipaddress.ip_address(text))
    if not re.fullmatch(r"([A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?(\.|$))*", text):
        raise ValueError(f"{text!r} is not a host")
    return text


def _names(names: list[str]) -> tuple[str, ...]:
    return tuple(_host(name).lower() for name in names)


def _listen(max_port: int = 65535) -> Callable[[str], str]:
    def read(text: str) -> str:
        address = f":{text}" if text.isdecimal() else text
        if Address.parse(address).port > max_port:
            raise ValueError
        return address

    return read


def _seeds(seeds: list[str]) -> tuple[str, ...]:
    for seed in seeds:
        if not Address.parse(seed, MESH_PORT).host:
            raise ValueError
    return tuple(seeds)


def _networks(networks: list[str]) -> tuple[str, ...]:
    return tuple([str(ipaddress.ip_network(network)) for network in networks])


def _public_url(text: str) -> str:
    return matches(f"({NODE_URL})?")(_url(text).removesuffix("/"))


def _url(text: str) -> str:
    parts = urlsplit(text)
    if text and not (parts.scheme in ("http", "https") and parts.hostname and parts.port != 0):
        raise ValueError
    return text


def key_source(text: str) -> str:
    """A path, or a URL whose answer no other host can change. Raises `ValueError` for any other URL."""
    if "://" in matches(r"[^\0]*")(text):
        host = urlsplit(_url(text)).hostname or ""
        if not (text.startswith("https://") or host == "localhost" or ipaddress.ip_address(host).is_loopback):
            raise ValueError
    return text


def _stream_key(entry: tuple[str, Any]) -> tuple[str, str]:
    pattern, key = entry
    if not re.fullmatch(SECRET, key) or {*key} & {*"#%&"}:  # these have a meaning in the query of a URL
        raise ValueError
    return pattern, key


def _size(text: str) -> int:
    match = re.fullmatch(r"([0-9]{1,15}) ?([A-Za-z]*)", text)
    if not match or match[2] not in UNITS or (size := int(match[1]) * UNITS[match[2]]) < 1 << 16:
        raise ValueError
    return size


def read_rate(text: str) -> int:
    match = re.fullmatch(r"([0-9]{1,12}(?:\.[0-9]{1,3})?) ?([kMG]?b/s)", text)
    if not match and text:
        raise ValueError
    return round(float(match[1]) * RATES[match[2]]) if match else 0


def matches(pattern: str) -> Callable[[Any], str]:
    """Reads a text that matches this regular expression as a whole."""
    return partial(convert, type=Annotated[str, Meta(pattern=rf"\A(?:{pattern})\Z")])


def _redis(url: str) -> str:
    parts = urlsplit(url)
    options = dict(parse_qsl(parts.query, keep_blank_values=True, strict_parsing=bool(parts.query)))
    if parts.scheme == "unix":
        place = parts.path != ""
    else:
        server = parts.scheme in ("redis", "rediss") and parts.hostname and parts.port != 0
        place = bool(server and re.fullmatch("/?[0-9]{0,5}", parts.path))
    if url and (not place or options.keys() - REDIS_OPTIONS or not re.fullmatch("[0-9]{1,5}", options.get("db", "0"))):
        raise ValueError
    return url


def one_of(*words: str) -> Rule:
    """A rule that accepts one of these words."""
    return Rule(str, f"{', '.join(words[:-1])} or {words[-1]}", matches("|".join(words)))


def between(low: float, high: float, kind: type = float) -> Callable[[Any], Any]:
    """Reads a number from `low` to `high`; only a whole one if `kind` is `int`."""
    return partial(convert, type=Annotated[kind, Meta(ge=low, le=high)])


def _workers(number: int | str) -> int:
    return 0 if number == "auto" else between(1, MAX_WORKERS, int)(number)


def _count(number: float) -> int:
    if not 0 <= number <= 1_000_000 or number != int(number):
        raise ValueError
    return int(number)


Switch = Annotated[bool, Rule(bool, "true or false")]
Seconds = Annotated[float, Rule(float, "seconds from 0 to 86400", between(0, 86_400))]
Pause = Annotated[float, Rule(float, "seconds from 0.1 to 86400", between(0.1, 86_400))]
PartLength = Annotated[float, Rule(float, "seconds from 0.1 to 1", between(0.1, 1))]
SegmentLength = Annotated[float, Rule(float, "seconds from 1 to 10", between(1, 10))]
TargetLength = Annotated[float, Rule(float, "seconds from 10 to 60", between(10, 60))]
Millis = Annotated[float, Rule(float, "milliseconds from 0 to 10000", between(0, 10_000))]
Count = Annotated[int, Rule(float, "a whole number from 0 to 1000000", _count)]
Size = Annotated[int, Rule(str, 'a size of 64KiB or more, like "32MiB"', _size)]
Rate = Annotated[int, Rule(str, 'bits in a second like "1Gb/s" or "2.5 Gb/s", or ""', read_rate)]
Word = Annotated[str, Rule(str, "a word of up to 63 letters, digits and . _ -", matches(WORD))]
Label = Annotated[str, Rule(str, 'a word of up to 63 letters, digits and . _ -, or ""', matches(f"({WORD})?"))]
Path = Annotated[str, Rule(str, "a path", matches(r"[^\0]*"))]
Host = Annotated[str, Rule(str, "a host name or an address without port", _host)]
Workers = Annotated[int, Rule(int, f'a number from 1 to {MAX_WORKERS}, or "auto"', _workers)]
LogLevel = Annotated[str, one_of("debug", "info", "warning", "error")]
LogFormat = Annotated[str, one_of("text", "json")]
Listen = Annotated[str, Rule(str, 'an address like ":8080", "10.0.0.1:8080" or "[::1]:8080"', _listen())]
Networks = Annotated[tuple[str, ...], Rule(list, 'a list of networks like ["10.1.0.0/16", "fd00::7"]', _networks)]
Names = Annotated[tuple[str, ...], Rule(list, 'a list of host names like ["live.example.com"]', _names)]
PublicUrl = Annotated[str, Rule(str, 'a URL like "https://a.example.com/video", or ""', _public_url)]
HookUrl = Annotated[str, Rule(str, 'an URL like "http://127.0.0.1:8085/hook", or ""', _url, secret=True)]
KeySource = Annotated[str, Rule(str, "a path, an https URL, or an http URL of loopback", key_source, secret=True)]
HookForm = Annotated[str, one_of("srs", "mediamtx", "nginx")]
HookFail = Annotated[str, one_of("closed", "open")]
AdminToken = Annotated[
    str, Rule(str, '16 to 200 ASCII characters without spaces, or ""', matches("([!-~]{16,200})?"), secret=True)
]
StreamKeys = Annotated[
    Mapping[str, str],
    Rule(dict, "8 to 200 ASCII characters without spaces and # % & for each pattern", _stream_key, secret=True),
]
MeshListen = Annotated[
    str, Rule(str, 'an address like ":7400", with a port up to 65533, as the next two are used too', _listen(65533))
]
RedisUrl = Annotated[
    str,
    Rule(str, 'a URL like "redis://user:password@host:6379/0", "rediss://host" or "unix:///path?db=0"', _redis, True),
]
Seeds = Annotated[tuple[str, ...], Rule(list, 'a list of hosts like ["10.0.0.1", "b.example:7400"]', _seeds)]
