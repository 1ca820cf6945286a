"""A target that makes its own version ids, and whose replies get lost: a BleepStore behind a proxy."""

import itertools
import threading

import pytest

from tests.features.replication.replication_load import QUICK, Writers, foreign, listed, without_ids, writes
from tests.support.emulators.faulty_http import lost, passed_on, refused, reset, then
from tests.support.encryption import content, upload_in_parts
from tests.support.replication import (
    put_rules,
    queued,
    replicating_server,
    rule,
    status,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.waiting import wait_for

RESTLESS = "sender_task.POLL_INTERVAL = sender_pacing.MAX_DELAY = 0.005"
PARTS = [content(70_000, seed) for seed in range(3)]
NAMES = (f"bucket-{number}" for number in itertools.count())


class Pair:
    """A bucket with a rule, and its copy behind the proxy."""

    def __init__(self, source, copy, proxy):
        self.source = source
        self.copy = copy
        self.proxy = proxy
        self.bucket = next(NAMES)
        for server in (source, copy):
            versioned_bucket(server.s3, self.bucket)
        put_rules(source.s3, self.bucket, rule(f"far-{self.bucket}"))
        wait_until_sent(source, self.bucket)

    def put(self, body=b"", **more):
        return self.source.s3.put_object(Bucket=self.bucket, Key="k", Body=body, **more)["VersionId"]

    def delete(self):
        return self.source.s3.delete_object(Bucket=self.bucket, Key="k")["VersionId"]

    def check_equal(self):
        wait_until_sent(self.source, self.bucket)
        assert without_ids(self.copy, self.bucket) == without_ids(self.source, self.bucket)


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    directory = tmp_path_factory.mktemp("foreign")
    copy = replicating_server(directory / "copy", prelude=QUICK)
    source = replicating_server(directory / "source", prelude=QUICK + RESTLESS, retry_interval="100ms")
    try:
        with foreign(copy.start()) as proxy:
            targets = {f"far-bucket-{n}": target(proxy.endpoint, f"bucket-{n}") for n in range(30)}
            source.settings["replication"]["targets"] = targets
            yield source.start(), copy, proxy
    finally:
        source.kill()
        copy.kill()


@pytest.fixture
def pair(servers):
    proxy = servers[2]
    proxy.disarm()
    proxy.seen.clear()
    return Pair(*servers)


WRITES = {
    "marker": ({"method": "DELETE"}, lambda pair: pair.delete()),
    "object": ({"method": "PUT"}, lambda pair: pair.put(b"same")),
    "streamed object": ({"method": "PUT"}, lambda pair: pair.put(content(300_000))),
    "full metadata": ({"method": "PUT"}, lambda pair: pair.put(b"same", Metadata={"m": "x" * 2030})),
    "multipart": (
        {"method": "POST", "target": "uploadId"},
        lambda pair: upload_in_parts(pair.source, pair.bucket, "k", PARTS),
    ),
}


@pytest.mark.full
@pytest.mark.parametrize("kind", WRITES)
def test_100_retries_with_lost_replies_leave_one_version(pair, kind):
    """Wire trap 179. No reply to the write arrives, nor to the next 100 questions whether it is stored."""
    like, write = WRITES[kind]
    retries = 100 if kind in ("marker", "object") else 3
    pair.put(b"older")
    pair.check_equal()
    pair.proxy.arm(lost, times=10**9, **like)
    pair.proxy.arm(refused(503, "SlowDown"), times=retries, method="GET", target="versions")
    write(pair)
    pair.check_equal()
    assert sum("versions" in request.query for request in pair.proxy.seen) == retries + 1
    assert listed(pair.copy, pair.bucket)[0].version != listed(pair.source, pair.bucket)[0].version


@pytest.mark.full
@pytest.mark.parametrize("kind", WRITES)
def test_equal_writes_in_a_row_stay_apart_if_requests_and_replies_get_lost(pair, kind):
    """Wire trap 179. The copy of the previous write is not taken for the copy of the next one."""
    like, write = WRITES[kind]
    for _ in range(3):
        pair.proxy.arm(reset, times=2, **like)
        pair.proxy.arm(lost, **like)
        write(pair)
        pair.check_equal()
    assert len(listed(pair.copy, pair.bucket)) == 3


@pytest.mark.full
@pytest.mark.parametrize("kind", ["marker", "object"])
def test_source_killed_before_the_reply_does_not_write_again(pair, kind):
    """Wire trap 179."""
    like, write = WRITES[kind]
    is_acknowledged = threading.Event()
    is_killed = threading.Event()

    def kill(request):
        request.forward()
        is_acknowledged.wait(60)
        pair.source.kill()
        request.cut()

    pair.proxy.arm(then(is_killed.set, act=kill), **like)
    write(pair)
    is_acknowledged.set()
    wait_for(is_killed.is_set)
    pair.source.start()
    pair.check_equal()
    assert len(writes(pair.proxy)) == 1


@pytest.mark.full
def test_load_with_lost_requests_and_replies_keeps_versions_and_order(pair):
    """Wire trap 179."""
    faults = itertools.cycle([passed_on] * 4 + [lost] + [passed_on] * 5 + [reset])
    pair.proxy.arm(lambda request: next(faults)(request), times=10**9)
    with Writers(pair.source, pair.bucket, ["a", "ab", "b"]) as writers:
        writers.allow(50)
        writers.wait()
    pair.check_equal()


@pytest.mark.parametrize("newest", ["object", "marker"])
def test_older_version_that_arrives_late_does_not_stay_the_latest(pair, newest):
    """The newest version is sent again, so the target has it twice."""
    pair.proxy.arm(refused(400, "InvalidTag"), times=10**9, header="x-amz-tagging")
    older = pair.put(b"older", Tagging="a=1")
    wait_for(lambda: status(pair.source.s3, pair.bucket, "k", older) == "FAILED")
    WRITES[newest][1](pair)
    wait_for(lambda: queued(pair.source, pair.bucket) == ["FAILED"])
    pair.proxy.disarm()
    wait_until_sent(pair.source, pair.bucket)
    latest, first = (entry.etag for entry in listed(pair.source, pair.bucket))
    assert [entry.etag for entry in listed(pair.copy, pair.bucket)] == [latest, first, latest]


def test_interrupted_multipart_upload_continues_with_the_missing_part(pair):
    pair.proxy.arm(reset, times=2, method="PUT", target="partNumber=2")
    upload_in_parts(pair.source, pair.bucket, "k", PARTS)
    pair.check_equal()
    sent = [request.query.get("partNumber", request.method) for request in writes(pair.proxy)]
    assert sent == ["POST", "1", "2", "2", "2", "3", "POST"]
    assert pair.copy.read(pair.bucket, "k") == b"".join(PARTS)
    assert "Uploads" not in pair.copy.s3.list_multipart_uploads(Bucket=pair.bucket)


def test_marker_that_is_deleted_while_an_older_version_is_sent_does_not_reach_the_target(pair):
    has_arrived = threading.Event()
    may_pass = threading.Event()

    def hold(request):
        has_arrived.set()
        may_pass.wait(60)
        passed_on(request)

    acts = [reset]
    pair.proxy.arm(lambda request: acts[-1](request), times=10**9, method="PUT")
    pair.put(b"kept")
    marker = pair.delete()
    attempts = len(writes(pair.proxy))
    wait_for(lambda: len(writes(pair.proxy)) > attempts + 1)  # an attempt that has read both from the queue
    acts.append(hold)
    wait_for(has_arrived.is_set)
    pair.source.s3.delete_object(Bucket=pair.bucket, Key="k", VersionId=marker)
    may_pass.set()
    wait_until_sent(pair.source, pair.bucket)
    pair.put(b"next")  # it is sent after the marker would have been
    pair.check_equal()


def test_probes_only_read(pair):
    """Wire trap 181."""
    pair.proxy.arm(refused(503), times=10, target="versioning")
    pair.put()
    pair.check_equal()
    assert [request.method for request in pair.proxy.seen if "versioning" in request.query].count("GET") > 10
    assert [(request.method, request.target) for request in writes(pair.proxy)] == [
        ("PUT", f"/{pair.bucket}/k")
    ]


@pytest.mark.full
def test_streamed_bodies_share_a_connection(pair):
    pair.put()
    pair.check_equal()
    before = len(pair.proxy.connections)
    for _ in range(5):
        pair.put(content(300_000))
    pair.check_equal()
    assert len(pair.proxy.connections) - before <= 1  # one, if the machine stood still for the idle time
