"""OpenAPI: describes the API from the signatures and docstrings of its handlers (OpenAPI 3.1)."""

import ast
import inspect
import re
import sys
from collections.abc import Iterable
from functools import cache
from itertools import pairwise
from typing import Any, get_args

import msgspec
from aiohttp import web

from mesh import __version__
from mesh.control.reply import Problem
from mesh.net.clients.endpoint import Arguments, Endpoint, endpoint_of
from mesh.net.clients.errors import JSON

SCHEMAS = "#/components/schemas/"
IN_PATH = {"in": "path", "required": True, "schema": {"type": "string"}}


def document(site: web.Application) -> dict[str, Any]:
    """The description of all endpoints of an application."""
    routes = [(it, called) for it in site.router.routes() if (called := endpoint_of(it)) and it.method != "HEAD"]
    structs = _structs([Problem, *(hint for _, called in routes for hint in (called.takes, called.gives))], {})
    _, schemas = msgspec.json.schema_components(structs.values(), ref_template=SCHEMAS + "{name}")
    for name, struct in structs.items():
        for parent in struct.__mro__[:-3]:  # without those of msgspec
            for field, text in _field_docs(parent.__module__).get(parent.__name__, {}).items():
                schemas[name]["properties"][field].setdefault("description", text)
    paths: dict[str, dict[str, Any]] = {}
    for route, called in routes:
        assert route.resource
        path = route.resource.canonical
        paths.setdefault(path, {})[route.method.lower()] = _operation(route.method, path, called, schemas)
    schemas.pop(Arguments.__name__, None)  # of the calls that take none
    return {
        "openapi": "3.1.0",
        "info": {"title": "Mediamesh", "version": __version__},
        "servers": [{"url": "../.."}],  # relative, because a proxy may show this node under a path
        "paths": paths,
        "components": {"schemas": schemas, "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}}},
    }


def _operation(method: str, path: str, called: Endpoint, schemas: dict[str, Any]) -> dict[str, Any]:
    takes, gives = schemas[called.takes.__name__], (get_args(called.gives) or [called.gives])[0]
    content = _json(gives) if issubclass(gives, msgspec.Struct) else {}
    content |= {called.other_type: {}} if called.other_type else {}
    operation: dict[str, Any] = {
        "operationId": called.call.__name__,
        "description": inspect.getdoc(called.call),
        "security": [{"token": []}, {}] if method == "GET" else [{"token": []}],
        "parameters": [{"name": name, **IN_PATH} for name in re.findall("{(.+?)}", path)],
        "responses": {
            "200": {"description": "Success.", "content": content},
            "default": {"description": "An error.", "content": _json(Problem)},
        },
    }
    if method in ("GET", "DELETE"):  # OpenAPI advises against a body for these
        for name, schema in takes["properties"].items():
            parameter = {"name": name, "in": "query", "required": name in takes["required"], "schema": schema}
            operation["parameters"].append(parameter)
    elif takes["properties"]:
        operation["requestBody"] = {"required": bool(takes["required"]), "content": _json(called.takes)}
    return operation


def _json(struct: type) -> dict[str, Any]:
    return {JSON: {"schema": {"$ref": SCHEMAS + struct.__name__}}}


def _structs(hints: Iterable[Any], found: dict[str, type]) -> dict[str, type]:
    """Add the structs in these annotations, and those in their fields, to `found` by their names."""
    for hint in hints:
        if inspect.isclass(hint) and issubclass(hint, msgspec.Struct) and hint.__name__ not in found:
            found[hint.__name__] = hint
            _structs([field.type for field in msgspec.structs.fields(hint)], found)
        _structs(get_args(hint), found)
    return found


@cache
def _field_docs(module: str) -> dict[str, dict[str, str]]:
    """The docstrings of fields by class and field. Python does not keep them, so they are read from the source."""
    found: dict[str, dict[str, str]] = {}
    for cls in ast.parse(inspect.getsource(sys.modules[module])).body:
        for pair in pairwise(cls.body if isinstance(cls, ast.ClassDef) else ()):
            match cls, *pair:
                case ast.ClassDef(name), ast.AnnAssign(ast.Name(field)), ast.Expr(ast.Constant(str(text))):
                    found.setdefault(name, {})[field] = " ".join(text.split())
    return found
