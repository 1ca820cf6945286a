"""A refused start leaves nothing that blocks ``restore``."""

import asyncio
import shutil

import pytest
from bleepstore.app import create_app
from bleepstore.app.application import StartFailed
from bleepstore.auth.users.accounts import canonical_id
from bleepstore.settings import Settings

from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.encryption import encrypting_server
from tests.support.releases.release_code import environment_of
from tests.support.waiting import PATIENCE

FAILING_PLUGIN = """
from bleepstore_features.jobs.plugin import JobsPlugin
from bleepstore.plugin import hookimpl
JobsPlugin.bleepstore_start = hookimpl(lambda self, services: 1 / 0)
"""
"""It fails when the store and the buckets of the configuration exist."""


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    """A directory with a store in ``data``, and its ``backup``."""
    server = encrypting_server(tmp_path_factory.mktemp("saved"))
    try:
        server.start().s3.create_bucket(Bucket="bucket")
        server.s3.put_object(Bucket="bucket", Key="key", Body=bytes(100_000))
        assert server.stop() == 0
    finally:
        server.kill()
    run("backup", server.directory / "data", server.directory / "backup")
    return server.directory


@pytest.fixture(scope="module")
def code(tmp_path_factory):
    return environment_of("d012972", tmp_path_factory.mktemp("code"))


@pytest.fixture
def server(tmp_path):
    server = encrypting_server(tmp_path, buckets=["configured"])
    yield server
    server.kill()


def refuse(server, saved, reason):
    """Start the server so that it is refused after it has created its database."""
    settings = server.settings
    objects = server.directory / "data" / "objects"
    if reason == "database is lost":
        shutil.copytree(saved / "data" / "objects", objects)
    elif reason == "objects is a file":
        objects.parent.mkdir()
        objects.touch()
    elif reason == "accounts":
        server.settings = {**settings, "auth": {"users": [same_id()]}}
    else:
        server.prelude = FAILING_PLUGIN
    server.launch()
    assert server.process.wait(PATIENCE) == 2, server.log.read_text()
    assert "Traceback" not in server.log.read_text()
    server.kill()
    server.settings = settings
    server.prelude = ""
    server.code = {}
    if objects.is_file():
        objects.unlink()


def same_id():
    return {"access_key": "other", "secret_key": "other-secret", "user_id": canonical_id(FIRST.access_key)}


def restore_and_read(server, saved):
    server.run("restore", then=[saved / "backup"])
    assert server.start().read("bucket", "key") == bytes(100_000)


@pytest.mark.parametrize(
    ("reason", "workers"),
    [
        ("database is lost", 1),
        ("database is lost", 2),
        ("objects is a file", 1),
        ("accounts", 1),
        ("plugin", 2),
    ],
)
def test_refused_start_removes_its_store(server, saved, reason, workers):
    server.workers = workers
    refuse(server, saved, reason)
    assert [*server.directory.glob("data/metadata.db*")] == []
    assert (server.directory / "data/objects/store-id").exists() == (reason == "database is lost")
    restore_and_read(server, saved)


@pytest.mark.parametrize("reason", ["database is lost", "accounts"])
def test_store_of_a_refused_release_does_not_block_restore(server, saved, code, reason):
    server.code = code
    refuse(server, saved, reason)
    assert (server.directory / "data/metadata.db").exists()
    restore_and_read(server, saved)


def test_refused_application_removes_its_store(saved, tmp_path):
    shutil.copytree(saved / "data" / "objects", tmp_path / "objects")
    with pytest.raises(StartFailed, match="belongs to store"):
        asyncio.run(create_app(Settings(), data=tmp_path).start())
    assert [path.name for path in tmp_path.iterdir()] == ["objects"]


def test_refused_start_keeps_an_empty_store_that_existed(server, saved):
    assert server.start().stop() == 0
    refuse(server, saved, "plugin")
    assert server.rows("SELECT name FROM buckets") == [("configured",)]


def test_restore_replaces_only_a_stopped_store_that_no_client_has_used(server, saved):
    assert "is already in use" in server.start().run("restore", then=[saved / "backup"], status=2)
    server.s3.put_object(Bucket="configured", Key="key", Body=b"text")
    assert server.stop() == 0
    assert "a store already exists" in server.run("restore", then=[saved / "backup"], status=2)
    server.start().s3.delete_object(Bucket="configured", Key="key")
    assert server.stop() == 0
    restore_and_read(server, saved)
