"""The kit for metadata engines on a cluster, and tests with several nodes that share a log."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import (
    MetadataBusy,
    MetadataEngine,
    MetadataFailed,
    MetadataFull,
    MetadataOutage,
    MetadataUnavailable,
)
from bleepstore.metadata import commands as c
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.sqlite import engine as sqlite_engine
from bleepstore.sqlite import schema
from bleepstore.sqlite.copying import copy_database
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import Unavailable
from bleepstore.terminal import CommandFailed
from bleepstore.testing.metadata import MetadataKit, Store
from bleepstore_metadata_raft import clock_check, follower, in_service, last_contact, level_agreement, writer
from bleepstore_metadata_raft import engine as engine_module
from bleepstore_metadata_raft.cli.leave import leave
from bleepstore_metadata_raft.clock_check import clock
from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.log import Generation
from bleepstore_metadata_raft.log_entry import store_task_command
from bleepstore_metadata_raft.log_problems import stop_problems
from bleepstore_metadata_raft.node_identity import identity_path, removal_path, renew
from bleepstore_metadata_raft.replica import Replica
from bleepstore_metadata_raft.settings import ClusterSettings

from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


LEVEL = schema.FEATURE_LEVEL


class Node(RaftEngine):
    """A node with a log in memory."""

    def __init__(self, folder: Path, log: Any, *, feature_level: int = LEVEL, **settings: Any) -> None:
        cluster = ClusterSettings(bind_addr=f"{folder.name}:1", **settings)
        super().__init__(folder / "metadata.db", cluster)
        self._log = log
        self.feature_level = feature_level


@pytest.mark.sample(3)
@pytest.mark.full(  # a node reads its database like the built-in engine, which runs them in CI
    "test_listing_equals_a_sorted_list",
    "test_search_finds_the_keys_that_contain_the_text",
    "test_search_returns_objects_in_each_order",
    "test_search_words_ignores_case_accents_and_order",
)
class TestNode(MetadataKit):
    @pytest.fixture
    def make_engine(
        self, tmp_path: Path, memory_log: Any, monkeypatch: pytest.MonkeyPatch
    ) -> Callable[[], MetadataEngine]:
        monkeypatch.setattr(in_service, "BEAT", 50)  # each agreement on a feature level takes two heartbeats
        return lambda: Node(tmp_path, memory_log)


@pytest.fixture
async def nodes(tmp_path: Path, memory_log: Any) -> AsyncIterator[Callable[..., Any]]:
    started: dict[str, Store] = {}

    async def start(name: str, **settings: Any) -> Store:
        store = started[name] = Store(lambda: Node(tmp_path / name, memory_log, **settings))
        store._ids = len(started) << 32
        await store.open()
        return store

    yield start
    for store in started.values():
        await store.close()


async def test_nodes_have_one_store_id_and_one_state(nodes: Any) -> None:
    one, two = await nodes("one"), await nodes("two")
    assert one.engine.store_id == two.engine.store_id
    bucket = await one.make_bucket()
    await one.put(bucket, "k", data=b"bytes")
    await two.engine.current()
    found = await two.object(bucket, "k", data=True)
    assert found.data == b"bytes"
    measures = {one.name: one.value for one in await two.engine.measures()}
    assert (measures["members"], measures["members_in_service"]) == (2, 2)
    assert [*two.engine.nodes.values()] == [True, True]
    await two.delete(bucket, "k")
    await one.engine.current()
    assert await one.find(bucket, "k") is None


async def test_node_that_joins_later_has_all_earlier_writes(nodes: Any) -> None:
    one = await nodes("one")
    bucket = await one.make_bucket()
    await one.put(bucket, "k")
    two = await nodes("two")
    assert two.engine.fresh  # its directory of objects may be empty
    assert await two.object(bucket, "k") == await one.object(bucket, "k")


@pytest.mark.parametrize("lost", [[True], [False], [True, True, False], [False, True, False, False]])
async def test_entry_with_failed_proposal_is_applied_once(
    nodes: Any, memory_log: Any, lost: list[bool]
) -> None:
    """If the commit were applied twice, the object's own blob would become garbage."""
    store = await nodes("one")
    bucket = await store.make_bucket()
    memory_log.lost = lost
    await asyncio.gather(*(store.put(bucket, f"k-{number}") for number in range(300)))
    await store.engine.current()
    assert await store.garbage() == []
    listing = await store.engine.list_objects(bucket.id, prefix="", delimiter="", after="", limit=1000)
    assert len(listing.entries) == 300


