"""``bleepstore salvage`` with the stores of real servers: their logs, locks, disks and status."""

from __future__ import annotations

import errno
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.problems import Problem, Problems
from bleepstore.sqlite.integrity import damaged_metadata
from bleepstore_backup.salvage import source_files

from tests.faults.salvage.damages import tree_digest
from tests.faults.salvage.database_damage import PAGE, change, flip_bit, place_of, root_page, zero_page
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.status_client import acknowledge, problems

OBJECTS = {"small": b"small", "large": os.urandom(200_000), "empty": b""}


def read_all(server: ServerProcess, bucket: str = "kept") -> dict[str, bytes]:
    s3 = client(server)
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


@pytest.fixture
def old(tmp_path: Path) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path / "old").start()
    s3 = client(server)
    s3.create_bucket(Bucket="kept")
    for key, body in OBJECTS.items():
        s3.put_object(Bucket="kept", Key=key, Body=body)
    yield server
    server.kill()


@pytest.fixture
def new(tmp_path: Path) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path / "new")
    yield server
    server.kill()


def data(server: ServerProcess) -> Path:
    return server.directory / "data"


def salvage(old: ServerProcess, new: ServerProcess, *options: object, status: int) -> str:
    done = run_command("salvage", data(old), data(new), *options)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_store_of_a_killed_server_is_salvaged_and_not_changed(old: ServerProcess, new: ServerProcess) -> None:
    client(old).delete_object(Bucket="kept", Key="empty")
    old.kill()
    before = tree_digest(data(old))
    assert "No loss was found" in salvage(old, new, status=0)
    assert tree_digest(data(old)) == before
    assert read_all(new.start()) == {key: OBJECTS[key] for key in ("small", "large")}
    assert problems(new, "salvage-loss") == []


def test_loss_is_a_problem_of_the_new_store_until_it_is_acknowledged(
    old: ServerProcess, new: ServerProcess
) -> None:
    old.stop()
    database = data(old) / "metadata.db"
    zero_page(database, root_page(database, "inline"))
    assert "lost kept/small: the object is lost" in salvage(old, new, status=1)
    assert '"key": "small"' in (data(new) / "salvage-report.jsonl").read_text()
    assert read_all(new.start()) == {key: OBJECTS[key] for key in ("large", "empty")}
    client(new).put_object(Bucket="kept", Key="small", Body=b"again")
    assert [problem["is_loss"] for problem in problems(new, "salvage-loss")] == [True]
    acknowledge(new, "salvage-loss")
    assert problems(new, "salvage-loss") == []


def test_damaged_rows_are_corrected_taken_from_the_backup_or_named(
    old: ServerProcess, new: ServerProcess
) -> None:
    backup = old.directory / "backup"
    database = data(old) / "metadata.db"
    assert run_command("backup", data(old), backup).returncode == 0
    for key, body in (("empty", b""), ("newer", OBJECTS["large"])):
        client(old).put_object(Bucket="kept", Key=key, Body=body)
    old.stop()
    for key, bits in ((b"empty", [0]), (b"small", [0, 1]), (b"newer", [0, 1])):
        at = place_of(database, "current", key) + 1
        for bit in bits:
            flip_bit(database, at, bit)
    output = salvage(old, new, "--backup", backup, status=1)
    assert re.search("damage kept/empty: .*flipped bit.* corrected", output)
    assert re.search("damage kept/small: .*row .*from the backup", output)
    assert re.search("lost kept/newer: .*row is damaged", output)
    assert read_all(new.start()) == OBJECTS
    assert read_all(new, "lost-and-found") == {"kept/newer": OBJECTS["large"]}


def test_earlier_losses_are_kept_and_the_damage_is_not(old: ServerProcess, new: ServerProcess) -> None:
    old.stop()
    loss = Problem(kind="earlier", severity="critical", text="Lost.", remedy="Acknowledge it.", is_loss=True)
    for problem in (loss, damaged_metadata("malformed")):
        Problems(data(old)).record(problem)
    salvage(old, new, status=0)
    assert [problem.kind for problem in Problems(data(new)).recorded()] == ["earlier"]


@pytest.mark.full
def test_damaged_backup_can_be_salvaged(old: ServerProcess, new: ServerProcess) -> None:
    backup = old.directory / "backup"
    assert run_command("backup", data(old), backup).returncode == 0
    zero_page(backup / "metadata.db", 1)
    assert run_command("salvage", backup, data(new)).returncode == 0
    assert read_all(new.start()) == OBJECTS


