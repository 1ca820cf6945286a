"""The output of ``bleepstore config``: the JSON Schema, a sample with comments, and the settings in effect.

All three are generated from the dataclasses of the settings.
"""

from __future__ import annotations

import json
import re
import types
import typing
from collections.abc import Callable, Iterator, Mapping
from dataclasses import Field, is_dataclass
from operator import attrgetter
from typing import Any

from bleepstore.config.parsing.expansion import REFERENCE
from bleepstore.notifications import TargetSpec
from bleepstore.secret import Secret
from bleepstore.settings import (
    BucketDocument,
    BucketSettings,
    ByteSize,
    Duration,
    IamUserSettings,
    PolicyDocument,
    Settings,
    TargetSettings,
    default_of,
    doc_of,
    has_default,
    plain,
    settable,
)

DIALECT = "https://json-schema.org/draft/2020-12/schema"
SECTION = ["object", "null"]
"""A section is null if all its keys are commented out."""
SWITCH = {"type": [*SECTION, "boolean", "string"], "pattern": f"^(on|off|{REFERENCE})$"}
"""A section with the setting ``enabled``, which ``NAME: off`` turns off. Not all editors read it as false."""
_INTRO = """\
# BleepStore server configuration. All settings are optional. Commented-out lines show the defaults.
# Environment variables take precedence: BLEEPSTORE_SERVER_PORT sets server.port. To read the value from a
# file, set BLEEPSTORE_SERVER_PORT_FILE to its path. A value "${NAME}" or "${NAME:-default}" in this file is
# taken from the variable NAME.
"""
Entry = tuple[str, Any, Field[Any] | None]
"""Name, type and field of a setting or a section. The section of a plugin has no field."""


def _entries(shape: Any, at: str, sections: Mapping[str, type]) -> Iterator[Entry]:
    """The entries of the section ``at``: the fields of its dataclass, then the sections of plugins."""
    hints = typing.get_type_hints(shape)
    for item in settable(shape):
        yield item.name, hints[item.name], item
    for path, section in sections.items():
        parent, _, name = path.rpartition(".")
        if parent == at:
            yield name, section, None


def _text(value: Any) -> str:
    return json.dumps(plain(value), ensure_ascii=False)


# --- the JSON Schema ----------------------------------------------------------------------------------


def config_schema(
    sections: Mapping[str, type], targets: Mapping[str, TargetSpec] | None = None
) -> dict[str, Any]:
    """The JSON Schema, for editors and CI. ``sections``: dataclasses of plugins by dotted path.

    ``targets``: kinds of notification targets.
    """
    schema = {"$schema": DIALECT, "title": "BleepStore configuration", **_object(Settings, "", sections)}
    notifications = schema["properties"]["notifications"]["properties"]
    notifications["targets"]["additionalProperties"] = _target(targets or {})
    return schema


def _target(kinds: Mapping[str, TargetSpec]) -> dict[str, Any]:
    """The schema of one notification target. Its ``type`` decides which settings it has."""
    common = _object(TargetSettings, "-", {})
    common["properties"]["type"]["examples"] = [*kinds]
    schema: dict[str, Any] = {
        "type": "object",
        "properties": common["properties"],
        "required": common["required"],
    }
    for name, spec in kinds.items():
        own = _object(spec.section, "-", {})
        own["properties"] = dict.fromkeys(common["properties"], True) | own["properties"]
        condition = {"properties": {"type": {"const": name}}, "required": ["type"]}
        schema.setdefault("allOf", []).append({"if": condition, "then": own})
    return schema


def _object(shape: Any, at: str, sections: Mapping[str, type]) -> dict[str, Any]:
    properties: dict[str, Any] = {}
    for name, kind, item in _entries(shape, at, sections):
        described = {"description": doc_of(item)} if item is not None and doc_of(item) else {}
        if is_dataclass(kind):
            schema = _object(kind, f"{at}.{name}".lstrip("."), sections)
        else:
            schema = _value(kind)
            default = default_of(item) if item is not None and has_default(item) else None
            if default is not None and not isinstance(default, Secret):
                schema["default"] = plain(default)
        properties[name] = {**described, **schema}
    if at in ("storage", "metadata"):
        # The file can have sections of backends that are not installed here, for other servers.
        return {"type": SECTION, "properties": properties}
    needed = [item.name for item in settable(shape) if not has_default(item)]
    required = {"required": needed} if needed else {}
    section: dict[str, Any] = SWITCH if "enabled" in properties else {"type": SECTION}
    return {**section, "properties": properties, "additionalProperties": False, **required}


def _value(kind: Any) -> dict[str, Any]:
    """The schema of a value, which can also be ``${NAME}``."""
    schema = _written_value(kind)
    variable = f"^{REFERENCE}$"
    if "enum" in schema:
        return {"anyOf": [schema, {"type": "string", "pattern": variable}]}
    kinds = _types(schema)
    if not kinds or "string" in kinds or kind is BucketSettings:
        return schema
    return schema | {"type": [*kinds, "string"], "pattern": variable}  # a pattern applies only to strings


