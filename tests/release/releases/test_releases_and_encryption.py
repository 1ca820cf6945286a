"""Earlier releases open a store until something in it is encrypted, and their backups need no keys."""

from __future__ import annotations

import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from bleepstore.metadata.commands import ENCRYPTION_LEVEL

from tests.support.encryption import key_file
from tests.support.releases.archives import FIRST, OTHERS, SETTINGS, archive_of, feature_level_of, unpack
from tests.support.releases.release_code import environment_of
from tests.support.releases.store_clients import client
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.stored_versions import Command
from tests.support.waiting import PATIENCE

RELEASE = "e4efe20"
"""The last release without encryption."""


@pytest.fixture(scope="module")
def code(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return environment_of(RELEASE, tmp_path_factory.mktemp("code"))


def run_release(
    code: dict[str, str], server: ServerProcess, command: str, *more: Path
) -> subprocess.CompletedProcess[str]:
    """Run a command of the release on the store of a server."""
    return subprocess.run(
        [sys.executable, "-m", "bleepstore", command, server.directory / "data", *more],
        env=environment() | code,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )


@pytest.fixture
def server(tmp_path: Path) -> ServerProcess:
    """A server with a root key on the store of the release. It is not started."""
    folder = unpack(archive_of(RELEASE), tmp_path / "store", "data", "data.key")
    settings = {**SETTINGS, "encryption": {"root_key_file": str(key_file(tmp_path / "root.key"))}}
    return ServerProcess(folder, accounts=(FIRST, *OTHERS), settings=settings)


def test_release_opens_the_store_until_an_object_is_encrypted(
    code: dict[str, str], server: ServerProcess
) -> None:
    database = server.directory / "data" / "metadata.db"
    level = feature_level_of(database)
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}}]}
    try:
        s3 = client(server.start().url)
        s3.put_bucket_encryption(Bucket="configured", ServerSideEncryptionConfiguration=rules)
        Command(server, "key", "rotate").finish()
        assert server.stop() == 0
        assert feature_level_of(database) == level
        opened = run_release(code, server, "scrub")
        assert opened.returncode == 0, opened.stdout + opened.stderr

        reply = client(server.start().url).put_object(Bucket="configured", Key="secret", Body=b"secret")
        assert reply["ServerSideEncryption"] == "aws:kms"
        assert server.stop() == 0
    finally:
        server.kill()
    assert feature_level_of(database) == ENCRYPTION_LEVEL
    refused = run_release(code, server, "scrub")
    assert refused.returncode
    assert f"feature level {ENCRYPTION_LEVEL}" in refused.stderr


def test_backup_of_the_release_is_scrubbed_and_exported(
    code: dict[str, str], server: ServerProcess, tmp_path: Path
) -> None:
    backup = tmp_path / "backup"
    made = run_release(code, server, "backup", backup)
    assert made.returncode == 0, made.stdout + made.stderr
    Command(server, "scrub", backup, then=None).finish()
    Command(server, "export", backup, tmp_path / "exported", "--verify", then=None).finish()
    assert any(path.is_file() for path in (tmp_path / "exported").rglob("*"))
    with closing(sqlite3.connect(f"{(backup / 'metadata.db').as_uri()}?immutable=1", uri=True)) as db:
        assert not db.execute("SELECT 1 FROM sqlite_master WHERE name = 'keys'").fetchall()