async def test_commands_share_an_entry_while_another_entry_is_under_way(nodes: Any, memory_log: Any) -> None:
    store = await nodes("one")
    bucket = await store.make_bucket()
    memory_log.reachable = False
    writes = []
    for number in range(2 + writer.NEXT_ENTRY_COMMANDS):
        writes.append(asyncio.create_task(store.put(bucket, f"k-{number}")))
        await async_wait_for(lambda: store.engine._writer.length == len(writes))
    # One command waits.
    assert [len(jobs) for jobs in store.engine._writer._under_way] == [1, writer.NEXT_ENTRY_COMMANDS]
    memory_log.reachable = True
    await asyncio.gather(*writes)


async def test_clients_answered_together_share_the_next_entry(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer, "RETURN_DELAY", PATIENCE)
    store = await nodes("one")
    bucket = await store.make_bucket()
    commands = store.engine._writer
    await asyncio.gather(*(store.put(bucket, f"k-{number}") for number in range(4)))
    returning, writes = commands._expected_commands, []
    while len(writes) < returning - 1:
        writes.append(asyncio.create_task(store.put(bucket, f"k-{len(writes)}")))
        await async_wait_for(lambda: commands.length == len(writes))
    assert not commands._under_way
    await asyncio.gather(*writes, store.put(bucket, "k"))
    monkeypatch.setattr(writer, "RETURN_DELAY", 0)
    await asyncio.gather(*(store.put(bucket, f"k-{number}") for number in range(4)))
    await store.put(bucket, "k")  # the client does not wait for the others


