"""How a target is reached: proxy, temporary keys, digests, and one client for all buckets."""

import base64
import hashlib
import json
import sys
import time
from itertools import pairwise

import pytest

from tests.features.replication.replication_load import QUICK, foreign, listed, writes
from tests.support.accounts import FIRST
from tests.support.emulators.faulty_http import faulty, refused, reset
from tests.support.encryption import KIB, content, upload_in_parts
from tests.support.encryption import refused as refused_call
from tests.support.forward_proxy import PASSWORD, USER, forward_proxy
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

pytestmark = pytest.mark.full

BUCKETS = 12


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    server = replicating_server(tmp_path_factory.mktemp("copy"), prelude=QUICK)
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.fixture
def bucket(copy):
    return versioned_bucket(copy.s3)


@pytest.fixture
def source_for(tmp_path, bucket):
    """``source_for(TARGET, VARIABLE=...)``: a server whose bucket replicates to the target."""
    servers = []

    def source_for(far, prelude="", **variables):
        server = replicating_server(
            tmp_path / "source", {"far": far}, retry_interval="100ms", prelude=QUICK + prelude
        )
        servers.append(server)
        files = {
            "AWS_CONFIG_FILE": "config",
            "AWS_SHARED_CREDENTIALS_FILE": "credentials",
            "BOTO_CONFIG": "boto",
        }
        server.environ = {
            **server.environ,
            **{name: str(tmp_path / file) for name, file in files.items()},
            "AWS_ACCESS_KEY_ID": "",
            "AWS_SECRET_ACCESS_KEY": "",
            "AWS_EC2_METADATA_DISABLED": "true",
            **variables,
        }
        put_rules(server.start().s3, versioned_bucket(server.s3, bucket), rule("far"))
        return server

    yield source_for
    for server in servers:
        server.kill()


def states(source):
    return source.rows("SELECT state, error FROM replication_targets")


def without_token(request):
    """The server behind the proxy has no temporary keys, so the proxy answers for it."""
    request.answer(200, {}, b"<V><Status>Enabled</Status></V>" if request.method == "GET" else b"")


def test_proxy_of_the_environment_is_used_and_its_password_is_not_logged(copy, bucket, source_for):
    with forward_proxy() as proxy:
        wrong = f"http://{USER}:a-guess@{proxy.address}"
        far = target(copy.url, bucket, proxy="environment")
        source = source_for(far, http_proxy=wrong, no_proxy="")
        source.s3.put_object(Bucket=bucket, Key="a", Body=content(300 * KIB))
        wait_for(lambda: "name or password" in states(source)[0][1])
        assert status(source.s3, bucket, "a") == "PENDING"
        log = source.log.read_text()
        set_targets(source, far={**far, "proxy": proxy.url})
        wait_until_sent(source, bucket)
        assert f"PUT {copy.url}/{bucket}/a" in proxy.requests
    assert listed(copy, bucket) == listed(source, bucket)
    assert not any(word in log + source.log.read_text() for word in (USER, PASSWORD, "a-guess"))


@pytest.mark.ci
def test_session_token_is_signed_and_its_end_is_an_error_of_the_target(copy, bucket, source_for):
    with faulty(copy.url) as far:
        far.arm(refused(400, "ExpiredToken"), times=10**9, target="/late")
        far.arm(without_token, times=10**9)
        source = source_for(target(far.endpoint, bucket, session_token="the-token"))
        source.s3.put_object(Bucket=bucket, Key="a")
        wait_until_sent(source, bucket)
        source.s3.put_object(Bucket=bucket, Key="late")
        wait_for(lambda: states(source) == [("refusing", "ExpiredToken: so armed")])
        assert {request.headers["x-amz-security-token"] for request in far.seen} == {"the-token"}
        assert all("x-amz-security-token" in request.headers["authorization"] for request in far.seen)
    assert "the-token" not in source.log.read_text()


def test_credential_chain_reports_missing_keys_and_reads_replaced_ones(copy, bucket, source_for, tmp_path):
    source = source_for({"endpoint": copy.url, "bucket": bucket, "credential_chain": True})
    source.s3.put_object(Bucket=bucket, Key="a")
    wait_for(lambda: "no credentials for replication.targets.far" in states(source)[0][1])
    assert status(source.s3, bucket, "a") == "PENDING"
    profile = "[default]\naws_access_key_id = {}\naws_secret_access_key = {}\n"
    (tmp_path / "credentials").write_text(profile.format("AKIAOLD", "old"))
    wait_for(lambda: states(source)[0][1].startswith("InvalidAccessKeyId"))
    (tmp_path / "credentials").write_text(profile.format(FIRST.access_key, FIRST.secret_key))
    wait_until_sent(source, bucket)
    assert listed(copy, bucket) == listed(source, bucket)


