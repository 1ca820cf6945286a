"""A server with a disk that is unmounted, frozen, read-only, or hangs."""

import contextlib
import os
import subprocess

import pytest
from bleepstore_backend_local.disk_commands.adding import add_disk

from tests.faults.disks.disk_server import content, files_on, root_of
from tests.faults.disks.loop_disk import MB
from tests.support.commands import command
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.status_client import wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

pytestmark = pytest.mark.system

SETTINGS = {"storage": {"local": {"disk_timeout": "2s"}}, "upkeep": {"interval": 1}}


@pytest.fixture
def disk(loop_disk):
    return loop_disk("second", 100 * MB)


@pytest.fixture
def server(tmp_path):
    """The server is not forked, because the tests check how its interpreter exits."""
    server = ServerProcess(tmp_path, settings=SETTINGS, forked=False).start()
    yield server
    server.kill()


def ask(server, *request, **more):
    with S3Client(server.port) as client:
        return client.ask(*request, **more)


def run(server, *words):
    arguments = [*command(), *words, server.directory / "data", "--config", server.configure(), "--json"]
    return subprocess.run(
        arguments, env=environment(), capture_output=True, text=True, timeout=60, check=False
    )


def fill(server, folder):
    """Put ``far`` on a new disk, ``near`` in ``root_dir``, and ``inline`` in the database."""
    root = root_of(server)
    assert ask(server, "PUT", "/photos").status == 200
    assert ask(server, "PUT", "/photos/far", content("far")).status == 200
    (name,) = files_on(root)
    assert ask(server, "PUT", "/photos/near", content("near")).status == 200
    assert ask(server, "PUT", "/photos/inline", b"small").status == 200
    add_disk(root, folder)
    source = root / "blobs" / name[-2:] / name
    (folder / "blobs" / name[-2:] / name).write_bytes(source.read_bytes())
    source.unlink()


def check_only_far_is_unavailable(server):
    assert ask(server, "GET", "/photos/far").status == 503
    assert ask(server, "GET", "/photos/far", headers={"range": "bytes=5-9"}).status == 503
    encrypting = {"x-amz-copy-source": "/photos/far", "x-amz-checksum-algorithm": "SHA256"}
    assert ask(server, "PUT", "/photos/copy", headers=encrypting).status == 503
    assert ask(server, "HEAD", "/photos/far").status == 200
    assert b"<Key>far</Key>" in ask(server, "GET", "/photos").body
    assert ask(server, "GET", "/photos/near").body == content("near")
    assert ask(server, "GET", "/photos/inline").body == b"small"
    assert ask(server, "PUT", "/photos/new", content("new")).status == 200
    assert ask(server, "GET", "/_bleepstore/health/ready").status == 200


@contextlib.contextmanager
def hanging(folder):
    """The mark is a FIFO, so each open of it waits. At the end, the readers that wait get an empty file."""
    mark = folder / "disk-id"
    away = folder / "away"
    mark.rename(away)
    os.mkfifo(mark)
    try:
        yield
    finally:
        writer = os.open(mark, os.O_RDWR)
        away.replace(mark)
        os.close(writer)


@contextlib.contextmanager
def frozen(folder):
    subprocess.run(["fsfreeze", "--freeze", folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", folder], check=True)


def test_unmounted_disk_loses_nothing_and_its_garbage_waits(disk, server):
    fill(server, disk.folder)
    assert server.stop() == 0
    disk.unmount()
    server.start()
    check_only_far_is_unavailable(server)
    assert ask(server, "DELETE", "/photos/near").status == 204
    assert ask(server, "DELETE", "/photos/new").status == 204
    assert ask(server, "DELETE", "/photos/far").status == 204
    wait_for(lambda: not files_on(root_of(server)))
    assert not list(disk.folder.iterdir())
    log = server.log.read_text()
    assert log.count("treating it as missing") == log.count("refused a request") == 1
    assert "damaged" not in log
    assert "cannot remove" not in log
    disk.mount()
    wait_for(lambda: not files_on(disk.folder))
    assert server.log.read_text().count("is in use again") == 1


def test_disk_that_hangs_is_missing_until_it_answers(server, tmp_path):
    (folder := tmp_path / "second").mkdir()
    fill(server, folder)
    with hanging(folder):
        check_only_far_is_unavailable(server)
        assert "does not respond" in wait_for_problem(server, "disk-missing")["text"]
        assert (
            f'_disk_present{{path="{folder}"}} 0' in ask(server, "GET", "/_bleepstore/metrics").body.decode()
        )
    wait_for(lambda: ask(server, "GET", "/photos/far").body == content("far"))
    wait_until_resolved(server)


@pytest.mark.full
def test_server_and_commands_start_and_exit_while_a_disk_hangs(server, tmp_path):
    (folder := tmp_path / "second").mkdir()
    fill(server, folder)
    assert server.stop() == 0
    with hanging(folder):
        server.start()
        assert ask(server, "GET", "/photos/far").status == 503
        assert server.stop() == 0
        assert "did not stop in time" not in server.log.read_text()
        assert "does not respond" in run(server, "disks").stdout
        assert run(server, "scrub").returncode != 0


@pytest.mark.full
def test_frozen_disk_serves_reads_and_holds_up_no_write(disk, server):
    fill(server, disk.folder)
    with frozen(disk.folder):
        assert ask(server, "GET", "/photos/far").body == content("far")
        assert ask(server, "DELETE", "/photos/far").status == 204
        wait_for(lambda: "does not respond to writes" in server.log.read_text())
        assert ask(server, "PUT", "/photos/new", content("new")).status == 200
        assert ask(server, "DELETE", "/photos/new").status == 204
        assert ask(server, "DELETE", "/photos/near").status == 204
        wait_for(lambda: not files_on(root_of(server)))
    wait_for(lambda: "is in use again" in server.log.read_text())
    assert not files_on(disk.folder)


@pytest.mark.full
def test_read_only_disk_serves_reads_and_keeps_its_garbage(disk, server):
    fill(server, disk.folder)
    subprocess.run(["mount", "-o", "remount,ro", disk.folder], check=True)
    assert ask(server, "GET", "/photos/far").body == content("far")
    assert ask(server, "DELETE", "/photos/far").status == 204
    wait_for(lambda: "garbage is removed only" in server.log.read_text())
    subprocess.run(["mount", "-o", "remount,rw", disk.folder], check=True)
    wait_for(lambda: not files_on(disk.folder))
