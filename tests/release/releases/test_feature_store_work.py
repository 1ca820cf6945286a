"""Jobs, uploads, limits and reports of ``feature_store`` keep working after the upgrade."""

from __future__ import annotations

import gzip
from collections.abc import Iterator
from typing import Any

import pytest

from tests.release.releases.feature_facts import customer_key, proxied_client
from tests.release.releases.feature_store import FeatureStore
from tests.support.encryption import MIB, refused
from tests.support.jobs import ACCOUNT, ENDED, control_client
from tests.support.releases.archives import FIRST
from tests.support.releases.store_clients import admin, body, client, request
from tests.support.stored_versions import Command
from tests.support.waiting import wait_for


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FeatureStore]:
    """Served. No test changes what another one uses, and all changes together leave no damage."""
    store = FeatureStore(tmp_path_factory.mktemp("features"))
    with store.with_working_targets():
        yield store
    Command(store.server, "scrub").finish()


@pytest.fixture(scope="module")
def s3(store: FeatureStore) -> Any:
    return proxied_client(store.server.url)


def read(s3: Any, bucket: str, key: str) -> bytes:
    content: bytes = s3.get_object(Bucket=bucket, Key=key, **customer_key(key))["Body"].read()
    return content


def keys_of(s3: Any, bucket: str) -> list[str]:
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]


def test_suspended_job_runs_after_its_confirmation(store: FeatureStore, s3: Any) -> None:
    control = control_client(store.server, FIRST)
    job = {"AccountId": ACCOUNT, "JobId": store.manifest["jobs"]["suspended"]}
    control.update_job_status(**job, RequestedJobStatus="Ready")
    wait_for(lambda: control.describe_job(**job)["Job"]["Status"] in ENDED)
    assert control.describe_job(**job)["Job"]["ProgressSummary"]["NumberOfTasksSucceeded"] == 3
    for key in ("later/0", "later/1", "later/2"):
        assert read(s3, "jobs", f"copies/{key}") == body(key, 100)


@pytest.mark.parametrize("kind", ["sse-s3", "sse-kms", "sse-c"])
def test_encrypted_upload_is_completed_with_its_stored_last_part(s3: Any, kind: str) -> None:
    key = f"{kind} unfinished"
    first = body("first", 5 * MIB)
    (upload,) = s3.list_multipart_uploads(Bucket="encrypted", Prefix=key)["Uploads"]
    which = {"Bucket": "encrypted", "Key": key, "UploadId": upload["UploadId"], **customer_key(key)}
    s3.upload_part(**which, PartNumber=1, Body=first)
    parts = [
        {name: part[name] for name in ("PartNumber", "ETag")} for part in s3.list_parts(**which)["Parts"]
    ]
    s3.complete_multipart_upload(**which, MultipartUpload={"Parts": parts})
    assert read(s3, "encrypted", key) == first + body(key, 3000)


def test_locks_refuse_deletes(s3: Any) -> None:
    versions = s3.list_object_versions(Bucket="locked")["Versions"]
    assert len(versions) == 3
    for entry in versions:
        with refused(403, "AccessDenied"):
            s3.delete_object(Bucket="locked", Key=entry["Key"], VersionId=entry["VersionId"])


def test_default_encryption_applies_and_blocks_customer_keys(s3: Any) -> None:
    assert s3.put_object(Bucket="kms-default", Key="new", Body=b"new")["SSEKMSKeyId"].endswith("/payroll")
    with refused(403, "AccessDenied"):
        s3.put_object(Bucket="kms-default", Key="sse-c", Body=b"new", **customer_key("sse-c"))


def test_encrypted_object_is_copied_and_renamed(s3: Any) -> None:
    s3.copy_object(Bucket="encrypted", Key="copy", CopySource="encrypted/sse-kms before/parts")
    s3.rename_object(Bucket="encrypted", Key="moved", RenameSource="copy")
    assert read(s3, "encrypted", "moved") == read(s3, "encrypted", "sse-kms before/parts")


def test_boundary_limits_its_user(store: FeatureStore) -> None:
    user = client(store.server.url, tuple(store.manifest["users"]["bounded"]))
    user.put_object(Bucket="ordinary", Key="new", Body=b"new")
    with refused(403, "AccessDenied"):
        user.put_object(Bucket="versioned", Key="new", Body=b"new")


def test_quota_limits_its_bucket(s3: Any) -> None:
    with refused(403, "QuotaExceeded"):
        s3.put_object(Bucket="kept", Key="large", Body=bytes(200_000))


def test_undo_restores_the_kept_versions(store: FeatureStore, s3: Any) -> None:
    assert keys_of(s3, "kept") == ["replaced"]
    undo = {"to": store.manifest["before deletes"], "prefix": "", "dry_run": False}
    admin(store.server.url, "POST", "/buckets/kept/undo", undo)
    assert [read(s3, "kept", key) for key in ("deleted", "replaced")] == [b"kept", b"kept"]


def test_inventory_is_written(store: FeatureStore, s3: Any) -> None:
    admin(store.server.url, "POST", "/buckets/observed/inventories/daily")
    recorded = store.manifest["state"]["bucket reports"]
    new = [
        key for key in keys_of(s3, "reports") if key.endswith(".csv.gz") and f"object {key!r}" not in recorded
    ]
    assert new
    assert all(b"cats/tom" in gzip.decompress(read(s3, "reports", key)) for key in new)


def test_analysis_is_written(store: FeatureStore, s3: Any) -> None:
    key = "ages/observed/all/storage-class-analysis.csv"
    s3.delete_object(Bucket="reports", Key=key)
    admin(store.server.url, "POST", "/buckets/observed/analytics")
    assert b"ObjectCount" in read(s3, "reports", key)


def test_request_is_logged_and_counted(store: FeatureStore, s3: Any) -> None:
    s3.put_object(Bucket="observed", Key="cats/a-new-cat", Body=b"new")
    wait_for(lambda: any(b"a-new-cat" in read(s3, "logs", key) for key in keys_of(s3, "logs")))
    wait_for(
        lambda: b'filter="cats"' in request(f"{store.server.url}/_bleepstore/metrics", "GET", sign=False)
    )
