"""Short histories of one key, for the tests of both checkers."""

from __future__ import annotations

from math import inf

import pytest
from hypothesis import strategies as st

from tests.modes.cluster.linearizability import ANYTHING, Operation


def write(value: str | None, start: float, end: float = inf, **more: object) -> Operation:
    return Operation("key", "write", value, start, end, **more)  # type: ignore[arg-type]


def read(value: str | None, start: float, end: float, **more: object) -> Operation:
    return Operation("key", "read", value, start, end, **more)  # type: ignore[arg-type]


BAD = [
    ("wrong bytes", [write("a", 0, 1), read("b", 2, 3)]),
    ("lost write", [write("a", 0, 1), write("b", 2, 3), read("a", 4, 5)]),
    ("lost write", [write("a", 0, 1), read(None, 2, 3)]),
    ("lost write", [write("a", 0, 1), write(None, 2, 3), read("a", 4, 5)]),
    ("stale read", [write("a", 0, 1), write("b", 2, 3), read("a", 4, 5), write("c", 6, 7)]),
    ("stale read", [write("a", 0, 1), write("b", 2, 3), read("a", 4, 5, promise="local")]),
    ("stale read", [write("a", 0, 9), read("a", 1, 2), read(None, 3, 4)]),
    ("condition", [write("a", 0, 5, expected=None), write("b", 1, 6, expected=None)]),
    ("condition", [write("a", 0, 1), write("b", 2, 5, expected="a"), write("c", 2, 5, expected="a")]),
    ("condition", [write("a", 0, 1), write("b", 2, 3, expected="a", refused=True)]),
]
"""Each with the kind of its violation."""
GOOD = [
    pytest.param([write("a", 0, 9), read(None, 1, 2), read("a", 3, 4)], id="write under way"),
    pytest.param([write("a", 0), read(None, 1, 2), read("a", 3, 4)], id="unknown, and it happened later"),
    pytest.param([write("a", 0), read(None, 1, 2), read(None, 3, 4)], id="unknown, and it never happened"),
    pytest.param(
        [write("a", 0, 9), read("a", 1, 2, promise="local"), read(None, 3, 4, promise="local")],
        id="two nodes hear of a write at different times",
    ),
    pytest.param(
        [write("a", 0, 9), read("a", 1, 2), read(None, 3, 4, promise="local")],
        id="a strong read knows of a write that was not answered",
    ),
    pytest.param(
        [write("a", 0, 1), write("b", 2, 3), read("a", 4, 5, promise="none")], id="node out of service"
    ),
    pytest.param(
        [write("a", 0, 5, expected=None), write("b", 1, 6, expected=None, refused=True)], id="one creates"
    ),
]


@st.composite
def histories(draw: st.DrawFn, longest: int = 5) -> list[Operation]:
    values = st.sampled_from([None, "a", "b"])
    operations = []
    for number in range(draw(st.integers(1, longest))):
        start = draw(st.integers(0, 8))
        length = draw(st.integers(1, 6))
        # Two times are never the same: what begins when another ends would be after it for the one, and not
        # for the other.
        times = start + number / 100, start + length + number / 100 + 0.5
        if draw(st.booleans()):
            operations.append(read(draw(values), *times))
        else:
            expected = draw(st.sampled_from([ANYTHING, None, "a"]))
            refused = expected != ANYTHING and draw(st.booleans())
            end = inf if not refused and draw(st.integers(0, 3)) == 0 else times[1]
            operations.append(write(draw(values), times[0], end, expected=expected, refused=refused))
    return operations
