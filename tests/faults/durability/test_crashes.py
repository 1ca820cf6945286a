"""Rounds of kill -9: what was acknowledged is there and whole, and nothing is left over.

``make crash ROUNDS=500`` runs as many as one likes.
"""

from pathlib import Path

import pytest

from tests.faults.durability import broken_servers
from tests.faults.durability.crashes import run
from tests.faults.durability.store_model import Violation

pytestmark = pytest.mark.system


@pytest.mark.parametrize("workers", [1, 2])
def test_kills_lose_no_acknowledged_write_and_leave_no_partial_one(workers: int, tmp_path: Path) -> None:
    """Wire traps 33, 39, 40, 44"""
    assert run(tmp_path / "server", workers=workers, rounds=8, seed="tests").acknowledged > 0


@pytest.mark.full
@pytest.mark.parametrize("what", ["ROW_BEFORE_BYTES", "REPLY_BEFORE_COMMIT", "TAIL_UNWRITTEN"])
def test_rounds_find_a_server_that_promises_too_early(what: str, tmp_path: Path) -> None:
    with pytest.raises(Violation):
        run(tmp_path / "server", workers=1, rounds=40, seed="tests", prelude=getattr(broken_servers, what))
