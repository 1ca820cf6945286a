"""Servers are killed under load. In the end both sides are equal, version by version."""

import pytest

from tests.features.replication.replication_load import QUICK, Writers, check_equal, listed
from tests.support.replication import put_rules, rule, target, versioned_bucket, wait_until_sent
from tests.support.stored_versions import SMALL_PARTS
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

KEYS = [f"key-{number}" for number in range(40)]


def pair(start, workers=1):
    copy = start(prelude=SMALL_PARTS)
    source = start({"far": target(copy.url, "data")}, prelude=QUICK, workers=workers)
    for server in (source, copy):
        versioned_bucket(server.s3, "data")
    put_rules(source.s3, "data", rule("far"))
    return source, copy


def kill_while_copying(server, copy, writers):
    """Kill a server as soon as the first of some writes has arrived, and start it again."""
    query = "SELECT count(*) FROM replicas"
    before = copy.rows(query)
    writers.allow(12)
    wait_for(lambda: copy.rows(query) != before)
    server.kill()
    server.launch()
    server.wait_until_ready()


def test_target_killed_30_times_under_load_gets_every_version_once(start):
    """Wire trap 181."""
    source, copy = pair(start)
    with Writers(source, "data", KEYS) as writers:
        for _ in range(30):
            kill_while_copying(copy, copy, writers)
    wait_until_sent(source, "data")
    check_equal(source, copy, "data", writers)
    assert any(entry.etag == "marker" for entry in listed(copy, "data"))
    assert source.log_lines("Traceback") == source.log_lines("has failed") == []


@pytest.mark.parametrize(("workers", "kills"), [(1, 4), (2, 1)])
def test_source_killed_under_load_sends_every_version_once(start, workers, kills):
    source, copy = pair(start, workers)
    with Writers(source, "data", KEYS, count=4) as writers:
        for _ in range(kills):
            writers.allow(15)
            writers.wait()
            kill_while_copying(source, copy, writers)
        writers.wait()
    wait_until_sent(source, "data")
    check_equal(source, copy, "data", writers)
