"""The plugin API and the feature levels of a release are closed: an addition needs a higher number."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator, Mapping
from typing import Any

import pytest
from bleepstore.sqlite.feature_levels import RELEASES

from tests.support.releases.archives import LAST_RELEASE, read_json
from tests.support.releases.release_code import environment_of
from tests.support.repository import ROOT
from tests.support.shell import environment

LIST_RECORDS = """
import json
from bleepstore.metadata.codec import FIELDS
from bleepstore.sqlite.schema import FEATURE_LEVEL

def fixed_level(record):
    level = getattr(record, "level", None)
    return level if isinstance(level, int) else None

records = {record.__name__: [fixed_level(record), fields] for record, fields in FIELDS.items()}
print(json.dumps({"level": FEATURE_LEVEL, "records": records}))
"""
"""Prints the highest feature level, and the fixed level and the fields of each record in the codec."""


def published_names(members: Mapping[str, Any], parent: str = "bleepstore") -> Iterator[str]:
    """The modules, members and parameters in a part of an API snapshot."""
    for name, member in members.items():
        yield f"{parent}.{name}"
        yield from (f"{parent}.{name}({parameter})" for parameter, *_ in member.get("parameters", ()))
        yield from published_names(member.get("members", {}), f"{parent}.{name}")


def inherited_names(modules: Mapping[str, Any]) -> Iterator[str]:
    """The members that classes get from their published base classes."""
    definitions = {name: tree for module in modules.values() for name, tree in module["members"].items()}
    for module_name, module in modules.items():
        for name, tree in module["members"].items():
            for base in definitions.keys() & tree.get("bases", ()):
                members = definitions[base].get("members", {})
                yield from published_names(members, f"bleepstore.{module_name}.{name}")


def additions_to_closed_api(released: Any, current: Any) -> set[str]:
    if current["api_version"] > released["api_version"]:
        return set()
    known = {*published_names(released["modules"]), *inherited_names(released["modules"])}
    return {*published_names(current["modules"])} - known


def changes_of_closed_levels(released: Any, current: Any) -> list[str]:
    """One line for each mistake. Levels that depend on the fields are tested in ``test_codec.py``."""
    closed = released["level"]
    lines = []
    for name, (level, fields) in current["records"].items():
        old_level, old_fields = released["records"].get(name, (None, []))
        if fields[: len(old_fields)] != old_fields:
            lines.append(f"{name}: keep the fields {old_fields} first and in this order")
        elif fields != old_fields and (current["level"] if level is None else level) <= closed:
            lines.append(f"{name}: new records and fields need a feature level above {closed}")
        elif old_fields and level not in (None, old_level):
            lines.append(f"{name}: its level was {old_level}, and is {level}")
    removed = released["records"].keys() - current["records"].keys()
    return lines + [f"{name}: keep it, because stores and logs contain it" for name in sorted(removed)]


def records_of(code: Mapping[str, str]) -> Any:
    return json.loads(subprocess.check_output([sys.executable, "-c", LIST_RECORDS], env=environment() | code))


def test_addition_to_the_plugin_api_has_a_version_above_the_last_release():
    """If this fails, raise the minor number of ``API_VERSION`` and run ``make schemas``."""
    current = json.loads((ROOT / "specs" / "api-snapshot.json").read_text(encoding="utf-8"))
    assert additions_to_closed_api(read_json(LAST_RELEASE, "api-snapshot.json"), current) == set()


def test_new_parameter_is_reported_until_the_api_version_is_raised():
    released, current = (read_json(LAST_RELEASE, "api-snapshot.json") for _ in range(2))
    current["modules"]["hookspecs"]["members"]["bleepstore_start"]["parameters"].append(["new"])
    assert additions_to_closed_api(released, current) == {"bleepstore.hookspecs.bleepstore_start(new)"}
    current["api_version"][1] += 1
    assert additions_to_closed_api(released, current) == set()


def test_feature_levels_of_the_last_release_keep_their_commands(tmp_path):
    released = records_of(environment_of(LAST_RELEASE, tmp_path))
    assert released["level"] == max(RELEASES)
    assert changes_of_closed_levels(released, records_of({})) == []


@pytest.mark.parametrize(
    ("highest_level", "records", "mistakes"),
    [
        pytest.param(16, {"Old": [3, ["a"]], "New": [16, ["a"]]}, 1, id="new command at a closed level"),
        pytest.param(17, {"Old": [3, ["a"]], "New": [17, ["a"]]}, 0, id="new command at a new level"),
        pytest.param(17, {"Old": [3, ["a", "b"]]}, 1, id="new field at the level of its command"),
        pytest.param(16, {"Old": [None, ["a", "b"]]}, 1, id="new field without a new level"),
        pytest.param(17, {"Old": [None, ["a", "b"]]}, 0, id="new field with a new level"),
        pytest.param(17, {"Old": [None, ["b", "a"]]}, 1, id="moved field"),
        pytest.param(16, {"Old": [4, ["a"]]}, 1, id="changed level"),
        pytest.param(16, {}, 1, id="removed command"),
    ],
)
def test_change_of_a_closed_level_is_reported(highest_level, records, mistakes):
    released = {"level": 16, "records": {"Old": [3, ["a"]]}}
    assert len(changes_of_closed_levels(released, {"level": highest_level, "records": records})) == mistakes
