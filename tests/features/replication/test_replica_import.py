"""``bleepstore import --replica`` from MinIO, next to a server that replicates to MinIO."""

import json
import secrets
import threading
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from tests.features.replication.listed_order import listed_histories
from tests.support.emulators import aws
from tests.support.emulators.faulty_http import Faults, faulty
from tests.support.encryption import MIB, content
from tests.support.replication import (
    put_rules,
    replicating_server,
    rule,
    status,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

SHARED = "shared"
"""The bucket of MinIO that is the target ``minio``."""


@dataclass
class Move:
    server: ServerProcess
    url: str
    old: Any
    faults: Faults
    """The faults between the server and its target."""

    @property
    def new(self):
        return self.server.s3

    def run(self, source, *options, status=0):
        """Import, and return the summary."""
        arguments = (f"s3://{source}", "--endpoint", self.url, "--replica", "--json", *options)
        *self.findings, summary = map(
            json.loads, self.server.run("import", then=arguments, status=status).splitlines()
        )
        return {name: count for name, count in summary.items() if name not in ("kind", "objects")}

    def replicated(self):
        """A bucket with a rule for MinIO, a key of its own, and a function that imports keys with it."""
        bucket = versioned_bucket(self.new)
        key = secrets.token_hex(4)
        put_rules(self.new, bucket, rule("minio"))
        return bucket, key, lambda **more: self.run(SHARED, "--into", bucket, "--prefix", key, **more)


@pytest.fixture(scope="module")
def move(tmp_path_factory):
    directory = tmp_path_factory.mktemp("import")
    with ExitStack() as stack:
        minio = stack.enter_context(aws.minio(directory / "minio"))
        faults = stack.enter_context(faulty(minio.url))
        old = minio.client()
        stack.callback(old.close)
        versioned_bucket(old, SHARED)
        server = replicating_server(directory / "server", {"minio": target(faults.endpoint, SHARED)})
        server.environ = {**server.environ, **aws.KEYS, "AWS_EC2_METADATA_DISABLED": "true"}
        server.environ["BLEEPSTORE_SERVER_DIALECT"] = "minio"
        stack.callback(server.kill)
        yield Move(server.start(), minio.url, old, faults)


def put(s3, bucket, key, body, **more):
    return s3.put_object(Bucket=bucket, Key=key, Body=body, **more)


def test_import_copies_versions_and_markers_once(move):
    bucket = versioned_bucket(move.old)
    key = "a b+é"
    put(move.old, bucket, key, content(MIB), Tagging="n=1")
    move.old.delete_object(Bucket=bucket, Key=key)
    put(move.old, bucket, key, b"2", Tagging="n=2", Metadata={"who": "me"})
    assert move.run(bucket, "--dry-run") == {"bytes_read": 0, "to import": 3}
    assert bucket not in [entry["Name"] for entry in move.new.list_buckets()["Buckets"]]
    assert move.run(bucket) == {"bytes_read": MIB + 1, "imported": 3}
    assert listed_histories(move.new, bucket) == listed_histories(move.old, bucket)
    versions = move.new.list_object_versions(Bucket=bucket)["Versions"]
    tags = [move.new.get_object_tagging(Bucket=bucket, Key=key, VersionId=v["VersionId"]) for v in versions]
    assert [reply["TagSet"][0]["Value"] for reply in tags] == ["2", "1"]
    assert move.new.head_object(Bucket=bucket, Key=key)["Metadata"] == {"who": "me"}
    assert status(move.new, bucket, key) == "REPLICA"
    assert move.run(bucket, "--verify") == {"bytes_read": MIB + 1, "here already": 3}


def test_overwrite_without_versioning_becomes_a_new_version(move):
    move.old.create_bucket(Bucket="unversioned")
    etags = []
    for body in (b"1", b"2"):
        etags.insert(0, put(move.old, "unversioned", "key", body)["ETag"])
        assert move.run("unversioned") == {"bytes_read": 1, "imported": 1}
    assert listed_histories(move.new, "unversioned") == {"key": etags}


def test_key_below_another_key_is_imported_when_minio_lists_it(move):
    bucket = versioned_bucket(move.old)
    above, _ = (put(move.old, bucket, key, b"1") for key in ("a", "a/b"))
    move.run(bucket)
    assert set(listed_histories(move.new, bucket)) == {"a"}  # MinIO does not list the other one
    move.old.delete_object(Bucket=bucket, Key="a", VersionId=above["VersionId"])
    move.run(bucket)
    assert set(listed_histories(move.new, bucket)) == {"a", "a/b"}


def test_locks_are_kept_only_in_a_bucket_with_object_lock(move):
    bucket = versioned_bucket(move.old, ObjectLockEnabledForBucket=True)
    lock = {
        "ObjectLockMode": "COMPLIANCE",
        "ObjectLockRetainUntilDate": datetime.now(UTC).replace(microsecond=0) + timedelta(days=1),
        "ObjectLockLegalHoldStatus": "ON",
    }
    put(move.old, bucket, "key", b"1", **lock)
    assert move.run(bucket, status=1) == {"bytes_read": 1, "incomplete": 1, "imported": 1, "not copied": 1}
    assert move.run(bucket, status=1)["incomplete"] == 1
    enabled = {"ObjectLockEnabled": "Enabled"}
    move.new.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=enabled)
    assert move.run(bucket) == {"bytes_read": 0, "locked": 1, "here already": 1}
    locked = versioned_bucket(move.new, ObjectLockEnabledForBucket=True)
    assert move.run(bucket, "--into", locked) == {"bytes_read": 1, "imported": 1}
    for name in (bucket, locked):
        reply = move.new.head_object(Bucket=name, Key="key")
        assert {field: reply[field] for field in lock} == lock

    later = lock["ObjectLockRetainUntilDate"] + timedelta(days=1)
    retention = {"Mode": "COMPLIANCE", "RetainUntilDate": later}
    move.old.put_object_retention(Bucket=bucket, Key="key", Retention=retention)
    assert move.run(bucket)["locked"] == 1
    assert move.new.head_object(Bucket=bucket, Key="key")["ObjectLockRetainUntilDate"] == later


