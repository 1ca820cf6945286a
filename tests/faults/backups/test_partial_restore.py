"""``export``, ``restore --missing`` and ``salvage`` take only a part of the backups at a URL."""

import contextlib
import re
import shlex
import sqlite3

import pytest

from tests.faults.backups.saved_blobs import MORE, change, files_read, saved_file
from tests.faults.backups.saved_store import FILES, SavedStore, files_in
from tests.faults.salvage.database_damage import flip_bit, place_of
from tests.support.commands import run, run_command
from tests.support.encryption import content, encrypting_server, key_file, refused
from tests.support.status_client import wait_for_problem, wait_until_resolved


def own_file(store, key):
    return store.data / "objects" / saved_file(store, key).relative_to(store.target)


@pytest.mark.full
def test_export_downloads_only_the_blobs_of_its_prefix(store):
    store.put(MORE)
    store.back_up()
    out = store.folder / "out"
    read = files_read(store, "export", store.url, out, "--bucket", "photos", "--prefix", "more-1")
    assert read == [saved_file(store, "more-1").relative_to(store.target).as_posix()]
    assert files_in(out / "photos") == {"more-1": MORE["photos/more-1"]}


def test_export_names_damaged_objects_and_bad_input(store):
    store.put(MORE)
    store.back_up()
    change(saved_file(store, "more-0"))
    saved_file(store, "more-1").unlink()
    out = store.folder / "out"
    assert re.search("more-0.*was modified", output := store.run("export", store.url, out, status=1))
    assert re.search("more-1.*is missing", output)
    assert sorted(files_in(out / "photos")) == ["large", "more-2", "small"]
    for words, message in (
        ((store.data, out, "--at", "1h"), "--at .*at a URL"),
        ((store.url, out, "--bucket", "other"), "this bucket does not exist"),
        ((store.url, store.target / "out"), "is inside file://"),
        ((f"{store.url}-typo", store.folder / "none"), "target-typo"),
    ):
        assert re.search(message, store.run("export", *words, status=2))
    assert not (store.folder / "none").exists()


def test_salvage_takes_a_lost_database_and_damaged_files_from_a_url(store):
    store.put(MORE)
    store.back_up()
    damaged = own_file(store, "more-0")
    change(damaged, 10)
    for file in store.data.glob("metadata.db-*"):
        if file.is_file():
            file.unlink()
    (store.data / "metadata.db").write_bytes(bytes(8192))
    new = store.folder / "new"
    read = files_read(store, "salvage", store.data, new, "--backup", store.url, status=1)
    assert read == [damaged.relative_to(store.data / "objects").as_posix()]
    assert not (new / "downloaded-backup").exists()
    assert store.objects(new) == FILES | MORE


def test_salvage_takes_a_damaged_row_from_a_url(store):
    store.put(MORE)
    store.back_up()
    database = store.data / "metadata.db"
    new = store.folder / "new"
    at = place_of(database, "current", b"more-0")
    flip_bit(database, at)
    flip_bit(database, at + 1)
    assert files_read(store, "salvage", store.data, new, "--backup", store.url) == []
    assert store.objects(new) == FILES | MORE


@pytest.fixture
def server(tmp_path):
    """A running server with encrypted objects and one backup."""
    store = SavedStore(tmp_path)
    root = key_file(tmp_path / "root.key")
    server = encrypting_server(tmp_path, encryption={"root_key_file": str(root)}).start()
    try:
        server.s3.create_bucket(Bucket="photos")
        for key in "ab":
            server.s3.put_object(Bucket="photos", Key=key, Body=content(100_000))
        server.run("backup", then=(store.url, "--key-file", store.key))
        yield server
    finally:
        server.kill()


def run_remedy(server, kind):
    command = re.search("`([^`]* restore [^`]*)`", wait_for_problem(server, kind)["remedy"])[1]
    return run(*shlex.split(command)[1:])


def test_printed_remedy_brings_back_files_while_the_server_runs(server):
    store = SavedStore(server.directory)
    own_file(store, "a").unlink()
    change(own_file(store, "b"), 10)
    with refused(500, "InternalError"):
        server.read("photos", "a")
    assert "1 file restored" in run_remedy(server, "damaged-object")
    words = (store.url, "--key-file", store.key, "--missing", "--verify")
    server.run("restore", then=words)
    assert [server.read("photos", key) for key in "ab"] == [content(100_000)] * 2
    wait_until_resolved(server, "damaged-object")


def test_damaged_data_key_comes_from_the_last_backup_that_has_it_intact(server):
    store = SavedStore(server.directory)
    server.s3.create_bucket(Bucket="later")
    assert server.stop() == 0
    with contextlib.closing(sqlite3.connect(server.data / "metadata.db")) as database, database:
        database.execute("UPDATE keys SET wrapped = CAST(substr(wrapped, 1, 20) || zeroblob(48) AS BLOB)")
    run_command("backup", server.data, store.url, "--key-file", store.key)
    server.start()
    output = server.run("restore", then=(store.url, "--key-file", store.key, "--missing"))
    assert re.search("The data key .* was restored", output)
    assert server.read("photos", "a") == content(100_000)
