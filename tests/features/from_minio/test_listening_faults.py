"""Listeners that do not read, too many of them, and servers that stop, crash, or have an older release."""

import errno
import os
from contextlib import ExitStack, contextmanager
from urllib.request import urlopen

import pytest
from bleepstore.metadata.commands.store_commands import WATCH_LEVEL
from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.faults.durability.disk_faults import DiskFaults
from tests.features.from_minio.event_stream_client import EventStream, stored, watch_rows
from tests.support.accounts import FIRST, SECOND
from tests.support.cluster.cluster_nodes import client, running
from tests.support.emulators.upstreams import memory
from tests.support.forking import Warm
from tests.support.query_calls import connect
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

RELEASE = "d012972"
LEVEL = "SELECT feature_level FROM state"
FEED = "from bleepstore.s3.listeners import bucket_listener, event_feed, listener_limit\n"
COUNTED = """
def log_calls(owner, name):
    method = getattr(owner, name)
    setattr(owner, name, lambda self: (print("called", name, flush=True), method(self))[1])

log_calls(event_feed.FeedTimer, "_tick")
log_calls(event_feed.EventFeed, "_poll")
log_calls(bucket_listener.BucketListener, "_authorize")
"""
DROPPED = "dropped a listener of bucket bucket"


@contextmanager
def serving(directory, prelude="", **options):
    """A server with a bucket, and a client."""
    server = ServerProcess(directory, **options)
    server.prelude = prelude
    try:
        s3 = connect(server.start().url, "s3", FIRST)
        s3.create_bucket(Bucket="bucket")
        yield server, s3
        assert "Traceback" not in server.log.read_text()
    finally:
        server.kill()


def flood(s3, count):
    """Cause ``count`` events of more than 6 KB each: JSON needs six bytes for the character DEL."""
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    for first in range(0, count, 500):
        objects = [{"Key": f"{number:05}" + "\x7f" * 1000} for number in range(first, first + 500)]
        s3.delete_objects(Bucket="bucket", Delete={"Objects": objects, "Quiet": True})


@pytest.mark.full
@pytest.mark.parametrize("http", [{}, {"http": "asgi"}], ids=["own protocol", "asgi"])
def test_stop_waits_neither_for_idle_nor_for_blocked_listeners(tmp_path, http):
    prelude = FEED + "bucket_listener.READ_TIMEOUT = 3600"
    with serving(tmp_path, prelude, settings={"server": {"shutdown_grace": 600, **http}}) as (server, s3):
        with EventStream(server.url, "bucket", ping=1):
            assert watch_rows(server) == 1
        wait_for(lambda: watch_rows(server) == 0, "the end of the watch of a client that has left")
        with EventStream(server.url, "bucket"), EventStream(server.url, "bucket") as idle:
            flood(s3, 2000)
            assert len(idle.keys(2000)) == 2000
            assert server.stop() == 0
            assert idle.keys() == []
        assert watch_rows(server) == 0


@pytest.mark.full
def test_listener_that_does_not_read_is_dropped_and_its_events_are_deleted(tmp_path):
    prelude = FEED + "bucket_listener.READ_TIMEOUT, event_feed.RENEW_INTERVAL = 1, 0.2"
    with serving(tmp_path, prelude) as (server, s3), EventStream(server.url, "bucket"):
        with EventStream(server.url, "bucket", prefix="later") as other:
            flood(s3, 2000)
            wait_for(lambda: "has not read its events" in server.log.read_text(), "the log line")
            wait_for(lambda: watch_rows(server) == 1, "the deletion of the events")
            s3.put_object(Bucket="bucket", Key="later")
            assert other.keys(1) == ["later"]
        assert server.log.read_text().count(DROPPED) == 1


