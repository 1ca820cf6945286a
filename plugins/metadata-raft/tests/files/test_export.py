"""``cluster export`` reports success only if the new store has each file."""

import pytest
from bleepstore.terminal import Line
from bleepstore_metadata_raft.cli.export import _fetch_files, _move_into_place

from tests.support.synced_files import SyncedFiles

pytestmark = pytest.mark.anyio


async def test_export_after_a_kill_copies_the_unfinished_file_again(cluster, fill, tmp_path):
    (blob,) = await fill(1)
    target = cluster["a"]
    target.path(blob).unlink()
    target.disk.temporary(blob.name).write_bytes(b"part")
    assert await _fetch_files(tmp_path / "metadata.db", target.files, Line())
    await target.disk.verify(blob)


async def test_export_is_incomplete_if_no_node_has_a_file(cluster, fill, tmp_path):
    (blob,) = await fill(1)
    for id in cluster.having(blob):
        cluster[id].path(blob).unlink()
    assert not await _fetch_files(tmp_path / "metadata.db", cluster["a"].files, Line())


def test_exported_database_survives_a_power_failure(tmp_path, monkeypatch):
    database = tmp_path / "metadata.db"
    database.write_bytes(b"empty")
    copy = tmp_path / "incoming/copy"
    copy.parent.mkdir()
    copy.write_bytes(b"exported")
    synced = SyncedFiles(monkeypatch, tmp_path)
    _move_into_place(copy, database)
    assert synced.read(database) == b"exported"
    assert not copy.parent.exists()
