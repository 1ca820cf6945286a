"""One of three nodes has a damaged database or a damaged log server. The tests share the nodes."""

from __future__ import annotations

import json
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.files.wal_frames import USUAL_SIZE, read_frames
from bleepstore.sqlite.integrity import find_damage
from bleepstore.sqlite.schema import connect
from botocore.exceptions import ClientError

from tests.modes.cluster.log_damage import flip_bit, log_folder
from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.commands import run_command
from tests.support.query_calls import connect as connect_client
from tests.support.status_client import wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.system
KEYS = [f"key-{number:02}" for number in range(10)]
REPLACED = "metadata was replaced"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    with running(tmp_path_factory.mktemp("nodes"), None) as started:
        s3 = client(started[0])
        s3.create_bucket(Bucket="bucket")
        for key in KEYS:
            s3.put_object(Bucket="bucket", Key=key, Body=key.encode())
        yield started
        assert [node.tracebacks for node in started] == [[], [], []]


def database(node: Node) -> Path:
    return node.directory / "data" / "metadata.db"


def page_of(node: Node, table: str) -> slice:
    """The position of the first page of a table in the file of a stopped node."""
    with closing(sqlite3.connect(database(node))) as db:
        (size,) = db.execute("PRAGMA page_size").fetchone()
        (page,) = db.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (table,)).fetchone()
    return slice((page - 1) * size, page * size)


def zero(node: Node, part: slice) -> None:
    data = bytearray(database(node).read_bytes())
    data[part] = bytes(part.stop - part.start)
    database(node).write_bytes(data)


def check_repaired(node: Node) -> None:
    wait_until_resolved(node)
    s3 = client(node)
    s3.put_object(Bucket="bucket", Key=KEYS[0], Body=KEYS[0].encode())
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="bucket")["Contents"]] == KEYS
    assert [s3.get_object(Bucket="bucket", Key=key)["Body"].read().decode() for key in KEYS] == KEYS
    with closing(connect(database(node), read_only=True)) as db:
        db.execute("BEGIN")
        assert find_damage(db) == []
        assert checksummed_tables(db) == [*CHECKSUMMED]
    assert not [*database(node).parent.glob("metadata.db-damaged*"), *database(node).parent.glob("*-copy-*")]


def flip(node: Node, table: str, text: str) -> None:
    """Flip a bit of a text in a small table of a stopped node."""
    page = page_of(node, table)
    flip_bit(database(node), database(node).read_bytes().index(text.encode(), page.start, page.stop))


def test_node_copies_database_after_scrub_found_a_changed_key(nodes: list[Node]) -> None:
    node = nodes[0]
    node.stop()
    flip(node, "current", KEYS[5])
    node.start()
    scrub = run_command("scrub", node.directory / "data", "--config", node.configure())
    assert scrub.returncode == 1, scrub.stdout + scrub.stderr
    wait_for(lambda: REPLACED in node.log.read_text(), "copy")
    check_repaired(node)


@pytest.mark.full
def test_node_copies_database_after_a_read_found_damage(nodes: list[Node]) -> None:
    node = nodes[1]
    node.stop()
    zero(node, page_of(node, "inline"))
    node.start()
    assert Wire(node).ask("GET", f"/bucket/{KEYS[0]}").status in (200, 500, 503)
    wait_for(lambda: REPLACED in node.log.read_text(), "copy")
    check_repaired(node)


@pytest.mark.full
@pytest.mark.parametrize(
    ("table", "text", "workers"),
    [("bucket_documents", "Deny", 2), ("buckets", "us-east-1", 1), ("iam", "anna", 1)],
)
def test_node_with_flipped_rights_allows_nothing_and_copies_database(
    nodes: list[Node], table: str, text: str, workers: int
) -> None:
    node = nodes[1]
    denied = {"Action": "s3:GetObjectTagging", "Resource": "arn:aws:s3:::bucket/*"}
    policy = {"Statement": [{"Effect": "Deny", "Principal": "*", **denied}]}
    client(node).put_bucket_policy(Bucket="bucket", Policy=json.dumps(policy))
    if table == "iam":
        connect_client(node.url, "iam", FIRST).create_user(UserName="anna")
    node.stop()
    flip(node, table, text)
    node.workers = workers
    node.start()
    assert Wire(node).ask("GET", f"/bucket/{KEYS[0]}?tagging").status in (403, 500, 503)
    if table == "iam":
        with suppress(ClientError):
            users = connect_client(node.url, "iam", FIRST).list_users()["Users"]
            assert "anna" in [user["UserName"] for user in users]
    wait_for(lambda: REPLACED in node.log.read_text(), "copy")
    check_repaired(node)
    assert {Wire(node).ask("GET", f"/bucket/{KEYS[0]}?tagging").status for _ in range(10)} == {403}


def test_node_copies_database_after_an_entry_met_damage(nodes: list[Node]) -> None:
    node = nodes[2]
    node.stop()
    client(nodes[0]).put_object(Bucket="bucket", Key=KEYS[1], Body=KEYS[1].encode())
    flip(node, "current", KEYS[1])
    node.start()
    wait_for(lambda: REPLACED in node.log.read_text(), "copy")
    check_repaired(node)


@pytest.mark.parametrize(
    "table",
    ["", pytest.param("notes", marks=pytest.mark.full), "log_writers"],
    ids=lambda table: table or "header",
)
def test_node_that_cannot_open_its_database_gets_it_from_the_others(nodes: list[Node], table: str) -> None:
    node = nodes[0]
    identity = Path(f"{database(node)}-node").read_text()
    node.stop()
    zero(node, page_of(node, table) if table else slice(0, 4096))
    node.start()
    wait_for(lambda: REPLACED in node.log.read_text(), "copy")
    check_repaired(node)
    assert Path(f"{database(node)}-node").read_text() == identity


@pytest.mark.full
def test_node_with_damaged_write_ahead_log_gets_the_database_from_the_others(nodes: list[Node]) -> None:
    node = nodes[2]
    log = Path(f"{database(nodes[2])}-wal")
    for key in KEYS:
        client(node).put_object(Bucket="bucket", Key=key, Body=key.encode())
    node.kill()
    with closing(sqlite3.connect(database(node))) as db, log.open("rb") as file:
        for _ in range(2):  # the log may have begun again with the last write
            db.executescript("UPDATE state SET seq = seq + 1")
        db.execute("PRAGMA wal_checkpoint")
        last = [frame for frame in read_frames(file.fileno(), USUAL_SIZE) if frame.is_valid][-1]
        content = log.read_bytes()
    log.write_bytes(content)
    flip_bit(log, last.at + 2000)
    node.start()
    wait_for(lambda: REPLACED in node.log.read_text(), "copy")
    check_repaired(node)


@pytest.mark.full
def test_log_server_with_damaged_snapshot_is_a_problem_until_its_files_are_moved(nodes: list[Node]) -> None:
    node = nodes[1]
    node.stop()
    snapshots = list(log_folder(node).rglob("snap.*"))
    assert snapshots
    for path in snapshots:
        flip_bit(path, path.stat().st_size // 2)
    node.start()
    problem = wait_for_problem(nodes[0], "log-server-failing")
    assert "move the directory metadata.db-log" in problem["remedy"]
    node.stop()
    shutil.rmtree(log_folder(node))
    node.start()
    check_repaired(node)
    wait_for(lambda: len((node.status()["log"] or {}).get("members", ())) == 3, "third copy of the log")
