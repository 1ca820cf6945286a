"""After half of the nodes have lost their disks, the status names a command that restores the log."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest

from tests.modes.cluster.lost_zone import lose_zone, start, wait_for_log_in_all_zones, zoned_cluster
from tests.modes.cluster.traffic import content
from tests.release.pages.help_examples import shell_of
from tests.support.cluster.cluster_commands import PATIENCE, cluster, node_id, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import Node, client
from tests.support.commands import run_command
from tests.support.status_client import status_command
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]
SIZE = 40_000
KIND = "log-quorum-lost"


def write(node: Node, *keys: str) -> None:
    for key in keys:
        client(node).put_object(Bucket="bucket", Key=key, Body=content(key, SIZE))


def read(node: Node, *keys: str) -> None:
    for key in keys:
        assert client(node).get_object(Bucket="bucket", Key=key)["Body"].read() == content(key, SIZE)


def test_cluster_survives_another_failure_after_the_rescue_of_its_log(tmp_path: Path) -> None:
    with zoned_cluster(tmp_path) as nodes:
        first, second, in_b, in_c = nodes
        client(in_b).create_bucket(Bucket="bucket")
        write(first, "before")
        wait_for(lambda: "zone a has 2 of the 4" in cluster(in_b, "status")[1], "all zones", PATIENCE)
        assert "Warning: zone a has 2 of the 4" in status_command(in_b).stdout
        code, text = cluster(in_b, "rescue-log")
        assert code == 2, text
        assert "nothing was changed" in text, text

        lose_zone(nodes)
        write(in_b, "during")
        code, text = cluster(in_b, "rescue-log")  # the nodes of the zone may still return
        assert code == 2, text
        assert "nothing was changed" in text, text

        start(first, second)
        _, *printed = shlex.split(wait_for_kind(in_c, KIND)["remedy"].split("`")[1])
        assert status_command(in_b).returncode == 1
        done = run_command(*printed, timeout=PATIENCE)
        assert printed[:2] == ["cluster", "rescue-log"], done.stderr
        assert done.returncode == 0, done.stderr
        wait_for_log_in_all_zones(nodes)

        in_b.kill()
        write(first, "after")
        read(second, "before", "during", "after")
        assert not [text for node in nodes for text in node.tracebacks]


def test_rescue_waits_until_three_members_run(tmp_path: Path) -> None:
    with zoned_cluster(tmp_path) as nodes:
        first, second, in_b, in_c = nodes
        client(in_b).create_bucket(Bucket="bucket")
        write(first, "before")
        lost = node_id(first), node_id(second)
        lose_zone(nodes)
        write(in_b, "during")
        for id in lost:
            code, text = cluster(in_b, "remove", id)
            assert code == 0, text
        assert wait_for_kind(in_b, KIND)["remedy"].startswith("First add nodes")
        code, text = cluster(in_b, "rescue-log")
        assert code == 2, text
        assert "first add nodes" in text, text

        start(first)
        shell_of(in_c).run("cluster rescue-log")
        wait_until_green(first)
        in_c.kill()
        write(first, "after")
        read(in_b, "before", "during", "after")
