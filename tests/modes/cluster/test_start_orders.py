"""A restored or converted store defines its cluster with each log, in each order of starts."""

import shutil

import pytest

from tests.support.cluster.cluster_commands import cluster
from tests.support.cluster.cluster_nodes import client
from tests.support.cluster.first_starts import (
    BODIES,
    check_objects,
    configure,
    log_settings,
    refusal,
    start_in_order,
    start_together,
    stopped_nodes,
    wait_for_line,
    wait_until_in_service,
    write_objects,
)
from tests.support.commands import run
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system


def full(*row):
    return pytest.param(*row, marks=pytest.mark.full)


def in_order(nodes, place):
    """The first node, which has the data, at this place among the others."""
    first, *others = nodes
    return [*others[:place], first, *others[place:]]


def back_up_and_delete(nodes, backup):
    """Leave stopped nodes, whose objects exist only in the backup."""
    start_together(nodes)
    write_objects(client(nodes[0]))
    run("backup", nodes[0].data, backup, "--config", nodes[0].configure())
    for key in BODIES:
        client(nodes[0]).delete_object(Bucket="bucket", Key=key)
    for node in nodes:
        node.kill()


def restore(nodes, backup):
    for node in nodes:
        node.lose_disk()
    run("restore", nodes[0].data, backup)


@pytest.mark.parametrize(
    ("log", "discovery", "place"),
    [
        ("postgres", "static", 2),
        *(full("postgres", "static", place) for place in (0, 1)),
        *(full("nats", discovery, place) for discovery in ("static", "dns") for place in range(3)),
    ],
)
def test_converted_server_defines_the_store(tmp_path, log, discovery, place):
    with (
        log_settings(tmp_path / "log", log) as settings,
        stopped_nodes(tmp_path, discovery=discovery, **settings) as nodes,
    ):
        server = ServerProcess(nodes[0].directory).start()
        write_objects(server.s3)
        assert server.stop() == 0

        start_in_order(in_order(nodes, place))
        wait_until_in_service(nodes)
        check_objects(nodes)


@pytest.mark.full
@pytest.mark.parametrize("place", range(3))
def test_restore_with_nats_brings_back_deleted_objects(tmp_path, place):
    with stopped_nodes(tmp_path) as nodes:
        back_up_and_delete(nodes, tmp_path / "backup")
        restore(nodes, tmp_path / "backup")

        start_in_order(in_order(nodes, place))
        wait_until_in_service(nodes)
        check_objects(nodes)


@pytest.mark.parametrize("place", [full(0), full(1), 2])
def test_restore_with_postgres_refuses_the_old_log_and_works_with_a_new_one(tmp_path, place):
    with (
        log_settings(tmp_path / "old", "postgres") as old,
        log_settings(tmp_path / "new", "postgres") as new,
        stopped_nodes(tmp_path, **old) as nodes,
    ):
        restored, *empty = nodes
        back_up_and_delete(nodes, tmp_path / "backup")
        restore(nodes, tmp_path / "backup")

        for node in in_order(nodes, place):
            node.launch()
            if node is restored:
                message = refusal(node)
                assert "set cluster.dsn" in message
                assert "empty database" in message
            else:
                wait_for_line(node, "no answer from", "endpoint")
        for node in empty:
            node.kill()

        # The empty nodes have not replayed the old log, so they need not be emptied again.
        configure(nodes, **new)
        start_in_order(in_order(nodes, place))
        wait_until_in_service(nodes)
        check_objects(nodes)


@pytest.mark.parametrize("log", ["nats", full("postgres")])
def test_restored_node_beside_the_old_members_refuses_and_keeps_its_data(tmp_path, log):
    with log_settings(tmp_path / "log", log) as settings, stopped_nodes(tmp_path, **settings) as nodes:
        restored, *members = nodes
        back_up_and_delete(nodes, tmp_path / "backup")
        restore([restored], tmp_path / "backup")
        start_together(members)

        restored.launch()
        assert "began without it" in refusal(restored)
        server = ServerProcess(restored.directory).start()
        try:
            assert server.s3.get_object(Bucket="bucket", Key="large")["Body"].read() == BODIES["large"]
        finally:
            server.kill()


def test_node_that_has_left_refuses_the_old_log_in_postgres(tmp_path):
    with log_settings(tmp_path / "log", "postgres") as old, stopped_nodes(tmp_path, 2, **old) as nodes:
        survivor, lost = nodes
        start_together(nodes)
        write_objects(client(survivor))
        for node in nodes:
            assert node.stop() == 0
        shutil.rmtree(lost.data)

        code, text = cluster(survivor, "leave", str(survivor.data))
        assert code == 0, text
        assert "cluster.dsn" in text
        assert "empty database" in text
        lost.launch()
        survivor.launch()
        assert "cluster.dsn" in refusal(survivor)


@pytest.mark.full
def test_new_node_joins_a_running_log_in_postgres_although_its_peers_are_down(tmp_path):
    with (
        log_settings(tmp_path / "log", "postgres") as settings,
        stopped_nodes(tmp_path, 4, **settings) as nodes,
    ):
        *members, new, absent = nodes
        configure(members, peers=[node.address for node in members])
        configure([new], peers=[absent.address])
        start_together(members)
        write_objects(client(members[0]))

        new.start()
        check_objects([new])
