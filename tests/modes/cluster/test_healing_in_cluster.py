"""Real nodes replace the copies of a node that stays down."""

import json
from collections import Counter

import pytest

from tests.modes.cluster.faults import are_whole
from tests.modes.cluster.test_two_of_five_down import FILES, SIZE, fill
from tests.modes.cluster.traffic import content
from tests.support.cluster.cluster_commands import (
    PATIENCE,
    cluster,
    node_id,
    wait_for_kind,
    wait_until_green,
    wait_until_upgraded,
)
from tests.support.cluster.cluster_nodes import client, running
from tests.support.cluster.first_starts import configure, start_together
from tests.support.releases.release_code import environment_of
from tests.support.status_client import status
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

HEALING = {**FILES, "heal_after": "2s"}


def copies(nodes):
    return list(Counter(file for node in nodes for file in node.files()).values())


def wait_until_healed(asked, dead):
    def is_healed():
        return "Healing is complete" in wait_for_kind(asked, "node-silent", node_id(dead))["text"]

    wait_for(is_healed, lambda: f"the end of the healing: {cluster(asked, 'status')}", PATIENCE)


def test_objects_survive_a_second_failure_after_healing(tmp_path):
    with running(tmp_path, None, count=5, cluster=HEALING) as nodes:
        first, second, survivor = nodes[:3]
        wait_until_green(survivor)
        keys = fill(first, 80)
        wait_until_green(survivor)
        wait_for(lambda: copies(nodes) == [2] * len(keys), "two copies", PATIENCE)
        placed = [node.files() for node in nodes]
        assert set(first.files()) & set(second.files())

        first.kill()
        wait_until_healed(survivor, first)
        assert min(copies(nodes[1:])) == 2
        second.kill()
        s3 = client(survivor)
        for key in keys:
            assert s3.get_object(Bucket="bucket", Key=key)["Body"].read() == content(key, SIZE)
        text = cluster(survivor, "status", "--json")[1]
        of_cluster = json.loads(text[text.index("{") :])
        for problem in *status(survivor)["problems"], *of_cluster["problems"]:
            if problem["kind"] == "files-unreachable":  # only if the machine stalls a third node
                assert any(node_id(node) in problem["text"] for node in nodes[2:]), problem

        first.start()
        second.start()
        wait_for(lambda: [node.files() for node in nodes] == placed, "the first two copies", PATIENCE)
        wait_until_green(survivor)
        assert not [text for node in nodes for text in node.tracebacks]


def test_healing_waits_until_all_members_have_run_this_release(tmp_path):
    code = environment_of("8492c8f", tmp_path / "code")
    with running(tmp_path, None, cluster=FILES, codes=[code] * 3) as (old, *others):
        wait_for(lambda: are_whole([old, *others]), "nodes in service")
        keys = fill(old, 20)
        wait_for(lambda: copies([old, *others]) == [2] * len(keys), "two copies of each file")
        for node in (old, *others):
            node.stop()
        for node in others:
            node.code = {}
        configure(others, heal_after="2s")
        start_together(others)
        assert node_id(old) in wait_for_kind(others[0], "healing-stopped")["text"]
        assert min(copies(others)) == 1

        old.code = {}
        old.start()
        wait_until_upgraded(others[0])
        old.stop()
        wait_until_healed(others[0], old)
        assert copies(others) == [2] * len(keys)
