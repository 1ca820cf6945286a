"""All nodes get the dialect that one of them is configured with, once all know its feature level."""

import pytest

from tests.support.cluster.cluster_commands import PATIENCE, cluster, wait_for_kind
from tests.support.cluster.cluster_nodes import client, running
from tests.support.encryption import refused
from tests.support.server import ServerProcess
from tests.support.status_client import call, problems, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]


def dialects(nodes):
    return [call(node, "GET", "server").get("dialect") for node in nodes]


def restart(node, **sections):
    node.stop()
    node.known_level = None
    server = {**node.settings.get("server", {}), **sections.pop("server", {})}
    node.settings = {**node.settings, "server": server, **sections}
    node.start()


def wait_for_cause(node, text):
    wait_for(lambda: text in wait_for_kind(node, "dialect-waiting")["text"], text, PATIENCE)


def test_dialect_waits_for_the_last_upgrade_and_for_keys_with_a_leading_slash(tmp_path):
    with running(tmp_path, None, known_levels=[16] * 3) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")
        restart(nodes[1])
        restart(nodes[0], server={"dialect": "minio"})
        wait_for_cause(nodes[0], "one has an older release")
        client(nodes[0]).put_object(Bucket="bucket", Key="/a", Body=b"a")
        wait_for(lambda: nodes[2].keys("bucket") == ["/a"], "the key on the old node", PATIENCE)
        assert all(node.rows("SELECT feature_level FROM state")[0][0] < 17 for node in nodes)

        restart(nodes[2])
        wait_for_cause(nodes[0], "the bucket bucket has the key '/a'")
        assert dialects(nodes) == ["aws"] * 3

        client(nodes[2]).delete_object(Bucket="bucket", Key="/a")
        wait_for(lambda: dialects(nodes) == ["minio"] * 3, "the dialect on all nodes", PATIENCE)
        assert problems(nodes[0], "dialect-waiting") == []


def test_new_cluster_gets_the_dialect_of_new_stores_in_all_workers(tmp_path):
    with running(tmp_path, None, workers=2, server={"new_store_dialect": "minio"}) as nodes:
        wait_for(lambda: dialects(nodes) == ["minio"] * 3, "the dialect on all nodes", PATIENCE)
        assert set(dialects(nodes * 5)) == {"minio"}


def test_dialect_stays_in_a_copied_database_an_export_and_a_node_that_leaves(tmp_path):
    with running(tmp_path, None) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")
        node = nodes[2]
        restart(nodes[0], server={"dialect": "minio"})
        wait_for(lambda: dialects(nodes) == ["minio"] * 3, "the dialect on all nodes", PATIENCE)
        node.stop()
        with (node.data / "metadata.db").open("r+b") as database:
            database.write(bytes(4096))
        node.start()
        wait_for(lambda: node.log_lines("damaged metadata was replaced"), "the copy", PATIENCE)
        wait_until_resolved(node)
        client(node).put_object(Bucket="bucket", Key="/a", Body=b"a")
        assert node.keys("bucket") == ["a"]
        assert cluster(node, "export", str(tmp_path / "exported/data"))[0] == 0
        assert node.stop() == 0
        code, text = cluster(node, "leave", str(node.data))
        assert code == 0, text
    for single in (ServerProcess(tmp_path / "exported"), node):
        assert single.rows("SELECT value FROM notes WHERE name GLOB 'dialect*' ORDER BY 1") == [
            ("/",),
            ("minio",),
        ]
        assert single.rows("SELECT feature_level >= 17 FROM state") == [(1,)]


def test_node_without_the_plugin_answers_no_request(tmp_path):
    with running(tmp_path, None) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")
        restart(nodes[2], plugins={"disabled": ["minio_compat"]})
        restart(nodes[0], server={"dialect": "minio"})
        assert "install bleepstore-minio-compat" in wait_for_kind(nodes[2], "dialect-unusable")["text"]
        with refused(503, "ServiceUnavailable"):
            client(nodes[2], attempts=1).list_objects_v2(Bucket="bucket")
        nodes[2].stop()
        with pytest.raises(RuntimeError, match=r"dialect minio.* no plugin"):
            nodes[2].start()
