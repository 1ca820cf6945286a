"""``bleepstore replication check`` with a BleepStore as the target."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from bleepstore.terminal import CommandFailed

from tests.features.replication.checked_buckets import Checked, command, json_command, pages, put, repair
from tests.support.accounts import SECOND
from tests.support.encryption import MODES, upload_in_parts
from tests.support.replication import (
    exact_histories,
    put_rules,
    queued,
    rule,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.waiting import wait_for

HEADER = "x-amz-bleepstore-replica"
EVERYBODY = {"Principal": "*", "Effect": "Allow"}


def pair(s3, **more):
    source = versioned_bucket(s3, **more)
    copy = versioned_bucket(s3, **more)
    put_rules(s3, source, rule(copy))
    return source, copy


def replace_copy(server, bucket, key, version, body, *, modified=None, **more):
    """Store other content or another date under the id of a copy."""
    s3 = server.client()
    (listed,) = (v for v in s3.list_object_versions(Bucket=bucket)["Versions"] if v["VersionId"] == version)
    value = f"{version} {modified or round(listed['LastModified'].timestamp() * 1000)}"
    s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
    s3.meta.events.register(
        "before-sign.s3.PutObject", lambda request, **_: request.headers.add_header(HEADER, value)
    )
    assert put(s3, bucket, key, body, **more) == version


def set_policy(s3, bucket, **statement):
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    policy = {"Version": "2012-10-17", "Statement": [{**EVERYBODY, "Resource": resources, **statement}]}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy))


def test_equal_buckets_have_no_findings(server, s3):
    source = "unversioned-at-first"
    copy = versioned_bucket(s3)
    s3.create_bucket(Bucket=source)
    s3.put_object(Bucket=source, Key="null", Body=b"old")
    s3.put_bucket_versioning(Bucket=source, VersioningConfiguration={"Status": "Enabled"})
    put_rules(
        s3,
        source,
        rule(
            copy,
            SourceSelectionCriteria={"SseKmsEncryptedObjects": {"Status": "Enabled"}},
            to={"EncryptionConfiguration": {"ReplicaKmsKeyID": "two"}},
        ),
    )
    for key in ("a b+c%20", "ü/\x01", "null"):
        put(s3, source, key, Tagging="a=b+c&e=", Metadata={"A": "b"}, CacheControl="no-cache")
    put(s3, source, "kms", **MODES["kms"])
    upload_in_parts(server, source, "parts", [b"only part"])
    s3.delete_object(Bucket=source, Key="null")
    wait_until_sent(server, source)
    assert command(server, source, "--deep") == [f"{source} to {copy}: 7 versions checked, equal"]


@pytest.mark.full
def test_deleted_copies_are_missing_and_repaired(server, s3):
    source, copy = pair(s3)
    old = put(s3, source, "key")
    _ = put(s3, source, "key")
    marker = s3.delete_object(Bucket=source, Key="key")["VersionId"]
    wait_until_sent(server, source)
    for version in (old, marker):
        s3.delete_object(Bucket=copy, Key="key", VersionId=version)
    assert Checked(server, source, prefix="other").findings == []
    assert command(server, source, "--repair", status=1) == [
        f"missing      {copy}  key  delete marker {marker} (queued again)",
        f"missing      {copy}  key  version {old} (queued again)",
        f"{source} to {copy}: 3 versions checked, 2 missing; 2 queued again",
    ]
    wait_until_sent(server, source)
    assert exact_histories(s3, copy) == exact_histories(s3, source)


@pytest.mark.full
def test_other_content_differs_and_is_repaired_after_copy_is_deleted(server, s3):
    source, copy = pair(s3)
    versions = {key: put(s3, source, key, b"right") for key in ("etag", "size")}
    wait_until_sent(server, source)
    replace_copy(server, copy, "etag", versions["etag"], b"wrong")
    replace_copy(server, copy, "size", versions["size"], b"shorter?")
    etag, size, summary = json_command(server, source, "--repair", status=1)
    assert etag["kind"] == "differs"
    assert etag["detail"][:4] == "ETag"
    assert etag["queued"] is False
    assert size["detail"] == "size 8 instead of 5"
    assert "delete it from the target" in size["not_repairable"]
    assert summary["equal"] is False
    assert summary["differs"] == 2
    assert summary["not_repairable"] == 2
    for key, version in versions.items():
        s3.delete_object(Bucket=copy, Key=key, VersionId=version)
    assert repair(server, source).kinds == [("missing", "etag"), ("missing", "size")]


def test_copy_with_older_date_is_not_latest_and_its_predecessor_in_wrong_order(server, s3):
    source, copy = pair(s3)
    old = put(s3, source, "key")
    new = put(s3, source, "key")
    wait_until_sent(server, source)
    replace_copy(server, copy, "key", new, b"content", modified=1000)
    findings = Checked(server, source).findings
    assert [(one["kind"], one["version"]) for one in findings] == [("not_latest", new), ("wrong_order", old)]


def test_deep_finds_and_repairs_tags_retention_and_legal_hold(server, s3):
    source, copy = pair(s3, ObjectLockEnabledForBucket=True)
    until = datetime.now(UTC) + timedelta(days=1)
    put(s3, source, "tags", Tagging="a=b")
    put(s3, source, "hold", ObjectLockLegalHoldStatus="ON")
    put(s3, source, "retention", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    wait_until_sent(server, source)
    s3.delete_object_tagging(Bucket=copy, Key="tags")
    s3.put_object_legal_hold(Bucket=copy, Key="hold", LegalHold={"Status": "OFF"})
    s3.put_object_retention(Bucket=copy, Key="retention", Retention={}, BypassGovernanceRetention=True)
    assert Checked(server, source).findings == []
    details = repair(server, source, deep=1).details
    assert details == {"tags": "tags", "hold": "legal hold", "retention": "retention"}


def test_deep_finds_other_metadata_and_bytes(server, s3):
    source = versioned_bucket(s3)
    copy = versioned_bucket(s3)
    put_rules(s3, source, rule(copy))
    described = put(s3, source, "metadata", Metadata={"a": "b"}, ContentType="text/plain")
    large = put(s3, source, "bytes", b"a" * 300_000)
    wait_until_sent(server, source)
    replace_copy(server, copy, "metadata", described, b"content", Metadata={"a": "c"})
    replace_copy(server, copy, "bytes", large, b"a" * 299_999 + b"b", **MODES["kms"])
    assert Checked(server, source).findings == []  # the ETag of SSE-KMS is not compared
    assert Checked(server, source, deep=1).details == {"metadata": "content-type, metadata", "bytes": "bytes"}


@pytest.mark.full
def test_versions_that_rules_exclude_are_not_reported(server, s3):
    source = versioned_bucket(s3)
    copy = versioned_bucket(s3)
    put(s3, source, "in/existing")
    only_new = {"markers": False, "ExistingObjectReplication": {"Status": "Disabled"}}
    by_tag = rule(copy, priority=2, Filter={"Tag": {"Key": "copy", "Value": "yes"}}, **only_new)
    put_rules(s3, source, rule(copy, Filter={"Prefix": "in/"}, **only_new), by_tag)
    put(s3, source, "in/deleted")
    s3.delete_object(Bucket=source, Key="in/deleted")
    put(s3, source, "in/kms", **MODES["kms"])
    put(s3, source, "out", Tagging="copy=no")
    put(s3, source, "tagged", Tagging="copy=yes")
    wait_until_sent(server, source)
    checked = Checked(server, source, deep=1)
    assert checked.findings == []
    assert +checked.counts == {"checked": 2, "excluded": 4}
    (line,) = command(server, source, "--prefix", "in/")
    assert line.startswith(f"{source} to {copy}: 1 version checked")
    assert "prefix 'in/'" in line
    assert ", equal" in line
    assert " 3 excluded" in line
    assert " 1 as delete markers" in line
    assert " 1 older" in line
    assert " 1 with SSE-KMS" in line
    (summary,) = json_command(server, source)
    assert summary["equal"] is True
    assert summary["prefix"] == ""
    assert summary["deep"] is False
    assert summary["exclusions"] == {"delete_marker": 1, "filter": 1, "older_than_rule": 1, "sse_kms": 1}


def test_versions_only_at_target_are_counted_and_listed_on_request(server, s3):
    source, copy = pair(s3)
    removed = put(s3, source, "key")
    _ = put(s3, source, "key")
    wait_until_sent(server, source)
    s3.delete_object(Bucket=source, Key="key", VersionId=removed)
    own = put(s3, copy, "key")
    assert Checked(server, source).findings == []
    latest, older, summary = command(server, source, "--list-target-only")
    assert latest.startswith(f"target only  {copy}  key  version {own}: ")
    assert "latest" in latest
    assert older == f"target only  {copy}  key  version {removed}"
    assert summary.startswith(f"{source} to {copy}: 1 version checked, equal")
    assert " 2 only at" in summary
    assert "(1 latest)" in summary


@pytest.mark.full
def test_replicas_fill_lost_bucket_again(server, s3):
    lost, survivor = pair(s3)
    put_rules(s3, survivor, rule(lost))
    versions = [put(s3, lost, "key"), s3.delete_object(Bucket=lost, Key="key")["VersionId"]]
    wait_until_sent(server, lost)
    assert +Checked(server, survivor, replicas=1).counts == {"checked": 2}
    for version in versions:
        s3.delete_object(Bucket=lost, Key="key", VersionId=version)
    assert +Checked(server, survivor, repair=True).counts == {"excluded": 2}
    (summary,) = command(server, survivor)
    assert summary.startswith(f"{survivor} to {lost}: 0 versions checked, equal")
    assert " 2 excluded" in summary
    assert " 2 as replicas" in summary
    assert "--replicas" in summary
    assert repair(server, survivor, replicas=1).kinds == [("missing", "key")] * 2
    assert exact_histories(s3, lost) == exact_histories(s3, survivor)


@pytest.mark.full
def test_failed_versions_show_their_errors_and_repair_retries_them_at_once(start):
    server = start(retry_interval="1h")
    s3 = server.s3
    source, copy = pair(s3)
    s3.put_bucket_encryption(
        Bucket=source,
        ServerSideEncryptionConfiguration={
            "Rules": [
                {
                    "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"},
                    "BlockedEncryptionTypes": {"EncryptionType": ["NONE"]},
                }
            ]
        },
    )
    set_policy(s3, copy, Effect="Deny", Action="s3:PutObject")
    put(s3, source, "denied")
    put(s3, source, "sse-c", **MODES["customer"])
    wait_for(lambda: sorted(queued(server, source)) == ["FAILED", "UNSUPPORTED"])
    checked = Checked(server, source)
    assert checked.kinds == [("failed", "denied"), ("failed", "sse-c")]
    assert checked.details["denied"].startswith("AccessDenied: ")
    s3.delete_bucket_policy(Bucket=copy)
    denied, unsupported = Checked(server, source, repair=True).findings
    assert denied["queued"] is True
    assert unsupported["queued"] is False
    assert "SSE-C" in unsupported["detail"]
    wait_for(lambda: queued(server, source) == ["UNSUPPORTED"])


@pytest.mark.full
def test_target_that_is_down_is_an_error_without_url_for_others(start):
    remote = start()
    versioned_bucket(remote.s3, "copy")
    server = start({"away": target(remote.url, "copy", sources=[f"{SECOND.access_key}/source"])})
    s3 = server.client(SECOND)
    source = versioned_bucket(s3, "source")
    local = versioned_bucket(s3, "local")
    put_rules(s3, source, rule("away"), rule(local, priority=2))
    wait_until_sent(server, source)
    remote.kill()
    put(s3, source, "key")
    wait_for(lambda: queued(server, source) == ["PENDING"])
    summary, error = command(server, source, status=2)
    assert summary == "source to local: 1 version checked, equal"
    assert error.startswith("bleepstore: source ")
    assert f"away: Unreachable: {remote.url}" in error
    assert [page["error"] for page in pages(server, source, account=SECOND, target="away")] == ["Unreachable"]


class BusyTarget(BaseHTTPRequestHandler):
    """An empty bucket with versioning, whose server is too busy for writes."""

    def do_GET(self):
        self.reply(200, b"<Result><Status>Enabled</Status></Result>")

    def do_DELETE(self):
        self.reply(503, b"<Error><Code>SlowDown</Code></Error>")

    def reply(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.mark.full
def test_version_that_waits_for_busy_target_is_pending(start):
    with HTTPServer(("127.0.0.1", 0), BusyTarget) as busy:
        threading.Thread(target=busy.serve_forever, args=(0.02,), daemon=True).start()
        try:
            server = start({"busy": target(f"http://127.0.0.1:{busy.server_port}")})
            put_rules(server.s3, versioned_bucket(server.s3, "source"), rule("busy"))
            marker = server.s3.delete_object(Bucket="source", Key="key")["VersionId"]
            assert command(server, "source", status=1) == [
                f"pending      busy  key  delete marker {marker}",
                "source to busy: 1 version checked, 1 pending",
            ]
        finally:
            busy.shutdown()


@pytest.mark.full
def test_pages_continue_within_key_and_after_limit_of_findings(server, s3):
    source, copy = pair(s3)
    put(s3, source, "first")
    for _ in range(11):
        s3.delete_objects(Bucket=source, Delete={"Objects": [{"Key": "many"}] * 100})
    wait_until_sent(server, source)
    versions = [version for _, version, *_ in exact_histories(s3, copy)["many"]]
    assert +Checked(server, source).counts == {"checked": len(versions) + 1} == {"checked": 1101}
    deleted = versions[:1050]
    for part in (deleted[:1000], deleted[1000:]):
        s3.delete_objects(
            Bucket=copy, Delete={"Objects": [{"Key": "many", "VersionId": one} for one in part]}
        )
    checked = Checked(server, source)
    assert sorted(finding["version"] for finding in checked.findings) == sorted(deleted)
    assert +checked.counts == {"checked": 1101}
    assert checked.calls > 1


@pytest.mark.full
def test_writes_during_check_cause_no_differences(server, s3):
    source, _ = pair(s3)
    stop = threading.Event()
    rounds = []
    kinds = set()

    def write():
        while not stop.is_set():
            key = f"key-{len(rounds) % 5}"
            removed = put(s3, source, key)
            tagged = put(s3, source, key)
            tags = {"TagSet": [{"Key": "round", "Value": str(len(rounds))}]}
            s3.delete_object(Bucket=source, Key=key)
            s3.put_object_tagging(Bucket=source, Key=key, VersionId=tagged, Tagging=tags)
            s3.delete_object(Bucket=source, Key=key, VersionId=removed)
            rounds.append(key)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            while len(rounds) < 30 and not writer.done():
                kinds |= {kind for kind, _ in Checked(server, source, deep=1).kinds}
        finally:
            stop.set()
        writer.result()
    assert kinds <= {"pending"}  # written before a check began


def test_check_needs_rights_for_source_and_local_target(server, s3):
    source, copy = pair(s3)
    read = ["s3:GetReplicationConfiguration", "s3:ListBucketVersions"]
    for actions, bucket in ((read[:1], source), (read, copy)):
        set_policy(s3, source, Action=actions)
        with pytest.raises(CommandFailed, match=f"s3:ListBucketVersions for {bucket}"):
            Checked(server, source, account=SECOND)
    set_policy(s3, copy, Action=read)
    assert Checked(server, source, account=SECOND).findings == []
    with pytest.raises(CommandFailed, match=r"Access ?Denied"):
        Checked(server, source, account=SECOND, repair=True)


def test_bad_arguments_are_refused(server, s3):
    source, copy = pair(s3)
    assert "has no enabled replication rule" in command(server, copy, status=2)[0]
    for query, message in (
        ({"target": "other"}, f"Its targets: {copy}"),
        ({"after": "W10="}, "previous reply"),
        ({"after": "ü"}, "previous reply"),
        ({"deep": "yes"}, "deep must be"),
    ):
        with pytest.raises(CommandFailed, match=message):
            Checked(server, source, **query)
