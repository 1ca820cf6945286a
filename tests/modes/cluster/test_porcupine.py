"""Porcupine accepts good histories, rejects bad ones, and agrees with ``linearizability.py``."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.modes.cluster.example_histories import BAD, GOOD, histories, read, write
from tests.modes.cluster.linearizability import Operation, inexplicable, violations
from tests.modes.cluster.porcupine import Porcupine, running_porcupine
from tests.support.runs.chance import rounds

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def porcupine() -> Iterator[Porcupine]:
    with running_porcupine() as started:
        yield started


@pytest.mark.parametrize("history", GOOD)
def test_good_history_passes(porcupine: Porcupine, history: list[Operation]) -> None:
    assert porcupine.verdicts(history) == {"key": "passed"}


@pytest.mark.parametrize("history", [history for _, history in BAD])
def test_bad_history_fails_only_for_its_key(porcupine: Porcupine, history: list[Operation]) -> None:
    other = Operation("other", "write", "b", 2, 3)
    assert porcupine.verdicts([*history, other]) == {"key": "failed", "other": "passed"}


def test_unanswered_write_explains_a_refusal(porcupine: Porcupine) -> None:
    history = [write("unseen", 0), write("b", 1, 2, expected=None, refused=True)]
    assert porcupine.verdicts(history) == {"key": "passed"}


@pytest.mark.full
@settings(max_examples=rounds(60, 300), deadline=None)
@given(history=histories(longest=8), local=st.sets(st.integers(0, 7)))
def test_both_checkers_agree(porcupine: Porcupine, history: list[Operation], local: set[int]) -> None:
    assert porcupine.check(history) == ("failed" if inexplicable(history) else "passed")
    mixed = [
        replace(one, promise="local") if one.kind == "read" and number in local else one
        for number, one in enumerate(history)
    ]
    assert porcupine.verdicts(mixed) == {"key": "failed" if any(violations(mixed)) else "passed"}


def test_timeout_is_unknown() -> None:
    """Porcupine would try 2^60 subsets of the writes before it rejects the read."""
    history = [*(write(str(number), number) for number in range(60)), read("never written", 100, 101)]
    with running_porcupine(timeout=0.1) as impatient:
        assert impatient.verdicts(history) == {"key": "unknown"}
