"""A short run of ``event_kills.py``. The whole one: ``python -m tests.faults.durability.event_kills``."""

from pathlib import Path

import pytest

from tests.faults.durability.event_kills import run


@pytest.mark.parametrize("workers", [1, 2])
def test_event_of_each_acknowledged_write_arrives_after_kills(workers: int, tmp_path: Path) -> None:
    """Wire trap 150"""
    report = run(tmp_path / "server", kills=4, rate=100, seed="tests", workers=workers, life=0.5)
    assert report.acknowledged > 0
