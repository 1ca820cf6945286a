"""A trial stays a trial, and the kernel holds the plugins of third parties in it."""

import asyncio
import shutil
import sqlite3
from contextlib import closing

import pytest
from bleepstore.app.application import create_app
from bleepstore.app.plugins.discovery import discover
from bleepstore.plugin import API_VERSION, hookimpl
from bleepstore.settings import Settings
from bleepstore.sqlite.files.trial_mark import is_trial
from bleepstore.sqlite.schema import FEATURE_LEVEL

from tests.faults.backups.test_restore import BEFORE_DATABASE, restore
from tests.support.commands import run
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess


@pytest.fixture
def trial(store):
    store.back_up()
    new, done = restore(store, "--trial")
    assert done.returncode == 0, done.stderr
    return new


def level(directory):
    with closing(sqlite3.connect(directory / "metadata.db")) as database:
        return database.execute("SELECT feature_level FROM state").fetchone()[0]


def has_row(directory, expected_level=21):
    (directory / "metadata.db.trial").unlink()
    return is_trial(directory / "metadata.db") and level(directory) == expected_level


@pytest.mark.parametrize(("first", "second"), [(["--trial"], []), ([], ["--trial"])])
def test_interrupted_restore_gives_a_trial_if_one_run_had_the_option(store, first, second):
    store.back_up()
    assert restore(store, *first, prelude=BEFORE_DATABASE)[1].returncode == 9
    new, done = restore(store, *second)
    assert done.returncode == 0
    assert "marked as a test restore" in done.stdout
    assert has_row(new) is True


def test_trial_with_missing_is_refused(store):
    done = restore(store, "--trial", "--missing")[1]
    assert done.returncode == 2
    assert "choose one" in done.stderr


@pytest.mark.parametrize("lost", ["metadata.db.trial", "metadata.db"])
def test_salvage_of_a_moved_trial_gives_a_trial(trial, tmp_path, lost):
    moved = shutil.move(trial, tmp_path / "moved")
    (moved / lost).unlink()
    assert "marked as a test restore" in run(
        "salvage", moved, tmp_path / "salvaged", status=int(lost == "metadata.db")
    )
    assert has_row(tmp_path / "salvaged", FEATURE_LEVEL if lost == "metadata.db" else 21)


class ThirdParty:
    requires_api = API_VERSION

    def __init__(self):
        self.calls = []

    def _called(self, hook):
        self.calls.append(hook)
        return ()

    @hookimpl
    def bleepstore_start(self, services):
        self._called(f"start {services.is_trial}")

    @hookimpl
    def bleepstore_event_sinks(self):
        return self._called("sinks")

    @hookimpl
    def bleepstore_background_tasks(self):
        return self._called("tasks")

    @hookimpl
    def bleepstore_reply_observers(self):
        return self._called("observers")


def test_trial_runs_no_work_of_third_parties(store, trial):
    async def calls(directory):
        plugins = discover(())
        plugin = ThirdParty()
        plugins.manager.register(plugin, "third")
        async with create_app(Settings(), plugins, data=directory).lifespan():
            return plugin.calls

    assert asyncio.run(calls(trial)) == ["start True"]
    assert asyncio.run(calls(store.data)) == ["start False", "sinks", "observers", "tasks"]


def test_row_is_found_in_the_middle_of_a_checkpoint(trial):
    """A checkpoint writes the header with the new number of pages before the file grows."""
    with (trial / "metadata.db").open("r+b") as file:
        file.seek(28)
        file.write((1 << 20).to_bytes(4, "big"))
    (trial / "metadata.db.trial").unlink()
    assert is_trial(trial / "metadata.db")


def test_backup_of_release_0_2_becomes_a_trial_that_serves(tmp_path):
    old = ServerProcess(tmp_path / "old", code=environment_of("e4efe20", tmp_path / "code"))
    new = ServerProcess(tmp_path / "new")
    try:
        bucket = old.start().bucket("a")
        old.stop()
        run("backup", old.data, tmp_path / "backup")
        new.run("restore", then=[tmp_path / "backup", "--trial"])
        new.start().s3.put_object(Bucket=bucket, Key="b", Body=b"b")
        assert new.keys(bucket) == ["a", "b"]
        assert level(new.data) == 21
        assert "clean" in new.run("scrub")
    finally:
        old.kill()
        new.kill()
