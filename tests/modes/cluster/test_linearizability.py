"""The judge is judged: planted faults of each kind, and every short history by trying all orders."""

from __future__ import annotations

from itertools import permutations
from math import inf

import pytest
from hypothesis import given

from tests.modes.cluster.example_histories import BAD, GOOD, histories, read, write
from tests.modes.cluster.linearizability import ANYTHING, Operation, inexplicable, violations


def kinds(*history: Operation) -> list[str]:
    return [one.kind for one in violations(history)]


@pytest.mark.parametrize(("expected", "history"), BAD)
def test_violation_is_found_and_named(expected: str, history: list[Operation]) -> None:
    assert kinds(*history) == [expected]


@pytest.mark.parametrize("history", GOOD)
def test_history_that_keeps_the_promises_passes(history: list[Operation]) -> None:
    assert kinds(*history) == []


def test_other_keys_do_not_matter() -> None:
    other = Operation("other", "write", "b", 2, 3)
    assert kinds(write("a", 0, 1), other, read("a", 4, 5)) == []


def has_an_order(operations: list[Operation]) -> bool:
    """Try all orders, with and without each operation that nobody answered."""
    for order in permutations(operations):
        if any(later.end < earlier.start for n, earlier in enumerate(order) for later in order[n + 1 :]):
            continue
        states: set[str | None] = {None}
        for one in order:
            after: set[str | None] = set(states) if one.end == inf else set()
            for value in states:
                if one.kind == "read" and one.value == value:
                    after.add(value)
                elif one.kind == "write" and one.expected in (ANYTHING, value) and not one.refused:
                    after.add(one.value)
                elif one.kind == "write" and one.refused and one.expected != value:
                    after.add(value)
            states = after
        if states:
            return True
    return False


@given(histories())
def test_judgement_equals_that_of_trying_all_orders(history: list[Operation]) -> None:
    assert (inexplicable(history) is None) == has_an_order(history)
