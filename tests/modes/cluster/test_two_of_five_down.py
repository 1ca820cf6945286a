"""Two of five nodes fail. With two copies that is critical, and with three all objects can be read."""

from __future__ import annotations

import json
from collections import Counter
from pathlib import Path

import pytest

from tests.modes.cluster.traffic import content
from tests.support.cluster.cluster_commands import PATIENCE, cluster, node_id, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.commands import run_command
from tests.support.status_client import status, wait_for_problem
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

FILES = {"inline_limit": 0}
SIZE = 2000
ADVICE = "some files may be unreadable"


def fill(node: Node, count: int) -> list[str]:
    s3 = client(node)
    keys = [f"key-{number}" for number in range(count)]
    s3.create_bucket(Bucket="bucket")
    for key in keys:
        s3.put_object(Bucket="bucket", Key=key, Body=content(key, SIZE))
    return keys


def printed_status(node: Node) -> str:
    """The output of ``status`` when it finds no problem."""

    def output() -> str:
        done = run_command("status", "--config", node.configure(), "--endpoint", node.url)
        return done.stdout if done.returncode == 0 else ""

    return " ".join(wait_for(output, "a status without problems").split())


def test_two_stopped_nodes_with_both_copies_are_a_critical_problem(tmp_path: Path) -> None:
    with running(tmp_path, None, count=5, cluster=FILES) as nodes:
        first = nodes[0]
        stopped = nodes[3:]
        wait_until_green(first)
        wait_for(lambda: ADVICE in cluster(first, "status")[1], "the advice of `cluster status`")
        assert ADVICE in printed_status(first)

        for node in stopped:
            node.stop()
        problem = wait_for_kind(first, "files-unreachable")
        assert problem["severity"] == "critical"
        assert all(node_id(node) in problem["text"] for node in stopped)
        listed = wait_for_problem(first, "files-unreachable")
        assert listed["severity"] == "critical"
        assert all(node_id(node) in listed["text"] for node in stopped)
        assert listed["since"] is not None


@pytest.mark.full
def test_raised_replicas_make_third_copies_that_survive_two_failures(tmp_path: Path) -> None:
    with running(tmp_path, None, count=5, cluster=FILES) as nodes:
        wait_until_green(nodes[0])
        keys = fill(nodes[0], 60)
        for node in nodes:
            node.stop()
            node.settings = {**node.settings, "storage": {"replicas": 3}}
            node.start()

        def copies() -> list[int]:
            return list(Counter(file for node in nodes for file in node.files()).values())

        wait_until_green(nodes[0])
        wait_for(lambda: copies() == [3] * len(keys), lambda: f"three copies, not {copies()}", PATIENCE)
        assert ADVICE not in cluster(nodes[0], "status")[1] + printed_status(nodes[0])

        for node in nodes[3:]:
            node.kill()
        s3 = client(nodes[0])
        for key in keys:
            assert s3.get_object(Bucket="bucket", Key=key)["Body"].read() == content(key, SIZE)
        assert "files-unreachable" not in json.dumps(status(nodes[0]))


@pytest.mark.full
def test_stopped_node_with_the_only_copy_so_far_is_a_critical_problem(tmp_path: Path) -> None:
    """With ``sync: 1``, a write is acknowledged although its second holder has no copy."""
    with running(tmp_path, None, cluster=FILES, storage={"sync": 1}) as (first, second, third):
        wait_until_green(first)
        fill(first, 30)
        wait_for(lambda: len(first.files() + second.files() + third.files()) == 60, timeout=PATIENCE)
        wait_until_green(first)
        unsent = max(set(first.files()) & set(third.files()))
        third.kill()
        (first.directory / "data" / "objects" / unsent).unlink()
        assert wait_for_kind(first, "files-without-copy")["severity"] == "critical"
