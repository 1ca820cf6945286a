"""Reports go to all nodes, and receipts only to the node whose clients wait for an entry."""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any
from unittest.mock import Mock

import pytest
from bleepstore.metadata.codec import decode, encode
from bleepstore.turns import cancel_all
from bleepstore_metadata_raft.membership.clock_check import ClockCheck, clock, wall_clock
from bleepstore_metadata_raft.membership.in_service import Service
from bleepstore_metadata_raft.membership.roster import Roster
from bleepstore_metadata_raft.replication import node_messages
from bleepstore_metadata_raft.replication.node_messages import NodeMessages

from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio
NAMES = ("one", "two", "three")


class Node:
    """The messages of a node. It also stands in for the log that delivers them."""

    fault = ""

    def __init__(self, name: str, nodes: list["Node"]) -> None:
        self.inbox = f"inbox of {name}"
        self.sent: list[tuple[Any, ...]] = []
        """Its reports."""
        self._nodes = nodes
        roster = Roster()
        for member in NAMES:
            roster.apply(1, {"kind": "in", "node": member, "address": member, "disk": member})
        self.service = Service(name, name, roster, clock(), disk=name, run=f"run of {name}")
        self.check = Mock(has_passed=True, is_witness=True)
        self.answer_clients = Mock()
        self.messages = NodeMessages(self, self.service, ClockCheck(), self.check, self.answer_clients)

    def set_receiver(self, receive: Callable[[bytes], None]) -> None:
        self.receive = receive

    def expect(self, index: int) -> None:
        pass

    async def send(self, message: bytes) -> None:
        await asyncio.sleep(0)
        self.sent.append(decode(message))
        for node in self._nodes:
            node.receive(message)

    async def send_to(self, inbox: str, message: bytes) -> None:
        for node in self._nodes:
            if node.inbox == inbox:
                node.receive(message)

    async def apply(self, index: int, *runs: str) -> None:
        """Report entries of these runs, and let the messages arrive."""
        self.service.applied = index
        for run in runs:
            self.messages.report_to(run)
        for _ in range(5):
            await asyncio.sleep(0)

    def knows(self, node: str, index: int) -> bool:
        return self.service.has_all(index, [node], clock())


@pytest.fixture
async def nodes(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[list[Node]]:
    """Three nodes that have sent their first report, and send no regular ones."""
    monkeypatch.setattr(node_messages, "INTERVAL", 3600)
    nodes: list[Node] = []
    nodes += [Node(name, nodes) for name in NAMES]
    tasks = [asyncio.create_task(node.messages.send_regularly()) for node in nodes]
    await async_wait_for(lambda: all(node.sent for node in nodes))
    yield nodes
    await cancel_all(tasks)


async def test_only_proposers_get_a_receipt(nodes: list[Node]) -> None:
    one, two, three = nodes
    one.answer_clients.reset_mock()
    await two.apply(5, "run of one")
    one.answer_clients.assert_called_once()
    assert one.knows("two", 5)
    assert not one.knows("two", 6)
    assert not three.knows("two", 5)
    await two.apply(7, "run of one", "run of three")
    assert one.knows("two", 7)
    assert three.knows("two", 7)


@pytest.mark.parametrize(("count", "is_used"), [(5, False), (7, False), (11, True), (12, True)])
async def test_report_is_used_only_if_it_has_all_fields(nodes: list[Node], count: int, is_used: bool) -> None:
    one, two, _ = nodes
    fields = ("one", "one", 5, True, wall_clock(), "", True, None, False, "run", "", "of a later release")
    await one.send(encode(fields[:count]))
    assert two.knows("one", 5) == is_used


async def test_proposer_that_restarts_without_inbox_gets_a_report(nodes: list[Node]) -> None:
    one, two, _ = nodes
    await one.send(encode(("one", "one", 0, True, wall_clock(), "", True, None, False, "next run", "")))
    await two.apply(5, "next run")
    node, disk, applied, _, _, fault, has_passed, *_ = two.sent[-1]
    assert node == "two"
    assert disk == "two"
    assert applied == 5
    assert fault == ""
    assert has_passed is True


@pytest.mark.parametrize("condition", ["has_passed", "is_witness"])
async def test_entry_counts_only_after_the_check_of_the_log(nodes: list[Node], condition: str) -> None:
    one, two, _ = nodes
    setattr(two.check, condition, False)
    await two.apply(5, "run of one")
    assert not one.knows("two", 5)
    setattr(two.check, condition, True)
    two.messages.report_to_all()
    await async_wait_for(lambda: one.knows("two", 5))


async def test_receipt_of_another_disk_with_the_same_id_is_ignored(nodes: list[Node]) -> None:
    one, two, _ = nodes
    two.service.disk = "another"
    await two.apply(5, "run of one")
    assert not one.knows("two", 5)


async def test_receipts_do_not_postpone_reports(nodes: list[Node], monkeypatch: pytest.MonkeyPatch) -> None:
    two = nodes[1]
    monkeypatch.setattr(node_messages, "INTERVAL", 0.02)
    two.messages.report_to_all()
    async with asyncio.timeout(PATIENCE):
        while len(two.sent) < 4:
            await two.apply(5, "run of one")
