"""Targets that refuse the keys, refuse single versions, are down, or need another authority for TLS."""

import json
import sqlite3
import time
from contextlib import closing
from itertools import pairwise

import pytest
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums

from tests.features.replication.replication_load import QUICK, foreign, listed, without_ids, writes
from tests.support.accounts import FIRST, SECOND, Account
from tests.support.certificates import Authority
from tests.support.emulators.aws import Endpoint
from tests.support.emulators.faulty_http import (
    Faults,
    error_of,
    faulty,
    listening,
    passed_on,
    refused,
    reset,
    silent,
)
from tests.support.encryption import MODES
from tests.support.replication import (
    put_rules,
    queued,
    replicating_server,
    rule,
    set_targets,
    status,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

pytestmark = pytest.mark.full

INTERVAL = 0.1
WRONG = Account(FIRST.access_key, "a-wrong-secret")


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    server = replicating_server(tmp_path_factory.mktemp("copy"))
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.fixture
def bucket(copy):
    return versioned_bucket(copy.s3)


@pytest.fixture
def proxy(copy):
    with faulty(copy.url) as proxy:
        yield proxy


class Hook:
    """A webhook for the events of replication."""

    def __init__(self, server):
        self.settings = {"targets": {"hook": {"type": "webhook", "url": server.endpoint}}}
        self._server = server

    def follow(self, source, bucket):
        events = {"QueueArn": "arn:bleepstore:sqs::hook:webhook", "Events": ["s3:Replication:*"]}
        source.s3.put_bucket_notification_configuration(
            Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [events]}
        )

    def records(self):
        return [record for sent in self._server.seen for record in json.loads(sent.body).get("Records", ())]

    def failures(self):
        """Key and version id of each event."""
        records = self.records()
        assert all(
            record["eventName"].endswith("Replication:OperationFailedReplication") for record in records
        )
        return [(record["s3"]["object"]["key"], record["s3"]["object"]["versionId"]) for record in records]


@pytest.fixture
def hook():
    with listening(Faults(lambda request: error_of(200))) as server:
        yield Hook(server)


def source_of(start, bucket, to, prelude="", **more):
    source = start(
        {"far": to}, prelude=QUICK + prelude, **{"retry_interval": f"{INTERVAL * 1000:.0f}ms", **more}
    )
    versioned_bucket(source.s3, bucket)
    put_rules(source.s3, bucket, rule("far"))
    return source


def put(server, bucket, keys):
    with S3Client(server.port) as client:
        for key in keys:
            assert client.ask("PUT", f"/{bucket}/{key}", key.encode()).status == 200


def target_row(source):
    return source.rows("SELECT state, error FROM replication_targets WHERE target = 'far'")[0]


def check_one_request_per_interval(source, bucket, proxy):
    """Versions wait and arrive during the check. Requests in flight at the first refusal do not count."""
    times = []
    wait_for(lambda: target_row(source)[0] == "refusing")
    settled = len(proxy.seen) + 1
    wait_for(lambda: len(proxy.seen) > settled)
    proxy.arm(lambda request: (times.append(time.monotonic()), passed_on(request)), times=10**9)
    wait_for(lambda: put(source, bucket, ["arriving", f"new-{len(times)}"]) or len(times) >= 3)
    proxy.disarm()
    assert min(second - first for first, second in pairwise(times)) >= 0.9 * INTERVAL


def restart_between_attempts(source):
    """A stop can interrupt the one request to a refusing target. That would count as a lost reply."""
    assert source.stop() == 0
    with closing(sqlite3.connect(source.directory / "data/metadata.db")) as database, database:
        maintain_checksums(database)
        assert database.execute("UPDATE replication_queue SET tried = 0 WHERE tried").rowcount <= 1
    source.start()


def check_no_secrets(source):
    text = source.log.read_text() + str(source.rows("SELECT * FROM replication_targets, replication_queue"))
    for account in (SECOND, WRONG):
        assert account.secret_key not in text
    assert "Signature=" not in text
    assert "Traceback" not in text


def allow(copy, bucket, *actions):
    statement = {
        "Effect": "Allow",
        "Principal": {"AWS": "*"},
        "Action": ["s3:GetBucketVersioning", *actions],
        "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"],
    }
    copy.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))


