"""The rule "in service" against one-way links, pauses, restarts, late entries and elections.

A read at a node that believes itself in service must see every write that was answered before, whichever node
answered it. The log is a list here, and messages arrive late, or never.
"""

import contextlib
import random
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest
from bleepstore_metadata_raft.membership import in_service
from bleepstore_metadata_raft.membership.in_service import Service
from bleepstore_metadata_raft.membership.node_identity import IdTaken, Removed
from bleepstore_metadata_raft.membership.roster import Roster

from tests.support.runs.chance import rounds

STEP = 20
"""Milliseconds."""


@dataclass
class Node:
    service: Service
    applied: int = 0
    run: int = 0
    """Number of restarts."""
    is_stopping: bool = False
    waiting: list[tuple[int, frozenset[str], int]] = field(default_factory=list)
    """Unanswered writes: index, nodes in service, and time of the proposal."""
    cut_from_log: dict[str, int] = field(default_factory=lambda: {"to": 0, "from": 0})
    """End of the interruption, by direction."""
    paused: int = 0
    written: list[tuple[int, int]] = field(default_factory=list)
    """Answered writes: the times of the proposal and of the answer."""


class Cluster:
    """A model of nodes that share a log, with random failures."""

    loss = 0.0005
    """The chance that a proposal on its way is lost in one step."""

    def __init__(self, seed: int, size: int) -> None:
        self.random = random.Random(seed)
        names = [f"node-{number}" for number in range(size)]
        self.nodes = {name: Node(Service(name, f"{name}:1", Roster(), 0)) for name in names}
        self.log: list[dict[str, Any]] = []
        self.proposed: list[tuple[int, dict[str, Any]]] = []
        self.messages: list[tuple[int, str, str, int]] = []
        self.deaf: dict[tuple[str, str], int] = {}
        self.election = 0
        self.answered = 0
        """Index of the newest answered write."""
        self.answers = self.reads = self.stale = self.longest = 0

    def run(self, milliseconds: int, begin: int = 10_000) -> None:
        for now in range(begin, begin + milliseconds, STEP):
            self.break_something(now)
            self.deliver(now)
            awake = [node for node in self.nodes.values() if node.paused <= now]
            for node in awake:
                self.turn(node, now)
            for node in awake:
                if node.service.is_serving(now):
                    self.reads += 1
                    self.stale += node.applied < self.answered

    def break_something(self, now: int) -> None:
        chance = self.random.random
        names = list(self.nodes)
        node = self.nodes[self.random.choice(names)]
        if chance() < 0.008:
            node.cut_from_log[self.random.choice(("to", "from"))] = now + self.random.choice(
                (300, 1500, 6000)
            )
        if chance() < 0.006:
            self.deaf[self.random.choice(names), self.random.choice(names)] = now + self.random.choice(
                (500, 9000)
            )
        if chance() < 0.002:
            node.paused = now + self.random.choice((200, 1500, 5000))
        if chance() < 0.002:
            self.restart(node, now, lost=self.random.choice((0, 0, 5, 50)))
        if chance() < 0.001:
            self.copy(self.nodes[self.random.choice(names)], node, now)
        if chance() < 0.001:
            node.service.leave()
            node.is_stopping = True
        if chance() < 0.0005:
            self.election = now + self.random.choice((4000, 8000))

    def restart(self, node: Node, now: int, lost: int) -> None:
        """Restart from the database. After a power cut it lacks the last entries."""
        node.applied = max(node.applied - lost, 0)
        node.run += 1
        node.is_stopping = False
        node.waiting.clear()
        roster = Roster()
        for index, entry in enumerate(self.log[: node.applied], 1):
            if "note" in entry:
                roster.apply(index, entry["note"])
        node.service = Service(node.service.me, node.service.address, roster, now)
        node.service.applied = node.applied

    def copy(self, source: Node, node: Node, now: int) -> None:
        """Copy the state of a node in service, as if the log had been truncated."""
        if source.applied > node.applied and source.service.is_serving(now):
            node.applied = source.applied
            node.waiting.clear()
            node.service.roster.load(source.service.roster.dump())
            node.service.database_replaced(node.applied, now)

    def propose(self, node: Node, now: int, **entry: Any) -> None:
        entry |= {"writer": node.service.me, "run": node.run}
        self.proposed.append((now + self.random.randrange(5, 60), entry))

    def deliver(self, now: int) -> None:
        late = []
        for due, entry in self.proposed:
            if due <= now and self.election <= now and self.nodes[entry["writer"]].cut_from_log["to"] <= now:
                self.log.append(entry)
            elif self.random.random() > self.loss:
                late.append((due, entry))
        self.proposed = late
        under_way = self.messages
        self.messages = []
        for message in under_way:
            due, sender, receiver, applied = message
            if due <= now and self.nodes[receiver].paused <= now:
                self.nodes[receiver].service.process_message(sender, applied, now)
            else:
                self.messages.append(message)

    def turn(self, node: Node, now: int) -> None:
        name = node.service.me
        if node.cut_from_log["from"] <= now:
            self.apply(node, self.log[node.applied : node.applied + self.batch_size()], now)
        if (note := node.service.next_note(now)) is not None:
            self.propose(node, now, note=note)
        if node.is_stopping and node.service.is_out:
            self.restart(node, now, lost=0)
        for other in self.nodes:
            if other != name and self.deaf.get((name, other), 0) <= now and self.random.random() < 0.5:
                self.messages.append((now + self.random.randrange(1, 40), name, other, node.applied))
        for write in list(node.waiting):
            index, nodes, since = write
            if node.service.has_all(index, nodes, now):
                node.waiting.remove(write)
                self.answered = max(self.answered, index)
                self.answers += 1
                node.written.append((since, now))
                self.longest = max(self.longest, now - since)
        if self.random.random() < 0.1 and node.service.accepts_writes(now):
            self.propose(node, now, since=now)

    def batch_size(self) -> int:
        return self.random.randrange(1, 6)

    def apply(self, node: Node, entries: list[dict[str, Any]], now: int) -> None:
        """As on a real node, the roster has the whole batch before the first note is processed."""
        service = node.service
        results = []
        for index, entry in enumerate(entries, node.applied + 1):
            valid = "note" in entry and service.roster.apply(index, entry["note"])
            results.append((index, entry, valid, service.roster.serving))
        for index, entry, valid, serving in results:
            node.applied = service.applied = index
            mine = entry["writer"] == service.me and entry["run"] == node.run
            if "note" in entry:
                service.process_note(index, entry["note"], now, mine=mine, valid=valid, serving=serving)
            elif mine:
                node.waiting.append((index, serving, entry["since"]))


