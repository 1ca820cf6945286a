"""A store with archived objects over restarts, other settings, export and salvage."""

import contextlib
import sqlite3

import pytest
from encrypting_server import EncryptingServer, refused, run, wait_for

OBJECT = {"Bucket": "cold", "Key": "k"}
RESTORE = {**OBJECT, "RestoreRequest": {"Days": 1}}


@pytest.fixture
def server(tmp_path):
    server = EncryptingServer(tmp_path, server={"for_tests": True}, storage={"cold_classes": "archive"})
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
    assert (reply["Body"].read(), reply.get("Restore")) == (b"data", None)
    with refused(501, "NotImplemented"):
        server.s3.restore_object(**RESTORE)
    assert server.stop() == 0

    run("export", str(tmp_path / "data"), str(tmp_path / "exported"))
    assert (tmp_path / "exported" / "cold" / "k").read_bytes() == b"data"
    run("salvage", str(tmp_path / "data"), str(tmp_path / "salvaged"))
    with contextlib.closing(sqlite3.connect(tmp_path / "salvaged" / "metadata.db")) as database:
        assert database.execute("SELECT key, days FROM restores").fetchall() == [(b"k", 1)]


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
