"""Versions from a volume of MinIO keep their ids and dates, and are otherwise ordinary versions."""

import shutil
import time
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from urllib.parse import urlsplit

import pytest

from tests.features.from_minio.volume_traffic import UNTIL, Clients, versions
from tests.features.replication.checked_buckets import command as check
from tests.features.replication.replication_load import foreign
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run
from tests.support.emulators import aws
from tests.support.encryption import refused
from tests.support.replication import (
    exact_histories,
    put_rules,
    replicating_server,
    rule,
    status,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.stored_versions import Command

pytestmark = pytest.mark.system

RELEASE = "d012972"
LEVEL = "SELECT feature_level FROM state"
TAGS = [{"Key": "team", "Value": "a"}]
LIFECYCLE = (
    "<LifecycleConfiguration><Rule><ID>cold</ID><Status>Enabled</Status><Filter/><Transition><Days>1</Days>"
    "<StorageClass>WARM-TIER</StorageClass></Transition></Rule></LifecycleConfiguration>"
)


@pytest.fixture(scope="module")
def volume(tmp_path_factory):
    """The key ``k`` has an object, a delete marker, an object in parts and another object, in this order."""
    folder = tmp_path_factory.mktemp("minio")
    with aws.minio(folder) as minio, closing(Clients(urlsplit(minio.url).port)) as s3:
        s3.ask("PUT", "/photos", b"", {"x-amz-bucket-object-lock-enabled": "true"})
        s3.put("/photos/k", 1)
        s3.ask("DELETE", "/photos/k")
        s3.put_parts("/photos/k", (200_000,))
        s3.put("/photos/k", 3)
    return folder / "data"


@contextmanager
def started(directory, *arguments, code=None, **options):
    server = replicating_server(directory, *arguments, **options)
    if code:
        server.code = code
        server.prelude = ""
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with started(tmp_path_factory.mktemp("server")) as server:
        yield server


def listed(server, bucket, field):
    """A field of all versions and delete markers, in their common order."""
    with closing(Clients(server.port)) as s3:
        return [entry.findtext(f"{{*}}{field}") for entry in versions(s3, bucket)]


def import_into(server, volume, bucket):
    """Returns the version ids of ``k``, the oldest first."""
    server.run("import", then=[volume, "--bucket", "photos", "--into", bucket])
    ids = listed(server, bucket, "VersionId")
    assert [len(version) for version in ids] == [36] * 4
    return ids[::-1]


def test_operations_accept_imported_ids(server, volume):
    s3 = server.s3
    key = {"Bucket": "operations", "Key": "k"}
    first, marker, parts, last = import_into(server, volume, "operations")
    assert server.rows(LEVEL) == [(13,)]
    for version, size in ((first, 1), (parts, 200_000), (last, 3)):
        named = {**key, "VersionId": version}
        assert len(server.read("operations", "k", VersionId=version)) == size
        assert status(s3, "operations", "k", version) is None
        assert s3.get_object_attributes(**named, ObjectAttributes=["ObjectSize"])["ObjectSize"] == size
        copied = s3.copy_object(Bucket="operations", Key="copy", CopySource=named)
        assert copied["CopySourceVersionId"] == version
        s3.put_object_tagging(**named, Tagging={"TagSet": TAGS})
        assert s3.get_object_tagging(**named)["TagSet"] == TAGS
        assert s3.get_object_acl(**named)["Grants"]
        s3.put_object_legal_hold(**named, LegalHold={"Status": "OFF"})
    with refused(405, "MethodNotAllowed"):
        s3.get_object(**key, VersionId=marker)
    page = s3.list_object_versions(Bucket="operations", KeyMarker="k", VersionIdMarker=parts)
    assert [entry["VersionId"] for entry in page["DeleteMarkers"] + page["Versions"]] == [marker, first]
    s3.put_object_retention(
        **key, VersionId=first, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL}
    )
    with refused(403, "AccessDenied"):
        s3.delete_object(**key, VersionId=first)
    s3.delete_object(**key, VersionId=first, BypassGovernanceRetention=True)
    objects = [{"Key": "k", "VersionId": version} for version in (marker, last)]
    assert len(s3.delete_objects(Bucket="operations", Delete={"Objects": objects})["Deleted"]) == 2
    assert s3.head_object(**key)["VersionId"] == parts
    rows = server.rows(f"SELECT version FROM replicas WHERE bucket_id = {id_of('operations')}")
    assert {row[0] for row in rows} == {f"imported {parts}", *(f"deleted {v}" for v in (first, marker, last))}


def id_of(bucket):
    return f"(SELECT id FROM buckets WHERE name = '{bucket}')"


