"""The checks of a backup folder accept the databases and the backups of all releases."""

import json
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.sqlite.schema import open_writer

from tests.support.commands import run
from tests.support.encryption import key_file
from tests.support.releases.archives import RELEASES, archive_of, unpack
from tests.support.releases.release_code import environment_of
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

WITHOUT_BACKUP = "f5aed7d"
"""This release has no such command, so the current code backs up its store."""

WITH_ONE_THREAD = """
import runpy
from contextlib import suppress
with suppress(ImportError):  # it was a part of the local backend up to 0.7
    from bleepstore_backend_local.backup import blobs
    blobs.AT_ONCE = 1
runpy.run_module("bleepstore", run_name="__main__")
"""
"""Up to d012972, a backup failed now and then because two threads copied a blob that objects share."""


def back_up(code, data, backup):
    done = subprocess.run(
        [sys.executable, "-c", WITH_ONE_THREAD, "backup", data, backup],
        env=environment() | code,
        capture_output=True,
        timeout=PATIENCE,
    )
    assert done.returncode == 0, done


@pytest.mark.parametrize("release", RELEASES)
def test_backup_of_a_release_is_restored_and_its_schema_is_accepted_after_an_upgrade(release, tmp_path):
    data = unpack(archive_of(release), tmp_path, "data") / "data"
    backup = tmp_path / "backup"
    new = tmp_path / "new"
    code = {} if release == WITHOUT_BACKUP else environment_of(release, tmp_path / "code")
    back_up(code, data, backup)
    assert "omits" not in run("restore", new, backup, "--verify")
    open_writer(new / "metadata.db", durable=False, new_store_id=str).close()
    assert check_schema(new / "metadata.db") == ()
    open_writer(data / "metadata.db", durable=False, new_store_id=str).close()
    update = json.loads(run("backup", data, backup, "--json"))
    assert update["removed"] == {"objects": 0, "bytes": 0}
    assert update["kept"] is None


def test_backup_without_a_table_of_keys_is_scrubbed_and_exported_unchanged(tmp_path):
    without_encryption = "e4efe20"
    data = unpack(archive_of(without_encryption), tmp_path, "data", "data.key") / "data"
    backup = tmp_path / "backup"
    back_up(environment_of(without_encryption, tmp_path / "code"), data, backup)
    environ = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(key_file(tmp_path / "root.key"))}

    run("scrub", backup, environ=environ)
    run("export", backup, tmp_path / "exported", "--verify", environ=environ)

    assert any(path.is_file() for path in (tmp_path / "exported").rglob("*"))
    with closing(sqlite3.connect(f"{(backup / 'metadata.db').as_uri()}?immutable=1", uri=True)) as database:
        assert not database.execute("SELECT 1 FROM sqlite_master WHERE name = 'keys'").fetchall()
