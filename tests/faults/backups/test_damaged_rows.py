"""A row that differs from its checksum never replaces an intact backup, and is noticed in a backup."""

import contextlib
import re
import shlex
import sqlite3

import pytest
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.schema import connect

from tests.faults.backups.aging_store import HOUR
from tests.faults.backups.printed import printed
from tests.faults.backups.saved_store import FILES, files_in
from tests.faults.backups.scheduled import backing_up, runs_of
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run, run_release
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.status_client import problems
from tests.support.waiting import wait_for

CHANGED = "UPDATE current SET modified = modified + 1 WHERE key = CAST('large' AS BLOB)"
HIDDEN = "UPDATE current SET bucket_id = bucket_id + 64 WHERE key = CAST('large' AS BLOB)"
LATER = {"photos/later": b"after the backup"}


def damage(folder, statement=CHANGED):
    with contextlib.closing(sqlite3.connect(folder / "metadata.db")) as database, database:
        assert database.execute(statement).rowcount == 1


def salvage_as_printed(output, new):
    (command,) = re.findall(r"`bleepstore (salvage .*?)`", output)
    return [new if word == "NEW" else word for word in shlex.split(command)]


@pytest.mark.parametrize(
    ("kind", "later"),
    [
        ("folder", LATER),
        ("url", LATER),
        pytest.param("url", {}, id="url-unchanged"),
    ],
)
def test_damaged_row_fails_the_backup_and_the_printed_salvage_fixes_it(store, tmp_path, kind, later):
    place, saved = (store.url, store.target) if kind == "url" else (tmp_path / "backup",) * 2
    store.run("backup", store.data, place)
    before = files_in(saved)
    if later:
        store.put(later)
    damage(store.data)
    output = store.run("backup", store.data, place, status=2)
    assert re.search("photos/large: .*table current .*checksum", output)
    assert files_in(saved) == before
    assert [*store.data.glob("status/problem.damaged-metadata.*")]
    run(*salvage_as_printed(output, tmp_path / "new"))
    assert store.objects(tmp_path / "new") == FILES | later


def test_failing_backups_expire_no_intact_one(aging):
    aging.back_up()
    aging.put(LATER)
    aging.back_up()
    before = files_in(aging.target)
    aging.put({"photos/last": b"last"})
    damage(aging.data)
    for _ in range(2):
        aging.now += 240 * HOUR
        aging.back_up(status=2)
    assert files_in(aging.target) == before


def test_scheduled_backup_of_a_damaged_row_fails_and_status_says_so(store):
    store.back_up()
    store.put(LATER)
    damage(store.data)
    with backing_up(store) as server:
        wait_for(lambda: runs_of(server, "failed"))
        texts = {problem["kind"]: problem["text"] for problem in problems(server)}
    assert "photos/large" in texts["damaged-metadata"]
    assert f"bleepstore salvage {store.data} NEW --backup {store.url}" in texts["backup-failed"]
    assert store.objects(store.restore()) == FILES


@pytest.mark.parametrize("kind", ["folder", "url"])
def test_damaged_row_of_a_served_folder_fails_the_backup(store, tmp_path, kind):
    (served := tmp_path / "served").mkdir()
    server = ServerProcess(
        tmp_path, settings={"storage": {"backend": "files", "files": {"path": str(served)}}}
    )
    words = (store.url, "--key-file", store.key) if kind == "url" else (tmp_path / "backup",)
    try:
        server.start().s3.create_bucket(Bucket="photos")
        server.s3.put_object(Bucket="photos", Key="large", Body=b"text")
        server.run("backup", then=words)
    finally:
        server.stop()
    damage(server.data)
    advice = server.run("backup", then=words, status=2)

    for path in server.data.glob("metadata.db*"):
        path.rename(tmp_path / path.name)
    assert "1 object" in run(*printed(advice, "restore"))


@pytest.mark.system
def test_damaged_row_of_a_node_fails_its_backup(store, tmp_path):
    words = (store.url, "--key-file", store.key)
    with running(tmp_path / "cluster", None) as nodes:
        nodes[0].s3.create_bucket(Bucket="photos")
        nodes[0].s3.put_object(Bucket="photos", Key="large", Body=b"text")
        nodes[0].run("backup", then=words)
        before = files_in(store.target)
        nodes[0].s3.put_object(Bucket="photos", Key="later", Body=b"text")
        damage(nodes[0].data)
        assert "on another node" in nodes[0].run("backup", then=words, status=2)
        assert files_in(store.target) == before
        nodes[1].run("backup", then=words)
    assert store.objects(store.restore()) == {"photos/large": b"text", "photos/later": b"text"}


def test_damaged_row_in_a_folder_is_noticed_by_its_readers(store, tmp_path):
    run("backup", store.data, folder := tmp_path / "backup")
    damage(folder)
    assert "bleepstore salvage" in run("restore", tmp_path / "new", folder, status=2)
    assert "photos/large" in run("scrub", folder, status=1)
    assert "damaged photos/large: " in run("export", folder, tmp_path / "out", status=1)


def test_damaged_row_that_an_older_release_has_saved_is_noticed_by_its_readers(store, tmp_path):
    store.back_up()
    store.put(LATER)
    damage(store.data, HIDDEN)
    code = environment_of("75fe60f", tmp_path / "code")  # the last release without checksums of rows
    run_release(code, "backup", store.data, store.url, "--key-file", store.key)
    assert "The database is damaged" in store.run("backups", "check", store.url, status=1)
    refusal = "backup 2 is damaged"
    assert refusal in store.run("export", store.url, tmp_path / "out", status=2)
    output = store.run("restore", tmp_path / "new", store.url, status=2)
    assert refusal in output
    run(*salvage_as_printed(output, tmp_path / "salvaged"))
    assert store.objects(tmp_path / "salvaged") == FILES | LATER
    store.run("restore", tmp_path / "new", store.url, "--number", 1)
    assert refusal in store.run("backups", "get", "s3://photos/", tmp_path / "new", status=2)
    assert store.objects(tmp_path / "new") == FILES


@pytest.mark.parametrize("words", [("folder",), ("url",), ("url", "--trial")])
def test_restored_store_keeps_its_checksums(store, tmp_path, words):
    server = ServerProcess(store.folder)
    try:
        server.start().iam.create_user(UserName="alice")
        server.iam.create_access_key(UserName="alice")  # a restore changes its row
    finally:
        server.stop()
    place = store.url if words[0] == "url" else tmp_path / "backup"
    new = tmp_path / "new"
    store.run("backup", store.data, place)
    store.run("restore", new, place, *words[1:])
    with contextlib.closing(connect(new / "metadata.db", read_only=True)) as database:
        assert checksummed_tables(database) == [*CHECKSUMMED]
    run("scrub", new)
