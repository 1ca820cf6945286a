"""The results of salvage, of changes to saved keys and of other recovery steps survive a power failure."""

import contextlib
import os
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from bleepstore.cli.main import main
from bleepstore.metadata import DataKey
from bleepstore.objects import file_tree
from bleepstore.settings import AuthSettings, Settings
from bleepstore.sqlite.files.trial_mark import trial_file
from bleepstore.sqlite.key_rows import KeyRow, put_key
from bleepstore.sqlite.schema import open_writer
from bleepstore.storage import disk_files
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backup.kept_states import remove_state
from bleepstore_backup.notes import NOTES
from bleepstore_backup.restores.trial import begin_trial
from bleepstore_backup.salvage.salvage_report import REPORT
from bleepstore_backup.saved_keys import keys_of_backup, update_keys_of_state
from bleepstore_backup.saving.copy_from_disks import PIECE
from bleepstore_backup.targets.restores import restored_keys

from tests.support.stopped_store import BUCKET
from tests.support.synced_files import SyncedFiles
from tests.support.syncs import fail_syncs, replace_syncs, watch_syncs


def unsynced(synced, paths):
    """The files that a power failure would remove or change."""
    return [path for path in paths if synced.read(path) != path.read_bytes()]


def check_before(monkeypatch, function, name, check):
    """Run ``check`` before each call of ``os.FUNCTION`` for a file with this name. Collects the results."""
    results = []
    call = getattr(os, function)

    def checked_call(path, *arguments, **options):
        if Path(path).name == name:
            results.append(check())
        return call(path, *arguments, **options)

    monkeypatch.setattr(os, function, checked_call)
    return results


def test_salvage_syncs_the_id_first_and_the_name_of_the_database_last(
    stopped, other_disk, tmp_path, monkeypatch
):
    blob = stopped.put_file("photo")
    store_id = stopped.new / "objects/store-id"
    draft = stopped.new / "unfinished-metadata.db"
    files = [draft, stopped.new / blob, stopped.new / REPORT]
    synced = SyncedFiles(monkeypatch, tmp_path)
    at_start = check_before(monkeypatch, "mkdir", "blobs", lambda: unsynced(synced, [store_id]))
    at_commit = check_before(monkeypatch, "replace", draft.name, lambda: unsynced(synced, files))
    stopped.command("salvage", stopped.data, stopped.new)
    assert at_start == [[]]
    assert at_commit == [[]]
    assert unsynced(synced, [stopped.new / "metadata.db"]) == []


def test_salvage_syncs_its_new_disk_and_the_mark_of_a_test_restore(stopped, tmp_path, monkeypatch):
    stopped.put(["note"])
    trial_file(stopped.data / "metadata.db").touch()
    disk = tmp_path / "mount/disk"
    disk.parent.mkdir()
    synced = SyncedFiles(monkeypatch, tmp_path)
    disk.mkdir()
    stopped.command("salvage", stopped.data, stopped.new, "--new-disk", disk)
    files = [disk / "disk-id", stopped.new / "objects/disks.json", trial_file(stopped.new / "metadata.db")]
    assert unsynced(synced, files) == []
    assert synced.exists(disk / "blobs/ff")


@pytest.mark.anyio
async def test_kept_state_with_a_newly_wrapped_key_is_durable(tmp_path, monkeypatch):
    plain = DataKey(id="key", kms_key="", generation=1, provider="", provider_key="", wrapped=b"plain")
    wrapped = replace(plain, provider="kms", provider_key="root", wrapped=b"wrapped")
    path = tmp_path / "metadata.db"
    with contextlib.closing(open_writer(path, durable=False, new_store_id=lambda: "store")) as database:
        put_key(database, plain, 1)
        database.execute("PRAGMA journal_mode = DELETE").fetchone()
    synced = SyncedFiles(monkeypatch, tmp_path)
    await update_keys_of_state(tmp_path, [KeyRow(wrapped, "intact", seq=2)])
    assert [row.key for row in await keys_of_backup(tmp_path)] == [wrapped]
    assert unsynced(synced, [path]) == []


def test_kept_state_loses_its_name_durably_before_its_files_are_deleted(tmp_path, monkeypatch):
    """Otherwise an incomplete state could pass as a backup."""
    state = tmp_path / "earlier-20260131T030000Z"
    state.mkdir()
    (state / "metadata.db").touch()
    synced = SyncedFiles(monkeypatch, tmp_path)
    at_deletion = check_before(monkeypatch, "unlink", "metadata.db", lambda: synced.exists(state))
    remove_state(state)
    assert at_deletion == [False]


