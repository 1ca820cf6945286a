"""States that are being read: garbage waits for every living reader, and for nothing else."""

import fcntl
from collections.abc import Iterator
from contextlib import ExitStack, closing
from itertools import permutations
from pathlib import Path
from typing import Any

import pytest
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.copying import garbage_kept
from bleepstore.storage.disk_files import open_locked


@pytest.fixture
def first(tmp_path: Path) -> Iterator[ReadHorizon]:
    with closing(ReadHorizon(tmp_path / "readers", "1-a")) as horizon:
        yield horizon


@pytest.fixture
def second(tmp_path: Path) -> Iterator[ReadHorizon]:
    """Another process of the same store."""
    with closing(ReadHorizon(tmp_path / "readers", "2-b")) as horizon:
        yield horizon


def test_last_committed_number_is_shared_by_all_processes(first: ReadHorizon, second: ReadHorizon) -> None:
    first.seq = 300
    assert second.seq == 300


@pytest.mark.usefixtures("second")
def test_oldest_state_without_readers_is_the_last_committed_one(first: ReadHorizon) -> None:
    """Later data must stay: a reader that begins after this check sees at least this state."""
    first.seq = 7
    assert first.oldest() == 7


def test_oldest_reader_of_all_counts(first: ReadHorizon, second: ReadHorizon) -> None:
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
def test_oldest_of_three_readers_counts_in_any_order_of_their_ends(
    first: ReadHorizon, second: ReadHorizon, order: tuple[int, ...]
) -> None:
    for seq in (1, 2, 3):
        first.seq = seq
        held_seq = first.hold()
        assert held_seq == seq
        assert first.oldest() == 1
        assert second.oldest() == 1

    first.seq = 4
    for count, seq in enumerate(order, 1):
        first.release(seq)
        oldest = min(order[count:], default=4)
        assert first.oldest() == oldest
        assert second.oldest() == oldest


@pytest.mark.parametrize("names", ["abc", "bca", "cab"])
@pytest.mark.usefixtures("second")
def test_oldest_of_three_processes_counts(first: ReadHorizon, tmp_path: Path, names: str) -> None:
    with ExitStack() as stack:
        others = {name: ReadHorizon(tmp_path / "readers", name) for name in "abc"}
        for name in names:
            stack.callback(others[name].close)
            first.seq += 1
            others[name].hold()
        assert first.oldest() == 1


@pytest.mark.usefixtures("second")
def test_process_that_has_not_written_its_number_keeps_all_garbage(
    first: ReadHorizon, tmp_path: Path
) -> None:
    first.seq = 5
    with open_locked(tmp_path / "readers" / "3-c"):
        assert first.oldest() == 0


def test_backup_keeps_the_garbage_of_later_deletions(tmp_path: Path) -> None:
    with closing(ReadHorizon(tmp_path / "metadata.db-readers", "1-a")) as server:
        server.seq = 5
        with garbage_kept(tmp_path / "metadata.db"):
            server.seq = 6
            assert server.oldest() == 5
        assert server.oldest() == 6


def test_many_readers_of_one_state_are_counted(first: ReadHorizon, second: ReadHorizon) -> None:
    first.seq = 4
    with first.reading():
        with first.reading(), first.reading():
            first.seq = 8
        assert second.oldest() == 4
    assert second.oldest() == 8


@pytest.mark.usefixtures("second")
def test_reader_that_begins_during_the_scan_is_counted(
    first: ReadHorizon, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A reader begins after its file was checked: blobs deleted from then on are above the limit."""
    first.seq = 5
    real_flock = fcntl.flock

    def flock(file: Any, operation: int) -> None:
        if operation & fcntl.LOCK_NB:
            first.seq = 9
        real_flock(file, operation)

    monkeypatch.setattr(fcntl, "flock", flock)
    assert first.oldest() == 5


def test_file_of_a_dead_process_is_removed(first: ReadHorizon, second: ReadHorizon, tmp_path: Path) -> None:
    first.seq = 3
    with second.reading():
        fcntl.flock(second._file, fcntl.LOCK_UN)  # as if its process had ended
        first.seq = 6
        assert first.oldest() == 6
    assert not (tmp_path / "readers" / "2-b").exists()


def test_file_that_is_removed_as_dead_before_it_is_locked_is_created_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    upkeep = ReadHorizon(tmp_path / "readers", "1-a")
    upkeep.seq = 5
    real_flock = fcntl.flock
    oldest_during_start = []

    def flock(file: Any, operation: int) -> None:
        if operation == fcntl.LOCK_EX and not oldest_during_start:
            oldest_during_start.append(upkeep.oldest())
        real_flock(file, operation)

    monkeypatch.setattr(fcntl, "flock", flock)
    late = ReadHorizon(tmp_path / "readers", "2-b")
    assert oldest_during_start == [5]
    with late.reading():
        upkeep.seq = 8
        assert upkeep.oldest() == 5
    late.close()
    upkeep.close()


@pytest.mark.usefixtures("second")
def test_reading_may_end_after_the_horizon_is_closed(first: ReadHorizon) -> None:
    with first.reading():
        first.close()


def test_close_is_idempotent_and_leaves_no_reader(tmp_path: Path) -> None:
    readers = ReadHorizon(tmp_path / "readers", "1-a")
    readers.close()
    readers.close()
    assert [path.name for path in (tmp_path / "readers").iterdir()] == ["seq"]
