"""The manual's layout for systemd: a configuration in another folder names the data directory and HTTPS."""

import json
import re
import shlex

import pytest

from tests.faults.disks.disk_server import lose
from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.dated_certificates import write_certificate
from tests.support.server import ServerProcess


@pytest.fixture
def server(tmp_path):
    tls = write_certificate(tmp_path, 90, 80).section
    server = ServerProcess(tmp_path / "my store", settings={"data_dir": "data", "server": {"tls": tls}})
    server.arguments = ("serve", "--config", str(server.configure()), "--port", "0", "--workers", "1")
    yield server.start()
    server.kill()


def printed_command(output, name):
    """The arguments of the first printed command with this name."""
    return shlex.split(re.search(rf"`[^`]*bleepstore'? ({name}[^`]*)`", output)[1])


def test_printed_remedy_runs_in_another_folder(server, tmp_path):
    config = ("--config", server.configure())
    (disk := tmp_path / "second disk").mkdir()
    run("disks", "add", disk, *config)
    lose(disk)
    output = run("status", server.data, status=1)
    assert "disk-missing" in output
    run(*printed_command(output, "disks forget"), "--yes")
    assert json.loads(run("status", "--json", *config))["safe"]


@pytest.mark.full
def test_remedy_for_a_lost_file_names_the_last_backup(server, tmp_path):
    config = ("--config", server.configure())
    (folder := tmp_path / "files" / "photos").mkdir(parents=True)
    (folder / "cat").write_bytes(bytes(300_000))
    assert server.stop() == 0
    run("import", server.data, folder.parent, *config)
    server.start()
    run("backup", tmp_path / "my backup", *config)
    next(path for path in (server.data / "objects" / "blobs").rglob("*") if path.is_file()).unlink()
    run("scrub", "--quick", *config, status=1)
    run(*printed_command(run("status", server.data, status=1), "restore"))
    assert json.loads(run("status", "--json", *config))["safe"]


@pytest.mark.full
def test_commands_find_the_store_in_the_configuration(server, tmp_path):
    config = ("--config", server.configure())
    run("backup", tmp_path / "backup", *config)
    assert str(server.data / "objects") in run("disks", *config)
    run("scrub", *config)
    assert server.stop() == 0
    stopped = run("status", server.data, status=1)
    assert "no server is running" in stopped
    assert "this store" in stopped
    assert "there is no store" in run("status", tmp_path / "other", status=2)
    assert "specify a URL with --endpoint" in run("status", server.url, status=2)
    refusal = run("status", tmp_path / "backup", status=2)
    assert "is a backup" in refusal
    assert "has no server" in refusal


@pytest.mark.full
def test_status_after_the_configuration_was_moved(server, tmp_path):
    moved = server.configure().rename(tmp_path / "moved.yaml")
    refusal = run("status", server.data, status=2)
    assert "--config" in refusal
    assert "credentials" in refusal
    run("status", server.data, "--config", moved)
    assert server.stop() == 0
    stopped = run("status", server.data, status=1)
    assert "no server is running" in stopped
    assert "this store" in stopped


@pytest.mark.full
def test_status_without_configuration_says_that_the_server_uses_https(server):
    environ = {
        "BLEEPSTORE_SERVER_PORT": str(server.port),
        "BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key,
        "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key,
    }
    assert "uses HTTPS" in run("status", environ=environ, status=2)
