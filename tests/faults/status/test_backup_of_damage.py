"""Damage in a store never replaces the good data of its backup."""

import os
import re
import shutil
import sqlite3
from contextlib import closing

import pytest

from tests.support.commands import run, run_command
from tests.support.encryption import encrypting_server
from tests.support.server import ServerProcess
from tests.support.status_client import problems, status

pytestmark = pytest.mark.full

LARGE = 100_000


class Store(ServerProcess):
    @property
    def folder(self):
        return self.directory / "backup"

    def put(self, key, body):
        """Returns the file of the new object, if it has one."""
        before = set(self.data.glob("objects/blobs/*/*"))
        self.s3.put_object(Bucket="bucket", Key=key, Body=body)
        return next(iter(set(self.data.glob("objects/blobs/*/*")) - before), None)

    def back_up(self, *options, status=0):
        return run("backup", self.data, self.folder, *options, status=status)

    def saved(self):
        return {path: path.read_bytes() for path in self.folder.glob("**/*") if is_data(path)}

    def exported(self, folder=None):
        """The objects of a backup."""
        target = self.directory / os.urandom(4).hex()
        run("export", folder or self.folder, target)
        return {path.name: path.read_bytes() for path in (target / "bucket").iterdir()}


def is_data(path):
    return path.name.startswith("metadata.db") or path.parent.parent.name == "blobs"


@pytest.fixture
def store(tmp_path):
    store = encrypting_server(tmp_path, kind=Store)
    try:
        store.start().s3.create_bucket(Bucket="bucket")
        yield store
    finally:
        store.kill()


def rewrite(path, change):
    """Damage a file, but not its hard link in the backup, as if that were on another disk."""
    data = change(path.read_bytes())
    path.unlink()
    path.write_bytes(data)


def flip_first(data):
    return bytes([data[0] ^ 1]) + data[1:]


def table_page(database, table):
    with closing(sqlite3.connect(database)) as connection:
        query = "SELECT rootpage FROM sqlite_master WHERE name = ?"
        (page,) = connection.execute(query, (table,)).fetchone()
    return slice((page - 1) * 4096, page * 4096)


def damage_database(database, damage):
    data = bytearray(database.read_bytes())
    page = slice(0, 4096) if damage == "header" else table_page(database, damage.partition(" ")[0])
    if damage == "current key":
        data[page] = data[page].replace(b"key-2", b"kmy-2")
    elif damage == "buckets name":  # only the comparison with the index finds this
        data[page] = data[page].replace(b"bucket", b"bucked")
    else:
        data[page] = bytes(4096)
    database.write_bytes(data)


@pytest.mark.parametrize("damage", ["current key", "buckets name", "current page", "state page", "header"])
def test_damaged_database_leaves_the_backup_unchanged(store, damage):
    for number in range(5):
        store.put(f"key-{number}", os.urandom(LARGE))
    store.back_up()
    saved = store.saved()
    assert store.stop() == 0
    damage_database(store.data / "metadata.db", damage)
    (line,) = store.back_up(status=2).splitlines()
    assert f"`bleepstore salvage {store.data} NEW --backup {store.folder}`" in line
    assert store.saved() == saved
    assert len([*store.data.glob("status/problem.damaged-metadata.*")]) == 1


def test_restore_into_the_same_directory_ends_the_problem_of_the_database(store):
    store.put("key-2", b"text")
    store.back_up()
    assert store.stop() == 0
    damage_database(store.data / "metadata.db", "buckets name")
    store.back_up(status=2)
    assert [problem["kind"] for problem in problems(store.start())] == ["damaged-metadata", "backup-failed"]
    assert store.stop() == 0
    assert "a store already exists" in run("restore", store.data, store.folder, status=2)
    (store.data / "metadata.db").rename(store.directory / "damaged.db")
    run("restore", store.data, store.folder)
    assert [problem["kind"] for problem in problems(store.start())] == ["backup-failed"]
    assert store.read("bucket", "key-2") == b"text"


