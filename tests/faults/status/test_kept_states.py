"""An update that removes much from a backup keeps its previous state."""

import contextlib
import errno
import json
import shutil
import sqlite3
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.sqlite import claims
from bleepstore.terminal import CommandFailed
from bleepstore_backend_local.backup import blobs, folder

from tests.support.server import ServerProcess

pytestmark = pytest.mark.full

KEYS = [f"key-{number:02}" for number in range(20)]
LARGE = 70_000


class Store(ServerProcess):
    capsys: pytest.CaptureFixture[str]

    @property
    def folder(self):
        return self.directory / "backup"

    def put(self, keys, size=LARGE):
        for key in keys:
            self.s3.put_object(Bucket="bucket", Key=key, Body=bytes(size))

    def delete(self, keys):
        self.s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": key} for key in keys]})

    def command(self, *arguments):
        self.capsys.readouterr()
        assert main([*map(str, arguments), "--json"]) == 0
        return json.loads(self.capsys.readouterr().out)

    def back_up(self, *options):
        return self.command("backup", self.data, self.folder, *options)

    def restored(self, state):
        """The number of objects that a restore brings back."""
        shutil.rmtree(self.directory / "new", ignore_errors=True)
        return self.command("restore", self.directory / "new", state, "--verify")["objects"]


@pytest.fixture
def store(tmp_path, capsys):
    store = Store(tmp_path, settings={"metadata": {"durability": "relaxed"}, "console": {"enabled": False}})
    store.capsys = capsys
    try:
        store.start().s3.create_bucket(Bucket="bucket")
        store.put(KEYS)
        store.back_up()
        yield store
    finally:
        store.kill()


@pytest.mark.ci
def test_loss_keeps_a_state_that_a_later_loss_does_not_evict(store):
    store.delete(KEYS[:2])
    result = store.back_up()
    assert (result["removed"], result["kept"]) == ({"objects": 2, "bytes": 2 * LARGE}, None)
    assert "deleted or replaced them: 2 objects" in result["messages"][1]
    store.delete(KEYS[2:4])
    first = store.back_up()["kept"]
    store.delete(KEYS[4:])
    result = store.back_up()
    assert [state["directory"] for state in store.back_up()["states"]] == [first, result["kept"]]
    left = datetime.fromisoformat(result["states"][0]["expires"]) - datetime.now(UTC)
    assert timedelta(days=29) < left <= timedelta(days=30)
    assert [store.restored(state) for state in (first, result["kept"])] == [18, 16]


def test_bytes_and_overwritten_objects_count_but_delete_markers_do_not(store):
    store.put(["huge"], 5 * LARGE)
    store.back_up()
    store.put(["huge"], 1)
    assert store.back_up()["kept"] is not None
    store.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    store.s3.put_object_tagging(Bucket="bucket", Key="huge", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    store.delete(KEYS)
    assert store.back_up()["removed"] == {"objects": 0, "bytes": 0}


def test_only_marked_states_expire_and_not_while_they_are_read(store):
    states = []
    for at in range(0, 12, 3):
        store.delete(KEYS[at : at + 3])
        states.append(Path(store.back_up("--keep-days", "1")["kept"]))
    due, unmarked, unreadable, in_use = states
    for state in (due, in_use):
        (state / "expires").write_text("2020-01-01T00:00:00Z\n")
    (unmarked / "expires").unlink()
    (unreadable / "expires").write_text("0")
    with folder.locked(in_use, shared=True):
        assert store.back_up()["expired"] == [str(due)]
    assert store.back_up()["expired"] == [str(in_use)]
    assert sorted(store.folder.glob("*earlier*")) == [unmarked, unreadable]
    assert store.restored(unmarked) == 17


def test_no_state_expires_after_a_jump_of_the_clock(store, monkeypatch):
    store.delete(KEYS[:4])
    state = Path(store.back_up()["kept"])
    (state / "expires").write_text("2020-01-01T00:00:00Z\n")
    assert store.stop() == 0
    with monkeypatch.context() as patch:
        patch.setattr(time, "time_ns", lambda real=time.time_ns: real() + 7300 * 86_400 * 10**9)
        assert store.back_up()["expired"] == []
    assert store.back_up()["expired"] == [str(state)]


@pytest.mark.parametrize("how", ["image", "image and writes", "restore"])
def test_store_that_is_older_than_its_backup_keeps_a_state(store, how):
    assert store.stop() == 0
    image = shutil.copytree(store.folder if how == "restore" else store.data, store.directory / "image")
    store.start().put(["newer"], 1)
    assert store.stop() == 0
    store.back_up()
    shutil.rmtree(store.data)
    if how == "restore":
        store.command("restore", store.data, image)
    else:
        image.rename(store.data)
    if how == "image and writes":
        store.start().put(["a", "b", "c", "d"], 1)
    result = store.back_up()
    assert "rolled back" in result["messages"][2]
    assert store.restored(result["kept"]) == 21
    assert store.back_up()["kept"] is None


def test_without_room_for_the_state_nothing_is_removed(store, monkeypatch, capsys):
    def fail(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    before = sorted(store.folder.rglob("*"))
    store.delete(KEYS)
    with monkeypatch.context() as patch:
        patch.setattr(Path, "hardlink_to", fail)
        patch.setattr(blobs, "copy_file", fail)
        assert main(["backup", str(store.data), str(store.folder)]) == 2
        assert "nothing was removed. The run would remove 20 objects" in capsys.readouterr().err
        assert sorted(store.folder.rglob("*")) == before
        assert store.back_up("--keep-days", "0")["states"] == []


def test_repeated_run_keeps_one_state_and_a_damaged_database_keeps_its_files(store, monkeypatch):
    async def fail(_):
        raise OSError(errno.EIO, "Input/output error")

    store.delete(KEYS[:5])
    with monkeypatch.context() as patch:
        patch.setattr(blobs.BlobCopy, "run", fail)
        assert main(["backup", str(store.data), str(store.folder)]) == 2
    assert len(store.back_up()["states"]) == 1
    with contextlib.closing(sqlite3.connect(store.folder / "metadata.db")) as database:
        database.execute("DROP TABLE current")
    store.delete(KEYS)
    result = store.back_up()
    assert result["removed"] is None
    assert len([*Path(result["kept"]).glob("objects/blobs/*/*")]) >= 15


@pytest.mark.ci
def test_runs_exclude_each_other_where_locks_do_not_work(tmp_path, monkeypatch):
    monkeypatch.setattr(folder, "lock", lambda *_, **__: True)
    monkeypatch.setattr(claims, "locks_exclude", lambda _: False)
    folder.make_backup_folder(backup := tmp_path / "backup")
    with folder.locked(backup), pytest.raises(CommandFailed, match="is in use"), folder.locked(backup):
        pass
    assert [path.name for path in backup.iterdir()] == ["bleepstore-backup"]