def test_list_with_a_wrong_offset_is_not_returned(old: ServerProcess, new: ServerProcess) -> None:
    s3 = client(old)
    for key in ("wrong", "right"):
        upload = {"Bucket": "kept", "Key": key}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        source = {"CopySource": "kept/large", "CopySourceRange": "bytes=16-1015"}
        etag = s3.upload_part_copy(**upload, PartNumber=1, **source)["CopyPartResult"]["ETag"]
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    old.stop()
    change(
        data(old) / "metadata.db",
        "UPDATE segments SET offset = 17 WHERE list = (SELECT min(list) FROM segments)",
    )
    change(
        data(old) / "metadata.db", "UPDATE current SET etag = 'f' || etag WHERE key = CAST('small' AS BLOB)"
    )
    output = salvage(old, new, status=1)
    assert re.search("lost kept/wrong: .*bytes .*ETag", output)
    assert "damage kept/small: its ETag was wrong" in output
    assert read_all(new.start()) == {**OBJECTS, "right": OBJECTS["large"][16:1016]}
    client(new).delete_object(Bucket="kept", Key="large")  # shares its file with the copy
    new.stop()
    assert "clean" in run_command("scrub", data(new)).stdout


def test_running_server_used_directory_and_foreign_backup_are_refused(
    old: ServerProcess, new: ServerProcess
) -> None:
    assert "is in use" in salvage(old, new, status=2)
    old.stop()
    inside = run_command("salvage", data(old), data(old) / "new")
    assert inside.returncode == 2
    assert "is inside" in inside.stderr
    assert "holds no finished backup" in salvage(old, new, "--backup", old.directory, status=2)
    assert not data(new).exists()
    new.start().stop()
    assert "is not empty" in salvage(old, new, status=2)
    assert run_command("backup", data(new), new.directory / "backup").returncode == 0
    foreign = run_command("salvage", data(old), old.directory / "third", "--backup", new.directory / "backup")
    assert foreign.returncode == 2
    assert "belongs to another store" in foreign.stderr


@pytest.mark.parametrize("failure", [OSError(errno.ENOSPC, "No space left on device"), KeyboardInterrupt()])
def test_failure_leaves_the_new_directory_empty(
    old: ServerProcess, new: ServerProcess, monkeypatch: pytest.MonkeyPatch, failure: BaseException
) -> None:
    def fail(source: Path, target: Path) -> None:
        raise failure

    old.stop()
    monkeypatch.setattr(source_files, "link_or_copy", fail)
    assert main(["salvage", str(data(old)), str(data(new))]) in (2, 130)
    assert list(data(new).iterdir()) == []


def test_server_refuses_the_directory_of_a_killed_salvage(old: ServerProcess, new: ServerProcess) -> None:
    old.stop()
    program = (
        "import os, sys; from bleepstore.cli.main import main\n"
        "from bleepstore_backup.salvage import new_store\n"
        "new_store._publish = lambda *_: os.kill(os.getpid(), 9)\n"
        "main(sys.argv[1:])"
    )
    killed = subprocess.run(
        [sys.executable, "-c", program, "salvage", data(old), data(new)], env=environment()
    )
    assert killed.returncode == -signal.SIGKILL
    assert run_command("serve", data(new), "--port", "0").returncode == 2


@pytest.mark.full
def test_export_and_start_name_salvage(old: ServerProcess, tmp_path: Path) -> None:
    old.stop()
    database = data(old) / "metadata.db"
    zero_page(database, root_page(database, "current"))
    assert "bleepstore salvage" in run_command("export", data(old), tmp_path / "out").stdout
    zero_page(database, root_page(database, "state"))
    assert "bleepstore salvage" in run_command("serve", data(old), "--port", "0").stderr
    os.truncate(database, PAGE // 2)
    assert "bleepstore salvage" in run_command("serve", data(old), "--port", "0").stderr


@pytest.mark.full
def test_schema_with_invalid_text_is_refused_and_salvaged(old: ServerProcess, new: ServerProcess) -> None:
    old.stop()
    database = data(old) / "metadata.db"
    flip_bit(database, database.read_bytes().index(b"CREATE TABLE buckets") + 7, 7)
    for command in (["serve", data(old), "--port", "0"], ["scrub", data(old)]):
        done = run_command(*command)
        assert done.returncode == 2, done.stderr
        assert "bleepstore salvage" in done.stderr, done.stderr
    salvage(old, new, status=0)
    assert read_all(new.start()) == OBJECTS


@pytest.mark.full
@pytest.mark.system
def test_node_of_a_cluster_becomes_a_single_server(tmp_path: Path, new: ServerProcess) -> None:
    objects = {f"key-{number}": os.urandom(100_000) for number in range(12)}
    with running(tmp_path / "cluster", None) as nodes:
        s3 = client(nodes[0])
        s3.create_bucket(Bucket="kept")
        for key, body in objects.items():
            s3.put_object(Bucket="kept", Key=key, Body=body)
        assert read_all(nodes[0]) == objects
        for node in nodes:
            node.kill()
    zero_page(data(nodes[0]) / "metadata.db", 1)
    salvage(nodes[0], new, *(word for node in nodes[1:] for word in ("--node", data(node))), status=0)
    assert read_all(new.start()) == objects