def test_wrong_secret_fails_with_the_message_of_the_target_until_it_is_mended(
    start, copy, bucket, proxy, hook
):
    """Wire trap 180."""
    source = source_of(start, bucket, target(proxy.endpoint, bucket), notifications=hook.settings)
    hook.follow(source, bucket)
    set_targets(source, far=target(proxy.endpoint, bucket, WRONG))
    put(source, bucket, [f"key-{number}" for number in range(40)])
    check_one_request_per_interval(source, bucket, proxy)
    assert status(source.s3, bucket, "key-39") == "FAILED"
    assert "SignatureDoesNotMatch: The request signature we calculated" in target_row(source)[1]
    assert len(source.log_lines("is refusing")) == 1
    wait_for(hook.failures)
    assert hook.records()[0]["replicationEventData"]["failureReason"] == "AssumeRoleNotPermitted"
    check_no_secrets(source)
    set_targets(source, far=target(proxy.endpoint, bucket))
    wait_until_sent(source, bucket)
    assert listed(copy, bucket) == listed(source, bucket)
    assert status(source.s3, bucket, "key-39") == "COMPLETED"
    assert target_row(source)[0] == "working"


@pytest.mark.parametrize("is_foreign", [False, True], ids=["BleepStore", "foreign"])
def test_keys_that_may_not_write_fail_until_they_may_also_after_a_restart(start, copy, bucket, is_foreign):
    """Wire trap 180. The keys never get the right to list, which only a lost reply would need."""
    allow(copy, bucket)
    with foreign(copy) if is_foreign else faulty(copy.url) as proxy:
        often = "from bleepstore_features.replication import sender_link; sender_link.PROBE_INTERVAL = 0.05"
        source = source_of(start, bucket, target(proxy.endpoint, bucket, SECOND), often)
        put(source, bucket, [f"key-{number % 10}" for number in range(40)])
        check_one_request_per_interval(source, bucket, proxy)
        assert status(source.s3, bucket, "key-9") == "FAILED"
        assert target_row(source)[1].startswith("AccessDenied: ")
        check_no_secrets(source)
        restart_between_attempts(source)
        check_one_request_per_interval(source, bucket, proxy)
        assert source.log_lines("has recovered") == []
        allow(copy, bucket, "s3:PutObject", "s3:ReplicateObject")
        wait_until_sent(source, bucket)
    assert without_ids(copy, bucket) == without_ids(source, bucket)


@pytest.mark.parametrize(("answer", "code"), [(400, "EntityTooLarge"), (403, "SignatureDoesNotMatch")])
def test_refused_version_fails_once_with_an_event_and_holds_back_no_others(
    start, copy, bucket, proxy, hook, answer, code
):
    """Wire trap 180."""
    to = target(proxy.endpoint, bucket)
    source = source_of(start, bucket, to, retry_interval="100ms", notifications=hook.settings)
    hook.follow(source, bucket)
    proxy.arm(refused(answer, code), times=10**9, header="x-amz-tagging")
    version = source.s3.put_object(Bucket=bucket, Key="a", Tagging="refuse=me")["VersionId"]
    wait_for(lambda: len(writes(proxy)) > 6)
    assert target_row(source) == ("working", "")
    put(source, bucket, ["a", "b"])
    wait_for(lambda: queued(source, bucket) == ["FAILED"])
    assert [status(source.s3, bucket, "a", which) for which in (version, None)] == ["FAILED", "COMPLETED"]
    assert source.rows("SELECT error FROM replication_queue") == [(f"{code}: so armed",)]
    wait_for(hook.failures)
    assert hook.failures() == [("a", version)]
    source.restart()
    proxy.disarm()
    wait_until_sent(source, bucket)
    assert listed(copy, bucket) == listed(source, bucket)


