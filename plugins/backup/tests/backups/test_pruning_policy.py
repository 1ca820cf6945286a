"""Whether a target is pruned, and up to which time."""

from dataclasses import replace

import pytest
from bleepstore._time_units import DAY
from bleepstore_backup.targets.upkeep.pruning_policy import (
    KeepAll,
    Prune,
    Reason,
    TargetState,
    decide_pruning,
    is_attempt,
)

HEALTHY = TargetState(number=7, point_times={6: 90 * DAY, 7: 100 * DAY}, local_time=500 * DAY)


@pytest.mark.parametrize(
    ("changes", "cutoff_day"),
    [
        pytest.param({}, 99, id="healthy"),
        pytest.param({"local_time": 0}, 99, id="local clock is behind"),
        pytest.param({"point_times": {6: 300 * DAY, 7: 100 * DAY}}, 99, id="older point has a later time"),
        # Expiry keeps the last complete point.
        pytest.param({"incomplete_points": {6, 7}}, 99, id="incomplete points"),
        pytest.param({"is_full": True}, 499, id="full"),
        pytest.param({"is_full": True, "incomplete_points": {6}}, 499, id="full with older incomplete point"),
    ],
)
def test_healthy_target_is_pruned_up_to_the_grace_period(changes, cutoff_day):
    decision = decide_pruning(replace(HEALTHY, **changes))
    assert decision == Prune(before=cutoff_day * DAY)
    assert is_attempt(decision)


@pytest.mark.parametrize("is_full", [False, True])
@pytest.mark.parametrize(
    ("changes", "reasons", "counts_as_attempt"),
    [
        pytest.param({"is_unchanged": True}, {Reason.UNCHANGED}, False, id="no new point"),
        pytest.param({"number": 6}, {Reason.OTHER_WRITER}, False, id="point is not the newest"),
        pytest.param({"number": 8}, {Reason.OTHER_WRITER}, False, id="point is not listed"),
        pytest.param({"number": 1, "point_times": {}}, {Reason.OTHER_WRITER}, False, id="no points"),
        pytest.param({"is_own": False}, {Reason.OTHER_WRITER}, False, id="point of another copy"),
        pytest.param({"broken_files": ["bases/a"]}, {Reason.BROKEN_FILE}, True, id="broken file"),
        pytest.param({"lost_points": [5]}, {Reason.LOST_POINT}, True, id="lost point"),
        pytest.param({"stray_files": ["points/a"]}, {Reason.STRAY_FILE}, True, id="stray file"),
        pytest.param({"spoilt_blobs": ["blobs/a"]}, {Reason.SPOILT_BLOB}, True, id="spoilt blob"),
        pytest.param(
            {"is_full": True, "incomplete_points": [7]},
            {Reason.INCOMPLETE_POINT},
            True,
            id="full with incomplete newest point",
        ),
        pytest.param(
            {"is_unchanged": True, "lost_points": [5]},
            {Reason.UNCHANGED, Reason.LOST_POINT},
            False,
            id="two reasons",
        ),
    ],
)
def test_each_reason_keeps_all_files(is_full, changes, reasons, counts_as_attempt):
    healthy = replace(HEALTHY, is_full=is_full)

    decision = decide_pruning(replace(healthy, **changes))

    assert decision == KeepAll(frozenset(reasons))
    assert is_attempt(decision) == counts_as_attempt
