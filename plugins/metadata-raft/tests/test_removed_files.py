"""A node and its commands remove a database or a log only if it is no longer needed."""

from argparse import Namespace
from unittest.mock import AsyncMock, Mock

import pytest
from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite import directory_locks
from bleepstore.terminal import CommandFailed
from bleepstore_metadata_raft.cli.leave import stopped_node
from bleepstore_metadata_raft.log.nats import nats_server
from bleepstore_metadata_raft.membership.node_identity import drain_path, removal_path
from bleepstore_metadata_raft.replication.log_role import log_folder
from bleepstore_metadata_raft.startup import damaged_database
from bleepstore_metadata_raft.startup.damaged_database import DatabaseRepair, open_or_set_aside
from bleepstore_metadata_raft.startup.metadata_copy import remove_copies

pytestmark = pytest.mark.anyio
IN_USE = {"metadata.db", "metadata.db-wal"}
SET_ASIDE = {"metadata.db-damaged", "metadata.db-damaged-wal"}


def create(folder, names):
    for name in names:
        (folder / name).touch()


def names_in(folder):
    return {path.name for path in folder.iterdir()}


@pytest.fixture
def database(tmp_path):
    create(tmp_path, IN_USE)
    return tmp_path / "metadata.db"


@pytest.mark.parametrize(
    ("is_damaged", "is_member", "expected"),
    [(True, True, SET_ASIDE), (True, False, IN_USE), (False, True, IN_USE)],
)
async def test_only_a_damaged_database_of_a_member_is_set_aside(
    database, monkeypatch, is_damaged, is_member, expected
):
    monkeypatch.setattr(damaged_database, "is_damaged", AsyncMock(return_value=is_damaged))
    open_writer = AsyncMock(side_effect=MetadataFailed("cannot be opened"))
    with pytest.raises(MetadataFailed):
        await open_or_set_aside(database, open_writer, Namespace(is_member=is_member))
    assert names_in(database.parent) == expected


@pytest.mark.parametrize(("is_serving", "expected"), [(False, IN_USE | SET_ASIDE), (True, IN_USE)])
async def test_damaged_database_is_kept_until_the_node_is_in_service(database, is_serving, expected):
    create(database.parent, SET_ASIDE)
    writer = Mock()
    writer.service.is_serving.return_value = is_serving
    await DatabaseRepair(writer, database, AsyncMock())._repair()
    assert names_in(database.parent) == expected


def test_start_removes_only_incomplete_copies(database):
    kept = {*IN_USE, *SET_ASIDE, "metadata.db-replaced", "metadata.db-copy", "other.db-copy-1"}
    create(database.parent, {*kept, "metadata.db-copy-1"})
    remove_copies(database)
    assert names_in(database.parent) == kept


def test_log_of_a_running_node_is_not_removed(database):
    log_folder(database).mkdir()
    server = directory_locks.take_store(database.with_name("metadata.db-server"))
    try:
        with pytest.raises(CommandFailed, match="in use by a server"), stopped_node(database):
            pass
    finally:
        directory_locks.release(server)
    assert log_folder(database).exists()


def test_log_of_a_stopped_node_is_removed_only_after_a_successful_change(database):
    log_folder(database).mkdir()
    with pytest.raises(CommandFailed, match="refused"), stopped_node(database):
        raise CommandFailed("refused")
    assert log_folder(database).exists()
    with stopped_node(database):
        pass
    assert not log_folder(database).exists()
    assert names_in(database.parent) >= IN_USE


@pytest.mark.parametrize("generation", [0, 1, 2])
async def test_start_removes_only_earlier_generations_of_the_log(tmp_path, monkeypatch, generation):
    stores = ["alone", "alone-1", "alone-2", "together"]
    for name in stores:
        (tmp_path / name).mkdir()
    monkeypatch.setattr(nats_server, "_program", Mock())
    monkeypatch.setattr(nats_server.NatsServer, "_launch", AsyncMock(side_effect=InterruptedError))
    server = nats_server.NatsServer(
        tmp_path, name="node", host="127.0.0.1", port=0, password="password", generation=generation
    )
    with pytest.raises(InterruptedError):
        await server.start()
    assert names_in(tmp_path) == {*stores[generation:], "server.conf"}


@pytest.mark.parametrize("mark", [removal_path, drain_path])
def test_changed_node_is_no_longer_marked_as_removed_or_drained(database, mark):
    mark(database).touch()
    with stopped_node(database):
        pass
    assert not mark(database).exists()
