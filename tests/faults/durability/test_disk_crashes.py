"""Kills and power cuts while disks are added and drained. ``make crash-disks`` runs many more."""

import pytest

from tests.faults.durability import broken_servers
from tests.faults.durability.disk_crashes import check_cuts, cuts, kill_rounds, record
from tests.faults.durability.disk_log import Kind
from tests.faults.durability.power_cut import Luck
from tests.faults.durability.recording import Cut
from tests.faults.durability.store_model import Violation
from tests.support.forking import shared_warm

pytestmark = [pytest.mark.system, pytest.mark.full]


def test_kills_during_adds_and_drains_lose_nothing(tmp_path):
    assert kill_rounds(tmp_path / "server", workers=2, rounds=4, seed="tests").acknowledged > 0


def test_power_cuts_during_adds_and_drains_lose_nothing(tmp_path):
    recording = record(tmp_path, workers=1, commands=3, seed="tests")
    assert any(entry.kind is Kind.UNLINK and "/blobs/" in entry.path for entry in recording.entries)
    assert any(entry.is_direct and entry.path.startswith("disk-") for entry in recording.entries)
    assert check_cuts(recording, shared_warm(), cuts(recording, 6, "tests")) == 6


@pytest.mark.parametrize("fault", ["MOVED_BYTES_UNSYNCED", "MOVED_NAMES_UNSYNCED"])
def test_power_cut_finds_a_move_without_sync(fault, tmp_path):
    recording = record(tmp_path, workers=1, commands=3, seed="tests", prelude=getattr(broken_servers, fault))
    with pytest.raises(Violation):
        check_cuts(recording, shared_warm(), [Cut(len(recording.entries), Luck())])