def results(size: int, seeds: int = 12) -> Iterator[Cluster]:
    for seed in range(seeds):
        cluster = Cluster(seed, size)
        cluster.run(60_000)
        yield cluster


@pytest.mark.parametrize("size", [2, 3, 5])
def test_reads_in_service_see_every_answered_write(size: int) -> None:
    clusters = list(results(size, seeds=rounds(2, 12)))
    assert sum(cluster.stale for cluster in clusters) == 0
    assert all(cluster.reads > 1000 for cluster in clusters)
    assert all(cluster.answers > 100 for cluster in clusters)


def test_failed_node_delays_writes_only_for_seconds() -> None:
    cluster = Cluster(0, 3)
    cluster.break_something = lambda now: None  # type: ignore[method-assign]
    cluster.run(5000)
    assert all(node.service.is_serving(15_000) for node in cluster.nodes.values())
    cluster.nodes["node-1"].paused = 1 << 40
    cluster.run(20_000, begin=15_000)
    assert 2000 < cluster.longest < 4200
    assert cluster.nodes["node-0"].service.roster.serving == {"node-0", "node-2"}
    cluster.nodes["node-1"].paused = 0
    cluster.run(5000, begin=35_000)
    assert all(node.service.is_serving(40_000) for node in cluster.nodes.values())
    assert len({repr(node.service.roster.dump()) for node in cluster.nodes.values()}) == 1
    assert cluster.stale == 0


def test_node_stays_in_service_if_log_answers_it_late_after_an_election() -> None:
    cluster = Cluster(0, 3)
    cluster.break_something = lambda now: None  # type: ignore[method-assign]
    cluster.run(5000)
    cluster.election = 21_000
    cluster.nodes["node-1"].paused = 1 << 40
    cluster.nodes["node-2"].cut_from_log["to"] = cluster.election + 2000
    cluster.run(12_000, begin=15_000)
    removed = [entry["note"]["of"] for entry in cluster.log if entry.get("note", {}).get("kind") == "out"]
    assert removed == ["node-1"]
    assert cluster.longest < 8500
    assert cluster.stale == 0


