"""``bleepstore disks drain`` and the relief of a full ``root_dir``, with a real server and without one."""

import json
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from bleepstore_backend_local.blobs.journal import Journal
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks.disk_list import read_list

from tests.faults.disks.disk_server import content, files_on, lose, move_file, root_of
from tests.faults.disks.loop_disk import MB
from tests.support.commands import run_command
from tests.support.forking import fork
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

pytestmark = pytest.mark.system

KEYS = [f"key{number}" for number in range(12)]


@pytest.fixture
def server(loop_disk, tmp_path):
    server = ServerProcess(tmp_path, workers=2).start()
    ask(server, "PUT", "/photos")
    yield server
    server.kill()


@pytest.fixture
def disk(server, tmp_path):
    """A second disk that has the files of all :data:`KEYS`."""
    put_all(server)
    folder = tmp_path / "second"
    folder.mkdir()
    add_disk(root_of(server), folder)
    for name in files_on(root_of(server)):
        move_file(name, root_of(server), folder)
    return folder


def ask(server, *request):
    with S3Client(server.port) as client:
        return client.ask(*request)


def put_all(server, size=200_000):
    for key in KEYS:
        assert ask(server, "PUT", f"/photos/{key}", content(key, size)).status == 200


def check_all(server, size=200_000):
    for key in KEYS:
        assert ask(server, "GET", f"/photos/{key}").body == content(key, size)


def disks(server, action, *arguments, **more):
    return run_command("disks", action, server.directory / "data", *arguments, **more)


def states(server):
    return [disk.state for disk in read_list(root_of(server))]


def test_drain_under_reads_and_writes_empties_the_disk_and_loses_nothing(server, disk):
    with ThreadPoolExecutor(1) as thread:
        command = thread.submit(disks, server, "drain", disk, "--json")
        while files_on(disk) and not command.done():
            check_all(server)
            assert ask(server, "PUT", "/photos/key0", content("key0")).status == 200
    assert command.result().returncode == 0, command.result().stderr
    assert json.loads(command.result().stdout)["state"] == "drained"
    assert not files_on(disk)
    lose(disk)
    check_all(server)
    assert disks(server, "drain", disk).returncode == 0


def test_drain_without_server_moves_the_files_and_names_the_rest(server, disk):
    server.kill()
    (disk / "quarantine").mkdir()
    (disk / "quarantine" / "old").touch()
    (disk / "blobs" / "00" / "notes.txt").touch()
    result = disks(server, "drain", disk)
    assert f"{disk}: drained, 12 files" in result.stdout, result.stderr
    assert f"{disk}/quarantine/old" in result.stdout
    assert f"{disk}/blobs/00/notes.txt" in result.stdout
    lose(disk)
    check_all(server.start())


@pytest.mark.full
def test_drain_that_began_without_server_continues_at_its_start(server, disk):
    server.kill()
    assert "when the server starts" in disks(server, "drain", disk, "--no-wait").stdout
    assert states(server) == ["active", "draining"]
    server.start()
    wait_for(lambda: states(server) == ["active", "drained"])
    check_all(server)


def test_drain_of_root_dir_leaves_it_without_files(server, tmp_path):
    put_all(server)
    (tmp_path / "second").mkdir()
    add_disk(root_of(server), tmp_path / "second")
    assert "Keep it mounted" in disks(server, "drain", root_of(server)).stdout
    put_all(server)
    check_all(server)
    assert not files_on(root_of(server))
    assert "is the last active disk" in disks(server, "drain", tmp_path / "second").stderr


def test_drain_of_unknown_missing_or_only_disk_changes_nothing(server, tmp_path):
    assert "is the last active disk" in disks(server, "drain", root_of(server)).stderr
    disk = tmp_path / "second"
    disk.mkdir()
    assert "is not a disk" in disks(server, "drain", disk).stderr
    add_disk(root_of(server), disk)
    disk.rename(tmp_path / "away")
    assert "disks forget" in disks(server, "drain", disk).stderr
    assert "no other disk can take" in disks(server, "drain", root_of(server)).stderr
    assert states(server) == ["active", "active"]


def test_drain_with_unreadable_file_moves_the_others_and_fails(server, disk):
    name = "0" * 32
    (disk / "blobs" / "00" / name).symlink_to(name)
    result = disks(server, "drain", disk)
    assert result.returncode == 1
    assert f"{disk}/blobs/00/{name}: Too many levels" in result.stdout
    assert files_on(disk) == {name}
    assert states(server) == ["active", "draining"]


