"""A log that has lost entries stops the nodes, and one command restarts it. See also ``log_start_orders``."""

from __future__ import annotations

from pathlib import Path

import pytest
from cluster_nodes import until
from help_examples import shell_of
from shortened_log import (
    COMMAND,
    TIMEOUT,
    check_all_writes,
    damaged_cluster,
    restart_log,
    start,
    wait_for_result,
)
from signed_wire import Wire
from status_client import wait_for_problem, wait_until_mended

pytestmark = pytest.mark.system


def test_nodes_with_short_log_stop_until_the_command_restarts_it(tmp_path: Path) -> None:
    with damaged_cluster(tmp_path, "cut") as nodes:
        intact, damaged, behind = nodes.values()
        start(damaged, behind)
        wait_for_result((damaged, behind))
        for node in damaged, behind:
            assert COMMAND in wait_for_problem(node, "log-shortened")["remedy"]
            assert Wire(node).ask("GET", "/_bleepstore/health/ready").status == 503
        until(lambda: len(damaged.processes) == 1, "end of the log server")
        code, text = restart_log(behind)
        assert (code, "may have the latest writes" in text) == (2, True), text
        start(intact)
        shell_of(behind).run("cluster restart-log")
        check_all_writes([intact, damaged, behind])
        kept = [any(node.directory.rglob("metadata.db-replaced")) for node in (intact, damaged, behind)]
        assert (sum(kept), kept[2]) == (2, True)
        wait_until_mended(behind)
        code, text = restart_log(behind)
        assert (code, "the log works" in text) == (2, True), text


def test_node_that_was_down_follows_the_restarted_log(tmp_path: Path) -> None:
    with damaged_cluster(tmp_path, "cut") as nodes:
        intact, damaged, behind = nodes.values()
        start(damaged, behind)
        wait_for_result((damaged, behind))
        code, text = restart_log(damaged, "--force")
        assert code == 0, text
        behind.kill()
        start(behind, intact)
        until(lambda: all(node["in_service"] for node in intact.status()["nodes"]), "service", TIMEOUT)
        check_all_writes([intact, damaged, behind])
        wait_until_mended(intact)
