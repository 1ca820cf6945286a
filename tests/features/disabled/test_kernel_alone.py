"""The kernel serves objects without any feature."""

import json
import os
import re
import subprocess
import sys
from urllib.request import urlopen

import pytest
from bleepstore.testing import Server
from built_in_operations import FEATURES


@pytest.mark.full
@pytest.mark.system
def test_kit_passes_with_all_features_disabled(tmp_path):
    areas = ("buckets", "objects", "ranges", "deletes", "listing", "multipart")
    environ = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "PYTEST_"))}
    with Server({"plugins": {"disabled": [feature.name for feature in FEATURES]}}) as server:
        done = subprocess.run(
            [
                *(sys.executable, "-m", "bleepstore", "conformance", "--endpoint", server.endpoint),
                *("--access-key", server.access_key, "--secret-key", server.secret_key),
                *("--json", str(tmp_path / "report.json"), "-k", " or ".join(f"{area}.py" for area in areas)),
            ],
            env=environ,
            capture_output=True,
            text=True,
            timeout=900,
        )
    assert done.returncode == 0, done.stdout + done.stderr
    results = json.loads((tmp_path / "report.json").read_text())["areas"]
    assert {area for area, counts in results.items() if counts["passed"]} == set(areas)


def metric_names(server):
    with urlopen(f"{server.endpoint}/_bleepstore/metrics") as reply:
        return set(re.findall(r"^# TYPE (\w+)", reply.read().decode(), re.MULTILINE))


def test_disabled_features_keep_their_metrics():
    with Server() as full, Server({"plugins": {"disabled": [one.name for one in FEATURES]}}) as bare:
        assert "bleepstore_lifecycle_actions_total" in metric_names(bare) == metric_names(full)
