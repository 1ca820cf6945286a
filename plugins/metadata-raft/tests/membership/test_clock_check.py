"""Detection of wrong clocks."""

import pytest
from bleepstore_metadata_raft.membership.clock_check import ClockCheck


def error(*differences: int, heard: int = 0, now: int = 3000) -> int:
    """The error of a node's clock, if others are ahead of it by these differences."""
    check = ClockCheck()
    for time in range(heard, now, 500):
        for number, difference in enumerate(differences):
            check.process_time(f"node-{number}", difference, time)
        check.error(time)
    return check.error(now)


@pytest.mark.parametrize(
    ("differences", "found"),
    [
        ((), 0),
        ((60_000,), 0),  # with two nodes it is unknown which one is right
        ((4000, 4000), 0),
        ((60_000, 0), 0),  # the other one is wrong
        ((60_000, 60_000), 60_000),
        ((-7000, -9000), -8000),
        ((60_000, 60_000, 0, 0), 0),
        ((60_000, 60_000, 60_000, 0), 60_000),
    ],
)
def test_clock_is_wrong_if_it_differs_from_most_others(differences: tuple[int, ...], found: int) -> None:
    assert error(*differences) == found


def test_delayed_messages_do_not_make_a_clock_wrong() -> None:
    assert error(-60_000, -60_000, heard=2000) == 0


def test_silent_nodes_do_not_count_for_clock_check() -> None:
    check = ClockCheck()
    for now in (0, 3000):
        check.process_time("one", 60_000, now)
        check.process_time("two", 60_000, now)
        check.error(now)
    assert check.error(4000) == 60_000
    assert check.error(9000) == 0


def test_wrong_clock_stays_wrong_if_one_of_two_other_nodes_stops() -> None:
    check = ClockCheck()
    for now in (0, 3000):
        check.process_time("one", 60_000, now)
        check.process_time("two", 60_000, now)
        check.update(now)
    assert check.fault

    for now in (6000, 9000, 12_000):
        check.process_time("one", 60_000, now)
        check.update(now)
        assert check.fault

    check.process_time("one", 0, 13_000)
    check.update(13_000)
    assert not check.fault