async def test_write_error_names_node_with_full_disk(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(sqlite_engine, "COMMAND_TIMEOUT", 0.1)
    monkeypatch.setattr(in_service, "SILENCE", 4000)
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    memory_log.reachable, memory_log.fault = False, "no space left on device"
    await async_wait_for(lambda: "no space" in two.engine._writer.standstill)
    with pytest.raises(MetadataOutage, match="no space left on device"):
        await two.put(bucket, "k")
    await async_wait_for(lambda: two.engine._writer.refusal)
    with pytest.raises(MetadataFull, match=r"log cannot be written on .*: no space left on device"):
        await two.put(bucket, "k")
    assert any("no space left on device" in record.message for record in caplog.records)
    memory_log.reachable, memory_log.fault = True, ""
    await async_wait_for(lambda: two.engine._writer.refusal is None)
    await two.put(bucket, "k")


async def test_without_a_majority_writes_are_refused_until_there_is_one(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(sqlite_engine, "COMMAND_TIMEOUT", 0.1)
    monkeypatch.setattr(in_service, "LOST", 300)
    monkeypatch.setattr(in_service, "SILENCE", 4000)
    store = await nodes("one")
    bucket = await store.make_bucket()
    await store.put(bucket, "k", etag="before")
    memory_log.reachable = False
    with pytest.raises(MetadataOutage, match="no majority"):
        await store.put(bucket, "k", etag="given up")
    await async_wait_for(lambda: store.engine._writer.refusal)
    with pytest.raises(MetadataBusy, match="no majority"):
        await store.put(bucket, "k")
    with pytest.raises(MetadataBusy, match="no majority"):
        await store.engine.current()
    assert (await store.object(bucket, "k")).etag == "before"
    memory_log.reachable = True
    await async_wait_for(lambda: store.engine._writer.refusal is None)
    # The write that was given up must not be applied after newer ones.
    assert (await store.object(bucket, "k")).etag == "before"
    await store.put(bucket, "k", etag="after")
    assert [record.levelname for record in caplog.records if "writes are" in record.message] == [
        "ERROR",
        "WARNING",
    ]


async def test_node_without_log_and_other_nodes_is_not_ready_and_never_answers_404(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, two = await nodes("one"), await nodes("two", cut_off="answer")
    assert not one.engine.is_cut_off
    await one.engine.check()
    memory_log.reachable = False
    monkeypatch.setattr(last_contact, "SILENCE", 1000)
    await async_wait_for(lambda: one.engine.is_cut_off)
    with pytest.raises(MetadataUnavailable, match="no contact"):
        await one.engine.check()
    assert not two.engine.is_cut_off
    await two.engine.check()
    memory_log.reachable = True
    await async_wait_for(lambda: not one.engine.is_cut_off)
    monkeypatch.setattr(last_contact, "clock", lambda: clock() + 60_000)  # as after a SIGSTOP
    assert one.engine.is_cut_off


async def test_node_has_no_lease_after_a_standstill_or_out_of_service(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine = (await nodes("one")).engine
    await async_wait_for(lambda: engine.has_lease)
    with monkeypatch.context() as patch:
        patch.setattr(engine_module, "clock", lambda: clock() + in_service.LEASE)
        assert not engine.has_lease
    engine.log_writer.service.leave()
    await async_wait_for(lambda: engine.log_writer.service.is_out)
    assert not engine.has_lease


async def test_only_node_of_a_cluster_is_never_cut_off(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    one = await nodes("one")
    monkeypatch.setattr(last_contact, "clock", lambda: clock() + 60_000)
    assert not one.engine.is_cut_off


async def test_entry_that_cannot_be_applied_stops_the_node(
    nodes: Any, memory_log: Any, caplog: pytest.LogCaptureFixture
) -> None:
    store = await nodes("one")
    bucket = await store.make_bucket()
    memory_log.append(b"of a newer version")
    await async_wait_for(lambda: store.engine._writer.has_failed)
    with pytest.raises(MetadataBusy, match="cannot follow the cluster's log"):
        await store.put(bucket, "k")
    assert f"entry {len(memory_log.entries)} of the log" in caplog.text
    assert await store.engine.bucket("bucket") == bucket


def records(store: Store) -> int:
    """The number of garbage records."""
    (count,) = store.engine._writing.execute("SELECT count(*) FROM garbage").fetchone()
    return count


async def test_garbage_record_is_deleted_after_all_nodes_deleted_their_copies(nodes: Any) -> None:
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    for number in range(5):
        await one.put(bucket, "k", blob=f"blob-{number}")
    await async_wait_for(lambda: two.engine._roster.reading(besides="") >= one.engine._horizon.seq)
    dropped = [f"blob-{number}" for number in range(4)]
    for store, other in ((one, two), (two, one)):
        assert await store.garbage() == dropped
        for blob in reversed(dropped):
            command = c.ForgetGarbage(**store.stamp(), blobs=(blob,))
            await store.engine.forget_garbage(command, everywhere=False)
        assert await store.garbage() == []
        if other is two:
            assert await other.garbage() == dropped
            assert records(store) == 4
    await async_wait_for(lambda: records(one) == records(two) == 0)


async def test_garbage_that_another_node_reads_is_kept(nodes: Any) -> None:
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    await one.put(bucket, "k", blob="old")
    with two.engine.reading():
        await one.put(bucket, "k", blob="new")
        beats = two.engine._roster.members[two.engine.membership.me.id].beats[0]
        await async_wait_for(lambda: two.engine._roster.members[two.engine.membership.me.id].beats[0] > beats)
        assert await one.garbage() == []
    await async_wait_for(lambda: one.engine._roster.reading(besides="") >= one.engine._horizon.seq)
    assert await one.garbage() == ["old"]


async def test_one_node_runs_tasks_of_the_whole_store(nodes: Any) -> None:
    stores = [await nodes("one"), await nodes("two")]
    await async_wait_for(lambda: [store.engine.runs_store_tasks for store in stores].count(True) == 1)
    first, other = sorted(stores, key=lambda store: not store.engine.runs_store_tasks)
    await first.close()
    await async_wait_for(lambda: other.engine.runs_store_tasks)


async def test_store_task_command_is_refused_after_another_node_was_chosen(nodes: Any) -> None:
    stores = [await nodes("one"), await nodes("two")]
    chosen, other = sorted(stores, key=lambda store: not store.engine.runs_store_tasks)
    bucket = await other.make_bucket()
    with chosen.engine.for_store_tasks():
        await chosen.put(bucket, "k", etag="of the chosen one")
    with other.engine.for_store_tasks(), pytest.raises(MetadataBusy, match="another node"):
        await other.put(bucket, "k")
    earlier = store_task_command(
        chosen.engine._roster.choice - 1, c.KeepAccount(**chosen.stamp(), account="late")
    )
    with pytest.raises(MetadataBusy, match="another node"):
        await chosen.engine.apply(earlier)
    assert await other.engine.first_account() == ""
    assert (await other.object(bucket, "k")).etag == "of the chosen one"


async def test_member_starts_if_other_nodes_do_not_answer(nodes: Any, memory_log: Any) -> None:
    store = await nodes("one")
    bucket = await store.make_bucket()
    await store.close()
    memory_log.reachable = False
    async with asyncio.timeout(PATIENCE):
        await store.open()
    assert await store.engine.bucket("bucket") == bucket
    memory_log.reachable = True


async def test_starting_member_catches_up_before_it_answers(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer, "START_TIMEOUT", 0.6)
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    await two.close()
    await one.put(bucket, "k")
    follow, later = memory_log.follow, asyncio.Event()
    send, connected = memory_log.send, asyncio.Event()

    async def send_later(message: bytes) -> None:
        if connected.is_set():
            await send(message)

    async def follow_later(after: int) -> Any:
        await later.wait()
        async for entries in follow(after):
            yield entries

    monkeypatch.setattr(memory_log, "follow", follow_later)
    monkeypatch.setattr(memory_log, "send", send_later)
    asyncio.get_running_loop().call_later(1, connected.set)
    asyncio.get_running_loop().call_later(2, later.set)
    await two.open()
    assert await two.find(bucket, "k") is not None


async def test_member_that_returns_with_new_address_is_reachable(nodes: Any) -> None:
    one, two = await nodes("one"), await nodes("two")
    # The node was killed and restarted before the log has taken it out of service.
    two.engine._writer.service.address = "moved:1"
    await async_wait_for(lambda: "moved:1" in {member.address for member in one.engine.membership.members})


async def test_new_disk_with_the_id_of_a_member_elsewhere_is_refused(nodes: Any) -> None:
    await nodes("one", node_id="same")
    with pytest.raises(MetadataFailed, match="cluster remove same"):
        await nodes("two", node_id="same")


async def test_garbage_records_do_not_wait_for_removed_node(nodes: Any) -> None:
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    await one.put(bucket, "k", blob="old")
    await one.delete(bucket, "k")
    name = two.engine.membership.me.id
    one.engine._writer.remove(name)
    await one.engine.current()
    assert name in one.engine._roster.members  # it is in service
    await two.close()
    await async_wait_for(lambda: one.engine._roster.reading(besides="") >= one.engine._horizon.seq)
    command = c.ForgetGarbage(**one.stamp(), blobs=("old",))
    await one.engine.forget_garbage(command, everywhere=False)
    assert records(one) == 1
    await one.engine.remove_member(name)
    await async_wait_for(lambda: records(one) == 0)


async def test_removed_node_does_not_return_automatically(
    nodes: Any, memory_log: Any, tmp_path: Path
) -> None:
    one, two = await nodes("one"), await nodes("two")
    name = two.engine.membership.me.id
    await two.close()
    await one.engine.remove_member(name)
    for _ in range(2):
        with pytest.raises(MetadataFailed, match="it was removed from the cluster"):
            await two.open()
    database = tmp_path / "two" / "metadata.db"
    renew(identity_path(database))
    removal_path(database).unlink()
    await two.open()
    assert two.engine.membership.me.id == name
    assert len(one.engine.membership.members) == 2


async def test_removed_node_learns_its_removal_from_a_database_copy(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, two = await nodes("one"), await nodes("two")
    await two.close()
    await one.engine.remove_member(two.engine.membership.me.id)
    await memory_log.truncate(len(memory_log.entries))
    Copying(monkeypatch, lambda: one)
    with pytest.raises(MetadataFailed, match="it was removed from the cluster"):
        await two.open()


class Copying:
    """Lets nodes copy databases from each other without HTTP."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, source: Callable[[], Store]) -> None:
        self.count = 0

        async def fetch(engine: Node, *, wait: bool) -> Path:
            target = engine._beside("copy-fetched")
            await async_wait_for(lambda: source().engine._writer.service.is_serving(clock()))
            with target.open("wb") as file:
                async for piece in source().engine.copy():
                    file.write(piece)
            self.count += 1
            return target

        monkeypatch.setattr(Node, "_fetch", fetch)


async def test_node_that_lacks_truncated_entries_copies_database_of_another_node(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, away = await nodes("one"), await nodes("away")
    bucket = await one.make_bucket()
    await one.put(bucket, "k", data=b"old")
    name = away.engine.membership.me.id
    await away.close()
    for _ in range(2):
        await one.put(bucket, "k", data=b"new")
    await memory_log.truncate(len(memory_log.entries))
    copying = Copying(monkeypatch, lambda: one)
    await away.open()
    new = await nodes("new")
    assert copying.count == 2
    assert away.engine.membership.me.id == name
    assert new.engine.membership.me.id not in (name, one.engine.membership.me.id)
    for store in (away, new):
        await store.engine.current()
        assert (await store.object(bucket, "k", data=True)).data == b"new"
        await store.put(bucket, f"of {store.engine.membership.me.id}")
    assert (await one.engine.list_objects(bucket.id, prefix="of", delimiter="", after="", limit=9)).entries


async def test_new_node_copies_database_instead_of_applying_long_log(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(follower, "COPY_THRESHOLD", 5)
    memory_log.batch = 2
    one = await nodes("one")
    bucket = await one.make_bucket()
    for number in range(10):
        await one.put(bucket, f"{number}")
    copying = Copying(monkeypatch, lambda: one)
    new = await nodes("new")
    assert copying.count == 1
    await new.engine.current()
    assert await new.object(bucket, "9")


async def test_new_node_asks_again_for_a_copy_after_an_election(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(follower, "COPY_THRESHOLD", 5)
    monkeypatch.setattr(follower, "COPY_INTERVAL", 0)
    memory_log.batch = 2
    one = await nodes("one")
    bucket = await one.make_bucket()
    for number in range(10):
        await one.put(bucket, f"{number}")
    copying, refused = Copying(monkeypatch, lambda: one), []
    fetch = Node._fetch

    async def refuse_first(engine: Node, *, wait: bool) -> Path:
        if not refused:
            refused.append(engine)
            raise Unavailable("no node is in service")
        return await fetch(engine, wait=wait)

    monkeypatch.setattr(Node, "_fetch", refuse_first)
    new = await nodes("new")
    assert (len(refused), copying.count) == (1, 1)
    assert await new.object(bucket, "9")


async def test_new_node_applies_long_log_if_no_node_provides_a_copy(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(follower, "COPY_THRESHOLD", 5)
    memory_log.batch = 2
    one = await nodes("one")
    bucket = await one.make_bucket()
    for number in range(10):
        await one.put(bucket, f"{number}")
    await one.close()
    new = await nodes("new")
    assert await new.object(bucket, "9")


async def test_store_of_one_server_becomes_a_cluster(
    nodes: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    server = Store(lambda: SqliteEngine(tmp_path / "one" / "metadata.db"))
    await server.open()
    bucket = await server.make_bucket()
    await server.put(bucket, "k", data=b"bytes")
    store_id = server.engine.store_id
    await server.close()
    one = await nodes("one")
    Copying(monkeypatch, lambda: one)
    two = await nodes("two")
    assert one.engine.store_id == two.engine.store_id == store_id
    assert (await two.object(bucket, "k", data=True)).data == b"bytes"


@pytest.mark.full
async def test_data_of_last_node_works_for_single_server_and_new_cluster(
    nodes: Any, memory_log: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, lost = await nodes("one"), await nodes("lost")
    bucket = await lost.make_bucket()
    await lost.put(bucket, "k", data=b"bytes")
    await one.engine.current()
    database = tmp_path / "one" / "metadata.db"
    with pytest.raises(CommandFailed, match="stop it first"):
        leave(database)
    for store in one, lost:
        await store.close()
    leave(database)
    server = Store(lambda: SqliteEngine(database))
    server._ids = 1 << 40
    await server.open()
    assert (await server.object(bucket, "k", data=True)).data == b"bytes"
    await server.put(bucket, "k", data=b"newer", blob="newer")
    await server.close()
    new_log = type(memory_log)()
    first = Store(lambda: Node(tmp_path / "one", new_log))
    await first.open()
    Copying(monkeypatch, lambda: first)
    second = Store(lambda: Node(tmp_path / "second", new_log))
    await second.open()
    for store in first, second:
        assert (await store.object(bucket, "k", data=True)).data == b"newer"
        assert len(store.engine.membership.members) == 2
    await second.close()
    await first.close()


async def test_log_is_truncated_up_to_entries_that_nodes_in_service_need(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(engine_module, "SYNC_INTERVAL", 0.1)
    monkeypatch.setattr(engine_module, "POLL_INTERVAL", 0.05)
    one, two = await nodes("one", log_bytes=2000), await nodes("two", log_bytes=2000)
    bucket = await one.make_bucket()
    for number in range(20):
        await one.put(bucket, f"k-{number}", data=bytes(500))
    await async_wait_for(lambda: memory_log.first > 10)
    lowest = min(store.engine._writer.replica.index for store in (one, two))
    assert memory_log.first <= lowest + 1
    kept = sum(map(len, memory_log.entries[memory_log.first - 1 :]))
    assert kept > 1000


@pytest.mark.full
async def test_node_with_different_metadata_stops_and_reports_it(
    nodes: Any, caplog: pytest.LogCaptureFixture
) -> None:
    one, two, odd = await nodes("one"), await nodes("two"), await nodes("odd")
    odd.engine._writer.replica._chain = b"as if an entry had been another one"
    bucket = await one.make_bucket()
    await async_wait_for(lambda: odd.engine._writer.has_failed)
    assert "differs from that of most other nodes" in caplog.text
    with pytest.raises(MetadataBusy, match="differs from that of most other nodes"):
        await odd.put(bucket, "k")
    with pytest.raises(MetadataUnavailable, match="differs from that of most other nodes"):
        await odd.engine.check()
    await async_wait_for(lambda: odd.engine.strong)
    with pytest.raises(MetadataBusy, match="differs from that of most other nodes"):
        await odd.engine.current()
    await two.put(bucket, "k")
    await two.engine.check()
    await odd.close()
    with pytest.raises(MetadataFailed, match="copies the metadata of another node"):
        await odd.open()


async def test_node_ahead_of_the_log_stops_until_a_new_log_begins(nodes: Any, memory_log: Any) -> None:
    store = await nodes("one")
    bucket = await store.make_bucket()
    kept = len(memory_log.entries)
    await store.put(bucket, "k", data=b"acknowledged")
    await store.close()
    del memory_log.entries[kept:]
    await store.open()
    engine = store.engine
    await async_wait_for(lambda: engine.recovery.reason)
    assert len(memory_log.entries) == kept
    with pytest.raises(MetadataUnavailable, match="bleepstore cluster restart-log"):
        await engine.check()
    with pytest.raises(MetadataBusy, match="has lost entries"):
        await store.put(bucket, "k")
    position = engine.recovery.position()
    await engine.recovery.begin(Generation(number=1, first=position["applied"] + 1, seq=position["seq"]))
    await async_wait_for(lambda: engine._writer.service.is_serving(clock()))
    await store.put(bucket, "later")
    assert (await store.object(bucket, "k", data=True)).data == b"acknowledged"


async def test_two_nodes_with_different_metadata_both_stop(nodes: Any) -> None:
    one, two = await nodes("one"), await nodes("two")
    two.engine._writer.replica._chain = b"as if an entry had been another one"
    for store in one, two:
        await async_wait_for(lambda engine=store.engine: engine.recovery.reason)
        (problem,) = stop_problems(store.engine._writer, store.engine.recovery)
        assert (problem.kind, "cluster restart-log" in problem.remedy) == ("metadata-diverged", True)
        with pytest.raises(MetadataBusy, match="no majority of them has the same"):
            await store.make_bucket()


async def test_node_with_more_writes_than_a_new_log_keeps_its_database(
    nodes: Any, memory_log: Any, tmp_path: Path
) -> None:
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    await one.close()
    await two.put(bucket, "k")
    memory_log.reachable, copy = False, tmp_path / "copy.db"
    copy_database(tmp_path / "one" / "metadata.db", copy)
    with closing(schema.open_writer(copy, durable=False, new_store_id=str)) as connection:
        source = Replica(connection, lambda *_: None, name="", run="")
        source.begin_generation(Generation(number=1, first=source.index + 1, seq=source.seq))
    writer = two.engine._writer
    async with writer.follower.paused():
        await writer.follower.replace_database(copy)
    (problem,) = stop_problems(writer, two.engine.recovery)
    assert (problem.kind, "move metadata.db*" in problem.remedy) == ("metadata-diverged", True)
    assert await two.find(bucket, "k") is not None


async def test_node_with_wrong_clock_refuses_writes_until_it_is_correct(
    nodes: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(clock_check, "MINIMUM_DURATION", 100)
    stores = [await nodes("one"), await nodes("two"), await nodes("three")]
    chosen, other, _ = sorted(stores, key=lambda store: not store.engine.runs_store_tasks)
    bucket = await chosen.make_bucket()
    difference = 60_000
    clocks = chosen.engine._writer.clocks
    process_time = clocks.process_time
    clocks.process_time = lambda node, ahead, now: process_time(node, ahead - difference, now)
    await async_wait_for(lambda: chosen.engine._writer.service.is_out)
    with pytest.raises(MetadataBusy, match="1 min ahead of the clocks of most other nodes"):
        await chosen.put(bucket, "k")
    await other.put(bucket, "k")
    assert not chosen.engine.runs_store_tasks
    difference = 0
    await async_wait_for(lambda: not chosen.engine._writer.service.is_out)
    await chosen.put(bucket, "k")
    assert [record.levelname for record in caplog.records if "the clock of this node" in record.message] == [
        "ERROR",
        "WARNING",
    ]


@pytest.mark.full
async def test_new_command_is_refused_until_every_node_supports_it(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This happens in a rolling upgrade. KeepAccount stands for a command of the newer release."""
    monkeypatch.setattr(c.KeepAccount, "level", LEVEL + 1)
    monkeypatch.setattr(level_agreement, "TIMEOUT", 2500)
    one, two = await nodes("one"), await nodes("two")
    monkeypatch.setattr(schema, "FEATURE_LEVEL", LEVEL + 1)

    async def new_command(store: Store) -> str:
        return await store.engine.apply(c.KeepAccount(**store.stamp(), account="account"))

    await one.close()
    one = await nodes("one", feature_level=LEVEL + 1)
    with pytest.raises(MetadataBusy, match="not every node"):
        await new_command(one)
    await one.make_bucket()
    await two.close()
    two = await nodes("two", feature_level=LEVEL + 1)
    assert await new_command(two) == await new_command(one) == "account"
    with pytest.raises(MetadataFailed, match=f"feature level {LEVEL + 1}, and this release has {LEVEL}"):
        await nodes("old")


async def test_notifications_are_refused_until_every_node_knows_their_events(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Until then, all nodes store the events that the older release knows."""
    monkeypatch.setattr(level_agreement, "TIMEOUT", 2500)
    new, old = await nodes("new"), await nodes("old", feature_level=c.EVENT_LEVEL - 1)
    bucket = await new.make_bucket()
    await new.put(bucket, "k")
    await new.apply(c.FollowEvents, sinks=("sink",))
    document = {"bucket": bucket.id, "name": "notification", "body": b"x"}
    change = {"bucket": bucket.id, "key": "k", "version": None, "name": "tags"}
    with pytest.raises(MetadataBusy, match="not every node"):
        await new.apply(c.PutBucketDocument, **document)
    await new.apply(c.PutObjectDocument, **change, body=b"a=1")
    await old.close()
    await nodes("old")
    await new.apply(c.PutBucketDocument, **document)
    await new.apply(c.PutObjectDocument, **change, body=b"a=2", origin="who ip id")
    await new.put(bucket, "k", origin="who ip id")
    events = await new.engine.events("sink", 10)
    assert [(event.name, event.origin.request_id) for event in events] == [
        ("s3:ObjectTagging:Put", "id"),
        ("s3:ObjectCreated:Put", "id"),
    ]


@pytest.mark.full
async def test_version_is_restored_on_all_nodes_once_every_node_knows_the_command(
    nodes: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(level_agreement, "TIMEOUT", 2500)
    new, old = await nodes("new"), await nodes("old", feature_level=c.RESTORE_LEVEL - 1)
    bucket = await new.make_bucket(documents={VERSIONING: b"Enabled"})
    first = await new.put(bucket, "k", data=b"first")
    time = new.now
    await new.put(bucket, "k", data=b"second")
    (change,) = (await new.engine.changed_keys(bucket.id, time, prefix="", after="")).keys
    restoring = {"bucket": bucket.id, "key": "k", "seq": change.seq, "latest": change.latest}
    with pytest.raises(MetadataBusy, match="not every node"):
        await new.apply(c.RestoreVersion, **restoring)
    await old.close()
    old = await nodes("old")
    restored = await old.apply(c.RestoreVersion, **restoring)
    assert (restored.etag, restored.seq > change.latest) == (first.etag, True)
    for store in (new, old):
        await store.engine.current()
        assert (await store.object(bucket, "k", data=True)).data == b"first"
        assert (await store.engine.changed_keys(bucket.id, time, prefix="", after="")).keys == []


async def test_node_can_return_to_older_release_until_a_command_needs_the_newer_one(
    nodes: Any, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(c.KeepAccount, "level", LEVEL + 1)
    one, two = [await nodes(name, feature_level=LEVEL + 1) for name in ("one", "two")]
    number = two.engine._writer.replica.index
    await async_wait_for(lambda: two.engine._writer.replica.index > number + 4)  # beats of both
    assert one.engine._writer.replica.level == schema.FIRST_LEVEL
    await two.close()
    two = await nodes("two")
    assert "feature level" not in caplog.text
    bucket = await two.make_bucket()
    await one.put(bucket, "k")
