"""A shortened log in each order of starts, and in other clusters. ``make torture-log`` runs these tests."""

from __future__ import annotations

import asyncio
import itertools
import shutil
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from signal import SIGCONT, SIGSTOP

import asyncpg
import pytest
from bleepstore_metadata_raft.log.log_contract import Generation
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.startup.log_recovery import ask_position

from tests.modes.cluster.log_damage import block_sizes, cut_blocks, flip_bit, log_folder
from tests.modes.cluster.shortened_log import (
    KEYS,
    NAMES,
    TIMEOUT,
    check_all_writes,
    damaged_cluster,
    has_stopped,
    restart_log,
    start,
    wait_for_result,
)
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.status_client import wait_until_resolved
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.system


ORDERS = [(*pair, *({*NAMES} - {*pair})) for pair in itertools.combinations(NAMES, 2)]
"""The first two nodes start together: one node alone has no majority, and elects no leader."""


def recover(nodes: Sequence[Node]) -> None:
    """Follow the message of the nodes, if they stop."""
    wait_for_result(nodes)
    if not any(node["in_service"] for node in nodes[0].status()["nodes"]):
        code, text = restart_log(nodes[0])
        assert code == 0, text


@pytest.mark.parametrize("damage", ["cut", "flipped"])
@pytest.mark.parametrize("order", ORDERS, ids="-".join)
def test_no_order_of_starts_loses_a_write(tmp_path: Path, order: Sequence[str], damage: str) -> None:
    with damaged_cluster(tmp_path, damage) as named:
        nodes = [named[name] for name in order]
        start(*nodes[:2])
        wait_for_result(nodes[:2])
        start(nodes[2])
        recover(nodes)
        check_all_writes(nodes)


def fill(node: Node) -> None:
    s3 = client(node)
    for key in KEYS:
        s3.put_object(Bucket="bucket", Key=key, Body=b"first")


def test_node_that_was_only_frozen_writes_nothing_to_the_short_log(tmp_path: Path) -> None:
    with running(tmp_path, None) as nodes:
        # The frozen node leads the log, so it may have an entry that the others never got.
        intact, damaged, behind = sorted(nodes, key=lambda node: node.elected)
        client(intact).create_bucket(Bucket="bucket")
        behind.signal(SIGSTOP)
        sizes = block_sizes(damaged)
        fill(intact)
        intact.kill()
        damaged.kill()
        cut_blocks(damaged, sizes)
        behind.signal(SIGCONT)
        # Like any node out of service, it answers from its old metadata until it counts as cut off.
        wait_for(lambda: Wire(behind).ask("GET", f"/bucket/{KEYS[-1]}").status == 503, "refusal")
        start(damaged)
        # These two may elect no leader at all. In any case they must accept no write.
        wait_for(
            lambda: has_stopped(damaged) or "writes are refused" in damaged.log.read_text(),
            "refusal",
            TIMEOUT,
        )
        assert Wire(behind).ask("PUT", f"/bucket/{KEYS[-1]}", b"second", if_none_match="*").status == 503
        start(intact)
        recover(nodes)
        check_all_writes(nodes)


def test_node_with_empty_disk_joins_a_restarted_log_of_nodes_with_workers(tmp_path: Path) -> None:
    with damaged_cluster(tmp_path, "cut") as named:
        intact, damaged, behind = nodes = list(named.values())
        for node in nodes:
            node.workers = 2  # the plugin that the other tests need works only in the writer process
            node.environ = {**node.environ, "BLEEPSTORE_PLUGINS_DISABLED": "service-header"}
        start(damaged, behind)
        wait_for_result((damaged, behind))
        assert restart_log(damaged, "--force")[0] == 0
        intact.lose_disk()
        start(intact)
        check_all_writes(nodes)
        wait_until_resolved(intact, timeout=2 * TIMEOUT)


@pytest.mark.parametrize("count", [1, 2, 5])
def test_cluster_whose_logs_are_all_deleted_continues_after_the_command(tmp_path: Path, count: int) -> None:
    with running(tmp_path, None, count=count) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")
        fill(nodes[0])
        for node in nodes:
            node.kill()
        for node in nodes:
            shutil.rmtree(log_folder(node), ignore_errors=True)  # the second of two nodes has none
        start(*nodes)
        wait_for(lambda: all(map(has_stopped, nodes)), "stop", TIMEOUT)
        recover(nodes)
        check_all_writes(nodes)


def test_restarted_log_begins_without_a_node_that_fails_during_the_restart(tmp_path: Path) -> None:
    with damaged_cluster(tmp_path, "cut") as named:
        intact, damaged, behind = nodes = list(named.values())
        start(damaged, behind)
        wait_for_result((damaged, behind))
        host = damaged.settings["cluster"]["bind_addr"]

        async def begin_with_three_copies() -> None:
            asking = damaged.internal_client()
            position = await ask_position(asking, Member("", host))
            generation = Generation(number=1, first=position.applied + 1, seq=position.seq, copies=3)
            await asking.ask(Member(position.id, host), "POST", "/log", asdict(generation))
            asking.close()

        asyncio.run(begin_with_three_copies())
        wait_for(lambda: Wire(behind).ask("GET", f"/bucket/{KEYS[-1]}").status == 200, "new log", TIMEOUT)
        wait_for(lambda: Wire(behind).ask("DELETE", "/bucket/missing").status == 204, "write", TIMEOUT)
        start(intact)
        check_all_writes(nodes)


def test_forced_command_replaces_a_log_without_a_leader(tmp_path: Path) -> None:
    with running(tmp_path, None) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")
        fill(nodes[0])
        for node in nodes:
            node.stop()
        for path in (path for node in nodes for path in log_folder(node).rglob("snap.*")):
            flip_bit(path, path.stat().st_size // 2)
        start(*nodes)
        wait_for(
            lambda: all(node["version"] for node in nodes[0].status().get("nodes", [{"version": ""}])),
            "answers",
        )
        code, text = restart_log(nodes[0])
        assert code == 2, text
        assert "use --force" in text, text
        code, text = restart_log(nodes[0], "--force")
        assert code == 0, text
        check_all_writes(nodes)


def test_postgres_that_lost_entries_continues_after_the_command(tmp_path: Path) -> None:
    postgres = PostgresProcess(tmp_path / "postgres")
    postgres.start()

    async def lose_entries() -> None:
        connection = await asyncpg.connect(postgres.dsn)
        await connection.execute(
            "DELETE FROM bleepstore_log WHERE index > 9; UPDATE bleepstore_log SET last = 9"
        )
        await connection.close()

    try:
        with running(tmp_path, None, count=2, cluster={"log": "postgres", "dsn": postgres.dsn}) as nodes:
            client(nodes[0]).create_bucket(Bucket="bucket")
            fill(nodes[0])
            asyncio.run(lose_entries())
            wait_for(lambda: all(map(has_stopped, nodes)), "stop", TIMEOUT)
            recover(nodes)
            check_all_writes(nodes)
    finally:
        postgres.kill()