def test_listener_that_would_miss_events_is_ended(tmp_path):
    prelude = (
        "from bleepstore.sqlite.apply import transaction\ntransaction.MAX_WATCHED_EVENTS = 1\n"
        f"{FEED}event_feed.POLL_INTERVAL = 3600"
    )
    with serving(tmp_path, prelude) as (server, s3), EventStream(server.url, "bucket", ping=1) as stream:
        for key in "abc":
            s3.put_object(Bucket="bucket", Key=key)
        assert stored(server, "SELECT count(*) FROM watched_events") == 1
        with EventStream(server.url, "bucket") as later:  # its lease tells the feed of the events
            assert later.status == 200
            assert stream.keys() == []
        wait_for(lambda: "events were deleted before" in server.log.read_text(), "the log line")


@pytest.mark.full
def test_idle_listeners_are_neither_polled_nor_authorized_until_their_url_expires(tmp_path):
    prelude = FEED + COUNTED + "event_feed.POLL_INTERVAL, event_feed.SUPERVISE_INTERVAL = 0.005, 0.01"
    with serving(tmp_path, prelude) as (server, s3), EventStream(server.url, "bucket") as stream:
        wait_for(lambda: len(server.log_lines("called _tick")) > 50, "the ticks of the timer")
        assert len(server.log_lines("called _poll")) < 10
        assert len(server.log_lines("called _authorize")) < 4
        s3.put_object(Bucket="bucket", Key="a")
        assert stream.keys(1) == ["a"]
        request = AWSRequest("GET", f"{server.url}/bucket?events=s3%3AObjectCreated%3A%2A")
        S3SigV4QueryAuth(Credentials(FIRST.access_key, FIRST.secret_key), "s3", "us-east-1", 2).add_auth(
            request
        )
        with urlopen(request.url, timeout=10) as reply:
            assert reply.read(4) == b" "  # no further keep-alive


def test_small_batches_lose_and_repeat_no_event(tmp_path):
    """Some batches end at the estimate from their keys, and some earlier, at large headers."""
    prelude = FEED + "listener_limit.MAX_BATCH_BYTES, event_feed.PAGE, event_feed.POLL_INTERVAL = 4000, 9, 1"
    keys = [f"{'ab'[number % 3 == 1]}{number}" for number in range(30)]
    with serving(tmp_path, prelude) as (server, s3), EventStream(server.url, "bucket", prefix="a") as stream:
        for number, key in enumerate(keys):
            s3.put_object(Bucket="bucket", Key=key, ContentType="x" * (3000 if number % 7 == 0 else 1))
        assert stream.keys(20) == [key for key in keys if key[0] == "a"]


def test_account_with_all_listeners_yields_one_to_another(tmp_path):
    with serving(tmp_path, FEED + "listener_limit.MAX_LISTENERS = 3") as (server, s3), ExitStack() as stack:
        connect(server.url, "s3", SECOND).create_bucket(Bucket="second")
        streams = [stack.enter_context(EventStream(server.url, "bucket")) for _ in range(4)]
        streams += [stack.enter_context(EventStream(server.url, "second", SECOND)) for _ in range(2)]
        assert [stream.status for stream in streams] == [200, 200, 200, 503, 200, 503]
        s3.put_object(Bucket="bucket", Key="a")
        assert streams[1].keys(1) == ["a"]
        assert streams[2].keys() == []


@pytest.mark.full
def test_events_of_a_crashed_server_are_deleted(tmp_path):
    prelude = FEED + "event_feed.LEASE, event_feed.RENEW_INTERVAL = 1000, 3600"
    with serving(tmp_path, prelude, settings={"upkeep": {"interval": 3600}}) as (server, s3):
        with EventStream(server.url, "bucket"):
            s3.put_object(Bucket="bucket", Key="a")
            server.kill()
        assert watch_rows(server) == 2
        server.settings = {"upkeep": {"interval": 1}}
        server.start()
        wait_for(lambda: watch_rows(server) == 0, "the deletion")
        assert "watched" not in stored(server, "SELECT documents FROM buckets")


