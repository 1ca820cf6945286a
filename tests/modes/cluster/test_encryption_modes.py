"""Encrypted and unencrypted nodes: the step of an upgraded cluster, and what happens if the two meet."""

from __future__ import annotations

import stat
from pathlib import Path

import pytest
from bleepstore_metadata_raft.cli import cluster_client
from bleepstore_metadata_raft.replication.stored_node import stored_node
from bleepstore_metadata_raft.startup.encryption_mode import record_path
from bleepstore_metadata_raft.startup.node_tls import certificate_path

from tests.support.cluster.cluster_commands import (
    cluster,
    finish_upgrade,
    wait_for_kind,
    wait_until_green,
    wait_until_upgraded,
)
from tests.support.cluster.cluster_nodes import Node, client
from tests.support.cluster.first_starts import (
    check_objects,
    configure,
    log_settings,
    refusal,
    start_together,
    stopped_nodes,
    wait_for_line,
    write_objects,
)
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

LOGS = ["nats", pytest.param("postgres", marks=pytest.mark.full)]
MAY_CONNECT = "set cluster.encrypt: false or BLEEPSTORE_CLUSTER_ENCRYPT=false"


def database(node: Node) -> Path:
    return node.data / "metadata.db"


@pytest.mark.parametrize("log", LOGS)
def test_upgraded_cluster_keeps_its_mode_until_the_step_and_never_falls_back(
    tmp_path: Path, log: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with log_settings(tmp_path / "postgres", log) as settings, stopped_nodes(tmp_path, **settings) as nodes:
        first, second, third = nodes
        for node in nodes:
            node.code = code
        start_together(nodes)
        write_objects(client(first))

        # The setting on a single node does no harm, and can be taken back.
        first.stop()
        first.code = {}
        configure([first], encrypt=True)
        first.launch()
        assert "cluster.encrypt: differs" in refusal(first)
        configure([first], encrypt=None)
        first.start()
        assert "cluster.encrypt: true" in wait_for_kind(first, "cluster-not-encrypted")["remedy"]
        check_objects(nodes)

        # Without a data directory, a command follows only its own node, and only on this machine.
        assert cluster(first, "export", str(tmp_path / "beside"))[0] == 0
        with monkeypatch.context() as patches:
            patches.setattr(cluster_client, "is_local", lambda ip: False)
            status, text = cluster(first, "export", str(tmp_path / "elsewhere"))
        assert status == 2
        assert MAY_CONNECT in text

        for node in nodes:
            node.stop()
            node.code = {}
        configure([first, second], encrypt=True, secret="a-new-secret")
        start_together([first, second])
        third.launch()
        assert "cluster.encrypt: differs" in refusal(third)
        configure([third], encrypt=True, secret="a-new-secret")
        third.start()
        wait_until_upgraded(first)
        assert finish_upgrade(first)[0] == 0
        wait_until_green(first)
        check_objects(nodes)
        assert stat.S_IMODE(certificate_path(database(first)).stat().st_mode) == 0o600

        wait_for(record_path(database(third)).exists, "the record of the mode")
        third.stop()
        configure([third], encrypt=False)
        third.launch()
        assert "never returns to plain text" in refusal(third)
        configure([third], encrypt=None)
        third.start()
        wait_until_green(third)


@pytest.mark.parametrize("log", LOGS)
def test_empty_nodes_found_nothing_next_to_an_unencrypted_store(tmp_path: Path, log: str) -> None:
    with (
        log_settings(tmp_path / "postgres", log) as settings,
        stopped_nodes(tmp_path, 4, **settings) as (member, *empty),
    ):
        configure([member], encrypt=False, peers=[])
        member.start()
        write_objects(client(member))

        # They would be enough for a store. With PostgreSQL, they need not even know the member.
        configure(empty, discovery="gossip")
        if log == "postgres":
            configure(empty, peers=[node.address for node in empty])
        for node in empty:
            node.launch()
        for node in empty:
            wait_for_line(node, MAY_CONNECT)
        status, text = cluster(empty[0], "status")
        assert status == 2
        for node in empty:
            assert f"{node.address}: is waiting: " in text
            node.kill()
            assert not stored_node(database(node)).is_member
        assert MAY_CONNECT in text

        configure(empty, encrypt=False)
        if log == "nats":
            assert cluster(empty[0], "join")[0] == 0
        empty[0].start()
        check_objects(empty[:1])


def test_empty_nodes_found_nothing_next_to_a_store_that_they_cannot_ask(tmp_path: Path) -> None:
    with stopped_nodes(tmp_path, 4, discovery="gossip") as (member, plain, other_secret, silent):
        configure([member], discovery="static", peers=[])
        member.start()
        configure([plain], encrypt=False, peers=[member.address])
        # One refusal among two peers is not enough to tell whose secret is wrong.
        configure([other_secret], secret="another", peers=[member.address, silent.address])
        plain.launch()
        other_secret.launch()
        wait_for_line(plain, f"waiting: the node at {member.address}: encrypts its traffic")
        wait_for_line(other_secret, f"waiting: the node at {member.address}: has a different cluster.secret")
        assert "set cluster.encrypt: true" in cluster(plain, "status")[1]
        assert "has a different cluster.secret" in cluster(other_secret, "status")[1]
