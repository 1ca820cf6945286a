"""Five nodes shrink to three while clients write, and every object stays readable."""

from __future__ import annotations

import itertools
import json
import random
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from bleepstore_metadata_raft.cli import cluster_client, remove

from tests.modes.cluster.traffic import content
from tests.support.cluster.cluster_commands import PATIENCE, cluster, node_id, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.stored_versions import client as impatient_client
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]
SIZE = 20_000
"""Large enough for a file."""


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Longer timeouts for elections on a slow machine."""
    for module in cluster_client, remove:
        monkeypatch.setattr(module, "SERVICE_TIMEOUT", PATIENCE)


def fill(nodes: list[Node], count: int) -> list[str]:
    clients = [client(node) for node in nodes]
    keys = [f"first-{number}" for number in range(count)]
    clients[0].create_bucket(Bucket="bucket")
    for key, s3 in zip(keys, itertools.cycle(clients)):
        s3.put_object(Bucket="bucket", Key=key, Body=content(key, SIZE))
    return keys


def read_all(node: Node, keys: list[str]) -> None:
    s3 = client(node)
    for key in keys:
        assert s3.get_object(Bucket="bucket", Key=key)["Body"].read() == content(key, SIZE)


@contextmanager
def clients_at_work(nodes: list[Node], keys: list[str]) -> Iterator[None]:
    """Write new objects, which may be repeated, and read objects, which must succeed at once."""
    end = threading.Event()
    chance = random.Random(0)
    writers = [client(node) for node in nodes]
    readers = [impatient_client(node) for node in nodes]

    def write() -> None:
        while not end.wait(0.2):
            key = f"later-{len(keys)}"
            chance.choice(writers).put_object(Bucket="bucket", Key=key, Body=content(key, SIZE))
            keys.append(key)

    def read() -> None:
        while not end.wait(0.02):
            key = chance.choice(keys[:-10])  # a node out of service may lack the newest objects
            body = chance.choice(readers).get_object(Bucket="bucket", Key=key)["Body"].read()
            assert body == content(key, SIZE)

    with ThreadPoolExecutor(2) as pool:
        work = [pool.submit(write), pool.submit(read)]
        try:
            yield
        finally:
            end.set()
        for future in work:
            future.result()


def succeed(node: Node, *arguments: str) -> str:
    code, text = cluster(node, *arguments)
    assert code == 0, text
    return text


def safe_files(nodes: list[Node]) -> set[str]:
    """The complete files that at least two of the nodes have."""
    files = Counter(file for node in nodes for file in node.files() if file.startswith("blobs/"))
    return {file for file, count in files.items() if count >= 2}


def copies(nodes: list[Node]) -> set[int]:
    """The numbers of copies that files have."""
    files = [file for node in nodes for file in node.files()]
    return {files.count(file) for file in files}


def test_two_drained_nodes_leave_together(tmp_path: Path) -> None:
    with running(tmp_path, None, count=5) as nodes:
        first = nodes[0]
        staying = nodes[:3]
        leaving = nodes[3:]
        keys = fill(nodes, 60)
        wait_until_green(first)
        files = safe_files(nodes)
        assert len(files) >= len(keys)
        with clients_at_work(nodes, keys):
            succeed(first, "drain", "--no-wait", node_id(leaving[0]))
            for node in leaving:
                assert "drained; stop it" in succeed(first, "drain", node_id(node))
            wait_until_green(first)
        with clients_at_work(staying, keys):
            wait_for(lambda: not any(node.files() for node in leaving), "empty disks")
            for node in leaving:
                assert node.stop() == 0
            for node in leaving:
                succeed(first, "remove", node_id(node))
            wait_until_green(first)
            assert files <= safe_files(staying)
        read_all(first, keys)
        assert [node.tracebacks for node in nodes] == [[]] * 5


def test_nodes_leave_one_at_a_time_after_a_green_status(tmp_path: Path) -> None:
    with running(tmp_path, None, count=5) as nodes:
        first = nodes[0]
        staying = nodes[:3]
        keys = fill(nodes, 60)
        wait_until_green(first)
        files = safe_files(nodes)
        assert len(files) >= len(keys)
        with clients_at_work(staying, keys):
            for node in nodes[3:]:
                node.kill()
                succeed(first, "remove", node_id(node))
                wait_until_green(first)
            assert files <= safe_files(staying)
        read_all(first, keys)
        assert [node.tracebacks for node in nodes] == [[]] * 5


@pytest.mark.ci
def test_last_copies_are_removed_only_by_force_and_return_with_their_node(tmp_path: Path) -> None:
    with running(tmp_path, None, storage={"replicas": 1, "sync": 1}) as nodes:
        first, _, third = nodes
        keys = fill(nodes, 12)
        name = node_id(third)
        wait_until_green(first)
        succeed(first, "drain", name)
        assert third.stop() == 0
        third.start()
        wait_until_green(first)
        assert "no new files" in cluster(first, "status")[1]
        assert third.files() == []
        assert json.loads(succeed(first, "drain", "--undo", name, "--json"))["state"] == "keeping"
        wait_for(lambda: len(third.files()) == 4 and copies(nodes) == {1}, "files back on the node")

        assert third.stop() == 0
        code, text = cluster(first, "remove", name)
        assert code == 2, text
        assert "last copy of 4 files" in text, text
        assert json.loads(succeed(first, "remove", "--force", name, "--json"))["removed"] == name
        assert cluster(first, "status")[0] == 1
        assert wait_for_kind(first, "files-without-copy")["severity"] == "critical"
        assert json.loads(succeed(third, "join", str(third.directory / "data"), "--json"))["node"] == name
        third.start()
        wait_until_green(first)
        read_all(first, keys)
