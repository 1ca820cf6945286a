"""``restore --missing`` mends a small object that all nodes have damaged."""

import contextlib
import sqlite3

import pytest

from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run, run_command
from tests.support.waiting import PATIENCE, wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]


def test_small_object_is_mended_on_all_nodes_after_the_last_one_is_upgraded(tmp_path):
    with running(tmp_path, None, known_levels=[18]) as nodes:
        old, new = nodes[:2]
        client(new).create_bucket(Bucket="photos")
        client(new).put_object(Bucket="photos", Key="a", Body=b"small")
        words = (new.directory / "data", tmp_path / "backup", "--config", new.configure())
        run("backup", *words)
        for node in nodes:
            wait_for(lambda node=node: node.rows("SELECT 1 FROM inline"), "the object", PATIENCE)
            with (
                contextlib.closing(sqlite3.connect(node.directory / "data/metadata.db")) as database,
                database,
            ):
                database.execute("UPDATE inline SET data = zeroblob(5)")
        assert "one has an older release" in run("restore", *words, "--missing", status=2)
        assert all(node.rows("SELECT feature_level FROM state")[0][0] < 20 for node in nodes)

        old.stop()
        old.known_level = None
        old.start()
        wait_for(lambda: run_command("restore", *words, "--missing").returncode == 0, "the mending", PATIENCE)
        for node in nodes:
            assert client(node).get_object(Bucket="photos", Key="a")["Body"].read() == b"small"
        assert [node.tracebacks for node in nodes] == [[]] * 3
