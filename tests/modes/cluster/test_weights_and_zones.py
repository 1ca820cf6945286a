"""Real nodes share files out by weight, survive the failure of any zone, and wait for all members."""

from __future__ import annotations

import re
import signal
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from bleepstore_metadata_raft.files.placement import Placement
from bleepstore_metadata_raft.membership.node_site import Site

from tests.modes.cluster.traffic import content
from tests.support.cluster.cluster_commands import PATIENCE, cluster, node_id, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.status_client import status
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]
SIZE = 2000
FILES = {"inline_limit": 0}
LONGEST_ELECTION = 10.0
"""Seconds after which NATS servers know that their leader is gone."""


def write(node: Node, keys: list[str]) -> None:
    s3 = client(node)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket="bucket", Key=key, Body=content(key, SIZE)), keys))


def read(node: Node, keys: list[str]) -> None:
    s3 = client(node)
    for key in keys:
        assert s3.get_object(Bucket="bucket", Key=key)["Body"].read() == content(key, SIZE)


def start(nodes: list[Node]) -> None:
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_ready()


def level(node: Node) -> int:
    with closing(sqlite3.connect(f"file:{node.directory}/data/metadata.db?mode=ro", uri=True)) as database:
        return int(database.execute("SELECT feature_level FROM state").fetchone()[0])


def became_common_leader(node: Node) -> str:
    """When its NATS server last became the leader of all servers. Empty if it never did."""
    log = (node.directory / "data/metadata.db-log/server.log").read_text()
    return max(
        re.findall(r"] (\S+ \S+) \[INF] Self is new JetStream cluster metadata leader", log), default=""
    )


def wait_for_sites(nodes: list[Node], sites: list[dict[str, Any]]) -> Placement:
    """Wait until the cluster uses these sites and has no problem."""
    expected = {node_id(node): Site(**site) for node, site in zip(nodes, sites, strict=True)}

    def announced() -> dict[str, Site]:
        return {one["id"]: Site(one["weight"], one["zone"]) for one in nodes[0].status().get("nodes", ())}

    wait_for(lambda: announced() == expected, "weights and zones", PATIENCE)
    wait_until_green(nodes[0])
    return Placement(list(expected), 2, (), expected)


def wait_for_holders(nodes: list[Node], placement: Placement, count: int) -> list[int]:
    """Wait until each of ``count`` files is on exactly its holders. Returns the number on each node."""

    def is_placed() -> bool:
        # A write that an election has interrupted keeps its files until upkeep decides that it has failed.
        undecided = set().union(*(node.in_flight() for node in nodes))
        names = [(node_id(node), Path(file).name) for node in nodes for file in node.files()]
        copies = [(id, name) for id, name in names if name not in undecided]
        return len(copies) == 2 * count and all(id in placement.holders(name) for id, name in copies)

    wait_for(is_placed, "files on their holders", PATIENCE)
    return [len(node.files()) for node in nodes]


def test_files_of_one_client_follow_the_weights_and_move_after_a_change(tmp_path: Path) -> None:
    sites: list[dict[str, Any]] = [{"weight": weight} for weight in (1, 2, 2, 3)]
    keys = [f"key-{number}" for number in range(200)]
    with running(tmp_path, None, count=4, sites=sites, cluster=FILES) as nodes:
        placement = wait_for_sites(nodes, sites)
        client(nodes[0]).create_bucket(Bucket="bucket")
        write(nodes[0], keys)
        # Names are random. 50 and 150 files are expected, and an equal share is 8 standard deviations away.
        lightest, *_, heaviest = wait_for_holders(nodes, placement, len(keys))
        assert lightest < len(keys) / 2 < heaviest
        shares = {node["weight"]: node["share"] for node in status(nodes[1])["nodes"]}
        assert shares == {1: 1 / 8, 2: 2 / 8, 3: 3 / 8}
        assert "37.5%" in cluster(nodes[0], "status")[1]

        nodes[3].stop()
        nodes[3].set_site()
        nodes[3].start()
        wait_for_holders(nodes, wait_for_sites(nodes, [*sites[:3], {}]), len(keys))
        read(nodes[3], keys[::10])
        assert not [text for node in nodes for text in node.tracebacks]


