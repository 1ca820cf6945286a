"""A backup has only the metadata of a served folder, and never makes the store safe."""

import json
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from tests.faults.status.test_protection import rewrite_record
from tests.modes.folders.folder_server import write
from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

OwnServer = Callable[..., ServerProcess]
RECORD = "served-folders.json"
TAGS = [{"Key": "kind", "Value": "cat"}]


def started_with_tags(own_server: OwnServer, tmp_path: Path, *, read_only: bool) -> ServerProcess:
    write(tmp_path / "share/photos/cat.jpg")
    write(tmp_path / "share/notes/a.txt")
    server = own_server(read_only=read_only).start()
    wait_for(lambda: len(keys_in(server.data)) == 2, "the first scan")
    wait_for(lambda: len(json.loads((server.data / RECORD).read_text())["folders"]) == 2, "both buckets")
    server.s3.put_object_tagging(Bucket="photos", Key="cat.jpg", Tagging={"TagSet": TAGS})
    server.s3.put_object_acl(Bucket="photos", Key="cat.jpg", ACL="public-read")
    return server


def keys_in(directory: Path) -> list[tuple[str]]:
    with closing(sqlite3.connect(f"file:{directory}/metadata.db?mode=ro", uri=True)) as connection:
        return connection.execute("SELECT key FROM current").fetchall()


def test_backup_says_that_it_lacks_files_and_protects_nothing(own_server: OwnServer, tmp_path: Path) -> None:
    server = started_with_tags(own_server, tmp_path, read_only=False)
    share = tmp_path / "share"
    assert f"{share} are not included" in run("backup", server.data, tmp_path / "backup")
    assert "contains only the metadata" in run("export", tmp_path / "backup", tmp_path / "out", status=2)
    rewrite_record(server, 1, same_disk=False)
    status = json.loads(run("status", server.data, "--json"))
    assert status["protection"]["backup_elsewhere"]["metadata_only"]
    assert not status["protected"]
    assert status["folder"]["path"] == str(share)
    assert status["folder"]["read_only"] is False
    assert status["folder"]["disk_bytes"] == shutil.disk_usage(share).total
    shown = " ".join(run("status", server.data, environ={"COLUMNS": "300"}).split())
    assert "backed up by another" in shown
    assert f"folder {share}, writable" in shown


def test_checks_of_backup_say_that_it_lacks_files_and_leave_it(own_server: OwnServer, tmp_path: Path) -> None:
    server = started_with_tags(own_server, tmp_path, read_only=False)
    backup = tmp_path / "backup"
    run("backup", server.data, backup)
    before = {path: path.read_bytes() for path in backup.iterdir()}
    assert "no objects to check" in run("scrub", backup, status=2)
    for command in (("check",), ("get", "s3://photos/cat.jpg")):
        assert "It contains only metadata" in run("backups", *command, backup, status=2)
    assert "is a backup: restore it" in run("serve", backup, "--port", "0", status=2)
    output = run("restore", trial := tmp_path / "trial", backup, "--trial", "--verify")
    assert "checked no objects" in output
    assert "--port 0" in output
    for command in (("rescan", backup, "--verify"), ("rescan", trial), ("export", trial, tmp_path / "out")):
        assert "no copy" in run(*command)
    assert "no copy" not in run("rescan", server.data)
    write(tmp_path / "share/later/a.txt")
    run("rescan", backup, status=1)
    run("rescan", backup, "--fix", status=2)
    assert {path: path.read_bytes() for path in backup.iterdir()} == before


@pytest.mark.full
def test_commands_write_nothing_into_served_folder(own_server: OwnServer, tmp_path: Path) -> None:
    server = started_with_tags(own_server, tmp_path, read_only=True)
    share = tmp_path / "share"
    before = sorted(share.rglob("*"))
    run("backup", server.data, tmp_path / "backup")
    for command in ("backup", "export"):
        assert "inside the served folder" in run(command, server.data, share / "photos/new", status=2)
    assert "inside the served folder" in run("restore", share / "new", tmp_path / "backup", status=2)
    for command in ("scrub", "rekey", "disks"):
        output = run(command, server.data, status=2)
        assert "cloud" not in output
        assert "gateway" not in output
    run("export", server.data, tmp_path / "copy")
    assert (tmp_path / "copy/photos/cat.jpg").read_bytes() == b"content"
    assert sorted(share.rglob("*")) == before


@pytest.mark.parametrize("read_only", [False, pytest.param(True, marks=pytest.mark.full)])
def test_restore_keeps_rows_while_folders_are_not_mounted(
    own_server: OwnServer, tmp_path: Path, read_only: bool
) -> None:
    server = started_with_tags(own_server, tmp_path, read_only=read_only)
    share = tmp_path / "share"
    server.iam.create_user(UserName="kim")
    server.stop()
    record = json.loads((server.data / RECORD).read_text())
    record["folders"]["photos"][1] = not read_only  # next to a mark, only a mount can be lost
    (server.data / RECORD).write_text(json.dumps(record))
    run("backup", server.data, tmp_path / "backup")
    shutil.rmtree(server.data)
    command = f"bleepstore serve {server.data} --files {share}{' --read-only' * read_only}`"
    assert command in run("restore", server.data, tmp_path / "backup")

    share.rename(tmp_path / "away")
    share.mkdir()
    if read_only:
        server.start()
        wait_for(lambda: "mounted" in server.log.read_text(), "a scan")
        server.stop()
    else:
        with pytest.raises(RuntimeError, match="mount the folder"):
            server.start()
    share.rmdir()
    (tmp_path / "away").rename(share)

    (share / "photos").rename(tmp_path / "away")
    (share / "photos").mkdir()
    write(share / "zebras/new.txt")
    server.start()
    wait_for(lambda: len(keys_in(server.data)) == 3, "a scan of the last bucket")
    (tmp_path / "away").replace(share / "photos")

    assert server.s3.get_object_tagging(Bucket="photos", Key="cat.jpg")["TagSet"] == TAGS
    assert len(server.s3.get_object_acl(Bucket="photos", Key="cat.jpg")["Grants"]) == 2
    assert server.iam.get_user(UserName="kim")
