"""A node does not start next to a release before 0.8. If such a node starts later, the others serve on."""

from __future__ import annotations

import json
import os
import signal
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.modes.cluster.shared_cloud import shared_cloud
from tests.support.cluster.cluster_commands import cluster, node_id, wait_until_upgraded
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.cluster.first_starts import (
    BODIES,
    check_objects,
    configure,
    log_settings,
    refusal,
    start_together,
    stopped_nodes,
    wait_for_line,
    write_objects,
)
from tests.support.releases.release_code import environment_of
from tests.support.status_client import status_command, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

RELEASE_0_2 = "e4efe20"
RELEASE_0_6 = "8492c8f"
RELEASE_0_7 = "cca0934"
STEP = "stop all nodes, then upgrade"


@contextmanager
def old_cluster(directory: Path, release: str, **options: Any) -> Iterator[list[Node]]:
    """Three running nodes of a release, with the objects of ``write_objects``."""
    code = environment_of(release, directory / "code")
    with running(directory, None, codes=[code] * 3, **options) as nodes:
        write_objects(client(nodes[0]))
        yield nodes


def stop_and_upgrade(*nodes: Node) -> None:
    for node in nodes:
        node.stop()
    for node in nodes:
        node.code = {}


def check_refusal(node: Node, old_nodes: Sequence[Node]) -> None:
    node.launch()
    output = refusal(node)
    assert STEP in output
    for old in old_nodes:
        assert old.address in output
    assert node.tracebacks == []


def stored_state(node: Node) -> Mapping[Path, bytes]:
    """The database, the log and the objects of a stopped node."""
    patterns = ("metadata.db", "metadata.db-log/**/*", "objects/blobs/**/*")
    paths = [path for pattern in patterns for path in node.data.glob(pattern)]
    return {path: path.read_bytes() for path in paths if path.is_file()}


@pytest.mark.parametrize(
    ("release", "log", "workers"),
    [(RELEASE_0_2, "nats", 1), (RELEASE_0_7, "nats", 2), (RELEASE_0_7, "postgres", 1)],
)
def test_rolling_upgrade_is_refused_and_the_step_completes_it(
    tmp_path: Path, release: str, log: str, workers: int
) -> None:
    with (
        log_settings(tmp_path / "postgres", log) as settings,
        old_cluster(tmp_path, release, cluster=settings) as nodes,
    ):
        upgraded, *others = nodes
        stop_and_upgrade(upgraded)
        upgraded.workers = workers
        upgraded.environ = {**upgraded.environ, "BLEEPSTORE_PLUGINS_DISABLED": "service-header"}
        before = stored_state(upgraded)

        check_refusal(upgraded, others)
        assert stored_state(upgraded) == before
        write_objects(client(others[0]), "later")

        stop_and_upgrade(*others)
        for node in nodes:  # the members that are still stopped block no start
            node.start()
        wait_until_upgraded(upgraded)
        check_objects(nodes)
        check_objects(nodes, "later")


def test_gateway_does_not_start_next_to_old_gateways(tmp_path: Path) -> None:
    with (
        shared_cloud(tmp_path / "cloud", None) as cloud,
        old_cluster(tmp_path, RELEASE_0_7, **cloud.store) as (upgraded, *others),
    ):
        stop_and_upgrade(upgraded)
        check_refusal(upgraded, others)
        check_objects(others)


def test_empty_node_and_commands_do_not_change_an_old_cluster(tmp_path: Path) -> None:
    with old_cluster(tmp_path, RELEASE_0_7) as (replaced, *others):
        members = {node_id(node) for node in (replaced, *others)}
        former_id = node_id(replaced)
        stop_and_upgrade(replaced)
        replaced.lose_disk()
        configure([replaced], encrypt=False)

        check_refusal(replaced, others)
        code, text = cluster(others[0], "remove", former_id)
        assert code == 2
        assert STEP in text
        code, text = cluster(others[0], "status", "--json")
        assert code == 1
        status = json.loads(text[text.index("{") :])
        assert {node["id"] for node in status["nodes"]} == members
        reported = {problem["node"] for problem in status["problems"] if problem["kind"] == "node-too-old"}
        assert reported == {node_id(node) for node in others}