class Stalls(Cluster):
    """Nodes in service that fail only when a test says so."""

    loss = 0.0

    def __init__(self, size: int) -> None:
        super().__init__(0, size)
        self.now = 10_000
        self.wait(2000)

    def break_something(self, now: int) -> None:
        pass

    def batch_size(self) -> int:
        return 1000

    def wait(self, milliseconds: int) -> None:
        self.run(milliseconds, self.now)
        self.now += milliseconds

    def stall(self, numbers: Iterable[int], milliseconds: int = 5000) -> None:
        for number in numbers:
            self[number].paused = self.now + milliseconds
        self.wait(milliseconds)

    def __getitem__(self, number: int) -> Node:
        return self.nodes[f"node-{number}"]

    @property
    def serving(self) -> list[int]:
        return [number for number in range(len(self.nodes)) if self[number].service.is_serving(self.now)]

    def have_written(self, since: int) -> list[bool]:
        """For each node, whether it has answered a write that began after that time."""
        return [any(began >= since for began, _ in node.written) for node in self.nodes.values()]


@pytest.fixture
def long_probation(monkeypatch: pytest.MonkeyPatch) -> None:
    """The first stall has the effect of many."""
    monkeypatch.setattr(in_service, "PROBATION", (in_service.PROBATION[1],) * 2)


@pytest.mark.parametrize(("size", "stalled"), [(2, 1), (3, 1), (3, 2), (3, 3), (5, 2), (5, 4)])
def test_each_node_writes_within_5_seconds_after_any_number_of_stalls(size: int, stalled: int) -> None:
    cluster = Stalls(size)
    for _ in range(7):
        cluster.stall(range(stalled))
        resumed = cluster.now
        cluster.wait(5000)
        assert all(cluster.have_written(since=resumed))
        assert 2 * len(cluster.serving) >= size
    assert cluster.stale == 0


@pytest.mark.parametrize("awake", [500, 3000, 12_000])
@pytest.mark.parametrize("size", [2, 3])
def test_flapping_node_stops_delaying_the_writes_of_others(size: int, awake: int) -> None:
    cluster = Stalls(size)
    for _ in range(5):
        cluster.stall([0])
        cluster.wait(awake)
    cluster[1].written.clear()
    for _ in range(8):
        cluster.stall([0])
        cluster.wait(awake)
    assert max(answered - began for began, answered in cluster[1].written) < 500
    assert cluster.stale == 0


@pytest.mark.usefixtures("long_probation")
def test_node_returns_when_it_has_kept_up_for_its_probation() -> None:
    cluster = Stalls(3)
    cluster.stall([0])
    cluster.wait(28_000)
    assert cluster.serving == [1, 2]
    cluster.wait(4000)
    assert cluster.serving == [0, 1, 2]


@pytest.mark.usefixtures("long_probation")
@pytest.mark.parametrize("size", [2, 3, 5])
def test_probation_ends_if_the_nodes_in_service_fail(size: int) -> None:
    cluster = Stalls(size)
    cluster.stall([0])
    cluster.wait(2000)
    failed = cluster.now
    cluster.stall(range(1, size), 12_000)
    assert cluster[0].service.roster.serving == {"node-0"}
    assert cluster.have_written(since=failed)[0]
    assert cluster.stale == 0


@pytest.mark.usefixtures("long_probation")
def test_nodes_that_stalled_together_all_return_at_once() -> None:
    cluster = Stalls(3)
    cluster[0].paused = cluster.now + 8000
    cluster.stall([1], 6000)
    cluster.wait(3000)
    assert cluster.serving == [0, 1, 2]


@pytest.mark.usefixtures("long_probation")
@pytest.mark.parametrize("reason", ["stall", "missing entry", "wrong clock"])
def test_node_out_of_service_refuses_writes_unless_it_keeps_up(reason: str) -> None:
    cluster = Stalls(3)
    cluster.stall([0])
    cluster.wait(2000)
    service = cluster[0].service
    now = cluster.now
    assert service.is_out
    assert service.accepts_writes(now)
    if reason == "stall":
        now += in_service.LEASE
    elif reason == "missing entry":
        service.next_note(now)
        service.process_message("node-1", service.applied + 100, now)
        now += in_service.BEHIND + 1
    else:
        service.must_stay_out = True
    assert not service.accepts_writes(now)


def test_model_detects_too_short_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    """This checks the test above: a node that was taken out may serve reads until its lease ends."""
    monkeypatch.setattr(in_service, "MARGIN", -2500)
    assert any(cluster.stale for cluster in results(3))


def comes(roster: Roster, index: int, node: str, address: str, disk: str) -> bool:
    return roster.apply(index, {"kind": "in", "node": node, "address": address, "disk": disk})


def test_second_disk_with_the_id_of_a_member_is_refused() -> None:
    roster = Roster()
    assert comes(roster, 1, "a", "a:1", "one")
    assert not comes(roster, 2, "a", "b:1", "two")
    assert not roster.apply(3, {"kind": "beat", "node": "a", "disk": "two"})
    assert roster.members["a"].disk == "one"
    assert roster.members["a"].beats == [1]
    roster.apply(4, {"kind": "out", "node": "a", "disk": "one", "of": "a", "seen": 1})
    assert roster.apply(5, {"kind": "remove", "node": "b", "of": "a"})
    assert comes(roster, 6, "a", "b:1", "two")
    assert roster.members["a"].disk == "two"


