"""Judges what clients saw of a store: could one store, that does one thing after the other, have answered so?

Every write has a value of its own, so a read says which write it saw. The keys are judged one by one, by
"just-in-time" linearization (G. Lowe, Testing for linearizability, 2017,
https://doi.org/10.1002/cpe.3928): the operations pass by in the order of time, with all states that the key
could have, and an operation that ends must have happened in some of them. What nobody answered may happen at
any later time, or never. No library in Python does this, and it is 40 lines.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import inf
from typing import Literal, NamedTuple, TypeAlias

Value: TypeAlias = str | None
"""What a key holds; ``None``: there is no object."""
ANYTHING = "*"
"""The precondition that every state meets."""
UNSEEN = "?"
"""Any value that nobody was answered."""
Promise: TypeAlias = Literal["strong", "local", "none"]


@dataclass(frozen=True, slots=True)
class Operation:
    """One request and its answer; times in seconds, by one clock."""

    key: str
    kind: Literal["read", "write"]
    value: Value
    """What was read, or written (a deletion writes ``None``)."""
    start: float
    end: float = inf
    """Infinite for a write of which nobody knows whether it happened."""
    expected: Value = ANYTHING
    """The precondition of a write: what the key has to hold."""
    refused: bool = False
    """The precondition was not met."""
    promise: Promise = "strong"
    """What a read must see: all earlier writes and what other reads saw, all earlier writes, or nothing."""
    client: str = ""
    """Who asked, and which node."""

    def __str__(self) -> str:
        times = f"{self.start:9.3f} {'unknown' if self.end == inf else f'{self.end:7.3f}'}"
        condition = "" if self.expected == ANYTHING else f" if {self.expected}"
        promise = f" ({self.promise})" if self.kind == "read" else ""
        return (
            f"{times} {self.client} {self.kind}{promise} {self.value}{condition}{' REFUSED' * self.refused}"
        )


@dataclass(frozen=True)
class Violation:
    """An operation that should not have been answered as it was."""

    kind: Literal["wrong bytes", "condition", "lost write", "stale read"]
    operation: Operation
    history: Sequence[Operation]
    """All operations on that key."""

    def __str__(self) -> str:
        near = sorted(self.history, key=lambda one: one.start)
        lines = [f"{'>' if one is self.operation else ' '} {one}" for one in near]
        return "\n".join([f"{self.kind}: {self.operation.key}", *lines])


class State(NamedTuple):
    """One that a key can be in."""

    value: Value
    happened: frozenset[int] = frozenset()
    """Operations under way that have happened."""
    guessed: frozenset[int] = frozenset()
    """Operations that nobody answered, and that must have happened."""


def violations(history: Iterable[Operation]) -> Iterator[Violation]:
    """What is wrong with a history: the first fault of each key, and all stale reads of single nodes."""
    keys = defaultdict(list)
    for operation in history:
        keys[operation.key].append(operation)
    for operations in keys.values():
        yield from _violations(operations)


def _violations(operations: Sequence[Operation]) -> Iterator[Violation]:
    writes = [one for one in operations if one.kind == "write"]
    reads = [one for one in operations if one.kind == "read"]
    written = {None, *(one.value for one in writes)}
    for read in reads:
        if read.value not in written:
            yield Violation("wrong bytes", read, operations)
            return
    reads = [one for one in reads if one.promise != "none"]
    if inexplicable([*writes, *reads]) is None:
        return
    # Only now is it worth finding out which promise was broken. Reads after the last write come first: what
    # they miss is lost.
    if fault := inexplicable(writes):
        yield Violation("condition", fault, operations)
        return
    last = max((one.start if one.end == inf else one.end for one in writes), default=-inf)
    strong = [one for one in reads if one.promise == "strong"]
    for kind, chosen in (("lost write", [one for one in strong if one.start > last]), ("stale read", strong)):
        if fault := inexplicable([*writes, *chosen]):
            yield Violation(kind, fault, operations)  # type: ignore[arg-type]
            return
    # A node may know of a write that is under way before another does, so these need not agree, nor miss what
    # only a strong read has seen. Those of one node do agree, as a rule.
    nodes = defaultdict(list)
    for read in reads:
        if read.promise == "local":
            nodes[read.client.rpartition("@")[2]].append(read)
    for local in nodes.values():
        for read in _inexplicable_alone(writes, local):
            yield Violation("stale read", read, operations)


def _inexplicable_alone(writes: Sequence[Operation], reads: Sequence[Operation]) -> Iterator[Operation]:
    """Each read that contradicts the writes, whatever the other reads are."""
    if inexplicable([*writes, *reads]) is None:
        return
    if len(reads) == 1:
        yield reads[0]
        return
    middle = len(reads) // 2
    yield from _inexplicable_alone(writes, reads[:middle])
    yield from _inexplicable_alone(writes, reads[middle:])


def inexplicable(operations: Sequence[Operation]) -> Operation | None:
    """The first answer that no order of these operations on one key explains, if there is one."""
    events = [(one.start, False, number) for number, one in enumerate(operations)]
    events += [(one.end, True, number) for number, one in enumerate(operations) if one.end < inf]
    under_way: set[int] = set()
    unanswered = _Unanswered(operations)
    states = {State(None)}
    for _, has_ended, number in sorted(events):
        if not has_ended:
            if not unanswered.begin(number):
                under_way.add(number)
            continue
        explained: set[State] = set()
        seen: dict[tuple[Value, frozenset[int]], list[frozenset[int]]] = defaultdict(list)
        todo = deque(sorted(states, key=lambda state: len(state.guessed)))
        while todo:
            state = todo.popleft()
            # A state that needs more of what nobody answered can become nothing that this one cannot.
            simpler = seen[state.value, state.happened]
            if any(guessed <= state.guessed for guessed in simpler):
                continue
            simpler.append(state.guessed)
            if number in state.happened:
                explained.add(State(state.value, state.happened - {number}, state.guessed))
                continue
            for other in under_way - state.happened:
                if _is_possible(operations[other], state.value):
                    value = _after(operations[other], state.value)
                    todo.append(State(value, state.happened | {other}, state.guessed))
            for value, other in unanswered.choices(state):
                todo.append(State(value, state.happened, state.guessed | {other}))
        if not explained:
            return operations[number]
        states = explained
        under_way.remove(number)
    return None


class _Unanswered:
    """Writes that may happen at any time after their start, once or never.

    Of those that lead to the same value only one has to be tried: one with a precondition rather than one
    without, which can stand in for it later, and of these the oldest. All values that no answer speaks of
    count as the same. So the judge's work does not double with each of them.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        known = {one.value for one in operations if one.end < inf} | {one.expected for one in operations}
        self._values = {
            number: one.value if one.value in known else UNSEEN
            for number, one in enumerate(operations)
            if one.end == inf
        }
        self._begun: dict[tuple[Value, Value], list[int]] = defaultdict(list)
        """The operations by value and precondition, the oldest first."""

    def begin(self, number: int) -> bool:
        """Take note that an operation begins; whether it is one of them."""
        if number in self._values:
            self._begun[self._values[number], self._operations[number].expected].append(number)
        return number in self._values

    def choices(self, state: State) -> Iterator[tuple[Value, int]]:
        """Values that can come next, and by which write."""
        for value in {value for value, _ in self._begun} - {state.value}:
            found = (*self._begun.get((value, state.value), ()), *self._begun.get((value, ANYTHING), ()))
            other = next((number for number in found if number not in state.guessed), None)
            if other is not None:
                yield value, other


def _is_possible(operation: Operation, value: Value) -> bool:
    if operation.kind == "read":
        return operation.value == value
    return operation.expected == ANYTHING or (operation.expected == value) != operation.refused


def _after(operation: Operation, value: Value) -> Value:
    return value if operation.kind == "read" or operation.refused else operation.value
