"""The checks of a backup folder accept the databases and the backups of all releases."""

import json
import subprocess
import sys

import pytest
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.sqlite.schema import open_writer

from tests.support.commands import run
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


@pytest.mark.parametrize("release", RELEASES)
def test_backup_of_a_release_is_restored_and_its_schema_is_accepted_after_an_upgrade(release, tmp_path):
    data = unpack(archive_of(release), tmp_path, "data") / "data"
    backup = tmp_path / "backup"
    new = tmp_path / "new"
    code = {} if release == WITHOUT_BACKUP else environment_of(release, tmp_path / "code")
    done = subprocess.run(
        [sys.executable, "-c", WITH_ONE_THREAD, "backup", data, backup],
        env=environment() | code,
        capture_output=True,
        timeout=PATIENCE,
    )
    assert done.returncode == 0, done
    assert "omits" not in run("restore", new, backup, "--verify")
    open_writer(new / "metadata.db", durable=False, new_store_id=str).close()
    assert check_schema(new / "metadata.db") == ()
    open_writer(data / "metadata.db", durable=False, new_store_id=str).close()
    update = json.loads(run("backup", data, backup, "--json"))
    assert update["removed"] == {"objects": 0, "bytes": 0}
    assert update["kept"] is None
