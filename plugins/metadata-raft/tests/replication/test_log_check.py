"""The comparison of a node with the log, and the majority that must pass it."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from dataclasses import replace
from hashlib import sha256
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore_metadata_raft.log.log_contract import Generation, LogStatus
from bleepstore_metadata_raft.replication import log_check
from bleepstore_metadata_raft.replication.follower import Follower
from bleepstore_metadata_raft.replication.log_check import LogCheck

pytestmark = pytest.mark.anyio
ENTRIES = [b"first", b"second", b"third"]


class KeptLog:
    """A log that the nodes ``me``, ``b`` and ``c`` keep."""

    def __init__(self) -> None:
        self.entries = list(ENTRIES)
        self.state = LogStatus(1, 0, 0, "b", members=(), copies=3, keepers=("me", "b", "c"))
        self.connections = 1
        self.questions = 0

    async def status(self) -> LogStatus:
        self.questions += 1
        return replace(self.state, last=len(self.entries))

    async def entry(self, index: int) -> bytes:
        return self.entries[index - 1]


@pytest.fixture
def log() -> KeptLog:
    return KeptLog()


@pytest.fixture
async def check(log: Any, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[LogCheck]:
    """The check of a node that has applied :data:`ENTRIES`. Its clock stands still."""
    monkeypatch.setattr(log_check, "INTERVAL", 0)
    monkeypatch.setattr(log_check, "clock", lambda: 1000)
    last_entry = len(ENTRIES), sha256(ENTRIES[-1]).hexdigest()
    replica: Any = SimpleNamespace(name="me", last_entry=last_entry, generation=Generation())
    created = LogCheck(log, replica, lambda: None)
    running = asyncio.create_task(created.run())
    yield created
    running.cancel()
    await asyncio.wait((running,))


async def is_confirmed(check: LogCheck, log: KeptLog) -> bool:
    """Whether a proposal may begin after enough checks for any finding."""
    waiting = asyncio.create_task(check.confirmed())
    end = log.questions + log_check.SHORT_ANSWERS + 2
    async with asyncio.timeout(60):
        while not waiting.done() and log.questions < end:
            await asyncio.sleep(0)
    waiting.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await waiting
    return not waiting.cancelled()


async def test_log_is_confirmed_only_after_most_keepers_have_passed(check: LogCheck, log: KeptLog) -> None:
    check.process_message("b", 1, has_passed=False)
    check.process_message("keeps no log", 3, has_passed=True)
    assert not await is_confirmed(check, log)
    assert check.has_passed is True
    assert check.finding == ""
    check.process_message("b", 1, has_passed=True)
    assert await is_confirmed(check, log)


async def test_node_without_its_database_does_not_count(check: LogCheck, log: KeptLog) -> None:
    check.is_witness = False
    check.process_message("b", 3, has_passed=True)
    assert not await is_confirmed(check, log)
    check.process_message("c", 3, has_passed=True)
    assert await is_confirmed(check, log)


async def test_majority_waits_at_its_start_for_a_node_that_is_ahead(check: LogCheck, log: KeptLog) -> None:
    check.process_message("b", 3, has_passed=True)
    check.process_message("c", 9, has_passed=False)
    assert not await is_confirmed(check, log)


async def test_node_does_not_wait_for_a_node_that_is_ahead_if_others_serve(
    check: LogCheck, log: KeptLog
) -> None:
    check.process_message("b", 3, has_passed=True)
    check.process_message("c", 9, has_passed=False, serving=True)
    assert not await is_confirmed(check, log)
    check.process_message("b", 3, has_passed=True, serving=True)
    assert await is_confirmed(check, log)
    assert check.may_apply


async def test_result_expires_while_the_log_has_no_leader(
    check: LogCheck, log: KeptLog, monkeypatch: pytest.MonkeyPatch
) -> None:
    await check.passed()
    elected = log.state
    log.state = replace(log.state, leader="", keepers=())
    monkeypatch.setattr(log_check, "clock", lambda: 1000 + log_check.TRUST)
    assert not await is_confirmed(check, log)
    assert not check.may_apply
    log.state = elected
    await check.passed()


async def test_entries_that_were_read_before_the_check_are_read_again(check: LogCheck, log: Any) -> None:
    histories = [b"of the earlier leader", b"of the checked leader"]
    decoded = asyncio.Queue[bytes]()

    async def follow(after: int) -> AsyncIterator[list[tuple[int, bytes]]]:
        if len(histories) == 2:
            check.doubt()
        yield [(after + 1, histories.pop(0))]

    def decode(data: bytes) -> None:
        decoded.put_nowait(data)
        raise asyncio.CancelledError

    log.follow = follow
    replica = SimpleNamespace(joined=True, index=3)
    listener = SimpleNamespace(decode=decode)
    connection = SimpleNamespace(execute=lambda query: SimpleNamespace(fetchone=lambda: (0, "main", "")))
    follower = Follower(connection, log, replica, check, listener, fetch=None, free_disk_space=None)
    follower.start()
    assert await decoded.get() == b"of the checked leader"
    await follower.stop()


async def test_node_applies_nothing_between_a_loss_and_the_next_majority(
    check: LogCheck, log: KeptLog
) -> None:
    check.process_message("c", 9, has_passed=False)
    assert not await is_confirmed(check, log)
    applying = asyncio.create_task(check.passed())
    check.process_message("c", 3, has_passed=False)
    assert not await is_confirmed(check, log)
    assert not applying.done()
    check.process_message("c", 3, has_passed=True)
    await applying


async def test_result_from_before_the_loss_does_not_count(check: LogCheck, log: KeptLog) -> None:
    check.process_message("b", 9, has_passed=True)
    assert not await is_confirmed(check, log)


@pytest.mark.parametrize(
    ("entries", "finding"),
    [(ENTRIES[:2], "it ends with entry 2"), ([*ENTRIES[:2], b"other", b"more"], "its entry 3 is not")],
)
async def test_new_connection_finds_lost_entries_until_they_are_back(
    check: LogCheck, log: KeptLog, entries: list[bytes], finding: str
) -> None:
    check.process_message("b", 2, has_passed=True)
    assert await is_confirmed(check, log)
    log.entries = entries
    log.connections = 2
    assert not await is_confirmed(check, log)
    assert finding in check.finding
    assert not check.has_passed
    log.entries = ENTRIES
    assert await is_confirmed(check, log)
    assert not check.finding


async def test_log_is_checked_again_after_it_answered_no_proposal(
    check: LogCheck, log: KeptLog, monkeypatch: pytest.MonkeyPatch
) -> None:
    check.process_message("b", 3, has_passed=True)
    assert await is_confirmed(check, log)
    monkeypatch.setattr(log_check, "clock", lambda: 1000 + log_check.TRUST)
    assert not await is_confirmed(check, log)


async def test_short_log_of_a_leader_without_followers_is_no_finding(check: LogCheck, log: KeptLog) -> None:
    log.entries = ENTRIES[:1]
    log.state = replace(log.state, keepers=("b",))
    assert not await is_confirmed(check, log)
    assert not check.finding
