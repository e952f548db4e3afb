"""The runtime folder, in which each node leaves its admin token for `meshctl` on the same machine."""

import os
from collections.abc import Mapping
from pathlib import Path

NAME = "mediamesh"
SHARED = Path("/run") / NAME
"""The folder for nodes of root and for services; systemd creates it (`RuntimeDirectory=mediamesh`)."""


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
    """The token file of the node at this HTTP port: the newest one, because a killed node leaves its file behind."""
    folders = {SHARED, own_folder(environ, is_root), *Path("/run/user").glob(f"*/{NAME}")}
    found = [(path.stat().st_mtime, path) for folder in folders if _readable(path := folder / f"{port}")]
    return max(found)[1] if found else None


def _readable(path: Path) -> bool:
    """Whether the file exists and this user may see it."""
    try:
        return path.is_file()
    except OSError:
        return False