def _types(schema: dict[str, Any]) -> list[str]:
    kinds = schema.get("type", [])
    return kinds if isinstance(kinds, list) else [kinds]


def _written_value(kind: Any) -> dict[str, Any]:
    if kind is BucketSettings:  # {NAME: SETTINGS}
        return {"type": "object", "maxProperties": 1, "additionalProperties": _object(kind, "-", {})}
    if kind is PolicyDocument:
        return {"type": ["object", "string"]}
    if kind is BucketDocument:
        return {"type": ["array", "object", "string"]}
    if kind is ByteSize:
        return {"type": ["integer", "string"]}
    if kind is Duration:
        return {"type": "string", "pattern": f"^([0-9]+(ms|s|m|h|d)|{REFERENCE})$"}
    origin = typing.get_origin(kind)
    arguments = typing.get_args(kind)
    if origin is Mapping:
        if arguments[1] is TargetSettings:  # its settings depend on its type
            return {"type": SECTION}
        if arguments[1] in (str, PolicyDocument):
            return {"type": SECTION, "additionalProperties": _value(arguments[1])}
        return {"type": SECTION, "additionalProperties": _object(arguments[1], "-", {})}
    if origin in (typing.Union, types.UnionType):
        kinds = [a for a in arguments if a is not type(None)]
        if len(kinds) > 1:
            return {"anyOf": [_value(kind) for kind in kinds]}
        (kind,) = kinds
        schema = _value(kind)
        if "anyOf" in schema:
            return {"anyOf": [*schema["anyOf"], {"type": "null"}]}
        return schema | {"type": [*_types(schema), "null"]}
    if origin is tuple:
        item = arguments[0]
        if item is IamUserSettings:  # a string is the short form
            entry = {**_object(item, "-", {}), "type": ["object", "string"]}
            return {"type": ["array", "string"], "items": entry}
        items = {**_object(item, "-", {}), "type": "object"} if is_dataclass(item) else _value(item)
        # A string is a list separated by commas.
        return {"type": "array" if is_dataclass(item) else ["array", "string"], "items": items}
    if origin is typing.Literal:
        return {"enum": list(arguments)}
    return {"type": {bool: "boolean", int: "integer"}.get(kind, "string")}


# --- YAML ---------------------------------------------------------------------------------------------


def _yaml(shape: Any, at: str, sections: Mapping[str, type], lines: Callable[..., Iterator[str]]) -> str:
    """Write settings as YAML.

    ``lines(PATH, NAME, TYPE, FIELD)`` returns the lines of a section or setting.
    """
    text = ""
    for name, kind, item in _entries(shape, at, sections):
        path = f"{at}.{name}".lstrip(".")
        for line in lines(path, name, kind, item):
            text += f"{'  ' * path.count('.')}{line}".rstrip() + "\n"
        if is_dataclass(kind):
            text += _yaml(kind, path, sections, lines)
    return text


def show(settings: Settings) -> str:
    """All settings as YAML, secrets as ``***``."""

    def lines(path: str, name: str, kind: Any, _: Field[Any] | None) -> Iterator[str]:
        if is_dataclass(kind):
            yield f"{name}:"
            return
        text = _text(_shown(settings, path))
        # A value that starts with ${ is escaped, so that the output can be read again.
        text = re.sub(r'(^|[ \[])"\$\{', r'\1"$${', text)
        yield f"{name}: {text}"

    return _yaml(Settings, "", {name: type(section) for name, section in settings.sections.items()}, lines)


def shown_document(settings: Settings, shape: Any = Settings, at: str = "") -> dict[str, Any]:
    """All settings as values of JSON, secrets as ``***``. ``shape`` and ``at`` select a section."""
    sections = {name: type(section) for name, section in settings.sections.items()}
    document = {}
    for name, kind, _ in _entries(shape, at, sections):
        path = f"{at}.{name}".lstrip(".")
        is_section = is_dataclass(kind)
        document[name] = shown_document(settings, kind, path) if is_section else plain(_shown(settings, path))
    return document


def _shown(settings: Settings, path: str) -> Any:
    inner_first = sorted(settings.sections, key=len, reverse=True)
    plugins = ((f"{name}.", settings.sections[name]) for name in inner_first)
    prefix, holder = next((plugin for plugin in plugins if path.startswith(plugin[0])), ("", settings))
    return settings.shown(attrgetter(path.removeprefix(prefix))(holder))


def sample(sections: Mapping[str, type]) -> str:
    """A configuration file in which every setting is explained and commented out."""

    def lines(path: str, name: str, kind: Any, item: Field[Any] | None) -> Iterator[str]:
        doc = doc_of(item) if item is not None else ""
        if "." not in path:
            yield ""
        if is_dataclass(kind):
            yield f"{name}:  # {doc}" if doc else f"{name}:"
            return
        if doc:
            yield f"# {doc}"
        text = ""
        if item is not None and has_default(item):
            default = default_of(item)
            text = _text(default.reveal() if isinstance(default, Secret) else default)
        yield f"# {name}: {text}"

    return _INTRO + _yaml(Settings, "", sections, lines)
