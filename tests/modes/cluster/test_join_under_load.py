"""A node joins or returns while more than ``cluster.log_bytes`` are written."""

from __future__ import annotations

import json
import random
import sqlite3
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.support.cluster import slow_join
from tests.support.cluster.cluster_nodes import PORT, Node, client
from tests.support.cluster.loopback import loopback_network
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

LOG_BYTES = 50_000
BODY = random.Random(0).randbytes(10_000)
COPIED = "copied the metadata of"


@contextmanager
def cluster(directory: Path, founders: int, **settings: Any) -> Iterator[list[Node]]:
    """Running nodes, and a last one that has never started. The first one truncates the log."""
    network = loopback_network()
    peers = [f"{network}.{number}:{PORT}" for number in range(1, founders + 1)]
    nodes = []
    for number in range(1, founders + 2):
        name = f"node-{number}"
        section = {"peers": peers, "node_id": name, "log_bytes": LOG_BYTES, **settings}
        node = Node(directory / name, f"{network}.{number}", None, {"cluster": section}, {}, None)
        node.prelude += slow_join.prelude(node.directory)
        node.workers = 1
        nodes.append(node)
    try:
        for node in nodes[:-1]:
            node.launch()
        for node in nodes[:-1]:
            node.wait_until_ready()
        client(nodes[0]).create_bucket(Bucket="bucket")
        yield nodes
        assert not [traceback for node in nodes for traceback in node.tracebacks]
    finally:
        for node in nodes:
            node.kill()


@contextmanager
def load(node: Node) -> Iterator[list[str]]:
    """Write objects during the block. Yields the growing list of their keys."""
    s3 = client(node)
    keys: list[str] = []
    has_ended = threading.Event()

    def write() -> None:
        while not has_ended.wait(0.04):
            key = f"key-{len(keys):05}"
            s3.put_object(Bucket="bucket", Key=key, Body=BODY)
            keys.append(key)

    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        try:
            yield keys
        finally:
            has_ended.set()
            writing.result()


def log_of(node: Node) -> dict[str, Any]:
    return wait_for(lambda: node.status().get("log"), "the status of the log")


def wait_for_truncation(node: Node) -> None:
    """Wait until all present entries are deleted."""
    last = log_of(node)["last"]
    wait_for(lambda: log_of(node)["first"] > last + 1, "the truncation of the log")


def last_heartbeat(node: Node) -> int:
    with closing(sqlite3.connect(node.directory / "data" / "metadata.db")) as db:
        (roster,) = db.execute("SELECT value FROM notes WHERE name = 'cluster'").fetchone()
    return json.loads(roster)["members"][node.name]["beats"][0]


def overrun_log(node: Node, keys: Sequence[str], heartbeats: int = 4) -> None:
    """Wait for writes of twice the size of the log, and for the heartbeats that would let it be truncated."""
    count = len(keys) + 2 * LOG_BYTES // len(BODY)
    wait_for(lambda: len(keys) > count, "further writes")
    wait_for_heartbeats(node, heartbeats)


def wait_for_heartbeats(node: Node, heartbeats: int) -> None:
    seen = set()
    wait_for(lambda: seen.add(last_heartbeat(node)) or len(seen) > heartbeats, "further heartbeats")


class Gate:
    """Stops these nodes at a step of ``slow_join``. As a block, it waits for one, and opens at its end."""

    def __init__(self, step: str, *nodes: Node) -> None:
        self._files = [node.directory / step for node in nodes]
        for file in self._files:
            file.with_suffix(".reached").unlink(missing_ok=True)
            file.touch()

    def __enter__(self) -> None:
        self.wait()

    def wait(self) -> None:
        wait_for(lambda: any(file.with_suffix(".reached").exists() for file in self._files), "the step")

    def __exit__(self, *_: object) -> None:
        for file in self._files:
            file.unlink()


def launch_until(gate: Gate, node: Node, serving: Node) -> None:
    """Start a node, and wait until it has reached the gate and announced its hold.

    The announcement takes up to half a second, in which the load could overrun the tiny log of these tests.
    """
    no_sync = serving.directory / slow_join.NO_SYNC
    no_sync.touch()
    node.launch()
    gate.wait()
    wait_for_heartbeats(serving, 2)
    no_sync.unlink()


def check_joined(node: Node, keys: Sequence[str], *, copies: int) -> None:
    node.wait_until_ready()
    expected = set(keys)
    wait_for(lambda: any(one["id"] == node.name and one["in_service"] for one in node.status()["nodes"]))
    assert node.log.read_text().count(COPIED) == copies
    pages = client(node).get_paginator("list_objects_v2").paginate(Bucket="bucket")
    assert {entry["Key"] for page in pages for entry in page["Contents"]} >= expected


def test_node_joins_while_more_than_log_bytes_are_written(tmp_path: Path) -> None:
    with cluster(tmp_path, 3) as (first, second, third, new), load(second) as keys:
        wait_for_truncation(second)
        creating = Gate("create", first, second, third)
        checking = Gate("check", new)
        applying = Gate("apply", new)
        launch_until(creating, new, second)
        with creating:
            overrun_log(second, keys)
        with checking:
            first.stop()  # another node truncates the log from now on
            overrun_log(second, keys)
        with applying:
            overrun_log(second, keys)
        check_joined(new, keys, copies=1)
        wait_for_truncation(second)


def test_hold_is_given_up_and_reported_if_a_keeper_is_nearly_full(tmp_path: Path) -> None:
    with cluster(tmp_path, 3) as (first, _, third, new), load(first) as keys:
        wait_for_truncation(first)
        checking = Gate("check", new)
        launch_until(checking, new, first)
        with checking:
            (third.directory / slow_join.NEARLY_FULL).touch()
            wait_for_truncation(first)
            (third.directory / slow_join.NEARLY_FULL).unlink()
            problem = wait_for_problem(third, "log-not-kept")
            assert problem["subject"] == new.name
            assert f"{third.name} is nearly full" in problem["text"]
            assert len(problems(third, "log-not-kept")) == 1
            assert f"no longer kept for node {new.name}" in first.log.read_text()
        check_joined(new, keys, copies=2)
        wait_until_resolved(first, "log-not-kept")


@pytest.mark.full
@pytest.mark.parametrize("log", ["nats", "postgres"])
def test_member_returns_under_load_with_old_damaged_or_lost_database(
    tmp_path: Path, request: pytest.FixtureRequest, log: str
) -> None:
    settings = {}
    if log == "postgres":
        postgres = PostgresProcess(tmp_path / "postgres")
        postgres.start()
        request.addfinalizer(postgres.kill)
        settings = {"log": log, "dsn": postgres.dsn}
    with cluster(tmp_path, 2, **settings) as (first, member, _), load(first) as keys:
        for database in ("old", "damaged", "lost"):
            member.kill()
            if database == "damaged":
                for path in (member.directory / "data").glob("metadata.db-wal"):
                    path.unlink()
                (member.directory / "data" / "metadata.db").write_bytes(BODY)
            elif database == "lost":
                member.lose_disk()
            wait_for_truncation(first)
            checking = Gate("check", member)
            launch_until(checking, member, first)
            with checking:
                overrun_log(first, keys)
            check_joined(member, keys, copies=1)
