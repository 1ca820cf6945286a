"""Lifecycle in a store that has no rules."""

import asyncio
import json
import subprocess
import sys
from dataclasses import replace

import pytest
from bleepstore.settings import LifecycleSettings, Settings
from bleepstore_features.lifecycle.plugin import plugin

SERVE = """
import asyncio, json, sys
from bleepstore.app import create_app
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.settings import Settings

async def main():
    app = create_app(Settings(buckets=("bucket",)), data=sys.argv[1])
    async with app.lifespan():
        await app.services.shared[ProblemMonitor].current()
        assert "lifecycle" in app.services.reports
        print(json.dumps([name.split(".")[1:] for name in sys.modules if "bleepstore_features." in name]))

asyncio.run(main())
"""


def test_store_without_rules_and_targets_imports_neither_task_nor_clients(tmp_path):
    modules = json.loads(subprocess.check_output([sys.executable, "-c", SERVE, tmp_path], timeout=60))
    files = {
        file for feature, *files in modules if feature in ("lifecycle", "notifications") for file in files
    }
    assert files == {"plugin", "settings"}


@pytest.mark.anyio
async def test_paused_task_reports_the_setting(services):
    paused = replace(services, settings=Settings(lifecycle=LifecycleSettings(paused=True)))
    (background,) = plugin.bleepstore_background_tasks()
    task = asyncio.ensure_future(background.run(paused))
    await asyncio.sleep(0)
    task.cancel()
    assert "paused by the lifecycle.paused setting" in paused.reports["lifecycle"]
