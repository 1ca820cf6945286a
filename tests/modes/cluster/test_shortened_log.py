"""A log that has lost entries stops the nodes, and one command restarts it. See also ``log_start_orders``."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.modes.cluster.shortened_log import (
    COMMAND,
    KEYS,
    TIMEOUT,
    check_all_writes,
    damaged_cluster,
    restart_log,
    start,
    wait_for_result,
)
from tests.release.pages.help_examples import shell_of
from tests.support.cluster.cluster_commands import cluster
from tests.support.cluster.cluster_nodes import PORT, Node, client, running
from tests.support.status_client import wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.system


def test_nodes_with_short_log_stop_until_the_command_restarts_it(tmp_path: Path) -> None:
    with damaged_cluster(tmp_path, "cut") as nodes:
        intact, damaged, behind = nodes.values()
        start(damaged, behind)
        wait_for_result((damaged, behind))
        for node in damaged, behind:
            assert COMMAND in wait_for_problem(node, "log-shortened")["remedy"]
            assert Wire(node).ask("GET", "/_bleepstore/health/ready").status == 503
        wait_for(lambda: len(damaged.processes) == 1, "end of the log server")
        code, text = restart_log(behind)
        assert code == 2, text
        assert "may have the latest writes" in text, text
        start(intact)
        shell_of(behind).run("cluster restart-log")
        check_all_writes([intact, damaged, behind])
        kept = [any(node.directory.rglob("metadata.db-replaced")) for node in (intact, damaged, behind)]
        assert sum(kept) == 2
        assert kept[2] is True
        wait_until_resolved(behind)

        def is_refused_as_needless() -> bool:
            code, text = restart_log(behind)
            assert code == 2, text
            return "the log works" in text  # a stalled node is another reason

        wait_for(is_refused_as_needless, "a refusal because the log works")


@pytest.mark.full
def test_node_that_was_down_follows_the_restarted_log(tmp_path: Path) -> None:
    with damaged_cluster(tmp_path, "cut") as nodes:
        intact, damaged, behind = nodes.values()
        start(damaged, behind)
        wait_for_result((damaged, behind))
        code, text = restart_log(damaged, "--force")
        assert code == 0, text
        behind.kill()
        start(behind, intact)
        wait_for(lambda: all(node["in_service"] for node in intact.status()["nodes"]), "service", TIMEOUT)
        check_all_writes([intact, damaged, behind])
        wait_until_resolved(intact)


def test_log_is_restarted_although_peers_names_former_nodes(tmp_path):
    with running(tmp_path, None) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")
        client(nodes[0]).put_object(Bucket="bucket", Key="key", Body=b"bytes")
        for node in nodes:
            node.kill()
        subnet = nodes[0].address.rpartition(".")[0]
        former = [f"{subnet}.{number}:{PORT}" for number in (8, 9)]
        for node in nodes:
            shutil.rmtree(node.data / "metadata.db-log")
            node.settings["cluster"]["peers"] = [*node.settings["cluster"]["peers"], *former]
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        wait_for(lambda: sum(bool(one["version"]) for one in nodes[0].status().get("nodes", ())) == 3)
        code, text = cluster(nodes[0], "restart-log", "--force")
        assert code == 0, text
        client(nodes[1]).put_object(Bucket="bucket", Key="after", Body=b"x")
        assert client(nodes[2]).get_object(Bucket="bucket", Key="key")["Body"].read() == b"bytes"


def test_log_is_restarted_with_two_of_five_members_dead_and_they_return(tmp_path: Path) -> None:
    with running(tmp_path, None, count=5) as nodes:
        living = nodes[:3]
        dead = nodes[3:]
        wait_for(lambda: sum(member["in_service"] for member in nodes[0].status()["nodes"]) == 5)
        client(nodes[0]).create_bucket(Bucket="bucket")
        for key in KEYS:
            client(nodes[0]).put_object(Bucket="bucket", Key=key, Body=b"first")
        for node in nodes:
            node.kill()
        for node in living:
            shutil.rmtree(node.data / "metadata.db-log")
        start(*living)

        code, text = restart_log(living[0], "--force")

        assert code == 0, text
        check_all_writes(living)
        start(*dead)
        wait_for(lambda: (nodes[0].status()["log"] or {}).get("copies") == 5, "five copies", TIMEOUT)
        wait_for(
            lambda: all(member["in_service"] for member in nodes[0].status()["nodes"]), "service", TIMEOUT
        )
        check_all_writes(nodes)


def test_restart_is_refused_while_the_only_copy_of_the_log_is_down(tmp_path: Path) -> None:
    with running(tmp_path, None, count=2) as nodes:
        subnet = nodes[0].address.rpartition(".")[0]
        third = Node(
            tmp_path / "node-3",
            f"{subnet}.3",
            None,
            {"cluster": {"peers": [node.address for node in nodes]}},
            nodes[0].shared_environ,
            None,
        )
        nodes.append(third)
        start(third)
        wait_for(lambda: sum(member["in_service"] for member in third.status()["nodes"]) == 3)
        client(third).create_bucket(Bucket="bucket")
        for key in KEYS:
            client(third).put_object(Bucket="bucket", Key=key, Body=b"first")
        (keeper,) = (node for node in nodes if any(node.data.glob("metadata.db-log/alone")))
        keeper.kill()
        wait_for(lambda: not any(node["in_service"] and node["version"] for node in third.status()["nodes"]))

        code, text = restart_log(third, "--force")

        assert code == 2
        assert "bleepstore cluster leave" in text
        start(keeper)
        check_all_writes(nodes)
        assert (keeper.data / "metadata.db-log/alone").exists()
