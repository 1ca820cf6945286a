"""States that are being read: garbage waits for every living reader, and for nothing else."""

import fcntl
from contextlib import ExitStack, closing
from itertools import permutations
from pathlib import Path
from typing import Any

import pytest
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.copying import garbage_kept
from bleepstore.storage.disk_files import open_locked


@pytest.fixture
def two(tmp_path: Path) -> Any:
    first = ReadHorizon(tmp_path / "readers", "1-a")
    second = ReadHorizon(tmp_path / "readers", "2-b")
    yield first, second
    first.close()
    second.close()


def test_last_committed_number_is_shared_by_all_processes(two: Any) -> None:
    two[0].seq = 300
    assert two[1].seq == 300


def test_without_readers_everything_committed_can_go(two: Any) -> None:
    """Later data must stay: a reader that begins after this check sees at least this state."""
    two[0].seq = 7
    assert two[0].oldest() == 7


def test_oldest_reader_of_all_counts(two: Any) -> None:
    first, second = two
    first.seq = 5
    with first.reading():
        first.seq = 9
        with second.reading():
            first.seq = 12
            assert first.oldest() == 5
            assert second.oldest() == 5
        assert first.oldest() == 5
    assert first.oldest() == 12


@pytest.mark.parametrize("order", list(permutations((1, 2, 3))), ids=str)
def test_oldest_of_three_readers_counts_in_any_order_of_their_ends(two: Any, order: tuple[int, ...]) -> None:
    first, second = two
    for seq in (1, 2, 3):
        first.seq = seq
        assert first.hold() == seq
        assert first.oldest() == 1
        assert second.oldest() == 1
    first.seq = 4
    for count, seq in enumerate(order, 1):
        first.release(seq)
        oldest = min(order[count:], default=4)
        assert first.oldest() == oldest
        assert second.oldest() == oldest


@pytest.mark.parametrize("names", ["abc", "bca", "cab"])
def test_oldest_of_three_processes_counts(two: Any, tmp_path: Path, names: str) -> None:
    with ExitStack() as stack:
        others = {name: ReadHorizon(tmp_path / "readers", name) for name in "abc"}
        for name in names:
            stack.callback(others[name].close)
            two[0].seq += 1
            others[name].hold()
        assert two[0].oldest() == 1


def test_process_that_has_not_written_its_number_keeps_all_garbage(two: Any, tmp_path: Path) -> None:
    two[0].seq = 5
    with open_locked(tmp_path / "readers" / "3-c"):
        assert two[0].oldest() == 0


def test_backup_keeps_the_garbage_of_later_deletions(tmp_path: Path) -> None:
    with closing(ReadHorizon(tmp_path / "metadata.db-readers", "1-a")) as server:
        server.seq = 5
        with garbage_kept(tmp_path / "metadata.db"):
            server.seq = 6
            assert server.oldest() == 5
        assert server.oldest() == 6


def test_many_readers_of_one_state_are_counted(two: Any) -> None:
    first, second = two
    first.seq = 4
    held = [first.reading() for _ in range(3)]
    for reading in held:
        reading.__enter__()
    first.seq = 8
    for reading in held[:2]:
        reading.__exit__(None, None, None)
    assert second.oldest() == 4
    held[2].__exit__(None, None, None)
    assert second.oldest() == 8


def test_reader_that_begins_during_the_scan_is_counted(two: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """A reader begins after its file was checked: blobs deleted from then on are above the limit."""
    first, _ = two
    first.seq = 5
    look = fcntl.flock

    def flock(file: Any, operation: int) -> None:
        if operation & fcntl.LOCK_NB:
            first.seq = 9
        look(file, operation)

    monkeypatch.setattr(fcntl, "flock", flock)
    assert first.oldest() == 5


def test_file_of_a_dead_process_is_removed(two: Any, tmp_path: Path) -> None:
    first, second = two
    first.seq = 3
    with second.reading():
        fcntl.flock(second._file, fcntl.LOCK_UN)  # as the end of its process does it
        first.seq = 6
        assert first.oldest() == 6
    assert not (tmp_path / "readers" / "2-b").exists()


def test_file_that_was_taken_for_a_dead_ones_before_it_was_locked_is_made_anew(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    upkeep = ReadHorizon(tmp_path / "readers", "1-a")
    upkeep.seq = 5
    lock = fcntl.flock
    looks = []

    def flock(file: Any, operation: int) -> None:
        if operation == fcntl.LOCK_EX and not looks:
            looks.append(upkeep.oldest())
        lock(file, operation)

    monkeypatch.setattr(fcntl, "flock", flock)
    late = ReadHorizon(tmp_path / "readers", "2-b")
    assert looks == [5]
    with late.reading():
        upkeep.seq = 8
        assert upkeep.oldest() == 5
    late.close()
    upkeep.close()


def test_reading_may_end_after_the_engine(two: Any) -> None:
    with two[0].reading():
        two[0].close()


def test_close_is_idempotent_and_leaves_no_reader(tmp_path: Path) -> None:
    readers = ReadHorizon(tmp_path / "readers", "1-a")
    readers.close()
    readers.close()
    assert [path.name for path in (tmp_path / "readers").iterdir()] == ["seq"]
