"""boto3 with its own settings, through a load balancer, sees nothing of upgrades and of nodes that die."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.modes.cluster.faults import are_whole
from tests.modes.cluster.sdk_traffic import balanced_cluster, traffic
from tests.support.cluster.cluster_nodes import Node
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[list[Node], str]]:
    with balanced_cluster(tmp_path_factory.mktemp("nodes")) as started:
        yield started


def test_sdk_sees_no_error_while_each_node_is_restarted(cluster: tuple[list[Node], str]) -> None:
    nodes, url = cluster
    with traffic(url):
        for node in nodes:
            assert node.stop() == 0
            node.start()
            wait_for(lambda: are_whole(nodes), "nodes in service")


def test_sdk_sees_no_error_when_the_leader_of_the_log_is_killed(cluster: tuple[list[Node], str]) -> None:
    nodes, url = cluster
    with traffic(url) as writes:
        leader = max(nodes, key=lambda node: node.elected)
        leader.kill()
        killed = len(writes)
        wait_for(lambda: len(writes) > killed + 20, "writes after that")
        leader.start()
        wait_for(lambda: are_whole(nodes), "nodes in service")
