import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.config import Config, changes, load
from mesh.config.source import RULES
from mesh.errors import ConfigError

TEXTS = [
    ("node.name", "a.b", "a.b"),
    ("node.name", "7", "7"),
    ("node.name", "", ""),
    ("mesh.seeds", "", ()),
    ("mesh.seeds", "[]", ()),
    ("mesh.seeds", "10.0.0.1", ("10.0.0.1",)),
    ("mesh.seeds", "10.0.0.1, b:7400,", ("10.0.0.1", "b:7400")),
    ("mesh.seeds", '["10.0.0.1", "b:7400"]', ("10.0.0.1", "b:7400")),
    ("mesh.seeds", "[::1]:7400,[::2]:7400", ("[::1]:7400", "[::2]:7400")),
    ("mesh.mdns", "false", False),
    ("mesh.mdns", "true", True),
    ("cache.seconds", "2.5", 2.5),
    ("cache.seconds", "20", 20.0),
    ("cache.bytes", "1MiB", 1 << 20),
]
BAD_TEXTS = {
    "cache.seconds=": 'cache.seconds is "", expected seconds from 0.1 to 86400',
    "cache.seconds=ten": 'cache.seconds is "ten", expected seconds from 0.1 to 86400',
    "cache.seconds=-1": "cache.seconds is -1, expected seconds from 0.1 to 86400",
    "cache.seconds=true": "cache.seconds is true, expected seconds from 0.1 to 86400",
    "cache.seconds=1\nx=2": r'cache.seconds is "1\nx=2", expected seconds from 0.1 to 86400',
    "mesh.mdns=yes": 'mesh.mdns is "yes", expected true or false',
    "mesh.mdns=1": "mesh.mdns is 1, expected true or false",
    "mesh.seeds=a b": 'mesh.seeds is ["a b"], expected a list of hosts like ["10.0.0.1", "b.example:7400"]',
    "mesh.seeds=[1]": 'mesh.seeds is [1], expected a list of hosts like ["10.0.0.1", "b.example:7400"]',
    'cache.bytes="1MiB"': r'cache.bytes is "\"1MiB\"", expected a size of 64KiB or more, like "32MiB"',
    "http.listen=web": 'http.listen is "web", expected an address like ":8080", "10.0.0.1:8080" or "[::1]:8080"',
    "cache.byte=1MiB": "there is no key cache.byte, did you mean cache.bytes?",
    "cach.bytes=1MiB": "there is no key cach.bytes, did you mean cache.bytes?",
    "cache.colour=1": "there is no key cache.colour, expected one of cache.seconds, cache.bytes, cache.total",
    "redis.url=http://:secret@h": 'redis.url is invalid, expected a URL like "redis://user:password@host:6379/0", '
    '"rediss://host" or "unix:///path?db=0"',
}
BAD_FILES = {
    "[cache]\nbytes = 7": 'cache.bytes is 7, expected a size of 64KiB or more, like "32MiB"',
    "[cache]\nseconds = '7'": 'cache.seconds is "7", expected seconds from 0.1 to 86400',
    "[cache]\nseconds = nan": "cache.seconds is NaN, expected seconds from 0.1 to 86400",
    "[cache]\nseconds = 2020-01-01": 'cache.seconds is "2020-01-01", expected seconds from 0.1 to 86400',
    "[cache.bytes]\nx = 7": 'cache.bytes is {"x": 7}, expected a size of 64KiB or more, like "32MiB"',
    "[mesh]\nseeds = 'a'": 'mesh.seeds is "a", expected a list of hosts like ["10.0.0.1", "b.example:7400"]',
    "[node]\nnmae = 'a'": "there is no key node.nmae, did you mean node.name?",
    "[nodes]\nname = 'a'": "there is no section nodes, did you mean node?",
    "cache = 1": "there is no section cache, did you mean cache?",
    "[cache]\nbytes": "not TOML: Expected '=' after a key in a key/value pair (at end of document)",
    "[cache]\nseconds = 1\nseconds = 2": "not TOML: Cannot overwrite a value (at end of document)",
}


def value(config, key):
    section, _, name = key.partition(".")
    return getattr(getattr(config, section), name)


def variable(key):
    return f"MESH_{key.replace('.', '_').upper()}"


@pytest.fixture
def file(tmp_path):
    path = tmp_path / "node.toml"

    def write(text):
        path.write_bytes(text.encode() if isinstance(text, str) else text)
        return str(path)

    return write


def test_the_keys_that_differ_between_two_configurations_are_named():
    old, new = (load(None, [f"log.level={level}", "cache.seconds=7"], {})[0] for level in ("info", "debug"))
    assert changes(old, new) == ["log.level"] and not changes(old, old)
    assert changes(Config(), new) == ["cache.seconds", "log.level"]


def test_without_any_source_all_values_are_defaults():
    config, warnings = load(None, [], {"PATH": "/bin", "MESHCTL_URL": "http://h"})
    assert config == Config()
    assert not config.given
    assert not warnings


def test_later_sources_override_earlier_ones(file):
    path = file("[node]\nname = 'file'\nzone = 'file'\ndata_dir = 'file'")
    config, _ = load(
        path, ["node.name=first", "node.name=override"], {"MESH_NODE_NAME": "env", "MESH_NODE_ZONE": "env"}
    )
    assert (config.node.name, config.node.zone, config.node.data_dir) == ("override", "env", "file")
    assert config.given == {"node.name", "node.zone", "node.data_dir"}


