"""An update that removes much from a plain backup keeps its previous state."""

import contextlib
import errno
import os
import shutil
import sqlite3
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.sqlite import claims
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums
from bleepstore.terminal import CommandFailed
from bleepstore_backup import blobs, folder
from bleepstore_backup.kept_states import keep_state, kept_states

from tests.support.stopped_store import blob_paths, objects_in

PAST = "2020-01-01T00:00:00Z\n"


def make_state(backup, name, expires):
    state = backup / name
    folder.make_backup_folder(state)
    shutil.copy(backup / "metadata.db", state)
    if expires:
        (state / "expires").write_text(expires)
    return state


def days_left(expires):
    return round((datetime.fromisoformat(expires) - datetime.now(UTC)) / timedelta(days=1))


def test_loss_keeps_a_state_that_a_later_loss_does_not_evict(stopped, tmp_path):
    stopped.put_file("photo")
    stopped.put("abcdefghi")
    stopped.back_up()
    stopped.delete("a")
    result = stopped.back_up()
    assert result["removed"] == {"objects": 1, "bytes": 5}
    assert result["kept"] is None
    stopped.delete(["photo"])
    first = stopped.back_up()["kept"]
    stopped.delete("bcdefghi")
    result = stopped.back_up()
    assert [state["directory"] for state in result["states"]] == [first, result["kept"]]
    assert days_left(result["states"][0]["expires"]) == 30
    assert stopped.restored(first).keys() == {"photo", *"bcdefghi"}
    assert stopped.restored(result["kept"]).keys() == {*"bcdefghi"}

    # A restored store that has all objects of its backup has lost nothing.
    restored = str(tmp_path / "restored-store")
    assert main(["restore", restored, str(stopped.folder)]) == 0
    assert main(["backup", restored, str(stopped.folder)]) == 0
    assert len(kept_states(stopped.folder)) == 2


def test_only_due_states_expire_and_not_while_they_are_read(stopped):
    stopped.put("a")
    stopped.back_up()
    soon = f"{datetime.now(UTC) + timedelta(hours=1):%Y-%m-%dT%H:%M:%SZ}"
    due, in_use, *others = [
        make_state(stopped.folder, f"earlier-20200101T00000{number}Z", expires)
        for number, expires in enumerate((PAST, PAST, None, "0", soon))
    ]
    renamed = make_state(stopped.folder, "earlier-20200101T000000Z.keep", PAST)
    with folder.locked(in_use, shared=True):
        assert stopped.back_up()["expired"] == [str(due)]
    assert stopped.back_up()["expired"] == [str(in_use)]
    assert {*stopped.folder.glob("*earlier*")} == {*others, renamed}


def test_no_state_expires_after_a_jump_of_the_clock(stopped, monkeypatch):
    stopped.put("a")
    stopped.back_up()
    state = make_state(stopped.folder, "earlier-20200101T000000Z", PAST)
    with monkeypatch.context() as patch:
        patch.setattr(time, "time_ns", lambda real=time.time_ns: real() + 7300 * 86_400 * 10**9)
        assert stopped.back_up()["expired"] == []
    assert stopped.back_up()["expired"] == [str(state)]


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("first", "second", "days"), [(1, 9, 9), (9, 1, 9), (1, None, None), (None, 1, None)]
)
async def test_state_that_is_kept_twice_gets_the_longer_period(tmp_path, first, second, days):
    (tmp_path / "metadata.db").write_text("database")
    await keep_state(tmp_path, first)
    await keep_state(tmp_path, second)
    (state,) = kept_states(tmp_path)
    assert (state.expires and days_left(state.expires)) == days


@pytest.mark.anyio
async def test_two_states_of_the_same_second_are_both_kept(tmp_path):
    database = tmp_path / "metadata.db"
    for content in ("one", "two"):
        database.unlink(missing_ok=True)
        database.write_text(content)
        os.utime(database, (0, 0))
        await keep_state(tmp_path, 1)
    assert [(state.path / database.name).read_text() for state in kept_states(tmp_path)] == ["one", "two"]


