"""A cluster on a third party's opaque backend loses nothing, whether or not its nodes share the storage."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from bleepstore.cli.main import main

from tests.support.cluster import folder_backend
from tests.support.cluster.cluster_commands import cluster, node_id, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import Node, client, install_plugins, running
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

BODY = random.Random(1).randbytes(200_000)
KEYS = [f"key{number}" for number in range(20)]


@contextmanager
def filled_nodes(directory: Path, **folder: str) -> Iterator[list[Node]]:
    environ = install_plugins(directory / "plugins")
    about = directory / "plugins" / "plugins_under_test-1.dist-info"
    with (about / "entry_points.txt").open("a") as entry_points:
        entry_points.write(f"folder = {folder_backend.__name__}:plugin\n")

    storage = {"backend": "folder", "folder": folder}
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(directory / "plugins")  # the commands run in this process
        with running(directory, None, environ=environ, storage=storage) as nodes:
            with closing(client(nodes[0])) as s3:
                s3.create_bucket(Bucket="photos")
                for key in KEYS:
                    s3.put_object(Bucket="photos", Key=key, Body=BODY)
            yield nodes


def assert_all_objects_are_intact(node: Node) -> None:
    with closing(client(node)) as s3:
        for key in KEYS:
            assert s3.get_object(Bucket="photos", Key=key)["Body"].read() == BODY


def test_nodes_that_share_their_storage_report_it_and_keep_all_objects(tmp_path: Path) -> None:
    with filled_nodes(tmp_path, path=str(tmp_path / "shared")) as nodes:
        # A start begins a round of repair, in which a third of the files look like surplus copies.
        nodes[1].kill()
        nodes[1].launch()
        nodes[1].wait_until_ready()
        assert wait_for_kind(nodes[0], "storage-shared")["severity"] == "critical"
        wait_for(lambda: "copies-uncounted" not in cluster(nodes[0], "status", "--json")[1])
        assert_all_objects_are_intact(nodes[1])


def test_node_with_storage_of_its_own_is_drained(tmp_path: Path) -> None:
    with filled_nodes(tmp_path) as nodes:
        wait_until_green(nodes[0])
        code, output = cluster(nodes[0], "drain", node_id(nodes[0]))
        assert code == 0, output
        wait_for(lambda: not list(nodes[0].directory.glob("data/folder/blobs/*")))
        assert_all_objects_are_intact(nodes[0])

        # An export that copies only the metadata would look complete.
        code, output = cluster(nodes[1], "export", str(tmp_path / "exported"))
        assert code == 2, output
        assert "its own files" in output


def test_restored_cluster_keeps_the_blobs_that_are_newer_than_its_backup(tmp_path: Path) -> None:
    backup = str(tmp_path / "backup")
    with filled_nodes(tmp_path) as nodes:
        wait_until_green(nodes[0])
        configuration = ("--config", str(nodes[0].configure()))
        assert main(["backup", str(nodes[0].data), backup, *configuration]) == 0
        with closing(client(nodes[0])) as s3:
            s3.put_object(Bucket="photos", Key="newer", Body=BODY)
        for node in nodes:
            node.kill()
            old_data = node.data.rename(node.directory / "old")
            node.data.mkdir()
            (old_data / "folder").rename(node.data / "folder")
        blobs = set(tmp_path.glob("*/data/folder/blobs/*"))

        assert main(["restore", str(nodes[0].data), backup, *configuration]) == 0
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        wait_for(lambda: any(node.log_lines("to no object") for node in nodes))

        assert blobs <= set(tmp_path.glob("*/data/folder/blobs/*"))
        assert_all_objects_are_intact(nodes[1])
