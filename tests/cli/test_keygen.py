import json
import stat

from mesh.config import load, read_secrets


def test_each_secret_is_new_and_printed_alone(run):
    first, second = (run("keygen").stdout for _ in range(2))
    assert len(first.split()) == 1 and len(first) > 40
    assert first != second
    assert len(json.loads(run("keygen", "-o", "json").stdout)["secret"]) > 40


def test_only_the_owner_can_read_the_file_and_a_node_accepts_it(run, tmp_path):
    path = tmp_path / "secret"
    result = run("keygen", str(path))
    assert (result.exit_code, result.stdout) == (0, "")
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    config, _ = load(None, [f"mesh.secret_file={path}"], {})
    assert read_secrets(config) == (path.read_text().strip(),)


def test_an_existing_file_is_not_overwritten(run, tmp_path):
    path = tmp_path / "secret"
    path.write_text("old")
    result = run("keygen", str(path))
    assert result.exit_code == 1
    assert result.output == f"Error: {path} exists already, and nodes may be using it\n"
    assert path.read_text() == "old"


def test_a_file_that_cannot_be_written_is_one_line(run, tmp_path):
    (tmp_path / "file").touch()
    result = run("keygen", str(tmp_path / "file" / "secret"))
    assert result.exit_code == 1
    assert result.output == f"Error: {tmp_path}/file/secret: not a directory\n"


def test_a_missing_folder_is_created(run, tmp_path):
    path = tmp_path / "etc" / "mediamesh" / "secret"
    assert run("keygen", str(path)).exit_code == 0
    assert path.read_text()
