"""The runtime folder, in which each node leaves its admin token for `meshctl` on the same machine."""

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

NAME = "mediamesh"
SHARED = Path("/run") / NAME
"""The folder for nodes of root and for services; systemd creates it (`RuntimeDirectory=mediamesh`)."""
USERS = Path("/run/user")
"""The runtime folders of users, by their ids."""
LISTENING = "0A"
"""The state of a listening socket in /proc/net/tcp."""
MAX_TOKEN = 1024


def own_folder(environ: Mapping[str, str], is_root: bool) -> Path:
    """The folder for the token of this user's nodes. Raises `RuntimeError` if the user has no home directory."""
    if service := environ.get("RUNTIME_DIRECTORY", "").partition(":")[0]:
        return Path(service)
    if is_root:
        return SHARED
    if runtime := environ.get("XDG_RUNTIME_DIR"):
        return Path(runtime) / NAME
    return Path(environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state") / NAME / "run"


def ports(environ: Mapping[str, str], is_root: bool) -> list[int]:
    """The HTTP ports for which services or this user's nodes have left a token, the lowest first."""
    names = {path.name for folder in (SHARED, own_folder(environ, is_root)) for path in folder.glob("*")}
    return sorted(int(name) for name in names if name.isdecimal())


def leave(token: str, path: Path) -> None:
    """Write a token to a file that only its owner can read. Raises `OSError`."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700 if path.parent != SHARED else 0o755)
    new = path.with_suffix(".new")
    new.unlink(missing_ok=True)
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
        file.write(token)
    new.replace(path)


def find(port: int, environ: Mapping[str, str], is_root: bool) -> Path | None:
    """The token file of the node at this HTTP port: the newest one, because a killed node leaves its file behind.

    The folder of another user counts only if that user listens at the port.
    """
    found = []
    for folder in SHARED, own_folder(environ, is_root), *(USERS / user / NAME for user in _listeners(port)):
        with suppress(OSError):  # there is none, or this user may not see it
            found.append(((folder / f"{port}").lstat().st_mtime, folder / f"{port}"))
    return max(found)[1] if found else None


def read(path: Path) -> str:
    """The token in a file. Raises `OSError`, also for a link by which a user tries to make root read another file."""
    with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
        if path.is_relative_to(USERS) and path.relative_to(USERS).parts[0] != f"{os.fstat(file.fileno()).st_uid}":
            raise PermissionError(f"{path} belongs to another user than its folder")
        return (file.read(MAX_TOKEN) or b"").decode(errors="replace")


def _listeners(port: int) -> set[str]:
    """The ids of the users that listen at a TCP port."""
    rows = [line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()]
    return {row[7] for row in rows if row[1].endswith(f":{port:04X}") and row[3] == LISTENING}