def test_each_zone_is_stopped_in_turn_and_all_objects_are_read_and_written(tmp_path: Path) -> None:
    with running(tmp_path, None, count=4, cluster=FILES) as nodes:
        wait_until_green(nodes[0])
        keys = [f"key-{number}" for number in range(40)]
        client(nodes[0]).create_bucket(Bucket="bucket")
        write(nodes[0], keys)

        # Zone a gets two of the three copies of the log, so one of them must move.
        keepers = nodes[0].status()["log"]["keepers"]
        nodes = sorted(nodes, key=lambda node: node_id(node) not in keepers)
        zones = dict(zip(map(node_id, nodes), "aabc", strict=True))
        for node in nodes:
            node.kill()
            node.set_site(zone=zones[node_id(node)])
        start(nodes)
        placement = wait_for_sites(nodes, [{"zone": zone} for zone in "aabc"])

        def log_zones() -> list[str]:
            return sorted(zones[id] for id in (nodes[0].status().get("log") or {}).get("members", ()))

        wait_for(lambda: log_zones() == ["a", "b", "c"], "log in three zones", PATIENCE)
        for zone in "abc":
            wait_for_holders(nodes, placement, len(keys))
            stopped = [node for node in nodes if zones[node_id(node)] == zone]
            living = [node for node in nodes if node not in stopped]
            for node in stopped:
                node.kill()
            new = [f"without-{zone}-{number}" for number in range(8)]
            write(living[0], new)
            keys += new
            read(living[-1], keys)
            start(stopped)
            wait_until_green(living[0])
        assert not [text for node in nodes for text in node.tracebacks]


def test_writes_continue_without_half_of_the_nodes_if_the_log_has_a_majority(tmp_path: Path) -> None:
    """This happens if the largest of three zones fails. NATS then has a leader only for the log."""
    with running(tmp_path, None, count=4, cluster=FILES) as nodes:
        wait_until_green(nodes[0])
        client(nodes[0]).create_bucket(Bucket="bucket")
        wait_for(
            lambda: len((nodes[0].status().get("log") or {}).get("members", ())) == 3, "whole log", PATIENCE
        )
        keepers = nodes[0].status()["log"]["keepers"]
        leader = max(nodes, key=became_common_leader)
        nodes = sorted(nodes, key=lambda node: node is leader or node_id(node) not in keepers)
        living = [node.process for node in nodes[:2] if node.process]
        try:
            for process in living:  # their log servers keep running
                process.send_signal(signal.SIGSTOP)
            for node in nodes[2:]:
                node.kill()
            time.sleep(LONGEST_ELECTION)
        finally:
            for process in living:
                process.send_signal(signal.SIGCONT)
        write(nodes[0], ["key"])
        read(nodes[1], ["key"])
        assert not [text for node in nodes for text in node.tracebacks]


@pytest.mark.ci
def test_settings_wait_until_all_members_are_in_service(tmp_path: Path) -> None:
    sites: list[dict[str, Any]] = [{"weight": 3, "zone": "a"}, {"zone": "a"}, {}]
    keys = [f"key-{number}" for number in range(20)]

    def restart(number: int) -> None:
        nodes[number].stop()
        nodes[number].set_site(**sites[number])
        nodes[number].start()

    # Only a cluster that an earlier release has created lacks the level.
    with running(tmp_path, None, cluster=FILES, known_levels=[23]) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")
        before = level(nodes[0])
        write(nodes[0], keys)
        wait_for_holders(nodes, Placement([node_id(node) for node in nodes], 2), len(keys))
        nodes[2].stop()
        restart(0)
        restart(1)
        down = f"are down: {node_id(nodes[2])}."
        wait_for(lambda: down in wait_for_kind(nodes[0], "placement-waiting")["text"], "the cause", PATIENCE)
        assert [level(node) for node in nodes[:2]] == [before] * 2

        restart(2)
        assert wait_for_kind(nodes[0], "log-in-one-zone", "a")["remedy"].startswith("Spread the nodes")
        known = {node_id(node): Site(**site) for node, site in zip(nodes, sites, strict=True)}
        assert wait_for_holders(nodes, Placement(list(known), 2, (), known), len(keys))[2] == len(keys)
        wait_for(lambda: [level(node) for node in nodes] == [16] * 3, "level 16 on all nodes", PATIENCE)