def test_new_node_founds_no_store_with_an_old_one(tmp_path: Path) -> None:
    with stopped_nodes(tmp_path) as (old, new, _):
        old.code = environment_of(RELEASE_0_7, tmp_path / "code")
        old.launch()
        wait_for_line(old, "no answer from")
        configure([new], encrypt=False)
        check_refusal(new, [old])


def test_hanging_old_node_is_recognized_by_its_log_server(tmp_path: Path) -> None:
    with old_cluster(tmp_path, RELEASE_0_7) as (hanging, upgraded, stopped):
        stop_and_upgrade(upgraded, stopped)
        os.kill(hanging.process.pid, signal.SIGSTOP)
        check_refusal(upgraded, [hanging])


def test_silent_old_node_blocks_no_start_and_is_reported_when_it_answers(tmp_path: Path) -> None:
    with old_cluster(tmp_path, RELEASE_0_7) as (silent, *others):
        stop_and_upgrade(*others)
        silent.signal(signal.SIGSTOP)
        start_together(others)
        write_objects(client(others[0]), "later")

        silent.signal(signal.SIGCONT)
        assert wait_for_problem(others[0], "node-too-old")["node"] == node_id(silent)
        check_objects(others, "later")


@pytest.mark.parametrize(
    ("release", "log"), [(RELEASE_0_2, "nats"), (RELEASE_0_6, "nats"), (RELEASE_0_7, "postgres")]
)
def test_old_node_that_starts_later_is_reported_while_the_others_serve(
    tmp_path: Path, release: str, log: str
) -> None:
    with (
        log_settings(tmp_path / "postgres", log) as settings,
        old_cluster(tmp_path, release, cluster=settings) as nodes,
    ):
        old, first, second = nodes
        old.stop()
        stop_and_upgrade(first, second)
        start_together([first, second])
        old.start()

        problem = wait_for_problem(first, "node-too-old")
        assert problem["node"] == node_id(old)
        assert problem["severity"] == "critical"
        done = status_command(first)
        assert done.returncode == 1
        assert "node-too-old" in done.stdout
        write_objects(client(first), "later")
        check_objects([first, second], "later")

        assert second.stop() == 0
        check_refusal(second, [old])

        stop_and_upgrade(old)
        start_together([old, second])
        wait_until_resolved(first, "node-too-old")
        wait_until_upgraded(first)
        check_objects(nodes, "later")
        assert first.tracebacks == []
        assert second.tracebacks == []


def test_worker_takes_over_the_log_next_to_an_old_node(tmp_path: Path) -> None:
    environ = {"BLEEPSTORE_PLUGINS_DISABLED": "service-header"}  # it works only in the writer process
    with old_cluster(tmp_path, RELEASE_0_7) as (old, first, second):
        old.stop()
        stop_and_upgrade(first, second)
        first.workers = 2
        first.environ = {**first.environ, **environ}
        start_together([first, second])
        old.start()
        wait_for_problem(first, "node-too-old")

        (log_server,) = (pid for pid in first.processes if "nats" in Path(f"/proc/{pid}/comm").read_text())
        writer = int(Path(f"/proc/{log_server}/stat").read_text().split()[3])
        os.kill(writer, signal.SIGKILL)

        write_objects(client(first), "later")
        check_objects([first, second], "later")


def test_old_node_gets_no_promise_and_keeps_its_copies(tmp_path: Path) -> None:
    """A drained node deletes each of its copies as soon as the others have promised theirs."""
    with old_cluster(tmp_path, RELEASE_0_7) as (old, first, second):
        for number in range(6):
            client(old).put_object(Bucket="bucket", Key=str(number), Body=BODIES["large"])
        old.stop()
        files = old.files()
        assert files
        stop_and_upgrade(first, second)
        first.prelude += COUNT_QUESTIONS
        start_together([first, second])
        (old.data / "metadata.db-draining").touch()
        old.start()

        wait_for(lambda: set(files) <= set(first.files()) & set(second.files()), "copies on the others")
        asked = len(first.log_lines("asked for a promise"))
        wait_for(
            lambda: len(first.log_lines("asked for a promise")) >= asked + 2 or old.files() != files,
            "two more rounds of the old node",
        )
        assert old.files() == files


COUNT_QUESTIONS = """
from bleepstore_metadata_raft.network.internal_http.server import Incoming
async def question(self, original=Incoming.question):
    value = await original(self)
    if isinstance(value, dict) and value.get("any") is False and "verify" not in value:
        print("asked for a promise", flush=True)
    return value
Incoming.question = question
"""
