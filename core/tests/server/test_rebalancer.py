"""Which process closes connections, and how many."""

import os

import pytest
from bleepstore.server import rebalancer as module
from bleepstore.server.rebalancer import Rebalancer, loop_time

from tests.support.linux_only import needs_proc

ME = os.getpid()
OTHER = 1 << 30


class Clock:
    """Processor times and a clock that the tests control."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.used: dict[int, float] = {ME: 5.0, OTHER: 3.0}
        self.now = 100.0
        monkeypatch.setattr(module, "monotonic", lambda: self.now)
        self.rebalancer = Rebalancer(lambda: [OTHER], self.used.get)
        self.rebalancer.surplus(0)

    def look(self, mine: float, other: float, connections: int = 32) -> int:
        """The result after a second in which the processes used these shares of a processor."""
        self.now += 1
        self.used[ME] += mine
        self.used[OTHER] = self.used.get(OTHER, 0.0) + other
        return self.rebalancer.surplus(connections)


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    return Clock(monkeypatch)


def test_busy_process_moves_half_its_connections_to_an_idle_one(clock: Clock) -> None:
    assert clock.look(1.0, 0.0) == 0
    assert clock.look(1.0, 0.0) == 16


def test_number_of_moved_connections_depends_on_the_difference_in_load(clock: Clock) -> None:
    assert clock.look(1.0, 0.5) == 0
    assert clock.look(1.0, 0.5) == 8


def test_short_peak_moves_no_connection(clock: Clock) -> None:
    assert [clock.look(1.0, 0.0), clock.look(1.0, 1.0), clock.look(1.0, 0.0), clock.look(0.5, 0.0)] == [0] * 4


def test_process_with_idle_time_keeps_its_connections(clock: Clock) -> None:
    assert [clock.look(0.7, 0.0) for _ in range(5)] == [0] * 5


def test_no_connection_moves_between_equally_busy_processes(clock: Clock) -> None:
    assert [clock.look(1.0, 0.9) for _ in range(5)] == [0] * 5


def test_process_without_two_measurements_gets_no_connections(clock: Clock) -> None:
    del clock.used[OTHER]
    clock.now += 1
    clock.used[ME] += 1
    assert clock.rebalancer.surplus(32) == 0
    assert clock.look(1.0, 0.0) == 0
    assert clock.look(1.0, 0.0) == 0
    assert clock.look(1.0, 0.0) == 16


@needs_proc
def test_cpu_time_of_a_missing_process_is_unknown() -> None:
    assert loop_time(OTHER) is None
    assert (loop_time(ME) or 0) > 0
