"""Each built-in name has the version of the first release that took it (``built_in_names.py``)."""

from __future__ import annotations

import json
from typing import Any

import pytest
from bleepstore.app.plugins.built_in_names import ADDED, PACKAGES, added_in
from bleepstore.app.plugins.name_claims import CLAIMS
from bleepstore.plugin import API_VERSION

from tests.release.releases.built_in_names import CLOSED_KINDS, FOLDER, HOOKS, current_names, names_of_code
from tests.support.releases.archives import LAST_RELEASE, RELEASES, read
from tests.support.releases.release_code import environment_of
from tests.support.repository import ROOT

FIRST_WITH_ADMIN_CALLS = (2, 5)


def pairs(listed: Any) -> set[tuple[str, str]]:
    return {(kind, name) for kind, names in listed["names"].items() for name in names}


def recorded(release: str) -> Any:
    return json.loads((FOLDER / f"{release}.json").read_text())


def mistakes(names: set[tuple[str, str]]) -> list[str]:
    """One line for each name whose version is not that of its first release."""
    history = []
    for release in RELEASES:
        # In f5aed7d, most commands did not come from a plugin.
        commands = {("command", line.split()[0]) for line in read(release, "command-lines.txt").splitlines()}
        history.append((tuple(recorded(release)["version"]), pairs(recorded(release)) | commands))
    last = max(version for version, _ in history)
    lines = []
    for kind, name in sorted(names):
        having = [version for version, taken in history if (kind, name) in taken]
        lacking = [version for version, taken in history if (kind, name) not in taken]
        listed = added_in(kind, name)
        if kind == "admin call" and FIRST_WITH_ADMIN_CALLS in having:
            continue
        if not having and not last < listed <= API_VERSION:
            lines.append(f"{kind} {name}: list it in ADDED under API_VERSION, which must be above {last}")
        elif having and (listed != min(having) or listed in lacking):
            lines.append(f"{kind} {name}: is listed under {listed}, and came with {min(having)}")
    return lines


def test_each_built_in_name_has_the_version_of_its_first_release():
    """A row without a handler takes no name."""
    unlisted = {"unimplemented operation", *CLOSED_KINDS}
    lines = mistakes({pair for pair in pairs(current_names()) if pair[0] not in unlisted})
    assert not lines, "\n".join(["change app/plugins/built_in_names.py:", *lines])


@pytest.mark.parametrize(
    "kind",
    ["operation", "command", "configuration section", "plugin", "admin call", "action of admin", "route"],
)
def test_new_name_needs_a_version_that_no_release_has(kind, monkeypatch):
    assert len(mistakes({(kind, "new")})) == 1
    monkeypatch.setitem(ADDED, tuple(recorded(LAST_RELEASE)["version"]), {kind: "new"})
    assert len(mistakes({(kind, "new")})) == 1


def test_table_lists_only_names_that_are_taken():
    listed = {(kind, name) for kinds in ADDED.values() for kind in kinds for name in kinds[kind].split()}
    assert listed - pairs(current_names()) == set()


def test_all_kinds_of_names_and_all_packages_are_known():
    assert {hook: kind for hook, (kind, *_) in CLAIMS.items()} == {k: v[0] for k, v in HOOKS.items()}
    packages = {path.parent.name for path in ROOT.glob("plugins/*/src/*/__init__.py")}
    assert {"bleepstore", "bleepstore_transfer", *packages} == PACKAGES


def test_recorded_names_are_those_of_the_code_of_the_release(release, tmp_path):
    assert pairs(names_of_code(environment_of(release, tmp_path))) == pairs(recorded(release))
