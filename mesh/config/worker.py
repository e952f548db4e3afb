"""Worker: one of several nodes that run on one host, one for each core, and share its ports for clients."""

import json
from dataclasses import asdict, dataclass, field
from typing import Self

from msgspec import convert

from mesh.config.rule import Address

OWN = "own"
"""The name of the socket for a worker's own HTTP port."""


@dataclass(frozen=True, slots=True)
class Inboxes:
    """The file descriptors through which the workers of a host send media to each other."""

    memory: int
    """The shared memory."""
    readers: tuple[int, ...]
    """For each worker, the end of its pipe from which it reads."""
    writers: tuple[int, ...]
    """For each worker, the end of its pipe to which the others write."""


@dataclass(frozen=True, slots=True)
class Worker:
    """What the process that starts the workers of a host tells one of them."""

    host: str
    """A random id that all workers of the host have: 16 hexadecimal digits."""
    name: str
    """The name of the host; this worker is called NAME.NUMBER."""
    number: int
    """Its number, from 1 on."""
    data_dir: str
    """The directory of the host, in which each worker has one of its own."""
    http: tuple[int, ...]
    """For each worker, the HTTP port that only it listens on, for other nodes and for its metrics."""
    control: tuple[int, ...]
    """For each worker, the first of its three ports for other nodes."""
    shared: dict[str, str]
    """The addresses on which all workers listen for clients, by the names in `mesh.config.port`."""
    token: str
    """The admin token for `meshctl` on the same machine, which is valid for all workers."""
    inboxes: Inboxes
    sockets: dict[str, int] = field(default_factory=dict)
    """The file descriptors of its sockets, which do not listen yet: by the sections of `shared`, and `OWN`."""

    def dump(self) -> str:
        """The worker as text, for the environment of its process."""
        return json.dumps(asdict(self))

    @classmethod
    def parse(cls, text: str) -> Self:
        """The worker that `dump` has written."""
        return convert(json.loads(text), cls)

    @property
    def descriptors(self) -> tuple[int, ...]:
        """The file descriptors that its process inherits."""
        return *self.sockets.values(), self.inboxes.memory, *self.inboxes.readers, *self.inboxes.writers

    @property
    def own_http(self) -> int:
        """The HTTP port that only this worker listens on."""
        return self.http[self.number - 1]

    @property
    def own_address(self) -> str:
        """The address of that port."""
        return str(Address(Address.parse(self.shared["http"]).host, self.own_http))
