"""A write that its client has given up never replaces a newer one. One that its client waits for succeeds."""

import asyncio
from dataclasses import dataclass
from typing import Any

import pytest
from bleepstore.metadata import MetadataBusy
from bleepstore.sqlite.command_queue import OVERTAKEN
from bleepstore.waiting_client import CLIENT, WaitingClient
from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.log_entry import Entry
from bleepstore_metadata_raft.membership import in_service
from bleepstore_metadata_raft.membership.roster import BASIS_LEVEL, Roster
from bleepstore_metadata_raft.replication import writer

from tests.support.cluster.memory_nodes import nodes
from tests.support.waiting import async_wait_for

__all__ = ["nodes"]

pytestmark = pytest.mark.anyio


@dataclass
class Request:
    """A connection. As after the pause of a machine, its end can go unnoticed until a byte is sent."""

    disconnected: bool = False
    has_left_silently: bool = False
    may_be_gone = half_closed = False

    async def check_client(self) -> None:
        pass

    async def send_first_byte(self) -> bool:
        self.disconnected |= self.has_left_silently
        return True


class Link:
    """Delays the entries of one node on their way to the log, as a paused NATS server does."""

    def __init__(self, log: Any, store: Any, monkeypatch: pytest.MonkeyPatch) -> None:
        self.held: list[bytes] = []
        self.is_open = False
        self._log = log
        propose = log.propose

        async def delay(name: str, entry: bytes) -> None:
            if self.is_open or not name.startswith(store.engine._writer._name):
                return await propose(name, entry)
            self.held.append(entry)
            raise LogUnavailable("no answer")

        monkeypatch.setattr(log, "propose", delay)

    def open(self) -> None:
        """Deliver only the commands, so that no heartbeat overtakes them."""
        for data in self.held:
            if Entry.decode(data).commands:
                self._log.append(data)
        self.is_open = True


@pytest.fixture(autouse=True)
def quick_heartbeats(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(in_service, "BEAT", 100)
    monkeypatch.setattr(in_service, "LEASE", 1000)
    monkeypatch.setattr(in_service, "LOST", 1000)


def write(store: Any, bucket: Any, request: Request, start: asyncio.Event | None = None) -> asyncio.Task[Any]:
    async def run() -> None:
        CLIENT.set(WaitingClient(request))
        if start is not None:
            await start.wait()
        await store.put(bucket, "k", etag="older")

    return asyncio.create_task(run())


@pytest.mark.parametrize("client", ["has left", "has left silently", "waits"])
async def test_command_that_reaches_the_log_late_is_applied_only_if_its_client_waits(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch, client: str
) -> None:
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    assert one.engine._writer.replica.level == BASIS_LEVEL
    link = Link(memory_log, one, monkeypatch)
    request = Request()
    older = write(one, bucket, request)
    await async_wait_for(lambda: any(Entry.decode(data).commands for data in link.held))
    await async_wait_for(lambda: one.engine._writer.service.is_out)
    request.disconnected = client == "has left"
    request.has_left_silently = client == "has left silently"
    await two.put(bucket, "k", etag="newer")

    link.open()
    (outcome,) = await asyncio.gather(older, return_exceptions=True)

    assert outcome is None if client == "waits" else "given up" in str(outcome)
    for store in (one, two):
        await store.engine.current()
        assert (await store.object(bucket, "k")).etag == ("older" if client == "waits" else "newer")


async def test_request_that_began_before_an_absence_asks_its_client(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node has caught up before the request submits its command, so the log cannot know its age."""
    one, two = await nodes("one"), await nodes("two")
    bucket = await one.make_bucket()
    stored = asyncio.Event()
    older = write(one, bucket, Request(has_left_silently=True), stored)
    link = Link(memory_log, one, monkeypatch)
    await async_wait_for(lambda: one.engine._writer.service.is_out)
    await two.put(bucket, "k", etag="newer")
    link.open()
    await async_wait_for(lambda: one.engine.has_lease)

    stored.set()
    with pytest.raises(MetadataBusy, match="given up"):
        await older
    assert (await two.object(bucket, "k")).etag == "newer"


async def test_command_is_not_sent_after_an_outage_in_which_its_client_left(
    nodes: Any, memory_log: Any
) -> None:
    """No heartbeats pass during an election, so the log cannot know the command's age."""
    one = await nodes("one")
    bucket = await one.make_bucket()
    await one.put(bucket, "k", etag="newer")
    memory_log.reachable = False
    request = Request()
    older = write(one, bucket, request)
    await async_wait_for(lambda: one.engine._writer.length)
    request.disconnected = True
    await asyncio.sleep(2 * OVERTAKEN)  # the age itself is the subject

    memory_log.reachable = True
    with pytest.raises(MetadataBusy, match="given up"):
        await older
    assert (await one.object(bucket, "k")).etag == "newer"


async def test_background_task_outlives_the_client_of_the_request_that_started_it(nodes: Any) -> None:
    one = await nodes("one")
    bucket = await one.make_bucket()
    client = WaitingClient(Request(disconnected=True))
    client.has_ended = True
    CLIENT.set(client)
    await one.put(bucket, "k", etag="access log")

    client.continue_in(asyncio.get_running_loop().create_future())
    with pytest.raises(MetadataBusy, match="given up"):
        await one.put(bucket, "k", etag="slow copy")
    assert (await one.object(bucket, "k")).etag == "access log"


def test_basis_is_outdated_by_three_heartbeats_of_another_node_or_by_leaving_service() -> None:
    roster = Roster()

    def note(index: int, kind: str, node: str, **more: Any) -> None:
        assert roster.apply(index, {"kind": kind, "node": node, "disk": node, **more}, level=BASIS_LEVEL)

    note(1, "in", "a", address="a:1")
    note(2, "in", "b", address="b:1")
    note(3, "beat", "b")
    note(4, "beat", "b")
    assert [roster.is_outdated("a", applied) for applied in (1, 2)] == [True, False]
    assert not roster.is_outdated("b", 1)

    note(5, "out", "a", of="a", seen=1)
    note(6, "in", "a", address="a:1")
    copy = Roster()
    copy.load(roster.dump())
    assert [copy.is_outdated("a", applied) for applied in (4, 5)] == [True, False]
    assert copy.is_outdated("removed", 6)


async def test_steady_writes_succeed_while_the_log_is_slow(
    nodes: Any, memory_log: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If a command always became outdated behind the entry under way, younger ones would starve it."""
    monkeypatch.setattr(in_service, "LEASE", 3000)
    monkeypatch.setattr(in_service, "LOST", 3000)
    monkeypatch.setattr(writer, "MAX_WAIT", 0.5)
    one = await nodes("one")
    bucket = await one.make_bucket()

    async def propose_slowly(name: str, entry: bytes) -> None:
        asyncio.get_running_loop().call_later(0.7, memory_log.append, entry)

    async def put(number: int) -> None:
        await asyncio.sleep(number * 0.25)
        async with asyncio.timeout(4):
            await one.put(bucket, f"k-{number}")

    monkeypatch.setattr(memory_log, "propose", propose_slowly)
    await asyncio.gather(*map(put, range(20)))
    assert (
        len((await one.engine.list_objects(bucket.id, prefix="", delimiter="", after="", limit=99)).entries)
        == 20
    )
