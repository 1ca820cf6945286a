"""A store with archived objects over restarts, other settings, export and salvage."""

import contextlib
import sqlite3

import pytest

from tests.support.commands import run
from tests.support.encryption import encrypting_server, refused
from tests.support.status_client import call
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

OBJECT = {"Bucket": "cold", "Key": "k"}
RESTORE = {**OBJECT, "RestoreRequest": {"Days": 1}}


@pytest.fixture
def server(tmp_path):
    server = encrypting_server(tmp_path, server={"for_tests": True}, storage={"cold_classes": "archive"})
    try:
        server.start().s3.create_bucket(Bucket="cold")
        yield server
    finally:
        server.kill()


def test_restore_survives_restart_and_salvage_and_only_archive_refuses_reads(server, tmp_path):
    server.s3.put_object(**OBJECT, Body=b"data", StorageClass="GLACIER")
    server.s3.restore_object(**RESTORE)
    assert server.restart().s3.head_object(**OBJECT)["Restore"] == 'ongoing-request="true"'
    with refused(409, "RestoreAlreadyInProgress"):
        server.s3.restore_object(**RESTORE)

    reply = server.restart(storage={"cold_classes": "accept"}).s3.get_object(**OBJECT)
    assert reply["Body"].read() == b"data"
    assert reply.get("Restore") is None
    with refused(501, "NotImplemented"):
        server.s3.restore_object(**RESTORE)
    assert server.stop() == 0

    run("export", str(tmp_path / "data"), str(tmp_path / "exported"))
    assert (tmp_path / "exported" / "cold" / "k").read_bytes() == b"data"
    run("salvage", str(tmp_path / "data"), str(tmp_path / "salvaged"))
    with contextlib.closing(sqlite3.connect(tmp_path / "salvaged" / "metadata.db")) as database:
        assert database.execute("SELECT key, days FROM restores").fetchall() == [(b"k", 1)]


def test_aged_store_keeps_dates_and_restores_over_rekey_and_backup(server, tmp_path):
    def age(server, **amount):
        return call(server, "POST", "buckets", "cold", "age", content=amount)["done"]

    def state(server):
        reply = server.s3.get_object(**OBJECT)
        return reply["Body"].read(), reply["LastModified"], reply["Restore"]

    data = bytes(200_000)
    server.s3.put_object(**OBJECT, Body=data, StorageClass="GLACIER", ServerSideEncryption="AES256")
    call(server, "PUT", "buckets", "cold", "quota", content={"max_bytes": len(data), "max_objects": 1})
    age(server, days=400)
    server.s3.restore_object(**OBJECT, RestoreRequest={"Days": 3})
    assert age(server, hours=5) == {"restores": {"completed": 1}}
    before = state(server)
    server.run("key", "rotate")
    assert "1 version rewritten" in server.run("rekey")
    assert state(server) == before

    server.run("backup", then=[tmp_path / "backup"])
    restored = encrypting_server(tmp_path / "restored", **server.settings)
    restored.run("restore", then=[tmp_path / "backup"])
    restored.run("scrub")
    try:
        assert state(restored.start()) == before
        assert age(restored, days=4) == {"restores": {"expired": 1}}
        with refused(403, "InvalidObjectState"):
            state(restored)
        restored.s3.delete_object(**OBJECT)
        restored.s3.delete_bucket(Bucket="cold")
    finally:
        restored.kill()


def test_replication_archives_its_copies(server):
    s3 = server.s3
    s3.create_bucket(Bucket="source")
    for name in ("source", "cold"):
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    destination = {"Bucket": "arn:aws:s3:::cold", "StorageClass": "DEEP_ARCHIVE"}
    rule = {"Status": "Enabled", "Prefix": "", "Destination": destination}
    configuration = {"Role": "arn:aws:iam::1:role/r", "Rules": [rule]}
    s3.put_bucket_replication(Bucket="source", ReplicationConfiguration=configuration)
    s3.put_object(Bucket="source", Key="k", Body=b"data")
    wait_for(lambda: s3.head_object(Bucket="source", Key="k")["ReplicationStatus"] == "COMPLETED")
    with refused(403, "InvalidObjectState"):
        s3.get_object(**OBJECT)