@pytest.mark.parametrize(
    ("number", "message"), [(errno.ENOSPC, "nothing was removed"), (errno.EIO, "failed")]
)
def test_nothing_is_removed_if_the_state_cannot_be_kept(stopped, other_disk, monkeypatch, number, message):
    def fail(*_):
        raise OSError(number, "failed")

    stopped.put_file("photo")
    stopped.back_up()
    before = sorted(stopped.folder.rglob("*"))
    stopped.delete(["photo"])
    monkeypatch.setattr(blobs, "copy_file", fail)
    assert message in stopped.back_up(status=2)
    assert sorted(stopped.folder.rglob("*")) == before
    assert stopped.back_up("--keep-days", 0)["states"] == []


def test_backup_with_a_damaged_database_keeps_its_files(stopped):
    blob = stopped.put_file("photo")
    stopped.back_up()
    with contextlib.closing(sqlite3.connect(stopped.folder / "metadata.db")) as database:
        database.execute("DROP TABLE current")
    stopped.delete(["photo"])
    result = stopped.back_up()
    assert result["removed"] is None
    assert blob_paths(Path(result["kept"])) == {blob}


@pytest.mark.parametrize("has_checksums", [True, False])
def test_state_keeps_the_file_of_a_row_with_a_flipped_name(stopped, has_checksums):
    blob = stopped.put_file("photo")
    stopped.back_up()
    flipped = blob.name[:5] + chr(ord(blob.name[5]) ^ 1) + blob.name[6:]
    with contextlib.closing(sqlite3.connect(stopped.folder / "metadata.db")) as database, database:
        if not has_checksums:
            maintain_checksums(database)  # the damage is then as invisible as in an old backup
        database.execute("UPDATE current SET blob = ?", (flipped,))
    stopped.delete(["photo"])

    result = stopped.back_up()

    assert blob_paths(Path(result["kept"])) == {blob}


def test_flipped_bit_that_makes_a_loss_look_small_keeps_a_state_for_salvage(stopped):
    stopped.put_file("photo")
    stopped.put("abcdefghijklm")
    stopped.back_up()
    with contextlib.closing(sqlite3.connect(stopped.folder / "metadata.db")) as database, database:
        database.execute("UPDATE current SET size = size | (1 << 30) WHERE key = X'61'")
    stopped.delete(["photo"])

    kept = stopped.back_up()["kept"]

    assert kept is not None
    assert main(["salvage", kept, str(stopped.new)]) in (0, 1)
    assert "photo" in objects_in(stopped.new)


def test_damaged_backup_is_kept_although_nothing_seems_to_be_removed(stopped):
    stopped.put_file("photo")
    stopped.back_up()
    with contextlib.closing(sqlite3.connect(stopped.folder / "metadata.db")) as database, database:
        database.execute("UPDATE current SET size = size + 1")

    result = stopped.back_up()

    assert result["kept"] is not None
    assert f"bleepstore salvage {result['kept']} NEW" in "\n".join(result["messages"])


def test_state_keeps_a_file_that_damage_has_made_look_like_inline_data(stopped):
    blob = stopped.put_file("photo")
    stopped.back_up()
    with contextlib.closing(sqlite3.connect(stopped.folder / "metadata.db")) as database, database:
        database.execute("UPDATE current SET inline = 1, blob = upper(blob)")
    stopped.delete(["photo"])

    result = stopped.back_up()

    assert blob_paths(Path(result["kept"])) == {blob}


def test_runs_exclude_each_other_where_locks_do_not_work(tmp_path, monkeypatch):
    monkeypatch.setattr(folder, "lock", lambda *_, **__: True)
    monkeypatch.setattr(claims, "locks_exclude", lambda _: False)
    folder.make_backup_folder(backup := tmp_path / "backup")
    with folder.locked(backup), pytest.raises(CommandFailed, match="is in use"), folder.locked(backup):
        pass
    assert [path.name for path in backup.iterdir()] == ["bleepstore-backup"]
