"""Generates the tables of all settings in ``docs/reference/settings.md``.

``python tools/settings_table.py`` writes them between two markers in the page. The source is the JSON Schema,
which ``bleepstore config schema`` generates from the dataclasses of the core and of the plugins.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from generated_part import replace_part, update

ROOT = Path(__file__).parent.parent
SCHEMA = ROOT / "schemas" / "bleepstore.schema.json"
PAGE = ROOT / "docs/reference/settings.md"
Json = dict[str, Any]


def tables() -> str:
    """A heading and a table for each section."""
    schema = json.loads(SCHEMA.read_text(encoding="utf-8"))
    lines: list[str] = []
    top = {name: item for name, item in schema["properties"].items() if not _is_section(item)}
    sections = {name: item for name, item in schema["properties"].items() if _is_section(item)}
    for name, section in sections.items():
        lines += _table(name, section)
    for name, setting in top.items():
        lines += [f"## `{name}`", "", _sentence(setting), "", *_entries(f"{name}[]", setting)]
    return "\n".join(lines)


def _is_section(item: Json) -> bool:
    return "properties" in item


def _table(path: str, section: Json) -> Iterator[str]:
    """A section with its settings, then the sections in it."""
    settings = {name: item for name, item in section["properties"].items() if not _is_section(item)}
    if settings:
        yield from (f"## `{path}`", "")
        if "description" in section:
            yield from (section["description"], "")
        yield from _rows(settings, section.get("required", ()))
        for name, item in settings.items():
            yield from _entries(f"{path}.{name}[]", item)
            yield from _targets(f"{path}.{name}", item)
    for name, item in section["properties"].items():
        if _is_section(item):
            yield from _table(f"{path}.{name}", item)


def _entries(path: str, setting: Json) -> Iterator[str]:
    """The settings of each list entry."""
    item = setting.get("items", {})
    for kind in (item, *item.get("anyOf", ()), *([setting] if path == "groups[]" else ())):
        entry = kind if _is_section(kind) else kind.get("additionalProperties")
        if isinstance(entry, dict):
            yield from (f"Each entry of `{path.removesuffix('[]')}` has these settings:", "")
            yield from _rows(entry["properties"], entry.get("required", ()))


def _targets(path: str, setting: Json) -> Iterator[str]:
    """The settings of notification targets: the common ones first, then a table for each type."""
    target = setting.get("additionalProperties")
    if not isinstance(target, dict) or "allOf" not in target:
        return
    yield from (f"Each entry of `{path}` has these settings:", "")
    yield from _rows(target["properties"], target["required"])
    for kind in target["allOf"]:
        name = kind["if"]["properties"]["type"]["const"]
        own = kind["then"]
        yield from (f"Entries with `type: {name}` also have these settings:", "")
        settings = {name: item for name, item in own["properties"].items() if item is not True}
        yield from _rows(settings, own.get("required", ()))


def _rows(settings: Json, required: object) -> Iterator[str]:
    assert isinstance(required, list | tuple)
    yield from ("| setting | default | description |", "|---|---|---|")
    for name, item in settings.items():
        default = "required" if name in required else _default(item)
        yield f"| `{name}` | {default} | {_sentence(item)} |"
    yield ""


def _default(item: Json) -> str:
    if "default" not in item or item["default"] in ("", []):
        return ""
    value = item["default"]
    return f"`{value if isinstance(value, str) else json.dumps(value)}`"


def _sentence(item: Json) -> str:
    return str(item.get("description", "")).replace("|", "\\|")


def replaced(text: str) -> str:
    """The page with new tables. Raises ValueError if its marks are missing."""
    return replace_part(text, "settings", f"\n{tables()}")


if __name__ == "__main__":
    sys.exit(update(PAGE, replaced))
