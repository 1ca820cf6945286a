"""Power cuts at many moments of a recorded work: the server starts, and holds what it has promised.

``make crash CUTS=500`` tries as many as one likes.
"""

import filecmp
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.faults.durability import broken_servers
from tests.faults.durability.power_cut import Disk, KeepAll
from tests.faults.durability.recording import (
    Cut,
    Recording,
    check_cuts,
    cuts,
    cuts_at_later_replies,
    cuts_at_the_first_replies,
    record,
)
from tests.faults.durability.store_model import Violation
from tests.support.forking import shared_warm
from tests.support.runs.chance import rounds

pytestmark = pytest.mark.system

STATES = rounds(8, 16)


@pytest.fixture
def states() -> Iterator[Path]:
    """Where states are made: in memory where there is such a folder, for they are of no worth."""
    memory = Path("/dev/shm")
    with tempfile.TemporaryDirectory(dir=memory if memory.is_dir() else None) as folder:
        yield Path(folder)


@pytest.fixture(scope="module", params=[(1, True), (2, False)], ids=["1 worker, versions", "2 workers"])
def recording(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Recording:
    workers, versions = request.param
    folder = tmp_path_factory.mktemp("recording")
    return record(folder, workers=workers, steps=25, seed="tests", versions=versions)


def test_everything_answered_before_a_power_cut_is_there(recording: Recording, states: Path) -> None:
    """Wire trap 44"""
    assert check_cuts(recording, shared_warm(), states, cuts(recording, STATES, "tests")) == STATES


def test_the_log_has_everything_that_was_done(recording: Recording, states: Path) -> None:
    """Played to its end without a loss it gives the folder that the server left."""
    disk = Disk()
    disk.play(recording.entries)
    disk.cut(states / "all", KeepAll())
    names = contents(states / "all" / "data")
    there = contents(recording.root / "data")
    assert names == there
    assert filecmp.cmpfiles(states / "all/data", recording.root / "data", names, shallow=False) == (
        names,
        [],
        [],
    )


def contents(folder: Path) -> list[str]:
    """All files but those that are written through mapped memory."""
    paths = (path for path in folder.rglob("*") if path.is_file() and not _is_mapped(path))
    return sorted(str(path.relative_to(folder)) for path in paths)


def _is_mapped(path: Path) -> bool:
    return path.name.endswith("-shm") or path.parent.name.endswith("-readers")


@pytest.mark.full
@pytest.mark.parametrize(
    ("what", "when"),
    [
        ("BYTES_UNSYNCED", cuts_at_later_replies),
        ("DIRECT_BYTES_UNSYNCED", cuts_at_later_replies),
        ("NAMES_UNSYNCED", cuts_at_later_replies),
        ("ROWS_UNSYNCED", cuts_at_later_replies),
        ("FOLDED_UNSYNCED", cuts_at_later_replies),
        ("ROOT_UNSYNCED", cuts_at_the_first_replies),
    ],
)
def test_power_cuts_find_a_server_that_promises_too_early(
    what: str, when: Callable[[Recording], Iterator[Cut]], states: Path, tmp_path: Path
) -> None:
    broken_one = record(tmp_path, lives=1, steps=8, seed="tests", prelude=getattr(broken_servers, what))
    with pytest.raises((Violation, RuntimeError)):
        check_cuts(broken_one, shared_warm(), states, when(broken_one))  # ends at the first that finds it
