"""``salvage`` and ``restore`` with the further disks of a store whose first disk is dead."""

import json
import re
import shlex
import shutil

import pytest

from tests.faults.disks.disk_server import content
from tests.faults.disks.stored_disks import run, store_fixture  # noqa: F401
from tests.support.server import ServerProcess
from tests.support.wire.s3_client import S3Client

NEWER = {"/lost-and-found/photos/d": "d"}
ALL = {**{f"/photos/{key}": key for key in "abc"}, **NEWER}


@pytest.fixture
def disks(store):
    """The options with the surviving disks. The object d is newer than the backup."""
    store.run("backup", store.backup)
    store.put("d", store.disks["b"])
    store.server.kill()
    shutil.rmtree(store.data)
    return "--disk", store.disks["b"], "--disk", store.disks["c"]


def assert_serves(folder, paths):
    server = ServerProcess(folder).start()
    try:
        with S3Client(server.port) as client:
            for path, key in paths.items():
                assert client.ask("GET", path).body == content(key), path
    finally:
        server.kill()


def test_salvage_into_the_old_path_has_the_backup_and_the_newer_files(store, disks):
    (store.data / "lost+found").mkdir(parents=True)
    (further := store.disks["b"] / "new").mkdir()
    output = store.run("salvage", store.data, "--backup", store.backup, *disks, "--new-disk", further, code=1)
    assert f"the first disk {store.root} is missing" in output
    assert_serves(store.server.directory, ALL)


@pytest.mark.full
def test_salvage_without_a_backup_names_the_files_by_their_labels(store, disks, tmp_path):
    new = tmp_path / "new" / "data"
    assert "specify each remaining disk with --disk" in store.run("salvage", new, code=2)
    store.run("salvage", new, *disks, code=1)
    assert not store.data.exists()
    assert_serves(new.parent, {f"/lost-and-found/photos/{key}": key for key in "bcd"})


def test_salvage_refuses_a_disk_of_another_store(store, disks, tmp_path):
    mark = store.disks["c"] / "disk-id"
    mark.write_text(json.dumps({**json.loads(mark.read_text()), "store": "0" * 32}))
    assert "belongs to another store" in store.run("salvage", tmp_path / "new", *disks, code=2)


@pytest.mark.full
def test_salvage_names_an_empty_store_in_place_of_the_first_disk(store, disks, tmp_path):
    store.server.start().stop()
    for backup in ((), ("--backup", store.backup)):
        assert "move that store away" in store.run("salvage", tmp_path / "new", *backup, *disks, code=2)


@pytest.mark.full
def test_salvage_of_a_wrong_directory_names_the_first_disk(store, tmp_path):
    output = run("salvage", tmp_path / "typo", tmp_path / "new", "--disk", store.disks["b"], code=2)
    assert f"still exists in {store.root}" in output


@pytest.mark.full
def test_salvage_takes_a_lost_id_from_a_further_disk(store, tmp_path):
    store.server.stop()
    (store.root / "store-id").unlink()
    assert "No loss" in store.run("salvage", tmp_path / "new", "--disk", store.disks["b"])


@pytest.mark.full
def test_restore_counts_newer_files_and_prints_the_salvage_that_finds_them(store, disks, tmp_path):
    outcome = json.loads(store.run("restore", store.backup, *disks, "--json"))
    assert outcome["unused_files"] == 1
    *words, placeholder = shlex.split(
        re.search("bleepstore (salvage .*)`", "\n".join(outcome["messages"]))[1]
    )
    assert placeholder == "NEW"
    run(*words, tmp_path / "new" / "data", code=1)
    assert_serves(tmp_path / "new", ALL)
