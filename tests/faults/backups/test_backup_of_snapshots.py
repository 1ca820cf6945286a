"""Backups, restores and exports of a store with snapshots and forks."""

import shutil

import pytest

from tests.faults.backups.saved_store import SavedStore
from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.stored_snapshots import LARGE, on_store
from tests.support.waiting import wait_for

OLD = {"a": b"small", "b": b"b" * LARGE, "c": b"c" * LARGE}


@pytest.fixture
def store(tmp_path):
    """The bucket ``photos`` with the snapshot ``monday``."""

    async def fill(opened):
        await opened.put("photos", OLD)
        await opened.copy("photos", "monday")

    on_store((store := SavedStore(tmp_path / "store")).data, fill)
    return store


@pytest.mark.parametrize("kind", ["folder", "url"])
def test_restored_server_finishes_the_copies_exactly(store, tmp_path, kind):
    async def begin(opened):
        await opened.copy("photos", "running", rows=1)
        await opened.copy("photos@monday", "trial", is_fork=True, rows=1)
        await opened.drop("photos@monday", releases=False)
        await opened.put("photos", {"c": b"newer", "bb": b"added"})

    on_store(store.data, begin)
    server = ServerProcess(tmp_path / "server")
    target = store.url if kind == "url" else tmp_path / "backup"
    assert "4 objects" in store.run("backup", store.data, target)
    store.run("restore", server.data, target)
    on_store(server.data, lambda opened: opened.delete("photos", "b"))
    try:
        server.start()
        names = [("photos",), ("photos@running",), ("trial",)]
        wait_for(lambda: server.rows("SELECT name FROM buckets ORDER BY 1") == names)
        wait_for(lambda: not server.rows("SELECT 1 FROM bucket_copies"))
    finally:
        server.kill()
    for name in ("photos@running", "trial"):
        assert on_store(server.data, lambda opened, name=name: opened.read(name)) == OLD


def test_snapshots_neither_hide_a_loss_nor_look_like_one(store, tmp_path):
    async def take_many(opened):
        for number in range(20):
            await opened.copy("photos", f"s{number}")

    async def drop_most(opened):
        for number in range(10):
            await opened.drop(f"photos@s{number}")

    async def drop_rest(opened):
        for name in ("monday", *(f"s{number}" for number in range(10, 20))):
            await opened.drop(f"photos@{name}")

    def keeps_earlier_state(change):
        on_store(store.data, change)
        for folder in backup.glob("earlier-*"):
            shutil.rmtree(folder)
        run("backup", store.data, backup)
        return any(backup.glob("earlier-*"))

    backup = tmp_path / "backup"
    assert not keeps_earlier_state(take_many)
    assert not keeps_earlier_state(drop_most)
    assert keeps_earlier_state(lambda opened: opened.delete("photos", "b"))
    assert keeps_earlier_state(drop_rest)  # only they had the deleted object


def test_missing_file_of_a_snapshot_is_named_and_restored(store, tmp_path):
    def remove_files(folder):
        for path in folder.glob("objects/blobs/*/*"):
            path.unlink()

    on_store(store.data, lambda opened: opened.delete("photos", *OLD))
    run("backup", store.data, backup := tmp_path / "backup")
    remove_files(store.data)
    assert "2 files restored" in run("restore", store.data, backup, "--missing")
    assert on_store(store.data, lambda opened: opened.read("photos@monday")) == OLD
    remove_files(store.data)
    remove_files(backup)
    output = run("restore", store.data, backup, "--missing", status=1)
    assert "photos@monday/b: " in output
    assert "`bleepstore snapshot remove`" in output


def test_export_names_the_snapshots_and_unfinished_forks_that_it_omits(store, tmp_path):
    on_store(store.data, lambda opened: opened.copy("photos", "trial", is_fork=True, rows=1))
    snapshots, forks, summary = run("export", store.data, tmp_path / "out").splitlines()
    assert snapshots.startswith("snapshots photos: 1 is not exported")
    assert forks.startswith("unfinished forks trial: not exported")
    assert "1 snapshot, 1 unfinished fork" in summary
    assert not [*(tmp_path / "out").glob("*@*")]
    assert "fork it first" in run(
        "export", store.data, tmp_path / "out", "--bucket", "photos@monday", status=2
    )
