"""The code of an earlier release runs with its own plugins, whichever distributions have them today."""

import json
import os
import subprocess
import sys

from bleepstore import __version__

from tests.support.releases.release_code import environment_of


def test_release_runs_with_all_its_plugins_and_no_others(release, tmp_path):
    environ = {**os.environ, **environment_of(release, tmp_path / "code")}
    command = [sys.executable, "-m", "bleepstore", "plugins", "--json"]
    plugins = json.loads(subprocess.check_output(command, env=environ, cwd=tmp_path))
    versions = {plugin["version"] for plugin in plugins}
    assert len(versions) == 1
    assert __version__ not in versions
    assert all(plugin["active"] for plugin in plugins)
    assert {"s3", "sqlite", "local"} <= {plugin["name"] for plugin in plugins}
