"""Serve, backup and restore on file systems that differ from a local disk of Linux."""

from __future__ import annotations

import json
import random
import stat
from pathlib import Path

import pytest

from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

OBJECTS = {"small": b"in the database", "large": random.Random(1).randbytes(300_000)}
SMB_ON_MACOS = """
import errno, fcntl, os
fcntl.F_FULLFSYNC, real_fcntl = 51, fcntl.fcntl
def refusing(file, command, *more):
    if command == 51:
        raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))
    return real_fcntl(file, command, *more)
fcntl.fcntl = refusing
"""


def fill(server):
    server.s3.create_bucket(Bucket="files")
    for key, content in OBJECTS.items():
        server.s3.put_object(Bucket="files", Key=key, Body=content)
    return server


def contents(server):
    return {key: server.read("files", key) for key in server.keys("files")}


def restored_contents(drive, backup, folder=None):
    restored = drive.server(folder or drive.at / "restored")
    drive.run("restore", restored.data, backup)
    return contents(restored.start())


def refused_start(drive, server):
    return drive.run("serve", server.data, "--config", server.configure(), "--port", "0", status=2)


def problems(drive, server):
    words = ("status", "--json", "--endpoint", server.url, "--config", server.configure())
    return json.loads(drive.run(*words, status=1))["problems"]


@pytest.mark.parametrize(
    "name",
    [
        "nfs",
        "smb-on-macos",
        pytest.param("no-sockets", marks=pytest.mark.full),
        pytest.param("created-lock", marks=pytest.mark.full),
    ],
)
def test_running_server_is_backed_up_and_restored(simulate, name):
    drive = simulate(name, prelude=SMB_ON_MACOS if name == "smb-on-macos" else "")
    server = fill(drive.server(workers=2).start())
    assert "another BleepStore server" in refused_start(drive, server)
    for _ in ("creates the backup", "updates it"):
        drive.run("backup", server.data, drive.at / "backup")
    assert server.iam.create_user(UserName="anna")
    assert server.iam.create_access_key(UserName="anna")  # creates the key file
    assert server.stop() == 0
    assert server.log_lines("ERROR") == []
    assert server.log_lines("WARNING") == server.log_lines("the public defaults")
    assert restored_contents(drive, drive.at / "backup") == OBJECTS


def test_journal_of_killed_server_is_cleaned_up_on_nfs(simulate):
    server = fill(simulate("nfs").server(settings={"upkeep": {"interval": 1}}).start())
    server.kill()
    (dead,) = (server.data / "objects" / "journal").iterdir()
    server.start()
    wait_for(lambda: not dead.exists(), "the cleanup of the journal")
    assert contents(server) == OBJECTS


@pytest.mark.full
@pytest.mark.parametrize("name", ["nfs", "no-locks"])
def test_disk_is_added_and_drained(simulate, name):
    drive = simulate(name)
    server = fill(drive.server().start())
    assert server.stop() == 0
    (second := drive.at / "second").mkdir()
    drive.run("disks", "add", server.data, second)
    drive.run("disks", "drain", server.data, server.data / "objects")
    assert len(list(second.glob("blobs/*/*"))) == 1
    assert contents(server.start()) == OBJECTS


@pytest.mark.full
def test_dead_disk_is_forgotten_without_locks(simulate):
    drive = simulate("no-locks")
    server = fill(drive.server().start())
    assert server.stop() == 0
    (second := drive.at / "second").mkdir()
    drive.run("disks", "add", server.data, second)
    second.rename(drive.at / "dead")
    drive.run("disks", "forget", server.data, second, "--yes")
    assert contents(server.start()) == OBJECTS


def socket_of(server):
    return Path((server.data / "metadata.db-writer").read_text().strip())


@pytest.mark.full
def test_socket_elsewhere_is_private_and_is_removed(simulate):
    server = simulate("no-sockets").server().start()
    first = socket_of(server)
    assert first.is_socket()
    assert [stat.S_IMODE(path.stat().st_mode) for path in (first.parent, first)] == [0o700, 0o600]
    server.kill()
    second = socket_of(server.start())
    assert not first.parent.exists()
    assert server.stop() == 0
    assert not second.parent.exists()
    assert (server.data / "metadata.db-writer").read_text() == ""


