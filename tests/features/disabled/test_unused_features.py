"""A server imports only the outline of the features that its store does not use."""

import re
import subprocess
import sys

SERVER = """
import asyncio, sys
from bleepstore.app import create_app
from bleepstore.settings import Settings

async def run():
    app = create_app(Settings(), data=sys.argv[1])
    await app.start()
    while not {"jobs", "job-manifests", "replication"} <= app.services.reports.keys():
        await asyncio.sleep(0.02)
    while app.services.reports["replication"].text != "no rules":
        await asyncio.sleep(0.02)
    await app.services.problems.own_status()
    await app.stop()

asyncio.run(run())
print(*sys.modules)
"""


def test_empty_store_imports_no_work_of_any_feature(tmp_path):
    command = [sys.executable, "-c", SERVER, str(tmp_path / "data")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    files = set(re.findall(r"\b(?:bleepstore_features\.\w+|bleepstore_testing)\.(\w+)", done.stdout))
    assert files == {"plugin", "settings", "hosts", "sites"}  # routing needs the last two