@pytest.mark.full
def test_command_takes_over_when_the_server_stops_and_ends_at_ctrl_c_or_a_cancellation(
    server, disk, tmp_path
):
    def start_command(name):
        log = tmp_path / name
        log.touch()
        command = fork(log, ["disks", "drain", str(server.directory / "data"), str(disk)], {}, "")
        stack.callback(command.kill)
        wait_for(lambda: "the drain is waiting: 1 upload" in log.read_text())
        return command, log

    journal = Journal(root_of(server) / "journal", "upload")
    journal.enter("0" * 32)
    (disk / "tmp" / ("0" * 32)).touch()
    with ExitStack() as stack:
        stack.callback(journal.close)
        command, log = start_command("interrupted")
        command.send_signal(signal.SIGINT)
        assert command.wait() == 130
        assert "continues in the server" in log.read_text()
        command, log = start_command("cancelled")
        assert disks(server, "add", disk).returncode == 0
        assert command.wait() == 2
        assert "the drain was canceled" in log.read_text()
        command, log = start_command("alone")
        server.kill()
        journal.leave("0" * 32)
        assert command.wait() == 0
    assert states(server) == ["active", "drained"]
    check_all(server.start())


@pytest.mark.full
def test_drain_with_server_that_moves_nothing_says_so(server, disk):
    server.kill()
    server.prelude = (
        "from bleepstore_backend_local.disks.moving.mover import Mover; Mover.has_work = lambda _: False"
    )
    server.start()
    prelude = "import bleepstore_backend_local.disk_commands.drain_waiting as w; w.PATIENCE = 0.2\n"
    assert "not moving any" in disks(server, "drain", disk, prelude=prelude).stderr
    assert len(files_on(disk)) == len(KEYS)


@pytest.mark.full
def test_drain_without_room_is_refused_or_waits_until_there_is_room(loop_disk, server):
    put_all(server, MB)
    small = loop_disk("small", 40 * MB).folder
    add_disk(root_of(server), small)
    ballast = small / "ballast"
    ballast.write_bytes(bytes(shutil.disk_usage(small).free - 6 * MB))
    assert "MiB more is needed" in disks(server, "drain", root_of(server)).stderr
    assert states(server) == ["active", "active"]
    ballast.unlink()
    server.kill()
    assert disks(server, "drain", root_of(server), "--no-wait").returncode == 0
    ballast.write_bytes(bytes(shutil.disk_usage(small).free - 6 * MB))
    server.start()
    wait_for(lambda: "no other disk has space" in disks(server, "list").stdout)
    assert 0 < json.loads(disks(server, "list", "--json").stdout)["disks"][0]["progress"] < 1
    status = run_command("status", "--endpoint", server.url, "--config", server.configure())
    assert "no other disk has space" in " ".join(status.stdout.split())
    ballast.unlink()
    wait_for(lambda: states(server) == ["drained", "active"])
    check_all(server, MB)


@pytest.mark.full
def test_adding_a_disk_to_a_full_store_moves_a_few_files_and_ends_the_507(loop_disk, tmp_path):
    first = loop_disk("first", 80 * MB).folder
    second = loop_disk("second", 200 * MB).folder
    server = ServerProcess(first).start()
    try:
        ask(server, "PUT", "/photos")
        count = 0
        while (status := ask(server, "PUT", f"/photos/{count}", content("a", MB)).status) == 200:
            count += 1
        assert status == 507
        fill(first)
        assert ask(server, "PUT", "/photos/small", b"a").status in (200, 507)  # may free the reserve
        fill(first)
        added = disks(server, "add", second)
        assert added.returncode == 0, added.stderr
        wait_for(lambda: "space for the database" in server.log.read_text())
        assert 0 < len(files_on(second)) < count
        put_all(server, MB)
        check_all(server, MB)
        assert all(ask(server, "GET", f"/photos/{key}").body == content("a", MB) for key in range(count))
    finally:
        server.kill()


def fill(folder):
    """Leave no free byte."""
    with (folder / "ballast").open("ab", buffering=0) as file:
        try:
            while True:
                file.write(bytes(4096))
        except OSError:
            os.fsync(file.fileno())
