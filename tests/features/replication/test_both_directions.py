"""Two servers replicate to each other. Proxies between them count the requests, and make partitions."""

import contextlib
import time

import pytest

from tests.features.replication.replication_load import QUICK, Writers, check_equal, listed, writes
from tests.support.emulators.faulty_http import faulty, reset
from tests.support.replication import (
    put_rules,
    replicating_server,
    rule,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.waiting import wait_for

AHEAD = """
import time
real = time.time_ns
time.time_ns = lambda: real() + 300 * 10**9
time.time = lambda: time.time_ns() / 10**9
"""
"""A clock that is five minutes ahead. Signatures are still valid."""


class Sites:
    def __init__(self, stack, directory, prelude):
        self.a = replicating_server(directory / "a", prelude=QUICK + prelude)
        self.b = replicating_server(directory / "b", prelude=QUICK)
        self.proxies = [stack.enter_context(faulty("http://unknown")) for _ in range(2)]
        for server, own, other in zip((self.a, self.b), self.proxies, self.proxies[::-1], strict=True):
            stack.callback(server.kill)
            buckets = {name: target(other.endpoint, name) for name in ("load", "conflicts", "loop")}
            server.settings["replication"]["targets"] = {f"far-{name}": to for name, to in buckets.items()}
            own.upstream = f"127.0.0.1:{server.start().port}"

    def connect(self, bucket):
        for server in (self.a, self.b):
            versioned_bucket(server.s3, bucket)
        criteria = {"ReplicaModifications": {"Status": "Enabled"}}
        for server in (self.a, self.b):
            put_rules(server.s3, bucket, rule(f"far-{bucket}", SourceSelectionCriteria=criteria))

    @contextlib.contextmanager
    def partition(self):
        for proxy in self.proxies:
            proxy.arm(reset, times=10**9)
        try:
            yield
        finally:
            for proxy in self.proxies:
                proxy.disarm()

    def settle(self, bucket):
        for server in (self.a, self.b, self.a):
            wait_until_sent(server, bucket)


@pytest.fixture(scope="module", params=["", AHEAD], ids=["equal clocks", "clock of a ahead"])
def sites(request, tmp_path_factory):
    with contextlib.ExitStack() as stack:
        sites = Sites(stack, tmp_path_factory.mktemp("sites"), request.param)
        sites.is_ahead = bool(request.param)
        yield sites


@pytest.mark.full
def test_writers_on_both_sides_and_a_partition_leave_the_same_versions_in_the_same_order(sites):
    """Wire trap 183."""
    sites.connect("load")
    shared = ["shared-1", "shared-2", "shared-3"]
    with (
        Writers(sites.a, "load", [*shared, "a"]) as first,
        Writers(sites.b, "load", [*shared, "b"]) as second,
    ):
        for is_parted in (False, True, False):
            with sites.partition() if is_parted else contextlib.nullcontext():
                first.allow(20)
                second.allow(20)
                first.wait()
                second.wait()
    sites.settle("load")
    check_equal(sites.a, sites.b, "load", first, second)
    assert len(listed(sites.a, "load")) == len(first.acknowledged) + len(second.acknowledged)


def test_each_write_crosses_once_and_follows_the_versions_that_its_server_had(sites):
    """The order also holds on the side whose clock is behind."""
    sites.connect("loop")
    versions = []
    for server in (sites.a, sites.b, sites.a, sites.b):
        versions.append(server.s3.put_object(Bucket="loop", Key="k")["VersionId"])
        sites.settle("loop")
    sites.b.s3.put_object_tagging(Bucket="loop", Key="k", Tagging={"TagSet": [{"Key": "a", "Value": "1"}]})
    sites.settle("loop")
    versions.append(sites.b.s3.delete_object(Bucket="loop", Key="k")["VersionId"])
    sites.settle("loop")
    for server in (sites.a, sites.b):
        assert [entry.version for entry in listed(server, "loop")] == versions[::-1]
    sent = [[r.method for r in writes(proxy) if r.target.startswith("/loop")] for proxy in sites.proxies]
    assert sent == [["PUT", "PUT", "PUT", "DELETE"], ["PUT", "PUT"]]


@pytest.mark.full
def test_key_written_on_both_sides_during_a_partition_gets_the_write_with_the_later_date(sites):
    """Wire trap 183. The other write stays as an older version. A clock that is ahead wins."""
    sites.connect("conflicts")
    winners = {}
    with sites.partition():
        for order, servers in (("ab", (sites.a, sites.b)), ("ba", (sites.b, sites.a))):
            for actions in (("put", "put"), ("put", "delete"), ("delete", "put")):
                key = "-".join((order, *actions))
                versions = {}
                for server, action in zip(servers, actions, strict=True):
                    write = getattr(server.s3, f"{action}_object")
                    versions[server.port] = write(Bucket="conflicts", Key=key)["VersionId"]
                    later = time.time() + 0.002  # dates have milliseconds
                    wait_for(lambda later=later: time.time() > later)
                winners[key] = versions[(sites.a if sites.is_ahead else servers[1]).port]
    sites.settle("conflicts")
    entries = listed(sites.a, "conflicts")
    assert listed(sites.b, "conflicts") == entries
    assert {entry.key: entry.version for entry in entries if entry.is_latest} == winners
    assert len(entries) == 2 * len(winners)
