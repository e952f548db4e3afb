"""Reads settings from a TOML file, the environment and -s overrides; later sources override earlier ones.

In the environment only MESH_<known section>_<key> counts. There and in overrides, the type of the key decides how its
text is read: strings are taken literally, lists are TOML or a,b,c, and all other values are TOML.
"""

import difflib
import json
import re
import tomllib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass
from operator import attrgetter
from typing import Any, NamedTuple, get_type_hints

from mesh.config import secret
from mesh.config.rule import Rule
from mesh.config.section import Config
from mesh.errors import ConfigError

SECTIONS: dict[str, type] = {
    section.name: type(section.default) for section in fields(Config) if is_dataclass(section.default)
}
RULES: dict[str, Rule] = {
    f"{section}.{name}": hint.__metadata__[0]
    for section, cls in SECTIONS.items()
    for name, hint in get_type_hints(cls, include_extras=True).items()
}
TYPES = {str: (str,), int: (int, str), list: (list,), bool: (bool,), float: (float, int), dict: (dict,)}

FOREIGN = re.compile(r"_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_(TCP|UDP)(_\w+)?)?)$")
"""Variables that Kubernetes sets for services, like MESH_HTTP_PORT for a service called mesh-http."""


class Setting(NamedTuple):
    """One key that was set in some source."""

    key: str
    value: Any
    """The value as TOML has it, not validated yet."""
    source: str


def load(path: str | None, overrides: Sequence[str], environ: Mapping[str, str]) -> tuple[Config, list[str]]:
    """The configuration, and warnings for the operator. Raises `ConfigError`."""
    warnings: list[str] = []
    settings = [*_of_file(path), *_of_environment(environ, warnings), *_of_overrides(overrides)]
    values = {setting.key: _checked(setting) for setting in settings}
    sections = {
        section: cls(**{name.name: values[key] for name in fields(cls) if (key := f"{section}.{name.name}") in values})
        for section, cls in SECTIONS.items()
    }
    config = Config(**sections, given=frozenset(values), secrets=_secrets(environ))
    if config.secrets and config.mesh.secret_file:
        raise ConfigError(f"{secret.VARIABLE}: mesh.secret_file is set too, expected only one of them")
    least, most = config.egress.pass_min_ms, config.egress.pass_max_ms
    if least > most:
        source = next(setting.source for setting in reversed(settings) if setting.key.startswith("egress.pass_"))
        raise ConfigError(f"{source}: egress.pass_min_ms is {least:g}, expected no more than pass_max_ms, {most:g}")
    _check_access(config, {setting.key: setting.source for setting in settings})
    return config, warnings


def changes(old: Config, new: Config) -> list[str]:
    """The keys that have different values in the two configurations."""
    return [key for key in RULES if attrgetter(key)(old) != attrgetter(key)(new)]


def _check_access(config: Config, sources: Mapping[str, str]) -> None:
    """Raise `ConfigError` if a key needs another one that is not set; `sources` has the source of each set key."""
    for key, other in (("cert", "key"), ("key", "cert")):
        if getattr(config.tls, key) and not getattr(config.tls, other):
            raise ConfigError(f"{sources[f'tls.{key}']}: tls.{key} is set, expected tls.{other} too")
    rules = {"auth.publish": config.auth.publish, "auth.play": config.auth.play}
    if any("token" in (named.get("publish"), named.get("play")) for named in config.stream.patterns.values()):
        rules["stream.patterns"] = "token"
    needing = next((key for key, rule in rules.items() if rule == "token"), "")
    if needing and not (config.secrets or config.mesh.secret_file):
        raise ConfigError(
            f"{sources[needing]}: {needing} requires tokens, which need a mesh secret: make one with "
            "`meshctl keygen FILE`, and set mesh.secret_file on every node"
        )


def _secrets(environ: Mapping[str, str]) -> tuple[str, ...]:
    """The secrets in MESH_SECRET. Set but empty, it is an error, or the mesh would be open by mistake."""
    text = environ.get(secret.VARIABLE)
    return () if text is None else secret.parse_secrets(text, secret.VARIABLE)


def _of_file(path: str | None) -> Iterator[Setting]:
    if path is None:
        return
    try:
        with open(path, "rb") as file:
            document = tomllib.load(file)
    except OSError as error:
        raise ConfigError(f"{path}: {(error.strerror or str(error)).lower()}") from None
    except (ValueError, RecursionError) as error:
        raise ConfigError(f"{path}: not TOML: {error}") from None
    for section, table in document.items():
        if section not in SECTIONS or not isinstance(table, dict):
            raise ConfigError(f"{path}: there is no section {section}, {_suggest(section, SECTIONS)}")
        for name, value in table.items():
            yield Setting(f"{section}.{name}", value, path)


def _of_environment(environ: Mapping[str, str], warnings: list[str]) -> Iterator[Setting]:
    for variable in sorted(environ):
        prefix, _, rest = variable.partition("_")
        section, _, name = rest.lower().partition("_")
        if prefix != "MESH" or variable == secret.VARIABLE:
            continue
        if section in SECTIONS and name and not FOREIGN.search(variable):
            yield Setting(key := f"{section}.{name}", _of_text(key, environ[variable]), variable)
        else:
            warnings.append(f"{variable} in the environment is ignored, because there is no such section")


def _of_overrides(overrides: Sequence[str]) -> Iterator[Setting]:
    for override in overrides:
        key, equals, text = override.partition("=")
        if not equals:
            raise ConfigError(f"-s {override}: expected -s section.key=value")
        yield Setting(key, _of_text(key, text), f"-s {key}")


def _of_text(key: str, text: str) -> Any:
    """The value that this text has for this key; the text itself if it is not valid TOML."""
    kind = RULES[key].toml if key in RULES else str
    if kind is str:
        return text
    try:
        document = tomllib.loads(f"value = {text}")
    except (tomllib.TOMLDecodeError, RecursionError):
        document = {}
    value = document["value"] if len(document) == 1 else text
    if kind is list and not isinstance(value, list):
        return [item.strip() for item in text.split(",") if item.strip()]
    return value


def _checked(setting: Setting) -> Any:
    key, value, source = setting
    rule = RULES.get(key)
    if rule is None:
        raise ConfigError(f"{source}: there is no key {key}, {_suggest(key, RULES)}")
    if type(value) not in TYPES[rule.toml]:
        raise _unexpected(setting, rule)
    if rule.toml is dict:
        return dict(_read(entry, Setting(f'{key}."{entry[0]}"', entry[1], source), rule) for entry in value.items())
    return _read(value, setting, rule)


def _read(value: Any, setting: Setting, rule: Rule) -> Any:
    try:
        return rule.read(value)
    except (ValueError, TypeError):
        raise _unexpected(setting, rule) from None


def _unexpected(setting: Setting, rule: Rule) -> ConfigError:
    problem = "is invalid" if rule.secret else f"is {json.dumps(setting.value, default=str)}"
    return ConfigError(f"{setting.source}: {setting.key} {problem}, expected {rule.expected}")


def _suggest(word: str, known: Iterable[str]) -> str:
    close = difflib.get_close_matches(word, known, 1, 0.75)
    if close:
        return f"did you mean {close[0]}?"
    section = word.partition(".")[0] + "."
    keys = [key for key in known if key.startswith(section)]
    return f"expected one of {', '.join(keys)}" if keys else f"expected one of the sections {', '.join(SECTIONS)}"