def test_backup_of_several_disks_syncs_complete_copies_and_notes(stopped, other_disk, tmp_path, monkeypatch):
    blob = stopped.put_file("photo", bytes(PIECE + 1))
    content = (stopped.data / blob).read_bytes()
    disk = tmp_path / "second"
    disk.mkdir()
    add_disk(stopped.data / "objects", disk)
    (stopped.data / blob).rename(disk / blob.relative_to("objects"))
    synced = []  # SyncedFiles would search all folders of blobs for each of their syncs
    replace_syncs(monkeypatch, lambda descriptor: synced.append(os.fstat(descriptor)))
    stopped.back_up()
    assert (stopped.folder / blob).read_bytes() == content
    synced_sizes = {status.st_ino: status.st_size for status in synced}
    for name in (blob, NOTES):
        status = (stopped.folder / name).stat()
        assert synced_sizes.get(status.st_ino) == status.st_size, name


@pytest.mark.parametrize("place", ["url"], indirect=True)
def test_retrieved_file_is_synced_before_it_replaces_another(stopped, place, tmp_path, monkeypatch):
    stopped.put(["note"], b"saved")
    stopped.command("backup", stopped.data, *place)
    path = tmp_path / "documents/note"
    path.parent.mkdir()
    path.write_bytes(b"edited")
    contents = []

    def note_contents(draft):
        if draft.is_file():
            contents.append((draft.read_bytes(), path.read_bytes()))

    watch_syncs(monkeypatch, path.parent, note_contents)
    words = ["backups", "get", f"s3://{BUCKET}/note", *place, "--to", path, "--overwrite"]
    assert main([*map(str, words)]) == 0
    assert (b"saved", b"edited") in contents
    assert path.read_bytes() == b"saved"


@pytest.mark.parametrize("place", ["url"], indirect=True)
@pytest.mark.parametrize(("key", "file"), [("", "a/b/note"), ("a/b/note", "note")])
@pytest.mark.parametrize("is_resumed", [False, True])
def test_retrieved_file_and_its_folders_are_durable(
    stopped, place, tmp_path, monkeypatch, key, file, is_resumed
):
    stopped.put(["a/b/note"], b"saved")
    stopped.command("backup", stopped.data, *place)
    top = tmp_path / "documents"
    top.mkdir()
    words = [*map(str, ["backups", "get", f"s3://{BUCKET}/{key}", *place, "--to", f"{top}/new/folder/"])]
    synced = SyncedFiles(monkeypatch, top)
    if is_resumed:  # the first run was killed before it synced the folders of the files
        with monkeypatch.context() as patch:
            patch.setattr(file_tree, "sync_folder", lambda _: None)
            main(words)
    assert main(words) == 0
    assert synced.read(top / "new/folder" / file) == b"saved"


@pytest.mark.parametrize("place", ["url"], indirect=True)
def test_retrieval_fails_if_a_folder_cannot_be_synced(stopped, place, tmp_path, monkeypatch, capsys):
    stopped.put(["a/note"], b"saved")
    stopped.command("backup", stopped.data, *place)
    top = tmp_path / "documents"
    top.mkdir()
    fail_syncs(monkeypatch, top, only=Path.is_dir)
    assert main([*map(str, ["backups", "get", f"s3://{BUCKET}/", *place, "--to", top])]) == 2
    assert "Input/output error" in capsys.readouterr().err


@pytest.mark.parametrize("is_resumed", [False, True])
def test_restored_key_file_is_durable(tmp_path, monkeypatch, is_resumed):
    path = tmp_path / "secrets/users.key"
    settings = Settings(auth=AuthSettings(key_file=path))
    monkeypatch.setattr(restored_keys, "saved_secret", lambda *_: b"secret\n")
    monkeypatch.setattr(restored_keys, "saved_root_keys", lambda _: b"")
    synced = SyncedFiles(monkeypatch, tmp_path)
    if is_resumed:  # the first restore was killed before it synced the folder
        with monkeypatch.context() as patch:
            disk_files.make_folder(path.parent)
            patch.setattr(disk_files, "sync_folder", lambda _: None)
            disk_files.write_file(path, b"secret\n")
    restored_keys.KeyFiles(SimpleNamespace(number=1), tmp_path, settings).write()
    assert synced.read(path) == b"secret\n"


def test_mark_of_a_test_restore_is_durable(tmp_path, monkeypatch):
    database = tmp_path / "metadata.db"
    synced = SyncedFiles(monkeypatch, tmp_path)
    begin_trial(database)
    assert synced.exists(trial_file(database))


def test_restore_of_missing_files_syncs_the_file_of_a_killed_run(stopped, monkeypatch):
    path = stopped.put_file("photo")
    stopped.back_up()
    (stopped.data / path).unlink()
    synced = SyncedFiles(monkeypatch, stopped.data / path.parent)
    (stopped.data / path).hardlink_to(stopped.folder / path)
    stopped.command("restore", stopped.data, stopped.folder, "--missing")
    assert synced.exists(stopped.data / path)
