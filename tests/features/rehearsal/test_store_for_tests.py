"""Which stores ``--for-tests`` opens, and that their mark stays."""

import contextlib
import re
import socket
import sqlite3
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from bleepstore.app.application import StartFailed, create_app
from bleepstore.settings import ServerSettings, Settings
from bleepstore.sqlite import directory_locks

from tests.support.commands import run
from tests.support.encryption import encrypting_server, refused
from tests.support.status_client import problems, wait_for_problem

FOR_TESTS = {"for_tests": True}
REFUSAL = "not created for tests"
CLUSTER = (
    "metadata: {engine: raft}\ncluster: {bind_addr: 'ADDRESS', secret: a-secret-that-is-long-enough-for-it}"
)
KEYS = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_EC2_METADATA_DISABLED": "true"}
GATEWAY = """
storage:
  backend: aws
  aws: {bucket: upstream, endpoint_url: 'http://ADDRESS'}
"""


@contextlib.contextmanager
def running(directory, **sections):
    directory.mkdir(exist_ok=True)
    server = encrypting_server(directory, **sections)
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()


def refusal(directory, *options):
    return run(
        "serve", str(directory), "--port", "0", "--console-address", "off", *options, status=2, environ=KEYS
    )


def dump(data):
    with contextlib.closing(sqlite3.connect(data / "metadata.db")) as database:
        return list(database.iterdump())


def test_store_with_locked_object_is_refused_and_unchanged(tmp_path):
    with running(tmp_path) as server:
        server.s3.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
        until = datetime.now(UTC) + timedelta(days=1)
        lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": until}
        version = server.s3.put_object(Bucket="vault", Key="k", Body=b"real", **lock)["VersionId"]
    before = dump(tmp_path / "data")
    message = refusal(tmp_path / "data", "--for-tests", "--bucket", "extra")
    assert "--for-tests (server.for_tests)" in message
    assert REFUSAL in message
    assert dump(tmp_path / "data") == before
    with running(tmp_path) as server, refused(403, "AccessDenied"):
        server.s3.delete_object(Bucket="vault", Key="k", VersionId=version)


def test_empty_store_of_an_earlier_start_is_refused_and_kept(tmp_path):
    with running(tmp_path):
        pass
    before = dump(tmp_path / "data")
    assert REFUSAL in refusal(tmp_path / "data", "--for-tests")
    assert dump(tmp_path / "data") == before


@pytest.mark.full
def test_mark_stays_after_a_start_without_the_option_which_reports_it(tmp_path):
    with running(tmp_path, server=FOR_TESTS) as server:
        server.s3.create_bucket(Bucket="photos")
        server.s3.put_object(Bucket="photos", Key="k", Body=b"kept")
        assert problems(server, "store-for-tests") == []
        assert not server.log_lines("feature level")
        server.restart(server={})
        assert "can end its object locks" in wait_for_problem(server, "store-for-tests")["text"]
        server.restart(server=FOR_TESTS)
        assert server.read("photos", "k") == b"kept"


@pytest.mark.full
@pytest.mark.parametrize("is_marked", [True, False])
def test_restored_backup_has_the_mark_of_its_origin(tmp_path, is_marked):
    with running(tmp_path / "origin", server={"for_tests": is_marked}) as server:
        server.s3.create_bucket(Bucket="photos")
    with running(tmp_path / "restored", server=FOR_TESTS):
        pass  # restore replaces an unused store
    run("backup", str(tmp_path / "origin/data"), str(tmp_path / "backup"))
    run("restore", str(tmp_path / "restored/data"), str(tmp_path / "backup"))
    if is_marked:
        with running(tmp_path / "restored", server=FOR_TESTS) as server:
            server.s3.head_bucket(Bucket="photos")
    else:
        assert REFUSAL in refusal(tmp_path / "restored/data", "--for-tests")


@pytest.mark.parametrize(
    ("configuration", "message"),
    [
        ("server: {workers: 2}", "server.workers: .*--for-tests .*one worker"),
        (CLUSTER, "a cluster node"),
        (GATEWAY, "gateway to aws"),
        ("plugins: {disabled: [rehearsal]}", "plugins.disabled lists rehearsal"),
    ],
)
def test_option_is_refused_with_settings_that_rule_it_out(tmp_path, configuration, message):
    file = tmp_path / "config.yaml"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        file.write_text(configuration.replace("ADDRESS", f"127.0.0.1:{listener.getsockname()[1]}"))
        assert re.search(message, refusal(tmp_path / "data", "--for-tests", "--config", str(file)))
    assert not (tmp_path / "data/metadata.db").exists()


def test_archive_is_refused_without_the_option(tmp_path):
    (tmp_path / "config.yaml").write_text("storage: {cold_classes: archive}")
    message = refusal(tmp_path / "data", "--config", str(tmp_path / "config.yaml"))
    assert "storage.cold_classes: 'archive' needs --for-tests" in message


@pytest.mark.anyio
async def test_second_worker_of_an_asgi_server_is_refused(tmp_path, monkeypatch):
    monkeypatch.setenv(directory_locks.TOKEN, directory_locks.new_token())
    settings = replace(Settings(), server=ServerSettings(for_tests=True))
    async with create_app(settings, data=tmp_path).lifespan():
        with pytest.raises(StartFailed, match="needs a single process"):
            await create_app(settings, data=tmp_path).start()