def test_omitted_metadata_is_reported_by_every_run(move):
    bucket = versioned_bucket(move.old)
    put(move.old, bucket, "key", b"1")

    def with_long_metadata(request):
        code, headers, body = request.forward()
        request.answer(code, {**dict(headers), "x-amz-meta-long": "x" * 3000}, body)

    for method, counted in (("GET", "imported"), ("HEAD", "here already")):
        move.faults.arm(with_long_metadata, method=method, target=f"{bucket}/key")
        summary = move.run(bucket, "--endpoint", move.faults.endpoint, status=1)
        assert summary[counted] == 1
        assert summary["incomplete"] == 1


@pytest.mark.parametrize(
    ("change", "expected"),
    [("delete", "deleted during the import"), ("replace", "imported"), ("hide", "unreadable")],
)
def test_version_that_changes_after_the_listing_is_unreadable_only_if_still_listed(move, change, expected):
    bucket = f"changing-{change}"
    move.old.create_bucket(Bucket=bucket)
    put(move.old, bucket, "key", b"1")

    def changed(request):
        if change == "hide":
            return request.answer(404, {}, b"<Error><Code>NoSuchVersion</Code></Error>")
        if change == "delete":
            move.old.delete_object(Bucket=bucket, Key="key")
        else:
            put(move.old, bucket, "key", b"2")
        return request.answer(*request.forward())

    move.faults.arm(changed, method="GET", target=f"{bucket}/key")
    summary = move.run(bucket, "--endpoint", move.faults.endpoint, status=int(change == "hide"))
    assert summary.keys() == {"bytes_read", expected}


def test_bucket_without_versioning_is_refused(move):
    move.new.create_bucket(Bucket="plain")
    arguments = (f"s3://{SHARED}", "--into", "plain", "--endpoint", move.url, "--replica")
    refusal = move.server.run("import", then=arguments, status=2)
    assert "needs versioning" in refusal
    assert "bucket plain" in refusal


def test_versions_deleted_by_id_are_not_restored(move):
    bucket, key, run = move.replicated()
    kept = put(move.old, SHARED, key, b"kept")["ETag"]
    put(move.old, SHARED, key, b"imported")
    run()
    versions = [move.new.head_object(Bucket=bucket, Key=key), put(move.new, bucket, key, b"sent")]
    versions.append(move.new.delete_object(Bucket=bucket, Key=key))
    wait_until_sent(move.server, bucket)
    assert run() == {"bytes_read": 0, "here already": 2, "sent from here": 2}
    for version in versions:
        move.new.delete_object(Bucket=bucket, Key=key, VersionId=version["VersionId"])
    assert run() == {"bytes_read": 0, "here already": 1, "deleted here": 3}
    assert listed_histories(move.new, bucket) == {key: [kept]}
    (latest,) = move.new.list_object_versions(Bucket=bucket)["Versions"]
    move.new.delete_object(Bucket=bucket, Key=key, VersionId=latest["VersionId"])
    move.new.delete_bucket(Bucket=bucket)
    assert move.server.rows(f"SELECT 1 FROM replicas WHERE key = CAST('{key}' AS BLOB)") == []


def test_client_copies_of_a_sent_version_are_imported(move):
    bucket, key, run = move.replicated()
    first, second = (put(move.new, bucket, key, body)["ETag"] for body in (b"1", b"2"))
    wait_until_sent(move.server, bucket)
    oldest = move.old.list_object_versions(Bucket=SHARED, Prefix=key)["Versions"][-1]["VersionId"]
    for name in (key, f"{key}-renamed"):
        move.old.copy_object(
            Bucket=SHARED, Key=name, CopySource={"Bucket": SHARED, "Key": key, "VersionId": oldest}
        )
    assert run() == {"bytes_read": 2, "sent from here": 2, "imported": 2}
    assert listed_histories(move.new, bucket) == {key: [first, second, first], f"{key}-renamed": [first]}
    assert move.new.head_object(Bucket=bucket, Key=key)["Metadata"] == {}


def test_own_marker_in_flight_is_postponed_and_never_hides_a_newer_write(move):
    bucket, key, run = move.replicated()
    older = put(move.new, bucket, key, b"older")["ETag"]
    wait_until_sent(move.server, bucket)
    written = threading.Event()
    stored = threading.Event()
    imported = threading.Event()

    def delayed(request):
        written.wait(60)
        reply = request.forward()
        stored.set()
        imported.wait(60)
        request.answer(*reply)

    move.faults.arm(delayed, method="DELETE", target=key)
    move.new.delete_object(Bucket=bucket, Key=key)
    newer = put(move.new, bucket, key, b"newer")["ETag"]
    written.set()
    wait_for(stored.is_set)
    try:
        assert run(status=1) == {"bytes_read": 0, "postponed": 1}
    finally:
        imported.set()
    wait_until_sent(move.server, bucket)
    assert run() == {"bytes_read": 0, "sent from here": 3}
    assert listed_histories(move.new, bucket) == {key: [newer, "marker", older]}
