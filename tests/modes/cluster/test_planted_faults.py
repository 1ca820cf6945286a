"""The faults of ``make torture`` that need an operator find nodes that are known to fail under them."""

from __future__ import annotations

import random
from contextlib import closing
from pathlib import Path

import pytest

from tests.modes.cluster.cluster_clients import Client, Load
from tests.modes.cluster.faults import Scene, are_whole
from tests.modes.cluster.linearizability import violations
from tests.modes.cluster.log_faults import lose_last_writes
from tests.modes.cluster.operator_steps import repeat_action
from tests.modes.cluster.porcupine import running_porcupine
from tests.modes.cluster.traffic import Traffic
from tests.support.cluster.cluster_nodes import install_plugins, running
from tests.support.releases.release_code import environment_of
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]


def put_new_key(client: Client, traffic: Traffic) -> None:
    traffic.uses[key := f"key-{len(traffic.uses):06}"] = 1
    client.put(key)


def test_both_checkers_find_lost_writes_of_release_that_trusts_a_shortened_log(tmp_path: Path) -> None:
    code = environment_of("d012972", tmp_path / "code")
    code["PYTHONPATH"] += ":" + install_plugins(tmp_path / "plugins")["PYTHONPATH"]
    code["BLEEPSTORE_PLUGINS_DISABLED"] = "planted-faults"  # it imports the current code
    with running(tmp_path, None, codes=[code] * 3) as nodes:
        (behind, damaged, intact) = nodes
        traffic = Traffic()
        scene = Scene(nodes, None, None, random.Random(0), Load(traffic))
        with closing(Client(traffic, intact, "client")) as client:
            client.create_bucket()
            wait_for(lambda: are_whole(nodes), "three copies of the log")

            def write() -> None:
                wait_for(lambda: put_new_key(client, traffic) or traffic.last_write, "write")

            lose_last_writes(scene, behind, damaged, "roll back", write)
        damaged.launch()
        behind.start()
        with closing(Client(traffic, behind, "last")) as reader:

            def is_listed_in_service() -> bool:
                is_answered = reader.list_page(min(traffic.uses), strong=False)
                return is_answered and traffic.history[-1].promise == "local"

            wait_for(is_listed_in_service, "listing from a node in service")
    lost = {one.operation.key for one in violations(traffic.history)}
    assert lost
    with running_porcupine() as porcupine:
        verdicts = porcupine.verdicts(traffic.history)
    assert {key for key, verdict in verdicts.items() if verdict == "failed"} == lost


def test_clients_find_files_that_a_careless_drain_has_dropped(tmp_path: Path) -> None:
    storage = {"replicas": 1, "sync": 1}
    with running(tmp_path, None, planted="careless repair", storage=storage) as nodes:
        traffic = Traffic()
        drained = nodes[0]
        with closing(Client(traffic, drained, "client")) as client:
            client.create_bucket()
            while len(drained.files()) < 5:
                put_new_key(client, traffic)
            client.read_all()
            assert traffic.faults == []
            scene = Scene(nodes, None, None, random.Random(0), Load(traffic))
            repeat_action(scene, "drain", drained.address)
            client.read_all()
    assert any("GET key-" in fault and "500 InternalError" in fault for fault in traffic.faults)
