"""What earlier releases published is still there: modules, settings and routes."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator
from typing import Any

import yaml
from jsonschema import Draft202012Validator

from tests.support.releases.archives import RELEASES, read, read_json
from tests.support.repository import ROOT

COMPATIBLE = {
    "f5aed7d": {
        r"(Object|Upload)Record\.__init__|(CommitObject|CopyObject|CreateUpload)\.__init__": (
            "bleepstore.commands and bleepstore.operations make them accept the properties one by one"
        ),
        r"exchange\.Body\.checksum": "a Checksum can be taken apart as the pair that it was",
        r"exchange\.Body: is no longer a ABC": "its base is one",
        r"exchange\.Services.*gateway": "a type that was not published",
        r"CommandSpec\.(configure|run)|Settings\.cluster: ": "an optional field, which a plugin sets",
        r"Settings\.__init__\(cluster\)|metadata\.T|testing\.metadata\.PATIENCE": "no plugin can use it",
        r"Settings\.buckets": "the new form is there only where the operator wrote it",
        r"testing\.\w+\.\w+\.\w+\(names?\)|CloudKit\.\w+\((target|data)\)": "the kits accept names of blobs",
        r"NameTests\.check": "a test of the kit",
        r"OperationTable\.rows": "it has the same type, without an annotation",
    },
}
"""Each release's differences that break no plugin, and why. ``core/tests/test_version_1.py`` tests them."""


def test_published_modules_of_all_releases_are_compatible(monkeypatch):
    """It is one test, because reading the present sources takes most of its time."""
    monkeypatch.syspath_prepend(str(ROOT / "tools"))
    import api_snapshot

    breaks = []
    for release in RELEASES:
        recorded = read_json(release, "api-snapshot.json")
        for line in api_snapshot.incompatible(recorded, api_snapshot.as_published(recorded)):
            if not any(re.search(known, line) for known in COMPATIBLE.get(release, ())):
                breaks.append(f"{release}: {line}")
    sys.modules.pop("api_snapshot")
    assert breaks == []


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


def test_configuration_of_a_release_is_valid(release):
    """Each value that a setting could have is tried."""
    old = read_json(release, "bleepstore.schema.json")
    new = json.loads((ROOT / "schemas" / "bleepstore.schema.json").read_text())
    samples = [sample for sample in documents(old) if Draft202012Validator(old).is_valid(sample)]
    assert len(samples) > 80
    validator = Draft202012Validator(new)
    assert [sample for sample in samples if not validator.is_valid(sample)] == []


def test_routes_of_a_release_are_there(release):
    """The routes keep their parameters, answers and fields, and require no new parameter."""
    old, new = (
        yaml.load(text, yaml.CSafeLoader)
        for text in (
            read(release, "admin-api.openapi.yaml"),
            (ROOT / "schemas" / "admin-api.openapi.yaml").read_text(),
        )
    )
    assert list(removed(old["paths"], new["paths"])) == []
    for name, schema in old.get("components", {}).get("schemas", {}).items():
        fields = new["components"]["schemas"][name].get("properties", {}).keys()
        assert schema.get("properties", {}).keys() <= fields, name


def removed(old: dict[str, Any], new: dict[str, Any]) -> Iterator[str]:
    """What requests of a release need and do not find, a line each."""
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