@pytest.mark.ci
def test_failure_event_names_rule_destination_and_reason(start, bucket, proxy, hook):
    source = source_of(start, bucket, target(proxy.endpoint, bucket), notifications=hook.settings)
    s3 = source.s3
    hook.follow(source, bucket)
    put(source, bucket, ["tags"])
    wait_until_sent(source, bucket)
    for key in ("object", "marker", "tags"):
        proxy.arm(refused(403, "AccessDenied"), times=10**9, target=f"/{key}")
    proxy.arm(refused(400, "EntityTooLarge"), times=10**9, target="/large")
    put(source, bucket, ["object", "large"])
    s3.delete_object(Bucket=bucket, Key="marker")
    s3.put_object_tagging(Bucket=bucket, Key="tags", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    s3.put_object(Bucket=bucket, Key="customer", **MODES["customer"])
    wait_for(lambda: len(hook.records()) == 5)
    reasons = {}
    for record in hook.records():
        data = record["replicationEventData"]
        assert data["replicationRuleId"] == "to-far-1"
        assert data["destinationBucket"] == "arn:aws:s3:::far"
        assert data["requestTime"] <= record["eventTime"]
        reasons[record["s3"]["object"]["key"]] = data["s3Operation"], data["failureReason"]
    assert reasons == {
        "object": ("OBJECT_PUT", "DstPutObjectNotPermitted"),
        "marker": ("OBJECT_DELETE", "DstDelObjNotPermitted"),
        "tags": ("OBJECT_PUT", "DstPutTaggingNotPermitted"),
        "large": ("OBJECT_PUT", "EntityTooLarge"),
        "customer": ("OBJECT_PUT", "SrcObjectNotEligible"),
    }
    assert source.rows("SELECT feature_level FROM state") == [(9,)]


@pytest.mark.parametrize("fault", [reset, refused(500, "InternalError")], ids=["reset", "500"])
def test_keys_that_always_get_a_temporary_error_hold_back_no_others(start, bucket, proxy, fault):
    source = source_of(start, bucket, target(proxy.endpoint, bucket))
    proxy.arm(fault, times=10**9, target="/a-")
    put(source, bucket, [*(f"a-{number}" for number in range(20)), "z"])
    wait_for(lambda: status(source.s3, bucket, "z") == "COMPLETED")
    assert queued(source, bucket) == ["PENDING"] * 20


def test_unexpected_error_of_one_version_stops_no_others(start, bucket, proxy):
    broken = """
from bleepstore_features.replication import version_upload
real = version_upload.object_headers
version_upload.object_headers = lambda record, *a, **k: 1 / 0 if record.key == "a" else real(record, *a, **k)
"""
    source = source_of(start, bucket, target(proxy.endpoint, bucket), broken, retry_interval="1m")
    put(source, bucket, ["a", "b"])
    wait_for(lambda: queued(source, bucket) == ["FAILED"])
    assert status(source.s3, bucket, "b") == "COMPLETED"
    assert len(source.log_lines("Traceback")) == 1


def test_target_that_is_down_leaves_versions_pending_and_delays_nothing_else(start, copy, bucket, proxy):
    """Wire trap 181. A silent target would hold a request for a minute."""
    source = source_of(start, bucket, target(proxy.endpoint, bucket))
    local = versioned_bucket(source.s3)
    put_rules(source.s3, bucket, rule("far"), rule(local))
    acts = [reset]
    proxy.arm(lambda request: acts[-1](request), times=10**9)
    put(source, bucket, ["first"])
    wait_for(lambda: target_row(source)[0] == "down")
    assert status(source.s3, bucket, "first") == "PENDING"
    assert "does not answer" in target_row(source)[1]
    acts.append(lambda request: silent(request) if request.method == "PUT" else passed_on(request))
    put(source, bucket, [f"key-{number}" for number in range(30)])
    wait_for(lambda: len(listed(source, local)) == 31)
    wait_for(lambda: len(writes(proxy)) >= 16)
    assert queued(source, bucket).count("PENDING") >= 31
    assert listed(copy, bucket) == []
    proxy.disarm()
    proxy.released.set()
    wait_until_sent(source, bucket)
    assert listed(copy, bucket) == listed(source, bucket)


def test_target_works_again_if_its_waiting_versions_were_deleted(start, bucket, proxy):
    source = source_of(start, bucket, target(proxy.endpoint, bucket))
    proxy.arm(reset, times=10**9)
    version = source.s3.put_object(Bucket=bucket, Key="a")["VersionId"]
    wait_for(lambda: target_row(source)[0] == "down")
    source.s3.delete_object(Bucket=bucket, Key="a", VersionId=version)
    proxy.disarm()
    wait_for(lambda: target_row(source)[0] == "working")


def test_https_target_needs_its_authority_in_ca_file(start, tmp_path):
    authority = Authority.issue(tmp_path)
    copy = start(server={"tls": {"certificate": str(authority.certificate), "key": str(authority.key)}})
    copy.s3 = Endpoint(copy.url, 0, authority.ca).client()
    bucket = versioned_bucket(copy.s3)
    trusting = target(copy.url, bucket, ca_file=str(authority.ca))
    source = source_of(start, bucket, trusting)
    set_targets(source, far=target(copy.url, bucket))
    for size in (10, 1_000_000, 1_000_001):
        source.s3.put_object(Bucket=bucket, Key="a", Body=bytes(size))
    wait_for(lambda: "certificate" in target_row(source)[1])
    assert "Versions" not in copy.s3.list_object_versions(Bucket=bucket)
    set_targets(source, far=trusting)
    wait_until_sent(source, bucket)
    assert copy.read(bucket, "a") == bytes(1_000_001)
