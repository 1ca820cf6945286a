"""The log is kept for a node that makes progress, while its keepers have space."""

import asyncio
import shutil
from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore.sqlite.disk_reserve import nearly_full_below
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.log.log_contract import LogStatus
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.replication import log_holds
from bleepstore_metadata_raft.replication.log_hold_limit import POSTGRES_EXTRA_BYTES, HoldLimit
from bleepstore_metadata_raft.replication.log_holds import SILENCE, STALL, CopyProgress, Holds, NodeReport
from bleepstore_metadata_raft.startup import metadata_copy
from bleepstore_metadata_raft.startup.metadata_copy import COPY_TIMEOUT, fetch_copy

from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.anyio

LAST = 110


class View:
    """The view of node b. The nodes a, b and c keep the entries from 11 on, of which the last ten fit."""

    def __init__(self, folder):
        self.now = 0.0
        self.log = LogStatus(11, LAST, 10_000, "a", (), copies=3, keepers=("a", "b", "c"))
        self.membership = SimpleNamespace(me=Member("b", ""), others=[Member("a", ""), Member("c", "")])
        self.holds = Holds()
        self.limit = HoldLimit(self.holds, self, self, folder / "metadata.db", 1000)

    async def status(self):
        return self.log

    def hear_member(self, node, **values):
        report = NodeReport(applied=LAST, serving=True, is_nearly_full=False)
        self.holds.process_message(node, replace(report, **values))

    def hear_joiner(self, applied, node="new", **values):
        self.hear_member(node, applied=applied, serving=False, **values)

    async def durable(self):
        await self.limit.check()
        return self.limit.limit(LAST)

    def reported(self):
        return [problem.subject for problem in self.limit.problems()]


@pytest.fixture
def view(tmp_path, monkeypatch):
    view = View(tmp_path)
    monkeypatch.setattr(log_holds, "monotonic", lambda: view.now)
    view.hear_member("b")
    return view


async def test_hold_follows_a_node_until_it_is_in_service(view):
    for _ in range(3):
        view.now += STALL
        view.hear_joiner(0, copy_index=20)
        assert await view.durable() == 20
    for applied in (25, 60, 105):
        view.now += STALL
        view.hear_joiner(applied)
        assert await view.durable() == applied
    view.hear_member("new", applied=105)
    assert await view.durable() == LAST


@pytest.mark.parametrize(("applied", "durable"), [(9, 50), (10, 10), (70, 50)])
async def test_oldest_hold_counts_unless_its_next_entry_is_deleted(view, applied, durable):
    view.hear_joiner(50, "other")
    view.hear_joiner(applied)
    assert await view.durable() == durable


async def test_dead_node_loses_its_hold(view):
    view.hear_joiner(0, copy_index=20)
    view.now += SILENCE - 1
    assert await view.durable() == 20
    view.now += 2
    assert await view.durable() == LAST


async def test_node_that_sends_messages_and_applies_nothing_loses_its_hold(view):
    for view.now in range(0, 3 * int(STALL), 7):
        view.hear_joiner(20)
        assert await view.durable() == (20 if view.now < STALL else LAST)


@pytest.mark.parametrize(("node", "durable"), [("a", LAST), ("b", LAST), ("c", LAST), ("no-keeper", 20)])
async def test_any_nearly_full_keeper_ends_the_hold(view, node, durable):
    view.hear_joiner(20)
    view.hear_member(node, is_nearly_full=True)
    assert await view.durable() == durable
    view.log = replace(view.log, leader="", keepers=())  # an election changes nothing
    assert await view.durable() == durable


@pytest.mark.parametrize("missing", [0, 1])
async def test_own_disk_has_the_limit_of_disk_nearly_full(view, monkeypatch, missing):
    disk = SimpleNamespace(total=1 << 40, free=nearly_full_below(1 << 40) - missing)
    monkeypatch.setattr(shutil, "disk_usage", lambda path: disk)
    await view.limit.check()
    assert view.holds.is_nearly_full == bool(missing)


async def test_hold_within_log_bytes_is_not_given_up(view):
    view.hear_joiner(100)
    view.hear_member("c", is_nearly_full=True)
    assert await view.durable() == 100
    assert view.reported() == []


async def test_lost_hold_is_reported_until_the_node_is_in_service(view):
    view.hear_joiner(20)
    view.hear_member("c", is_nearly_full=True)
    await view.limit.check()
    view.hear_member("c")
    view.hear_joiner(20, copy_index=80)
    assert await view.durable() == 80
    assert view.reported() == ["new"]
    view.hear_member("new")
    await view.limit.check()
    assert view.reported() == []


@pytest.mark.parametrize(
    ("extra", "is_full", "durable"),
    [(POSTGRES_EXTRA_BYTES, False, 20), (POSTGRES_EXTRA_BYTES + 1, False, LAST), (9000, True, LAST)],
)
async def test_hold_in_postgres_ends_at_a_fixed_size_or_a_full_disk(view, extra, is_full, durable):
    view.log = replace(view.log, copies=0, keepers=(), size=1000 + extra)
    view.hear_joiner(20)
    view.hear_member("c", is_nearly_full=True, is_log_full=is_full)
    assert await view.durable() == durable


class Sender:
    """A client and its call, whose reply has the pieces of a generator."""

    def __init__(self, pieces):
        self._pieces = pieces

    async def ask(self, member, method, path):
        return {"applied": 20, "catching_up": False}

    async def call(self, member, method, path):
        return self

    async def answer(self):
        pass

    def __aiter__(self):
        return self._pieces

    def close(self):
        pass


@pytest.mark.parametrize("error", [Unavailable, asyncio.CancelledError])
async def test_copy_has_a_hold_only_while_it_makes_progress(view, tmp_path, monkeypatch, error):
    progress = CopyProgress()
    indexes = []

    def pause(seconds):
        view.now += seconds
        indexes.append(progress.index)

    async def pieces():
        for seconds in (COPY_TIMEOUT - 1, STALL - 1, STALL - 1, STALL + 1):
            pause(seconds)
            yield b"piece"

    async def check(path):
        pause(COPY_TIMEOUT - 1)
        raise error("the check has ended")

    monkeypatch.setattr(metadata_copy, "is_damaged", check)
    with pytest.raises(error):
        await fetch_copy(Sender(pieces()), ["a:1"], tmp_path / "metadata.db", wait=False, progress=progress)
    assert indexes == [20, 20, 20, None, 20]
    assert progress.index is None


async def test_copy_waits_for_a_slow_sender_until_it_stops_answering(tmp_path, monkeypatch):
    answers = 15  # they take longer than STALL

    async def ask(*_):
        nonlocal answers
        if not answers:
            raise Unavailable("no answer")
        answers -= 1
        return {"applied": 20, "catching_up": False}

    monkeypatch.setattr(metadata_copy, "STALL", 2.0)
    sender = Sender(None)
    sender.ask = ask
    sender.answer = asyncio.Event().wait
    with pytest.raises(Unavailable):
        await asyncio.wait_for(fetch_copy(sender, ["a:1"], tmp_path / "metadata.db", wait=False), PATIENCE)
    assert answers == 0