def test_socket_stays_in_a_directory_that_can_hold_it(simulate):
    server = simulate("nfs").server().start()
    assert (server.data / "metadata.db-socket").is_socket()
    assert (server.data / "metadata.db-writer").read_text() == ""


@pytest.mark.full
@pytest.mark.parametrize("cause", ["No such file or directory", "not a private folder"])
def test_command_that_cannot_reach_the_socket_says_why(simulate, cause):
    drive = simulate("no-sockets")
    server = drive.server().start()
    socket = socket_of(server)
    if cause == "not a private folder":
        socket.parent.chmod(0o777)
    else:  # as in another container
        socket.unlink()
    output = drive.run("scrub", server.data, status=2)
    socket.parent.chmod(0o700)
    assert server.stop() == 0
    assert "cannot hold a socket" in output
    assert str(socket) in output
    assert "cannot reach" in output
    assert cause in output


@pytest.mark.full
@pytest.mark.parametrize("part", ["", "objects"], ids=["store", "only objects"])
def test_server_without_locks_runs_alone_and_reports_it(simulate, tmp_path, part):
    drive = simulate("no-locks", tmp_path / "store" / "data" / part)
    server = fill(drive.server(tmp_path / "store", workers=2).start())
    assert len(list(server.data.glob("objects/journal/*"))) == 1
    assert [problem["kind"] for problem in problems(drive, server)] == ["locks-do-not-work"]
    assert "already in use by another BleepStore" in refused_start(drive, server)
    (second := tmp_path / "second").mkdir()
    for command in (
        ("backup", server.data, tmp_path / "backup"),
        ("scrub", server.data),
        ("disks", server.data),
        ("disks", "add", server.data, second),
    ):
        assert "Locks do not work here" in drive.run(*command, status=2)
    assert contents(server) == OBJECTS
    server.kill()
    drive.run("backup", server.data, tmp_path / "backup")
    assert list(server.data.rglob("*claim*")) == []
    assert restored_contents(simulate("no-locks"), tmp_path / "backup") == OBJECTS


@pytest.mark.full
def test_process_with_working_locks_respects_a_server_without_them(simulate, tmp_path):
    server = simulate("no-locks").server().start()
    host = simulate("none")
    assert "Locks do not work here" in refused_start(host, server)
    assert "Locks do not work here" in host.run("salvage", server.data, tmp_path / "new", status=2)


@pytest.mark.full
def test_start_without_shared_mmap_names_a_remedy_that_works(simulate, tmp_path):
    drive = simulate("no-mmap")
    output = refused_start(drive, drive.server())
    assert "metadata.db-readers" in output
    assert "shared mmap" in output
    assert "set metadata.sqlite.path" in output

    def places(name):
        database = {"sqlite": {"path": str(tmp_path / name / "metadata.db")}}
        settings = {"metadata": database, "storage": {"local": {"root_dir": str(drive.at / name)}}}
        server = drive.server(tmp_path / name, settings=settings)
        server.arguments = ["serve", "--config", str(server.configure()), "--port", "0"]
        return server

    first = fill(places("first").start())
    second = places("second")
    for _ in ("creates the backup", "updates it"):
        drive.run("backup", drive.at / "backup", "--config", first.configure())
    drive.run("restore", drive.at / "backup", "--config", second.configure())
    assert contents(second.start()) == OBJECTS


@pytest.mark.full
def test_start_with_a_mount_at_blobs_names_the_remedy_and_backup_works(simulate, tmp_path):
    server = fill(simulate("none").server().start())
    assert server.stop() == 0
    drive = simulate("blobs-mount")
    output = refused_start(drive, server)
    assert f"{server.data}/objects/blobs: " in output
    assert "different mount" in output
    assert "mount the disk" in output
    assert "contains both" in output
    drive.run("backup", server.data, drive.at / "backup")
    assert restored_contents(drive, drive.at / "backup", tmp_path / "restored") == OBJECTS
