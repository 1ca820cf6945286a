"""What the last release published is still there, unless the changelog has a step for its users."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

import yaml
from jsonschema import Draft202012Validator

from tests.support.releases.archives import LAST_RELEASE, read, read_json
from tests.support.repository import ROOT

BREAKS = {
    r"is no longer published|testing\.\w+\.(<module>|[A-Z]+:|StorageKit\.names)": "published modules",
    r"Services\.gateway": "`Services.gateway`",
    r"CommandSpec\.(__init__\()?(configure|run)\b": "`CommandSpec`",
    r"\.s3_settings": "`s3_settings`",
    r"\.ClusterSettings|\.Settings\.cluster": "`Settings.cluster`",
    r"EventSettings\.(__init__\()?most": "`events.most`",
    r"\.print_line": "`print_line`",
    r"ObjectStore\.(delete|remove):": "`objects.delete`",
    r"reading\.LEAST": "`LEAST`",
    r"MetadataEngine\.part_segments": "`part_segments`",
}
"""The intended changes of published names since the last release, each with words of its step."""
REMOVED_SETTINGS = [{"events": {"most": 1}}]


def test_changelog_has_a_step_for_each_break():
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    newest_section = changelog.split("\n## ")[1]
    assert [words for words in BREAKS.values() if words not in newest_section] == []


def test_published_modules_have_only_the_intended_breaks(monkeypatch):
    monkeypatch.syspath_prepend(str(ROOT / "tools"))
    import api_snapshot

    released = read_json(LAST_RELEASE, "api-snapshot.json")
    current = json.loads(api_snapshot.SNAPSHOT.read_text(encoding="utf-8"))
    lines = api_snapshot.incompatible(released, current)
    assert [line for line in lines if not any(re.search(pattern, line) for pattern in BREAKS)] == []
    assert [pattern for pattern in BREAKS if not any(re.search(pattern, line) for line in lines)] == []


def documents(schema: dict[str, Any]) -> Iterator[Any]:
    """Values that a schema accepts: together they have every key, and every kind of value of each."""
    if "enum" in schema:
        yield from schema["enum"]
    for inner in schema.get("anyOf", ()):
        yield from documents(inner)
    for name, inner in schema.get("properties", {}).items():
        required = {one: next(documents(schema["properties"][one])) for one in schema.get("required", ())}
        yield from ({**required, name: value} for value in documents(inner))
    kinds = schema.get("type", ())
    for kind in [kinds] if isinstance(kinds, str) else kinds:
        if kind == "array":
            yield from ([value] for value in documents(schema["items"]))
        elif kind != "object":
            yield {"string": "x", "integer": 1, "number": 1.5, "boolean": True, "null": None}[kind]


def test_configuration_of_the_last_release_is_valid():
    """Each value that a setting could have is tried."""
    old = read_json(LAST_RELEASE, "bleepstore.schema.json")
    new = json.loads((ROOT / "schemas" / "bleepstore.schema.json").read_text())
    samples = [sample for sample in documents(old) if Draft202012Validator(old).is_valid(sample)]
    assert len(samples) > 80
    validator = Draft202012Validator(new)
    assert [sample for sample in samples if not validator.is_valid(sample)] == REMOVED_SETTINGS


def test_routes_of_the_last_release_are_there():
    """The routes keep their parameters, answers and fields, and require no new parameter."""
    old, new = (
        yaml.load(text, yaml.CSafeLoader)
        for text in (
            read(LAST_RELEASE, "admin-api.openapi.yaml"),
            (ROOT / "schemas" / "admin-api.openapi.yaml").read_text(),
        )
    )
    assert list(removed(old["paths"], new["paths"])) == []
    for name, schema in old.get("components", {}).get("schemas", {}).items():
        fields = new["components"]["schemas"][name].get("properties", {}).keys()
        assert schema.get("properties", {}).keys() <= fields, name


def removed(old: dict[str, Any], new: dict[str, Any]) -> Iterator[str]:
    """What requests of the release need and do not find, a line each."""
    for path, calls in old.items():
        for method, call in calls.items():
            now = new.get(path, {}).get(method)
            if now is None:
                yield f"{method} {path}"
                continue
            given, known = (
                {one.get("name") or one["$ref"]: one for one in each.get("parameters", ())}
                for each in (call, now)
            )
            required = {name for name, one in known.items() if one.get("required")}
            yield from (f"{method} {path}: {name}" for name in given.keys() - known.keys())
            yield from (f"{method} {path}: {name} is required" for name in required - given.keys())
            answers = call["responses"].keys() - now["responses"].keys()
            yield from (f"{method} {path}: {answer}" for answer in answers)