@pytest.mark.full
def test_gateway_sends_events(tmp_path):
    with memory(tmp_path) as upstream:
        paths = upstream.environ["PYTHONPATH"].split(os.pathsep)
        prelude = f"import sys; sys.path += {paths!r}"
        with (
            serving(tmp_path, prelude, settings={"storage": upstream.storage}) as (server, s3),
            EventStream(server.url, "bucket") as stream,
        ):
            s3.put_object(Bucket="bucket", Key="a", Body=b"x")
            s3.delete_object(Bucket="bucket", Key="a")
            names = [record["eventName"] for record in stream.records(2)]
    assert names == ["s3:ObjectCreated:Put", "s3:ObjectRemoved:Delete"]


@pytest.mark.full
def test_listening_gets_501_without_the_plugin(tmp_path):
    with (
        serving(tmp_path, settings={"plugins": {"disabled": ["minio_compat"]}}) as (server, _),
        EventStream(server.url, "bucket") as stream,
    ):
        assert stream.status == 501


@pytest.mark.full
@pytest.mark.system
def test_listener_outlasts_a_full_disk(tmp_path):
    faults = DiskFaults(tmp_path, tmp_path)
    with ExitStack() as stack:
        stack.callback((warm := Warm(faults.environment)).close)
        server, s3 = stack.enter_context(serving(tmp_path / "server", warm=warm))
        stream = stack.enter_context(EventStream(server.url, "bucket"))
        with faults.failing(writes=errno.ENOSPC), EventStream(server.url, "bucket") as refused:
            assert refused.status == 507
        s3.put_object(Bucket="bucket", Key="a")
        assert stream.keys(1) == ["a"]


@pytest.mark.system
def test_watch_of_a_crashed_listener_is_deleted_after_its_bucket(tmp_path):
    with serving(tmp_path / "server") as (server, s3):
        with EventStream(server.url, "bucket"):
            s3.put_object(Bucket="bucket", Key="a", Body=b"x")
            server.kill()
        s3 = connect(server.start().url, "s3", FIRST)
        assert s3.get_object(Bucket="bucket", Key="a")["Body"].read() == b"x"
        s3.delete_object(Bucket="bucket", Key="a")
        s3.delete_bucket(Bucket="bucket")
        server.stop()
        server.settings = {"upkeep": {"interval": 1}}
        server.prelude = (
            "from bleepstore.sqlite.feature_reads import watch_reads\nfrom bleepstore.upkeep import cleanup\n"
            "expired, expire = watch_reads.SqliteWatchReads.has_expired, cleanup.ExpireWatches\n"
            "watch_reads.SqliteWatchReads.has_expired = lambda self, now: expired(self, now + 60_000)\n"
            "cleanup.ExpireWatches = lambda id, at: expire(id=id, at=at + 60_000)"
        )
        server.start()
        wait_for(lambda: watch_rows(server) == 0, "the deletion of the rows")


@pytest.mark.system
def test_cluster_sends_the_writes_of_all_nodes_once_the_last_one_is_upgraded(tmp_path):
    with running(tmp_path, None, known_levels=[10]) as nodes:
        old, new = nodes[:2]
        client(new).create_bucket(Bucket="bucket")
        with EventStream(new.url, "bucket") as stream:
            assert stream.status == 501
            assert b"an older release" in stream.reply.read()
        client(old).put_object(Bucket="bucket", Key="earlier")
        assert stored(new, LEVEL) < WATCH_LEVEL
        old.stop()
        old.known_level = None
        old.start()
        with EventStream(new.url, "bucket") as first, EventStream(old.url, "bucket") as second:
            for number, node in enumerate(nodes):
                client(node).put_object(Bucket="bucket", Key=f"{number}")
            assert first.keys(3) == second.keys(3) == ["0", "1", "2"]
        wait_for(lambda: not any(map(watch_rows, nodes)), "the end of the watches")
        assert [node.tracebacks for node in nodes[1:]] == [[], []]