def test_temporary_keys_of_a_process_are_renewed(copy, bucket, source_for, tmp_path):
    def issue(token):
        # botocore renews keys that end within 15 minutes at each use.
        (tmp_path / "keys.py").write_text(
            "import json, time\n"
            "end = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + 300))\n"
            f"keys = {json.dumps({'AccessKeyId': 'ASIA1', 'SecretAccessKey': 's', 'SessionToken': token})}\n"
            "print(json.dumps({'Version': 1, 'Expiration': end, **keys}))\n"
        )

    issue("first")
    (tmp_path / "config").write_text(
        f"[default]\ncredential_process = {sys.executable} -S {tmp_path}/keys.py\n"
    )
    with faulty(copy.url) as far:
        far.arm(without_token, times=10**9)
        chained = {"endpoint": far.endpoint, "bucket": bucket, "credential_chain": True}
        source = source_for(
            chained, "from bleepstore_features.replication import remote_target; remote_target.KEEP = 0"
        )
        for token in ("first", "second"):
            issue(token)
            source.s3.put_object(Bucket=bucket, Key=token)
            wait_until_sent(source, bucket)
        assert [request.headers["x-amz-security-token"] for request in writes(far)] == ["first", "second"]


def test_each_write_of_kms_objects_has_an_md5(copy, bucket, source_for):
    with foreign(copy) as far:
        source = source_for(target(far.endpoint, bucket, keep_encryption=False))
        kms = {"SourceSelectionCriteria": {"SseKmsEncryptedObjects": {"Status": "Enabled"}}}
        put_rules(
            source.s3, bucket, rule("far", **kms, to={"EncryptionConfiguration": {"ReplicaKmsKeyID": "one"}})
        )
        parts = [content(300 * KIB), content(301 * KIB)]
        upload_in_parts(source, bucket, "parts", parts, "kms")
        wait_until_sent(source, bucket)
        digests = [request.headers.get("content-md5") for request in writes(far) if request.method == "PUT"]
    assert digests == [base64.b64encode(hashlib.md5(part).digest()).decode() for part in parts]
    assert copy.read(bucket, "parts") == b"".join(parts)


def test_temporary_errors_inside_a_200_do_not_fail_the_version(copy, bucket, source_for):
    with faulty(copy.url) as far:
        source = source_for(target(far.endpoint, bucket))
        source.restart(replication={**source.settings["replication"], "retry_interval": "1h"})
        acts = [refused(200, code) for code in ("InternalError", "SlowDown", "ServiceUnavailable")]
        for act in (*acts, lambda request: request.answer(200, {}, b"  ")):
            far.arm(act, method="POST", target="uploadId")
        upload_in_parts(source, bucket, "parts", [b"part"])
        wait_for(lambda: queued(source, bucket) in ([], ["FAILED"]))
        assert status(source.s3, bucket, "parts") == "COMPLETED"
        assert copy.read(bucket, "parts") == b"part"
        assert [request.method for request in writes(far)] == ["POST", "PUT", *["POST"] * 5]


def test_archive_class_is_refused_only_for_a_bucket_of_this_server(copy, bucket, source_for):
    s3 = source_for(target(copy.url, bucket)).s3
    archive = {"StorageClass": "GLACIER"}
    with refused_call(501, "NotImplemented", "storage.cold_classes"):
        put_rules(s3, bucket, rule(versioned_bucket(s3), to=archive))
    put_rules(s3, bucket, rule("far", to=archive))


def test_buckets_share_connections_probe_and_backoff_of_their_target(copy, bucket, source_for):
    with faulty(copy.url) as far:
        source = source_for(
            target(far.endpoint, bucket), "sender_pacing.MIN_DELAY = sender_pacing.MAX_DELAY = 0.3"
        )
        buckets = [bucket, *(versioned_bucket(source.s3) for _ in range(BUCKETS - 1))]
        for name in buckets[1:]:
            put_rules(source.s3, name, rule("far"))
        wait_for(lambda: not any(queued(source, bucket) for bucket in buckets))
        far.seen.clear()
        connections = len(far.connections)
        for name in buckets:
            source.s3.put_object(Bucket=name, Key=name)
            wait_until_sent(source, name)
        methods = [request.method for request in far.seen]
        assert methods[0] == "GET"
        assert [method for method in methods if method != "GET"] == ["PUT"] * BUCKETS
        assert methods.count("GET") < BUCKETS / 2  # a sender that sees its new rule twice probes again
        assert len(far.connections) - connections < BUCKETS / 2

        times = []
        busy = refused(503, "SlowDown")
        far.arm(reset, method="PUT")
        far.arm(lambda request: (times.append(time.monotonic()), busy(request)), times=10**9, method="GET")
        source.s3.put_object(Bucket=bucket, Key="first")
        wait_for(lambda: times)
        for name in buckets:
            source.s3.put_object(Bucket=name, Key=f"{name}-2")
        wait_for(lambda: {state for state, _ in states(source)} == {"down"} and len(times) > 3)
        assert min(second - first for first, second in pairwise(times)) >= 0.25
        assert len(source.log_lines("is down")) == 1
        far.disarm()
        wait_for(lambda: not any(queued(source, bucket) for bucket in buckets))
    assert len(listed(copy, bucket)) == 2 * BUCKETS + 1