@pytest.mark.full
def test_later_rule_sends_imported_versions_with_their_ids_and_their_changes(server, volume):
    s3 = server.s3
    ids = import_into(server, volume, "source")
    put_rules(s3, "source", rule(versioned_bucket(s3, "copy", ObjectLockEnabledForBucket=True)))
    wait_until_sent(server, "source")
    assert exact_histories(s3, "copy") == exact_histories(s3, "source")
    assert [status(s3, bucket, "k", ids[0]) for bucket in ("source", "copy")] == ["COMPLETED", "REPLICA"]
    s3.put_object_tagging(Bucket="source", Key="k", VersionId=ids[0], Tagging={"TagSet": TAGS})
    wait_until_sent(server, "source")
    assert s3.get_object_tagging(Bucket="copy", Key="k", VersionId=ids[0])["TagSet"] == TAGS
    check(server, "source", "--deep")
    s3.delete_object(Bucket="copy", Key="k", VersionId=ids[0])
    assert ids[0] in check(server, "source", status=1)[0]


@pytest.mark.full
def test_existing_rule_sends_imported_versions_to_a_server_with_own_ids(server, volume, tmp_path):
    versioned_bucket(server.s3, "foreign")
    with foreign(server) as proxy, started(tmp_path, {"far": target(proxy.endpoint, "foreign")}) as source:
        put_rules(source.s3, versioned_bucket(source.s3, "source"), rule("far"))
        wait_until_sent(source, "source")
        import_into(source, volume, "source")
        wait_until_sent(source, "source")
        assert listed(server, "foreign", "ETag") == listed(source, "source", "ETag")
        check(source, "source")


def test_versions_are_noncurrent_since_the_date_of_the_next_one(server, volume):
    began = time.time() * 1000
    import_into(server, volume, "aged")
    of_bucket = f"WHERE bucket_id = {id_of('aged')}"
    rows = server.rows(
        f"SELECT seq, modified, since FROM history {of_bucket} "
        f"UNION ALL SELECT seq, modified, NULL FROM current {of_bucket} ORDER BY seq"
    )
    assert [since for *_, since in rows[:-1]] == [modified for _, modified, _ in rows[1:]]
    assert rows[-1][1] < began


@pytest.mark.full
def test_undo_restores_an_imported_version(server, volume):
    import_into(server, volume, "undone")
    moment = datetime.now(UTC).isoformat()
    server.s3.put_object(Bucket="undone", Key="k", Body=b"overwritten")
    run("undo", "undone", "--to", moment, "--endpoint", server.url, "--config", server.configure())
    assert len(server.read("undone", "k")) == 3


@pytest.mark.full
def test_imported_versions_stay_the_same_through_rekey_backup_and_salvage(volume, tmp_path):
    with started(tmp_path / "first") as first:
        default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
        ids = import_into(first, volume, "photos")
        expected = exact_histories(first.s3, "photos")
        first.s3.put_bucket_encryption(
            Bucket="photos", ServerSideEncryptionConfiguration={"Rules": [default]}
        )
        assert "3 versions rewritten" in first.run("rekey")
        first.run("backup", then=[tmp_path / "backup"])
        first.stop()
        data = first.directory / "data"
        damaged = tmp_path / "restored"
        shutil.rmtree(data)
        first.run("restore", then=[tmp_path / "backup"])
        data.rename(damaged)
        run("salvage", damaged, data, "--config", first.configure())
        assert exact_histories(first.start().s3, "photos") == expected
        assert len(first.read("photos", "k", VersionId=ids[0])) == 1
        assert status(first.s3, "photos", "k", ids[0]) is None


def test_lifecycle_rule_with_a_tier_is_refused_with_the_cause(server):
    with closing(Clients(server.port)) as s3:
        answer = s3.attempt("PUT", f"/{versioned_bucket(server.s3)}?lifecycle", LIFECYCLE.encode())
    assert answer.code == "NotImplemented"
    assert b"WARM-TIER" in answer.body
    assert b"tiers" in answer.body


def test_cluster_refuses_imported_versions_until_the_last_node_is_upgraded(volume, tmp_path):
    with running(tmp_path, None, known_levels=[10]) as nodes:
        old, new = nodes[:2]
        output = Command(new, "import", then=[volume]).finish(2)
        assert "older release" in output, output
        assert "Traceback" not in output, output
        with closing(Clients(old.port)) as s3:
            assert b"<Key>" not in s3.ask("GET", "/photos?versions").body
        old.stop()
        old.known_level = None
        old.start()
        assert " 4 imported" in Command(new, "import", then=[volume]).finish()
