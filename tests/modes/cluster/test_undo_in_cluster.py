"""``bleepstore undo`` on one node restores objects that other nodes have stored and deleted."""

from __future__ import annotations

import json
import os
import sqlite3
import subprocess
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support import commands, shell
from tests.support.accounts import FIRST
from tests.support.bucket_model import next_moment
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.commands import run
from tests.support.replication import versioned_bucket
from tests.support.stored_versions import Command
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system

BEFORE = {"cats/small": b"meow", "cats/large": b"purr" * 100_000, "cats/replaced": b"old", "dog": b"woof"}


def contents(s3: Any) -> dict[str, bytes]:
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket="photos").get("Contents", ())]
    return {key: s3.get_object(Bucket="photos", Key=key)["Body"].read() for key in keys}


@pytest.mark.full
def test_undo_on_one_node_restores_a_folder_on_all_nodes(tmp_path: Path) -> None:
    with running(tmp_path, None) as nodes:
        first, second, third = (client(node) for node in nodes)
        first.create_bucket(Bucket="photos")
        first.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        for key, content in BEFORE.items():
            first.put_object(Bucket="photos", Key=key, Body=content)
        margin = timedelta(milliseconds=10)
        moment = datetime.now(UTC) + margin
        wait_for(lambda: datetime.now(UTC) > moment + margin, "later time")
        for key in ("cats/small", "cats/large", "dog"):
            second.delete_object(Bucket="photos", Key=key)
        for key in ("cats/replaced", "cats/new"):
            second.put_object(Bucket="photos", Key=key, Body=b"new")

        command = ["undo", "photos", "--prefix", "cats/", "--to", moment.isoformat(), "--json"]
        keys = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
        undo = subprocess.run(
            [*commands.command(), *command, "--endpoint", nodes[2].url],
            env={**shell.environment(), **keys},
            capture_output=True,
            timeout=PATIENCE,
        )
        assert undo.returncode == 0, undo.stderr
        counts = json.loads(undo.stdout)
        assert counts["restored"] == 3
        assert counts["deleted"] == 1
        expected = {key: content for key, content in BEFORE.items() if key != "dog"}
        assert [contents(s3) == expected for s3 in (first, second, third)] == [True] * 3

        url = nodes[2].console
        with httpx.Client(
            base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False
        ) as console:
            console.post("/sign-in", data={"access_key": FIRST.access_key, "secret_key": FIRST.secret_key})
            wait_for(
                lambda: console.get("/server").text.count("<td>in service</td>") == 3, "list of the nodes"
            )
            overview = console.get("/overview").text
            assert "3 of 3" in overview
            assert "S3 requests to the node " in overview
            assert console.get("/encryption").status_code == 200
        assert [node.tracebacks for node in nodes] == [[]] * 3


def test_write_times_are_recorded_when_the_last_node_is_upgraded(tmp_path: Path) -> None:
    """Only the write times show when an empty file was imported."""
    with running(tmp_path, None, known_levels=[10]) as nodes:
        old, new = nodes[:2]
        s3 = client(new)
        versioned_bucket(s3, "photos")

        def import_empty_file(key: str) -> None:
            file = tmp_path / key / "photos" / key
            file.parent.mkdir(parents=True)
            file.touch()
            os.utime(file, (1e9, 1e9))
            Command(new, "import", then=[tmp_path / key]).finish()

        def recorded(node: Node) -> list[tuple[bytes]]:
            with closing(sqlite3.connect(f"file:{node.directory}/data/metadata.db?mode=ro", uri=True)) as db:
                return db.execute("SELECT key FROM write_times").fetchall()

        import_empty_file("mixed")
        assert contents(s3) == {"mixed": b""}
        assert recorded(new) == []
        old.stop()
        old.known_level = None
        old.start()
        moment = next_moment()
        import_empty_file("upgraded")
        wait_for(lambda: all(recorded(node) == [(b"upgraded",)] for node in nodes), "recorded time")
        keys = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
        run("undo", "photos", "--to", moment.isoformat(), "--endpoint", new.url, environ=keys)
        assert contents(s3) == {"mixed": b""}
        assert [node.tracebacks for node in nodes[1:]] == [[], []]


@pytest.mark.full
def test_undo_to_a_snapshot_on_each_node_changes_the_bucket_on_all_nodes(tmp_path: Path) -> None:
    with running(tmp_path, None) as nodes:
        clients = [client(node) for node in nodes]
        clients[0].create_bucket(Bucket="photos")
        for key, content in BEFORE.items():
            clients[0].put_object(Bucket="photos", Key=key, Body=content)
        keys = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
        run("snapshot", "add", "photos", "monday", "--endpoint", nodes[0].url, environ=keys)
        clients[1].delete_object(Bucket="photos", Key="cats/large")
        for key in ("cats/replaced", "cats/new"):
            clients[1].put_object(Bucket="photos", Key=key, Body=b"new")
        changed = contents(clients[1])
        snapshot = "monday"

        for node, expected in zip(nodes, (BEFORE, changed, BEFORE), strict=True):
            command = ("undo", "photos", "--snapshot", snapshot, "--json", "--endpoint", node.url)
            snapshot = json.loads(run(*command, environ=keys))["kept_as"]
            assert [contents(s3) == expected for s3 in clients] == [True] * 3
