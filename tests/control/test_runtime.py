import os
import socket
import time
from pathlib import Path

import pytest

from mesh.control import runtime


@pytest.mark.parametrize(
    ("environ", "is_root", "folder"),
    [
        ({"RUNTIME_DIRECTORY": "/run/mediamesh:/run/x", "XDG_RUNTIME_DIR": "/run/user/7"}, False, "/run/mediamesh"),
        ({"XDG_RUNTIME_DIR": "/run/user/7"}, True, "/run/mediamesh"),
        ({"XDG_RUNTIME_DIR": "/run/user/7"}, False, "/run/user/7/mediamesh"),
        ({"XDG_STATE_HOME": "/home/x/state"}, False, "/home/x/state/mediamesh/run"),
    ],
)
def test_each_user_has_a_folder(environ: dict[str, str], is_root: bool, folder: str) -> None:
    assert runtime.own_folder(environ, is_root) == Path(folder)


def test_the_newest_token_for_a_port_is_found_and_only_its_owner_can_read_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runtime, "SHARED", tmp_path / "run")
    environ = {"XDG_RUNTIME_DIR": str(tmp_path / "user")}
    assert runtime.find(1, environ, False) is None
    old, new = tmp_path / "run" / "1", tmp_path / "user" / "mediamesh" / "1"
    runtime.leave("old", old)
    os.utime(old, (time.time() - 60,) * 2)
    runtime.leave("newer", new)
    runtime.leave("new", new)
    assert runtime.find(1, environ, False) == new and new.read_text() == "new"
    assert new.stat().st_mode & 0o777 == 0o600 and new.parent.stat().st_mode & 0o777 == 0o700
    assert runtime.find(2, environ, False) is None


def test_only_the_user_that_listens_is_asked_for_a_token_and_no_link_is_followed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(runtime, "USERS", tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        right, planted = (tmp_path / f"{os.geteuid() + it}" / "mediamesh" / f"{port}" for it in (0, 1))
        for path in right, planted:
            runtime.leave(str(path), path)
        assert runtime.find(port, {}, True) == right and runtime.read(right) == str(right)
    right.unlink()
    right.symlink_to(planted)
    for path in right, planted:  # the second is not its user's, as if a link to a folder had led to it
        with pytest.raises(OSError, match=str(port)):
            runtime.read(path)