@pytest.mark.parametrize("damage", ["buckets name", "header"])
def test_damaged_backup_is_not_restored_and_the_next_backup_replaces_it(store, damage):
    store.put("key", b"text")
    store.back_up()
    damage_database(store.folder / "metadata.db", damage)
    new = store.directory / "new"
    assert f"`bleepstore salvage {store.folder} NEW`" in run("restore", new, store.folder, status=2)
    assert not new.exists()
    store.back_up()
    assert store.exported() == {"key": b"text"}
    assert status(store)["safe"]


@pytest.mark.parametrize("damage", ["flipped", "cut", "missing"])
def test_damaged_new_version_does_not_remove_the_good_one(store, damage):
    good = os.urandom(LARGE)
    store.put("key", good)
    store.back_up()
    first = status(store)["last_backup"]
    path = store.put("key", os.urandom(LARGE))
    if damage == "missing":
        path.unlink()
    else:
        rewrite(path, flip_first if damage == "flipped" else lambda data: data[:100])
    assert "It is kept in" in store.back_up(status=1)
    assert "bucket/key: " in store.back_up(status=1)
    ids = [problem["id"] for problem in problems(store)]
    assert ids == ["damaged-object:bucket/key", f"backup-failed:{store.folder}"]
    assert status(store)["last_backup"] == first
    assert "bucket/key: " in run("restore", store.directory / "new", store.folder, status=1)
    (earlier,) = store.folder.glob("earlier-*")
    assert store.exported(earlier) == {"key": good}
    store.put("key", good)
    store.back_up()
    assert status(store)["safe"] is True
    assert status(store)["last_backup"] > first


def test_verify_replaces_a_copy_only_with_an_intact_file(store):
    path = store.put("key", os.urandom(LARGE))
    store.back_up()
    copy = store.folder / path.relative_to(store.data)
    good = path.read_bytes()
    rewrite(path, lambda data: data[:100])
    assert "intact in the backup" in store.back_up("--verify", status=1)
    assert copy.read_bytes() == good
    rewrite(copy, flip_first)
    store.back_up("--verify", status=1)
    assert copy.read_bytes() == flip_first(good)


def test_known_damage_of_a_linked_file_is_reported_by_backup_and_restore(store):
    path = store.put("key", os.urandom(LARGE))
    store.back_up()
    path.write_bytes(flip_first(path.read_bytes()))
    run("scrub", store.data, status=1)
    assert "bucket/key" in store.back_up(status=1)
    assert "bucket/key" in run("restore", store.directory / "new", store.folder, status=1)


def test_damaged_small_object_keeps_its_copy(store):
    store.put("key", b"the good text")
    store.back_up()
    store.put("other", b"new")
    assert store.stop() == 0
    rewrite(store.data / "metadata.db", lambda data: data.replace(b"the good text", b"the gold text"))
    assert re.search("intact copy .* 1 small object", store.back_up(status=1))
    assert store.exported() == {"key": b"the good text", "other": b"new"}


def test_backup_of_a_read_only_store_writes_nothing_there(store):
    """The snapshot has a log, because its server has run. File modes would not stop root."""
    store.put("key", body := os.urandom(LARGE))
    snapshot = store.directory / "snapshot"
    store.kill()
    shutil.copytree(store.data, snapshot, ignore=shutil.ignore_patterns("*-socket"))
    read_only = f"""
import os
access = os.access
os.access = lambda path, mode: access(path, mode) and not (mode & os.W_OK and {str(snapshot)!r} in str(path))
"""
    before = {path: path.stat().st_mtime_ns for path in (snapshot, *snapshot.glob("**/*"))}
    assert run_command("backup", snapshot, store.folder, prelude=read_only).returncode == 0
    assert {path: path.stat().st_mtime_ns for path in (snapshot, *snapshot.glob("**/*"))} == before
    assert store.exported() == {"key": body}