@pytest.mark.parametrize(("key", "text", "result"), TEXTS)
def test_the_type_of_a_key_says_how_text_is_read(key, text, result):
    by_override, _ = load(None, [f"{key}={text}"], {})
    by_environment, _ = load(None, [], {variable(key): text})
    assert value(by_override, key) == value(by_environment, key) == result


@pytest.mark.parametrize("override", BAD_TEXTS)
def test_an_error_names_the_override_the_key_and_what_was_expected(override):
    with pytest.raises(ConfigError) as caught:
        load(None, [override], {})
    assert str(caught.value) == f"-s {override.partition('=')[0]}: {BAD_TEXTS[override]}"


@pytest.mark.parametrize("override", [override for override in BAD_TEXTS if not override.startswith("cach.")])
def test_an_error_names_the_variable_of_the_environment(override):
    key, _, text = override.partition("=")
    with pytest.raises(ConfigError) as caught:
        load(None, [], {variable(key): text})
    assert str(caught.value) == f"{variable(key)}: {BAD_TEXTS[override]}"


@pytest.mark.parametrize("text", BAD_FILES)
def test_an_error_names_the_file(file, text):
    path = file(text)
    with pytest.raises(ConfigError) as caught:
        load(path, [], {})
    assert str(caught.value) == f"{path}: {BAD_FILES[text]}"


def test_a_wrong_key_of_the_file_is_an_error_even_if_it_is_overridden(file):
    with pytest.raises(ConfigError, match=r"node.toml: cache.seconds is -1"):
        load(file("[cache]\nseconds = -1"), ["cache.seconds=5"], {})


def test_a_file_that_cannot_be_read_is_an_error(tmp_path, file):
    with pytest.raises(ConfigError, match=r"missing.toml: no such file or directory$"):
        load(str(tmp_path / "missing.toml"), [], {})
    with pytest.raises(ConfigError, match=r": is a directory$"):
        load(str(tmp_path), [], {})
    with pytest.raises(ConfigError, match=r"node.toml: not TOML: .* can't decode byte 0xff"):
        load(file(b"\xff"), [], {})
    with pytest.raises(ConfigError, match=r"node.toml: not TOML: "):
        load(file("a = " + "[" * 100_000), [], {})


def test_for_an_unknown_section_the_error_lists_only_the_sections():
    with pytest.raises(ConfigError, match=r"no key zzz.colour, expected one of the sections node, rtmp, [^.]*$"):
        load(None, ["zzz.colour=1"], {})


def test_an_override_without_a_value_is_an_error():
    with pytest.raises(ConfigError, match=r"^-s cache.seconds: expected -s section.key=value$"):
        load(None, ["cache.seconds"], {})


def test_unknown_mesh_variables_cause_only_a_warning():
    names = [
        "MESH_",
        "MESH_CACHE",
        "MESH_HTTP_PORT",
        "MESH_HTTP_PORT_8080_TCP_ADDR",
        "MESH_HTTP_SERVICE_HOST",
        "MESH_PORT",
    ]
    names += ["MESH_NODE_SERVICE_PORT_WEB", "MESH_SERVICE_HOST"]
    names.sort()  # of services that are called mesh-http and mesh-node, too
    config, warnings = load(None, [], dict.fromkeys(names, "tcp://10.0.0.1"))
    assert config == Config()
    assert warnings == [f"{name} in the environment is ignored, because there is no such section" for name in names]


@pytest.mark.parametrize("overrides", [["egress.pass_min_ms=400"], ["egress.pass_max_ms=20", "egress.pass_min_ms=30"]])
def test_the_shortest_pass_cannot_exceed_the_longest(overrides):
    with pytest.raises(
        ConfigError, match=r"^-s egress.pass_min_ms: egress.pass_min_ms is [34]00?, expected no more than"
    ):
        load(None, overrides, {})


@given(st.sampled_from(sorted(RULES)), st.text(max_size=30))
def test_any_text_for_any_key_is_read_or_a_one_line_error(key, text):
    try:
        load(None, [f"{key}={text}"], {})
    except ConfigError as error:
        assert str(error).startswith(f"-s {key}: {key} ")
        assert len(str(error).splitlines()) == 1


@pytest.mark.parametrize(
    ("overrides", "said"),
    [
        (["tls.cert=a.pem"], "-s tls.cert: tls.cert is set, expected tls.key too"),
        (["tls.key=a.pem"], "-s tls.key: tls.key is set, expected tls.cert too"),
        (
            ["auth.play=token"],
            "-s auth.play: auth.play requires tokens, which need a mesh secret: make one with",
        ),
        (['stream.patterns={"a/*" = {publish = "token"}}'], "-s stream.patterns: stream.patterns requires tokens"),
    ],
)
def test_an_error_names_the_missing_key_that_another_one_needs(overrides, said):
    with pytest.raises(ConfigError, match="^" + re.escape(said)):
        load(None, overrides, {})


@pytest.mark.parametrize(
    "override",
    ["auth.admin=swordfish", 'auth.keys={"live/x" = "sword"}', "auth.keys=sword", 'auth.keys={"*" = "sword&fish"}'],
)
def test_an_error_does_not_show_a_secret(override):
    with pytest.raises(ConfigError, match="is invalid, expected") as error:
        load(None, [override], {})
    assert "sword" not in str(error.value)
