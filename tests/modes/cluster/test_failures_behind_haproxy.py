"""Clients of the example's HAProxy get no outdated answers from a node that is cut off or hangs.

Each node has its own network namespace. HAProxy and all clients are in a fourth, which reaches every node.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from json import dumps

import pytest

from tests.modes.cluster.faults import are_whole
from tests.modes.cluster.haproxy import HAProxy, haproxy
from tests.modes.cluster.silences import cut_off, stopped
from tests.support.accounts import Account
from tests.support.cluster.cluster_nodes import Node, running
from tests.support.cluster.virtual_network import Network, make_network
from tests.support.query_calls import connect
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.sigv4_by_hand import Signer

pytestmark = pytest.mark.system

READY_SECONDS = 15
"""A node stays ready for this time after it was cut off, as ``docs/operate/cluster.md`` says."""
CHECK_SECONDS = 2
"""The health checks of the example add this time."""
SLACK = 3
"""Seconds by which a busy machine may delay the partition, a heartbeat or a health check."""
ROUND = 6
"""So many requests reach each of three nodes twice."""
ATTEMPTS = 5
"""How often a test tries to freeze a node that is still in use."""

ROOT_KEYS = Account("team", "a-secret-of-yours")
READ_ALL = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:Get*", "Resource": "*"}]}
STRONG = {"x-bleepstore-consistency": "strong"}
NO_ANSWER = 0

Writes = dict[str, HTTPConnection]
"""Requests that await their answers, by path."""


def send(
    endpoint: str, method: str, path: str, account: Account = ROOT_KEYS, **headers: str
) -> HTTPConnection:
    """Send one request on a new connection, and do not wait for the answer."""
    host = endpoint.removeprefix("http://")
    signed = Signer(account.access_key, account.secret_key).sign(method, path, {"Host": host, **headers})
    connection = HTTPConnection(host, timeout=PATIENCE)
    connection.request(method, path, headers=signed.headers)
    return connection


def status_of(connection: HTTPConnection) -> int:
    with closing(connection):
        try:
            with connection.getresponse() as response:
                return response.status
        except (ConnectionError, HTTPException):
            return NO_ANSWER


def ask(endpoint: str, method: str, path: str, account: Account = ROOT_KEYS, **headers: str) -> int:
    return status_of(send(endpoint, method, path, account, **headers))


@dataclass
class Secrets:
    """An object and an access key that a test deletes while one node cannot notice it."""

    bucket: str
    key: Account

    @classmethod
    def create(cls, node: Node) -> Secrets:
        bucket = node.bucket("deleted", "kept")
        node.iam.create_user(UserName=bucket)
        node.iam.put_user_policy(UserName=bucket, PolicyName="read", PolicyDocument=dumps(READ_ALL))
        key = node.iam.create_access_key(UserName=bucket)["AccessKey"]
        return cls(bucket, Account(key["AccessKeyId"], key["SecretAccessKey"]))

    def delete(self, node: Node) -> None:
        node.iam.delete_access_key(UserName=self.bucket, AccessKeyId=self.key.access_key)
        node.s3.delete_object(Bucket=self.bucket, Key="deleted")

    def read_object(self, endpoint: str, **headers: str) -> int:
        return ask(endpoint, "GET", f"/{self.bucket}/deleted", **headers)

    def use_key(self, endpoint: str, **headers: str) -> int:
        return ask(endpoint, "GET", f"/{self.bucket}/kept", self.key, **headers)

    def statuses(self, endpoint: str) -> Counter[int]:
        """The answers to a round of requests for the object, and a round with the key."""
        reads = [self.read_object(endpoint) for _ in range(ROUND)]
        uses = [self.use_key(endpoint) for _ in range(ROUND)]
        return Counter(reads + uses)

    def check_deleted(self, endpoint: str) -> None:
        """No answer may be outdated. During a stall or an election, nodes may answer 503."""

        def is_final() -> bool:
            statuses = self.statuses(endpoint)
            assert statuses.keys() <= {403, 404, 503}, statuses
            return statuses == DELETED

        wait_for(is_final, "final answers of all nodes")


EXISTING = {200: 2 * ROUND}
DELETED = {404: ROUND, 403: ROUND}


@dataclass
class Cluster:
    network: Network
    nodes: list[Node]
    balancer: HAProxy

    def wait_until_whole(self) -> None:
        wait_for(lambda: are_whole(self.nodes), "all nodes in service")
        wait_for(lambda: not any(self.balancer.is_down(node.name) for node in self.nodes), "all nodes up")

    def follower_and_leader(self) -> tuple[Node, Node]:
        """The tests let a follower fail, because an election can outlast the times that they examine."""
        ordered = sorted(self.nodes, key=lambda node: node.elected)
        return ordered[0], ordered[-1]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    network, why = make_network(4)
    if network is None:
        pytest.skip(f"this test needs the right to create network namespaces: {why}")
    folder = tmp_path_factory.mktemp("cluster")
    key_file = folder / "users.key"
    key_file.touch(mode=0o600)
    key_file.write_text("a random text of 32 characters or more")
    key_file.chmod(0o600)
    auth = {"access_key": ROOT_KEYS.access_key, "secret_key": ROOT_KEYS.secret_key, "key_file": str(key_file)}
    with ExitStack() as stack:
        stack.callback(network.close)
        nodes = stack.enter_context(running(folder, network, server={"host": "0.0.0.0"}, auth=auth))
        for node, machine in zip(nodes, network.machines, strict=False):
            node.host = machine.address
            node.accounts = (ROOT_KEYS,)
        balancer = haproxy(folder, [f"{node.host}:{node.port}" for node in nodes])
        yield Cluster(network, nodes, network.machines[3].run(lambda: stack.enter_context(balancer)))


def test_partitioned_node_gets_no_requests_after_the_documented_time(cluster: Cluster) -> None:
    cluster.network.machines[3].run(lambda: check_partition(cluster))


def check_partition(cluster: Cluster) -> None:
    cluster.wait_until_whole()
    url = cluster.balancer.url
    isolated, leader = cluster.follower_and_leader()
    secrets = Secrets.create(leader)
    wait_for(lambda: secrets.statuses(url) == EXISTING, "the object and the key on all nodes")

    with ThreadPoolExecutor() as pool, cut_off(cluster.nodes, cluster.network, cluster.nodes.index(isolated)):
        began = time.monotonic()
        last_ready = pool.submit(last_ready_probe, isolated, until=began + READY_SECONDS + SLACK + 1)
        secrets.delete(leader)

        # The node is still ready, but strong consistency already protects clients.
        strong_read = pool.submit(secrets.read_object, isolated.url, **STRONG)
        strong_use = pool.submit(secrets.use_key, isolated.url, **STRONG)

        # The promise is about a time, so the test does not wait for HAProxy's verdict.
        time.sleep(max(0, began + READY_SECONDS + CHECK_SECONDS + SLACK - time.monotonic()))
        secrets.check_deleted(url)
        # The node itself still returns the object to root, but refuses the user.
        assert secrets.use_key(isolated.url) == 503
        wait_for(lambda: secrets.statuses(isolated.url) == {200: ROUND, 503: ROUND}, "root's reads")
        # It ends each connection, so that clients of a load balancer for TCP do not stay with it.
        reply = connect(isolated.url, "s3", ROOT_KEYS).head_object(Bucket=secrets.bucket, Key="kept")
        assert reply["ResponseMetadata"]["HTTPHeaders"]["connection"] == "close"

        assert last_ready.result() - began == pytest.approx(READY_SECONDS, abs=SLACK)
        assert strong_read.result() == 503
        assert strong_use.result() == 503

    check_return(cluster, isolated, secrets)


def last_ready_probe(node: Node, until: float) -> float:
    """Probe a node until that time. Returns the last time at which it was ready."""
    last_ready = 0.0
    while (sent := time.monotonic()) < until:
        if ask(node.url, "GET", "/_bleepstore/health/ready") == 200:
            last_ready = sent
        time.sleep(0.2)
    return last_ready


def check_return(cluster: Cluster, node: Node, secrets: Secrets) -> None:
    """No answer is outdated while the node catches up, or when it gets requests again."""

    def is_up() -> bool:
        was_up = not cluster.balancer.is_down(node.name)
        # The return of a node can cause an election, during which nodes may answer 503.
        assert 200 not in secrets.statuses(cluster.balancer.url)
        return was_up

    wait_for(is_up, f"HAProxy to use {node.name} again")
    wait_for(lambda: secrets.statuses(cluster.balancer.url) == DELETED, "final answers of all nodes")


def test_frozen_node_blocks_no_client_and_serves_nothing_outdated(cluster: Cluster) -> None:
    cluster.network.machines[3].run(lambda: check_freeze(cluster))


@contextmanager
def frozen_with_writes(cluster: Cluster, bucket: str) -> Iterator[tuple[Node, Node, Writes]]:
    """Freeze a follower that HAProxy uses and send writes. Yields the follower, leader and writes."""
    for attempt in range(ATTEMPTS):
        cluster.wait_until_whole()
        frozen, leader = cluster.follower_and_leader()
        paths = [f"/{bucket}/new-{attempt}-{number}" for number in range(ROUND)]
        with stopped(cluster.nodes, None, cluster.nodes.index(frozen)):
            # The node's kernel still accepts connections, so some of these writes wait there.
            writes = {path: send(cluster.balancer.url, "PUT", path) for path in paths}
            if not cluster.balancer.is_down(frozen.name):
                yield frozen, leader, writes
                return
        # On a busy machine, a node can lag and leave service just before the freeze. It then gets no write.
        for write in writes.values():
            write.close()
    pytest.fail(f"HAProxy dropped the node before each freeze:\n{cluster.balancer.log.read_text()}")


def check_freeze(cluster: Cluster) -> None:
    cluster.wait_until_whole()
    url = cluster.balancer.url
    _, leader = cluster.follower_and_leader()
    secrets = Secrets.create(leader)
    wait_for(lambda: secrets.statuses(url) == EXISTING, "the object and the key on all nodes")

    with frozen_with_writes(cluster, secrets.bucket) as (frozen, leader, writes):
        secrets.delete(leader)

        # HAProxy ends them while the node is frozen, and does not repeat them at another node.
        failed = [path for path, write in writes.items() if status_of(write) != 200]
        assert 0 < len(failed) < ROUND, cluster.balancer.log.read_text()
        assert {ask(url, "HEAD", path) for path in failed} == {404}

        assert {ask(url, "PUT", path) for path in failed} == {200}
        assert {ask(url, "DELETE", path) for path in failed} == {204}
        secrets.check_deleted(url)

        # The node finds these requests before it hears of the deletions. After a freeze that is too short for
        # the health checks, they could have come from HAProxy.
        read = send(frozen.url, "GET", f"/{secrets.bucket}/deleted")
        use = send(frozen.url, "GET", f"/{secrets.bucket}/kept", secrets.key)
    statuses = status_of(read), status_of(use)
    assert set(statuses) <= {403, 404, 503}

    check_return(cluster, frozen, secrets)
    # The node has now found the abandoned writes in its sockets. They must not undo the deletions.
    assert {ask(url, "HEAD", path) for path in failed} == {404}
