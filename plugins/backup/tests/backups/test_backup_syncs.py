"""Backup and restore sync all data before the file that completes them gets its name, and then that name."""

import os
import stat
from pathlib import Path

import pytest
from bleepstore.sqlite import copying
from bleepstore_backup.blobs import sync_blob_folders
from bleepstore_backup.kept_states import keep_state

from tests.support.syncs import replace_syncs


class Disk:
    """Knows which files and names would survive a power failure."""

    def __init__(self, root, monkeypatch):
        self._root = root
        self._monkeypatch = monkeypatch
        self._contents = {}
        self._names = {}
        replace_syncs(monkeypatch, self._sync)

    def _sync(self, descriptor):
        status = os.fstat(descriptor)
        if stat.S_ISDIR(status.st_mode):
            with os.scandir(descriptor) as entries:
                self._names[status.st_ino] = {entry.name: entry.inode() for entry in entries}
        else:
            self._contents[status.st_ino] = status.st_size

    def has_content(self, path):
        return self._contents.get(path.stat().st_ino) == path.stat().st_size

    def entries(self, folder):
        return self._names.get(folder.stat().st_ino, {})

    def has_name(self, path):
        if path == self._root:
            return True
        synced = self.entries(path.parent)
        return synced.get(path.name) == path.stat().st_ino and self.has_name(path.parent)

    def has(self, path):
        return self.has_content(path) and self.has_name(path)

    def check_before(self, name, check, calls=("rename", "replace", "link")):
        """Run ``check`` before each of the calls for a file with this name. The list gets its results."""
        results = []

        def watched(call):
            def checked_call(*paths, **options):
                if Path(paths[-1]).name == name:
                    results.append(check())
                return call(*paths, **options)

            return checked_call

        for call in calls:
            self._monkeypatch.setattr(os, call, watched(getattr(os, call)))
        return results


@pytest.fixture
def disk(tmp_path, monkeypatch, other_disk):
    return Disk(tmp_path, monkeypatch)


def test_plain_backup_syncs_new_files_before_its_database_and_deletes_old_files_last(
    stopped, disk, monkeypatch
):
    database = stopped.folder / "metadata.db"
    old = stopped.folder / stopped.put_file("photo")
    stopped.back_up()
    assert disk.has(old)
    new = stopped.folder / stopped.put_file("photo")
    at_commit = disk.check_before(database.name, lambda: disk.has(new) and old.exists())
    at_deletion = disk.check_before(old.name, lambda: disk.has_name(database), ["unlink"])
    stopped.back_up("--keep-days", 0)
    assert at_commit == [True]
    assert at_deletion == [True]

    # If the folder of a new file disappears before its sync, the backup keeps its database.
    async def lose_folder_and_sync(store):
        lost.parent.rename(stopped.folder / "elsewhere")
        await sync_blob_folders(store)

    lost = stopped.folder / stopped.put_file("photo")
    saved_database = database.read_bytes()
    monkeypatch.setattr("bleepstore_backup.blobs.sync_blob_folders", lose_folder_and_sync)
    stopped.back_up(status=2)
    assert database.read_bytes() == saved_database


def test_plain_backup_lets_sqlite_sync_its_database(stopped, monkeypatch):
    def note_mode(connection):
        modes.extend(connection.execute("PRAGMA synchronous").fetchone())
        return []

    modes = []
    stopped.put(["note"])
    monkeypatch.setattr(copying, "find_damage", note_mode)  # it gets the connection that writes the copy
    stopped.back_up()
    assert min(modes) >= 2  # FULL


def test_kept_state_is_synced_before_the_backup_changes(stopped, disk):
    def has_state():
        (state,) = stopped.folder.glob("earlier-*")
        return disk.has(state / old) and disk.has_name(state / "metadata.db") and disk.has(state / "expires")

    old = stopped.put_file("photo")
    stopped.back_up()
    new = stopped.put_file("photo")
    at_change = disk.check_before(new.name, has_state)
    stopped.back_up()
    assert at_change == [True]


@pytest.mark.anyio
async def test_kept_state_without_files_syncs_its_name_and_the_removal_of_its_expiry(tmp_path, disk):
    (tmp_path / "metadata.db").touch()
    state = await keep_state(tmp_path, 1)
    assert disk.has_name(state / "metadata.db")
    await keep_state(tmp_path, None)
    assert "expires" not in disk.entries(state)


@pytest.mark.parametrize("place", ["url"], indirect=True)
def test_folder_target_syncs_all_other_files_before_the_point(stopped, disk, place):
    def synced_files():
        paths = [
            next(stopped.folder.glob(pattern)) for pattern in ("owner/store", "bases/[!.]*", "blobs/??/[!.]*")
        ]
        paths += stopped.data.glob("backups/*/runs")
        return [path for path in paths if disk.has(path)]

    stopped.put_file("photo")
    at_commit = disk.check_before("0000000001", synced_files)
    stopped.command("backup", stopped.data, *place)
    assert len(at_commit[0]) == 4
    assert disk.has(stopped.folder / "points/0000000001")


@pytest.mark.parametrize("place", ["folder", "url"], indirect=True)
def test_restore_syncs_files_and_database_before_the_store_exists(stopped, disk, place):
    def is_complete():
        return disk.has(stopped.new / blob) and disk.has_content(stopped.new / "restored-metadata.db")

    blob = stopped.put_file("photo")
    stopped.command("backup", stopped.data, *place)
    at_commit = disk.check_before("metadata.db", is_complete)
    stopped.command("restore", stopped.new, *place)
    assert at_commit == [True]
    assert disk.has_name(stopped.new / "metadata.db")
