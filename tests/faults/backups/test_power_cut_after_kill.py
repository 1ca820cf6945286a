"""A backup or a restore is killed, a second run finishes it, and then the power fails.

The second run keeps the files of the first, so it must also sync their names.
"""

import contextlib
import shutil
import signal

import pytest

from tests.faults.backups.saved_blobs import MORE
from tests.faults.backups.saved_store import FILES, SavedStore, files_in
from tests.faults.durability.disk_log import DiskLog, Kind
from tests.faults.durability.power_cut import Disk, KeepNames, Luck
from tests.support.commands import run_command
from tests.support.encryption import content
from tests.support.forking import Warm

pytestmark = [pytest.mark.ci, pytest.mark.system]

OBJECTS = FILES | MORE | {"photos/too-large-for-a-batch": content(1_100_000)}
BLOBS = len(OBJECTS) - 1
KILL = """
from bleepstore_backup import blobs
from bleepstore_backup.targets.saving import sending
from tests.faults.backups import killed_run
blobs.AT_ONCE = sending.AT_ONCE = 1  # the log would lack the last change of another thread
killed_run.arm([{step!r}])
"""
KILL_AFTER_NEW_FOLDER = """
import os, signal
from bleepstore_backup.targets import target_detection
target_detection.sync_folder = lambda _: os.kill(os.getpid(), signal.SIGKILL)
"""


class LoggedDisk:
    """A folder, and the log of what commands do to it."""

    def __init__(self, folder):
        self.root = folder / "disk"
        self.root.mkdir()
        self._left = folder / "left"
        self._log = DiskLog(folder, self.root)
        self.warm = Warm(self._log.environment)

    def kill_and_repeat(self, kill, *words):
        killed = run_command(*words, warm=self.warm, prelude=kill)
        assert killed.returncode == -signal.SIGKILL, killed.stdout + killed.stderr
        done = run_command(*words, warm=self.warm)
        assert done.returncode == 0, done.stdout + done.stderr

    def cut_power(self, last_file):
        """Cut it when a blob or ``last_file`` gets its name, and at the end. Returns the last state."""
        blobs = blobs_in(self.root)
        assert len(blobs) == BLOBS
        disk = Disk()
        named = set()
        for entry in self._log.entries():
            disk.play([entry])
            if entry.kind not in (Kind.RENAME, Kind.LINK):
                continue
            named.add(entry.other)
            if entry.other in blobs:
                is_complete = blobs_in(self._cut(disk, KeepNames())).items() <= blobs.items()
                assert is_complete, f"{entry.other} has its name before its bytes are durable"
            elif entry.other == last_file:
                assert blobs_in(self._cut(disk, Luck())).keys() == blobs.keys()
        assert named >= {*blobs, last_file}
        return self._cut(disk, Luck())

    def _cut(self, disk, luck):
        shutil.rmtree(self._left, ignore_errors=True)
        disk.cut(self._left, luck)
        return self._left


def blobs_in(folder):
    return {name: data for name, data in files_in(folder).items() if "/blobs/" in name and "/." not in name}


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    store = SavedStore(tmp_path_factory.mktemp("saved"))
    store.put(OBJECTS)
    store.back_up()
    return store


@pytest.fixture
def disk(tmp_path):
    disk = LoggedDisk(tmp_path)
    with contextlib.closing(disk.warm):
        yield disk


@pytest.mark.parametrize(
    "kill",
    [
        pytest.param(KILL_AFTER_NEW_FOLDER, id="folder"),
        pytest.param(KILL.format(step="after PUT .*/owner/store"), id="owner"),
        pytest.param(KILL.format(step="after PUT .*/blobs/"), id="blob"),
        pytest.param(KILL.format(step="after PUT .*/points/"), id="point"),
    ],
)
def test_backup_after_a_killed_one_survives_a_power_cut(saved, disk, kill):
    disk.kill_and_repeat(kill, "backup", saved.data, f"file://{disk.root}/target", "--key-file", saved.key)
    left = disk.cut_power("target/points/0000000001")
    assert (left / "target/owner/store").exists()
    saved.run("restore", left / "new", f"file://{left}/target")
    assert saved.objects(left / "new") == OBJECTS


def test_resumed_restore_survives_a_power_cut(saved, disk):
    kill = KILL.format(step="after PUT .*/blobs/")
    disk.kill_and_repeat(kill, "restore", disk.root / "new", saved.url, "--key-file", saved.key)
    assert saved.objects(disk.cut_power("new/metadata.db") / "new") == OBJECTS


def test_resumed_restore_to_two_disks_survives_a_power_cut(saved, disk):
    new = disk.root / "new"
    second = disk.root / "second"
    kill = f"import os; os.mkdir({str(second)!r})" + KILL.format(step="after PUT .*/second/blobs/")
    disk.kill_and_repeat(kill, "restore", new, saved.url, "--key-file", saved.key, "--disk", second)
    left = disk.cut_power("new/metadata.db")
    shutil.rmtree(disk.root)
    left.rename(disk.root)  # the store has recorded the path of its second disk
    assert saved.objects(new) == OBJECTS
