"""The plugins of a test server without settings."""

import json
import subprocess
import sys

from bleepstore.app.plugins.discovery import discover

NAMES = """
import json
from bleepstore_testing.server_process.process import standard_plugins
print(json.dumps([plugin.name for plugin in standard_plugins().inventory]))
"""
"""It needs a process, because importing the module turns off the garbage collector."""


def test_test_server_has_all_features_and_no_plugin_of_a_third_party(distribution, monkeypatch):
    core = sorted(discover().manager.core)
    assert {"lifecycle", "notifications", "rehearsal", "transfer", "websites"} <= set(core)
    monkeypatch.setenv("PYTHONPATH", str(distribution("shop-select", plugin="select")))
    names = json.loads(subprocess.check_output([sys.executable, "-c", NAMES]))
    others = ["backup", "declaring", "emptying", "event-recording", "initial-state"]
    others += ["local", "minio_compat", "select", "shared-counts"]
    assert names == [*core, *others]
