"""The power of the disk with a target fails at many moments of two runs."""

import shutil

import pytest

from tests.faults.backups.saved_store import FILES
from tests.faults.durability.disk_log import DiskLog
from tests.faults.durability.power_cut import Chance, Disk, KeepNames, Luck
from tests.support.commands import run_command
from tests.support.encryption import content
from tests.support.forking import Warm

pytestmark = [pytest.mark.full, pytest.mark.system]


def test_each_backup_that_a_power_cut_leaves_is_complete(store, tmp_path):
    log = DiskLog(tmp_path, store.target)
    later = {"photos/later": content(100_000)}
    warm = Warm(log.environment)
    ends = []
    try:
        for is_second in (False, True):
            if is_second:
                store.put(later)
            done = run_command(
                "backup", store.data, f"{store.url}/backups", "--config", store.configure(), warm=warm
            )
            assert done.returncode == 0, done.stderr
            ends.append(len(log.entries()))
    finally:
        warm.close()
    disk = Disk()
    left = tmp_path / "left"
    checked = set()
    store.url = f"file://{left}/backups"
    for count, entry in enumerate(log.entries(), 1):
        disk.play([entry])
        for luck in (Luck(), KeepNames(), Chance(str(count))):
            disk.cut(left, luck)
            numbers = sorted(int(path.name) for path in left.glob("backups/points/0*"))
            assert len(numbers) >= sum(count >= end for end in ends)
            state = frozenset((path, path.stat().st_size) for path in left.glob("backups/*/**/[!.]*"))
            for number in numbers if state not in checked else ():
                assert store.objects(store.restore("--number", number)) == FILES | (
                    later if number == 2 else {}
                )
            checked.add(state)
            shutil.rmtree(left)
