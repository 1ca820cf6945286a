"""Commands on stores, disks, backups and new folders that are full of files such as ``.DS_Store``."""

import shutil

import pytest

from tests.faults.backups.saved_store import FILES
from tests.support.server import ServerProcess
from tests.support.system_files import strew

OBJECTS = {
    "photos/.DS_Store": b"large" * 20_000,
    "photos/._small": b"attributes",
    "photos/.Trashes/desktop.ini": b"deleted",
    "thumbs.db/Thumbs.db": b"in a bucket with such a name",
}


def missing(files):
    return [file for file in files if not file.exists()]


def test_store_is_served_and_scrubbed_without_findings(store):
    files = strew(store.data)
    server = ServerProcess(store.folder)
    try:
        server.start()
        store.run("scrub", store.data, "--trash")
        assert server.stop() == 0
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()
    assert not missing(files)


def test_new_store_is_created_without_a_hint_about_other_files(tmp_path):
    server = ServerProcess(tmp_path)
    (server.data / "objects/blobs/00").mkdir(parents=True)
    strew(server.data)
    try:
        assert not server.start().log_lines("does not serve")
    finally:
        server.kill()


@pytest.mark.parametrize("scheme", ["", "file://"], ids=["folder", "url"])
def test_backup_and_restore_keep_objects_with_the_names_of_system_files(store, scheme):
    place = f"{scheme}{store.target}"
    strew(store.target)
    store.run("backup", store.data, place)
    store.put(OBJECTS)
    restored = store.folder / "restored"
    files = strew(store.data) + strew(store.target) + strew(restored)
    assert "does not belong" not in store.run("backup", store.data, place)
    if scheme:
        store.run("backups", "check", place)
    else:
        store.run("scrub", store.target)
    store.run("restore", restored, place)
    assert store.objects(restored) == FILES | OBJECTS
    assert not missing(files)


def test_disk_is_added_drained_forgotten_and_added_again(store):
    disk = store.folder / "disk"
    files = strew(disk)
    store.run("disks", "add", store.data, disk)
    strew(disk / "blobs")
    (disk / "tmp/.DS_Store").touch()
    assert ".DS_Store" not in store.run("disks", "drain", store.data, disk)
    store.run("disks", "forget", store.data, disk)
    assert not (disk / "tmp").exists()
    store.run("disks", "add", store.data, disk)
    assert not missing(files)


def test_salvage_uses_folders_that_have_only_system_files(store):
    new = store.folder / "new"
    disk = store.folder / "disk"
    files = strew(store.data) + strew(new) + strew(disk)
    store.run("salvage", store.data, new, "--new-disk", disk)
    assert store.objects(new) == FILES
    assert not missing(files)


def test_import_ignores_system_files_that_appeared_in_an_export(store):
    exported = store.folder / "export"
    strew(exported)
    store.run("export", store.data, exported)
    (exported / "photos/.DS_Store").write_bytes(b"of Finder")
    shutil.rmtree(store.data)
    strew(store.data)
    imported = store.run("import", store.data, exported)
    assert "skipped because" not in imported
    assert store.objects(store.data) == FILES
