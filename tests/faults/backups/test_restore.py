"""``restore NEW URL`` with a store that no server uses: the choice of the backup, damage, interruptions."""

import json
import re

import pytest
from bleepstore.problems import Problems

from tests.faults.backups.saved_blobs import MORE, change, files_read, saved_file
from tests.faults.backups.saved_store import FILES, files_in
from tests.support.commands import run, run_command
from tests.support.encryption import key_file

BEFORE_DATABASE = """
import os
from bleepstore_backup.restores.restore import NewStore
NewStore.put_database = lambda *_: os._exit(9)
"""
WITHIN_BLOB = """
import os
from bleepstore_backend_local.blobs.staging import LocalStaged
LocalStaged._publish = lambda *_: os._exit(9)
"""
BEFORE_BLOBS = """
import os
from bleepstore_backup import read_retries
from bleepstore_backup.targets.restores.downloading import PointCopy
read_retries.RETRY_TIME = 0.1
run = PointCopy.run
async def changed(self):
    {action}
    return await run(self)
PointCopy.run = changed
"""


def restore(store, *words, prelude=""):
    """Restore to ``new`` without a configuration."""
    new = store.folder / "new"
    return new, run_command("restore", new, store.url, "--key-file", store.key, *words, prelude=prelude)


def test_restore_reads_each_file_once_and_writes_nothing_to_the_target(store):
    store.put(MORE)
    store.back_up()
    before = files_in(store.target)
    times = {path: path.stat().st_mtime_ns for path in store.target.rglob("*")}
    new = store.folder / "new"
    assert files_read(store, "restore", new, store.url) == [name for name in before if "blobs/" in name]
    assert {path: path.stat().st_mtime_ns for path in store.target.rglob("*")} == times
    assert sorted(path.name for path in new.iterdir()) == ["metadata.db", "objects"]
    assert store.objects(new) == FILES | MORE


def test_missing_and_changed_files_are_named_and_the_rest_is_restored(store):
    store.put(MORE)
    store.back_up()
    lost = saved_file(store, "more-0")
    changed = saved_file(store, "more-1")
    intact = {file: file.read_bytes() for file in (lost, changed)}
    lost.unlink()
    change(changed)
    new, done = restore(store)
    assert done.returncode == 1, done.stderr
    lines = {line.partition(":")[0]: line for line in done.stdout.splitlines()}
    assert f"{lost.relative_to(store.target)} is missing" in lines["photos/more-0"]
    assert f"{changed.relative_to(store.target)} was modified" in lines["photos/more-1"]
    assert sorted(one.subject for one in Problems(new).recorded()) == ["photos/more-0", "photos/more-1"]
    for file, data in intact.items():
        file.write_bytes(data)
    assert "2 files restored" in store.run("restore", new, store.url, "--missing")
    assert not Problems(new).recorded()
    assert store.objects(new) == FILES | MORE


def test_unreadable_newest_backup_is_not_replaced_by_an_older_one(store):
    store.back_up()
    store.put(MORE)
    store.back_up()
    change(store.target / "points/0000000002", 60)
    for words in ((), ("--at", "0s")):
        new, done = restore(store, *words)
        assert done.returncode == 2
        assert not new.exists()
        assert "points/0000000002 was modified" in done.stderr
        assert "--number 1" in done.stderr
    new, done = restore(store, "--number", 1)
    assert "from backup 1 from " in done.stdout
    assert store.objects(new) == FILES


def test_damaged_base_is_named_and_creates_no_store(store):
    store.back_up()
    (base,) = store.target.glob("bases/[0-9a-f]*")
    change(base)
    new, done = restore(store)
    assert done.returncode == 2
    assert f"bases/{base.name} was modified" in done.stderr
    assert not (new / "metadata.db").exists()


@pytest.mark.full
def test_bad_input_is_named_and_creates_nothing(store):
    store.back_up()
    other = key_file(store.folder / "other.key")
    new = store.folder / "new"
    folder = store.folder / "folder"
    key = ("--key-file", store.key)
    run("backup", store.data, folder)
    before = sorted(store.folder.rglob("*"))
    for words, message in (
        ((new, f"{store.url}-typo", *key), "target-typo"),
        ((new, store.url), "--key-file"),
        ((new, store.url, "--key-file", other), "encrypted with a different key"),
        ((new, store.url, *key, "--at", "2020-01-01"), "the oldest is backup 1"),
        ((new, store.url, *key, "--at", "soon"), "soon: expected 10:05"),
        ((new, store.url, *key, "--number", 7), "has no backup 7"),
        ((new, store.url, *key, "--missing"), "there is no store"),
        ((store.target / "new", store.url, *key), "is inside file://"),
        ((store.data, f"{store.url}-typo", *key), "a store already exists"),
        ((new, folder, "--at", "1h"), "--at .*at a URL"),
        ((new, folder, "--number", 1), "--number .*at a URL"),
    ):
        assert re.search(message, run("restore", *words, status=2))
    names = ("metadata.db-shm", "metadata.db-wal")  # reading the used store creates them
    assert {path for path in store.folder.rglob("*") if path.name not in names} <= {*before}


def test_interrupted_restore_continues_with_a_newer_backup(store):
    store.back_up()
    new, done = restore(store, prelude=BEFORE_DATABASE)
    assert done.returncode == 9
    assert not (new / "metadata.db").exists()
    store.put(MORE)
    store.back_up()
    assert len(files_read(store, "restore", new, store.url)) == len(MORE)
    assert store.objects(new) == FILES | MORE


@pytest.mark.full
def test_restore_that_was_killed_within_a_file_leaves_no_trace(store):
    store.back_up()
    new, done = restore(store, prelude=WITHIN_BLOB)
    assert done.returncode == 9
    assert len([*new.glob("objects/tmp/*")]) == 1
    assert restore(store)[1].returncode == 0
    assert not [*new.glob("objects/tmp/*")]
    assert "clean" in run("scrub", new)


@pytest.mark.parametrize("is_new", [True, False])
def test_continued_restore_removes_only_the_surplus_files_that_it_has_written(store, is_new):
    store.back_up()
    store.put(MORE)
    store.back_up()
    if not is_new:
        (store.folder / "new").mkdir()
        (store.data / "objects").rename(store.folder / "new/objects")
    assert restore(store, prelude=BEFORE_DATABASE)[1].returncode == 9
    new, done = restore(store, "--number", 1)
    assert done.returncode == 0, done.stderr
    assert len([*new.glob("objects/blobs/*/*")]) == (1 if is_new else 1 + len(MORE))


def test_target_that_disappears_ends_the_restore_without_a_store(store):
    store.back_up()
    away = store.folder / "away"
    action = f"os.rename({str(store.target)!r}, {str(away)!r})"
    new, done = restore(store, prelude=BEFORE_BLOBS.format(action=action))
    assert done.returncode == 2, done.stdout
    assert not (new / "metadata.db").exists(), done.stdout
    away.rename(store.target)
    assert restore(store)[1].returncode == 0
    assert store.objects(new) == FILES


def test_restore_spreads_files_over_disks_and_prints_json(store):
    store.put(MORE)
    store.back_up()
    (disk := store.folder / "disk").mkdir()
    new, done = restore(store, "--disk", disk, "--verify", "--json")
    facts = json.loads(done.stdout)
    assert done.returncode == 0
    assert facts["number"] == 1
    assert facts["objects"] == 5
    assert facts["intact"] is True
    assert str(disk) in run("disks", new)
    assert store.objects(new) == FILES | MORE
