"""The advice for a store on a third party's backend names only commands that work on it."""

import random
import sqlite3
from contextlib import closing

import pytest
from botocore.exceptions import ClientError

from tests.support.other_backends import printed_commands
from tests.support.status_client import problems, wait_for_problem

BODY = random.Random(1).randbytes(100_000)


def damage_rows(server):
    """Restart the server with a damaged row for each object. Returns the remedy in its status."""
    server.stop()
    with closing(sqlite3.connect(server.data / "metadata.db")) as database:
        (page,) = database.execute("SELECT rootpage FROM sqlite_master WHERE name = 'current'").fetchone()
        (size,) = database.execute("PRAGMA page_size").fetchone()
    with (server.data / "metadata.db").open("r+b") as file:
        file.seek((page - 1) * size)
        file.write(b"\xff" * size)

    server.start()
    with pytest.raises(ClientError) as failure:
        server.read("photos", "large")
    assert "salvage" not in str(failure.value)
    return wait_for_problem(server, "damaged-metadata")["remedy"]


def move_database_away(server):
    server.stop()
    for name in ("metadata.db", "metadata.db-wal"):
        if (server.data / name).exists():
            (server.data / name).rename(server.directory / name)


def test_printed_scrub_ends_the_problem_of_a_recovered_blob(serve_on):
    server = serve_on("unlisted")
    blob = server.put_blob("photos", "large", BODY)
    blob.unlink()
    with pytest.raises(ClientError):
        server.read("photos", "large")
    remedy = wait_for_problem(server, "damaged-object")["remedy"]
    assert list(printed_commands(remedy)) == ["scrub"]

    blob.write_bytes(BODY)

    assert server.follow(remedy, "scrub").returncode == 0
    assert problems(server) == []


def test_lost_blob_of_a_snapshot_is_not_restored_from_a_backup(serve_on):
    server = serve_on("listed")
    blob = server.put_blob("photos", "large", BODY)
    server.command("snapshot", "create", "photos", "monday", "--endpoint", server.url)
    blob.unlink()

    server.command("scrub", server.data)

    remedies = {problem["subject"]: problem["remedy"] for problem in problems(server, "damaged-object")}
    assert list(printed_commands(remedies["photos@monday/large"])) == ["scrub", "snapshot"]


def test_damaged_database_of_an_opaque_store_is_never_sent_to_salvage(serve_on):
    server = serve_on("unlisted")
    server.put_blob("photos", "large", BODY)

    remedy = damage_rows(server)
    server.stop()

    assert list(printed_commands(remedy)) == ["restore", "scrub"]
    assert "gateway" not in remedy
    assert server.log_lines("bleepstore salvage") == []
    assert list(printed_commands(server.command("scrub", server.data).stdout)) == ["restore", "scrub"]
    assert list(printed_commands(server.command("compact", server.data).stderr)) == ["restore"]
    assert list(printed_commands(server.bare_command("compact", server.data).stderr)) == ["restore"]


def test_start_without_the_database_advises_a_restore(serve_on):
    server = serve_on("unlisted")
    move_database_away(server)

    done = server.command("serve", server.data, "--port", "0")

    assert done.returncode == 2
    assert list(printed_commands(done.stderr)) == ["restore", "scrub"]
    assert not (server.data / "metadata.db").exists()


def test_printed_claim_rebuilds_the_database_of_a_native_store_in_its_directory(serve_on):
    server = serve_on("depot")
    server.s3.put_object(Bucket="photos", Key="large", Body=BODY)
    remedy = damage_rows(server)
    assert list(printed_commands(remedy)) == ["restore", "import"]

    move_database_away(server)
    assert server.follow(remedy, "import").returncode == 0

    server.start()
    assert server.read("photos", "large") == BODY
    # The data directory must not be taken for a folder to import.
    assert [bucket["Name"] for bucket in server.s3.list_buckets()["Buckets"]] == ["photos"]
    assert problems(server) == []


@pytest.mark.parametrize(("backend", "check"), [("unlisted", "scrub"), ("depot", None)])
def test_printed_restore_repairs_a_damaged_database(serve_on, backend, check):
    server = serve_on(backend)
    server.s3.put_object(Bucket="photos", Key="large", Body=BODY)
    assert server.command("backup", server.data, server.directory / "backup").returncode == 0
    remedy = damage_rows(server)

    move_database_away(server)
    assert server.follow(remedy, "restore").returncode == 0
    if check:
        assert server.follow(remedy, check).returncode == 0

    server.start()
    assert server.read("photos", "large") == BODY
    assert problems(server, "damaged-metadata") == []


def test_export_refuses_a_backup_that_has_no_blobs(serve_on):
    server = serve_on("unlisted")
    server.put_blob("photos", "large", BODY)
    server.command("backup", server.data, server.directory / "backup")

    done = server.command("export", server.directory / "backup", server.directory / "exported")

    assert done.returncode == 2
    assert "metadata-only" in done.stderr
