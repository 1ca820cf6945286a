"""The code of an earlier release runs with its own plugins, whichever distributions have them today."""

import json
import os
import subprocess
import sys

import pytest
from bleepstore import __version__

from tests.support.releases.commit_code import sources_of
from tests.support.releases.release_code import environment_of

REMOVED_FROM_SQLITE = {
    "f5aed7d": "adopting codec cold conditions intents readers references remote reserve state uploads",
}
"""By release, the modules that the next release no longer had. They never had an alias."""


def test_release_runs_with_all_its_plugins_and_no_others(release, tmp_path):
    environ = {**os.environ, **environment_of(release, tmp_path / "code")}
    command = [sys.executable, "-m", "bleepstore", "plugins", "--json"]
    plugins = json.loads(subprocess.check_output(command, env=environ, cwd=tmp_path))
    versions = {plugin["version"] for plugin in plugins}
    assert len(versions) == 1
    assert __version__ not in versions
    assert all(plugin["active"] for plugin in plugins)
    assert {"s3", "sqlite", "local"} <= {plugin["name"] for plugin in plugins}


def test_sqlite_modules_of_release_are_imported_by_their_old_names(release):
    """It uses a new process, in which no other test has imported them."""
    code = sources_of(release)
    if code is None:
        pytest.skip(f"the code of release {release} needs git and a clone with this commit")
    source = code / "core/src"
    removed = REMOVED_FROM_SQLITE.get(release, "").split()
    files = (file.relative_to(source) for file in source.glob("bleepstore/sqlite/**/[!_]*.py"))
    modules = [(".".join(file.parent.parts), file.stem) for file in files if file.stem not in removed]
    assert len(modules) > 10
    # A folder with the name of an old module would hide the alias of that module.
    program = "".join(
        f"from {package} import {name}\nimport {package}.{name}\n"
        f"assert {package}.{name} is {name} and not hasattr({name}, '__path__'), {name}\n"
        for package, name in modules
    )
    subprocess.run([sys.executable, "-c", program], check=True)