def test_member_with_new_address_stays_the_same_member() -> None:
    roster = Roster()
    for index, node in enumerate("ab", 1):
        comes(roster, index, node, f"{node}:1", node)
    assert comes(roster, 3, "a", "b:1", "a")  # a has got the old address of b
    assert roster.number == 2
    assert set(roster.members) == {"a", "b"}
    assert roster.members["a"].address == "b:1"


@pytest.mark.parametrize("has_joined_again", [False, True])
def test_removal_stops_only_the_identity_that_was_a_member(has_joined_again: bool) -> None:
    roster = Roster()
    service = Service("a", "a:1", roster, 0, disk="two" if has_joined_again else "one")
    notes: list[dict[str, Any]] = [
        {"kind": "in", "node": "a", "address": "a:1", "disk": "one", "at": 0, "applied": 0},
        {"kind": "out", "node": "a", "disk": "one", "of": "a", "seen": 1},
        {"kind": "remove", "node": "b", "of": "a"},
    ]
    with contextlib.suppress(Removed):
        for index, note in enumerate(notes, 1):
            service.process_note(index, note, 0, mine=False, valid=roster.apply(index, note))
    assert not roster.members
    assert service.is_removed != has_joined_again


def test_new_disk_at_the_address_of_a_member_replaces_it() -> None:
    roster = Roster()
    comes(roster, 1, "a", "a:1", "one")
    assert comes(roster, 2, "a", "a:1", "two")
    assert comes(roster, 3, "b", "a:1", "three")
    assert set(roster.members) == {"b"}


def beats(service: Service, run: str, *, mine: bool, count: int) -> None:
    """Apply beats of the node, from this process or from another one with a copy of its disk."""
    for _ in range(count):
        service.applied += 1
        note = {"kind": "beat", "node": "a", "disk": "one", "run": run, "at": 5000, "applied": 1}
        valid = service.roster.apply(service.applied, note)
        service.process_note(service.applied, note, 5000, mine=mine, valid=valid)


def test_node_is_apart_only_if_others_serve_well_after_its_lease_has_expired() -> None:
    roster = Roster()
    comes(roster, 1, "a", "a:1", "one")
    service = Service("a", "a:1", roster, 0, disk="one", run="first")
    beats(service, "first", mine=True, count=1)
    expiry = service.lease_end

    # An election has begun. The last heartbeat of another node was later, so its lease is still valid.
    now = expiry + in_service.BEAT
    service.process_message("b", 1, now, serving=True)
    assert not service.is_serving(now)
    assert not service.is_apart(now)

    # Now the other node must have renewed its lease.
    now = expiry + 3 * in_service.BEAT
    service.process_message("b", 1, now, serving=True)
    assert service.is_apart(now)


def test_copied_disk_that_starts_second_stops() -> None:
    services = []
    for run in "first", "second":
        roster = Roster()
        comes(roster, 1, "a", "a:1", "one")
        services.append(Service("a", "a:1", roster, 0, disk="one", run=run))
    first, second = services
    beats(first, "first", mine=True, count=5)
    beats(first, "second", mine=False, count=20)
    beats(second, "first", mine=False, count=5)
    beats(second, "second", mine=True, count=1)
    beats(second, "first", mine=False, count=2)  # a dead run may have proposed two beats before it died
    with pytest.raises(IdTaken, match="a copy of this node's disk"):
        beats(second, "first", mine=False, count=1)


@pytest.mark.parametrize(
    ("applied", "is_out", "now", "is_answered"),
    [
        (9, False, 0, True),
        (8, False, 60_000, False),
        (8, True, in_service.LEASE + in_service.MARGIN, False),
        (8, True, in_service.LEASE + in_service.MARGIN + 1, True),
    ],
)
def test_write_waits_for_each_node_that_may_serve_reads(
    applied: int, is_out: bool, now: int, is_answered: bool
) -> None:
    roster = Roster()
    for node in "abc":
        comes(roster, 1, node, f"{node}:1", node)
    service = Service("a", "a:1", roster, 0)
    if is_out:
        roster.apply(2, {"kind": "out", "node": "c", "disk": "c", "of": "c", "seen": 1})
    service.process_message("b", 9, now)
    service.process_message("c", applied, now)
    assert service.has_all(9, "abc", now) == is_answered
