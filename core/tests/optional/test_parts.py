"""The table of optional parts, and the kernel's rows for them, agree with the plugins."""

import re
from dataclasses import replace
from importlib.metadata import entry_points
from inspect import signature
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from bleepstore.admin.endpoints import Endpoints
from bleepstore.exchange import Load
from bleepstore.optional.bundled_parts import BUNDLED_PARTS, BundledPart
from bleepstore.optional.own_packages import BUNDLED
from bleepstore.optional.parts import FEATURES, PARTS
from bleepstore.s3 import control
from bleepstore.s3.unimplemented import FALLBACK_ROWS, not_implemented
from bleepstore.settings import Settings

from tests.support.repository import ROOT

POINTS = {point.name: point for point in entry_points(group="bleepstore")}
SECTIONS = {
    "storage_backends": "storage.",
    "metadata_engines": "metadata.",
    "key_providers": "encryption.",
    "sections": "",
}


def results(name, hook):
    function = getattr(POINTS[name].load(), f"bleepstore_{hook}", lambda: ())
    services = MagicMock(settings=Settings())
    services.shared.__contains__.return_value = True
    services.shared.__getitem__.return_value = Endpoints(services)
    arguments = {"context": SimpleNamespace(settings=services.settings), "services": services}
    return list(function(*(arguments[name] for name in signature(function).parameters)))


@pytest.mark.parametrize("part", PARTS.values(), ids=PARTS)
def test_part_has_the_names_of_its_plugin(part):
    sections = {at + spec.name for hook, at in SECTIONS.items() for spec in results(part.name, hook)}
    clouds = (spec for spec in results(part.name, "storage_backends") if spec.url and spec.url.host)
    sections |= {f"backup.{spec.name}" for spec in clouds}
    commands = {f"{spec.parent or ''} {spec.name}".strip() for spec in results(part.name, "commands")}
    assert set(part.sections) == sections
    assert set(part.commands) == commands
    assert set(part.targets) == {spec.name for spec in results(part.name, "notification_targets")}


@pytest.mark.parametrize("part", FEATURES, ids=lambda part: part.name)
def test_feature_has_the_paths_of_its_admin_calls(part):
    paths = {re.sub(r"\{\w+\}", "*", call.path[1:]) for call in results(part.name, "admin_calls")}
    assert set(part.admin_paths) == paths


@pytest.mark.parametrize("part", [*FEATURES, PARTS["select"]], ids=lambda part: part.name)
def test_fallback_rows_have_the_routes_and_permissions_of_the_plugin(part):
    def route(row):
        return replace(row, handler=None, loads=Load.NOTHING, queries_object=False)

    fallbacks = [row for row in FALLBACK_ROWS if row.query[0] in part.subresources]
    expected = {row.name: route(row) for row in results(part.name, "operations")}
    assert {row.name: route(row) for row in fallbacks} == expected
    assert all(part.package in not_implemented(row).message for row in fallbacks)


def test_fallback_rows_of_s3_control_are_those_of_jobs():
    from bleepstore_features.jobs.operations.calls import ROWS

    def routes(rows):
        return [(row.path, replace(row.operation, handler=None)) for row in rows]

    assert routes(control.FALLBACK_ROWS) == routes(ROWS)


def test_manual_lists_each_feature():
    section = (ROOT / "docs/operate/configuration.md").read_text().partition("## Disable features")[2]
    names = re.findall(r"^\| `(\w+)` \|", section.partition("\n#")[0], re.MULTILINE)
    assert set(names) == {"rehearsal", *(part.name for part in FEATURES)}


def test_table_of_bundled_parts_has_the_names_of_their_plugins():
    expected = []
    for name, point in sorted(POINTS.items()):
        if point.module.partition(".")[0] not in BUNDLED:
            continue
        commands = sorted(spec.name for spec in results(name, "commands"))
        routes = [route.path for route in results(name, "routes")]
        has_admin_calls = bool(results(name, "admin_calls"))
        sections = [at + spec.name for hook, at in SECTIONS.items() for spec in results(name, hook)]
        expected.append(BundledPart(name, tuple(commands), tuple(routes), has_admin_calls, tuple(sections)))
    assert list(BUNDLED_PARTS) == expected
