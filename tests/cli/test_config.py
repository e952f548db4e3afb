import json


def test_a_valid_file_is_confirmed(run, tmp_path):
    path = tmp_path / "node.toml"
    path.write_text("[node]\nname = 'a'\nzone = 'fra'")
    assert run("config", "check", str(path)).output == f"{path} is valid; it sets node.name, node.zone\n"
    assert json.loads(run("config", "check", str(path), "-o", "json").output)["keys"] == ["node.name", "node.zone"]


def test_an_invalid_file_is_one_line_and_exit_code_1(run, tmp_path):
    path = tmp_path / "node.toml"
    path.write_text("[node]\ndrain_s = -1")
    result = run("config", "check", str(path))
    assert result.exit_code == 1
    assert result.output == f"Error: {path}: node.drain_s is -1, expected seconds from 0 to 86400\n"


def test_an_unreadable_secret_is_an_error(run, tmp_path):
    path = tmp_path / "node.toml"
    path.write_text("[mesh]\nsecret_file = '/nowhere/secret'")
    assert (
        run("config", "check", str(path)).output
        == "Error: mesh.secret_file: /nowhere/secret: no such file or directory\n"
    )


def test_the_secret_for_tokens_may_be_in_the_environment(run, tmp_path, monkeypatch):
    path = tmp_path / "node.toml"
    path.write_text("[auth]\npublish = 'token'")
    assert run("config", "check", str(path)).exit_code == 1
    monkeypatch.setenv("MESH_SECRET", "a secret that is long enough")
    assert run("config", "check", str(path)).exit_code == 0
