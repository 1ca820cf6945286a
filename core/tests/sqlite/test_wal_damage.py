"""A write-ahead log after a crash: damage is refused and left for salvage, and a torn end is dropped."""

import contextlib
import sqlite3
from pathlib import Path
from typing import NamedTuple

import pytest
from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.directory_locks import take_role
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.sqlite.salvaging.page_file import PageFile
from bleepstore.sqlite.schema import open_writer
from bleepstore.sqlite.snapshot import SnapshotEngine
from bleepstore.sqlite.unused_store import is_unused
from bleepstore.sqlite.wal_damage import SECTOR, DamagedLog, check_log, check_log_unless_served

HEADER = 32
FRAME = 24 + 4096
COMMITS = 8
FRAMES = 3
"""Each commit has this number of frames."""
LAST = (COMMITS - 1) * FRAMES
"""The first frame of the last commit."""


class Files(NamedTuple):
    database: bytes
    log: bytes


def crash(folder: Path, *, checkpoint: bool) -> Files:
    """The database file and the log that a killed writer leaves."""
    path = folder / "metadata.db"
    with contextlib.closing(open_writer(path, durable=False, new_store_id=lambda: "store")) as database:
        database.executescript("CREATE TABLE a AS SELECT 9 n; CREATE TABLE b AS SELECT 9 n")
        database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        for _ in range(COMMITS):
            database.executescript(
                "BEGIN; UPDATE state SET seq = seq + 1; UPDATE a SET n = n + 1; UPDATE b SET n = n + 1; END"
            )
        if checkpoint:
            database.execute("PRAGMA wal_checkpoint")
        log = Path(f"{path}-wal").read_bytes()
        assert len(log) == start_of(COMMITS * FRAMES)
        return Files(database=path.read_bytes(), log=log)


@pytest.fixture(scope="module")
def crashed(tmp_path_factory: pytest.TempPathFactory) -> Files:
    return crash(tmp_path_factory.mktemp("crashed"), checkpoint=False)


@pytest.fixture(scope="module")
def checkpointed(tmp_path_factory: pytest.TempPathFactory) -> Files:
    return crash(tmp_path_factory.mktemp("checkpointed"), checkpoint=True)


def start_of(frame: int) -> int:
    return HEADER + frame * FRAME


def write_files(files: Files, *, flip: int | None = None, zero: range = range(0)) -> Path:
    """Write the files to the current directory, with a flipped bit or with zeros in the log."""
    log = bytearray(files.log + bytes(2 * FRAME))
    if flip is not None:
        log[flip] ^= 1
    log[zero.start : zero.stop] = bytes(len(zero))
    Path("metadata.db").write_bytes(files.database)
    Path("metadata.db-wal").write_bytes(log)
    return Path("metadata.db").absolute()


def seq_after_start(path: Path) -> int:
    with contextlib.closing(sqlite3.connect(path)) as database:
        return database.execute("SELECT seq FROM state").fetchone()[0]


@pytest.mark.anyio
async def test_start_with_damaged_frame_is_refused_and_keeps_the_log(crashed) -> None:
    path = write_files(crashed, flip=start_of(10) + 2000)
    before = Path("metadata.db-wal").read_bytes()

    with pytest.raises(MetadataFailed, match="log is damaged") as raised:
        await SqliteEngine(path).start()

    assert "bleepstore salvage DIR NEW" in str(raised.value)
    assert Path("metadata.db-wal").read_bytes() == before
    assert path.read_bytes() == crashed.database


@pytest.mark.anyio
async def test_read_only_snapshot_with_damaged_frame_is_refused(crashed) -> None:
    path = write_files(crashed, flip=start_of(10) + 2000)
    engine = SnapshotEngine(path, "read-only")
    with pytest.raises(DamagedLog, match=f"^{path}-wal: "):
        await engine.attach()
    await engine.stop()


@pytest.mark.parametrize(
    "damage",
    [
        pytest.param({"flip": 2}, id="magic"),
        pytest.param({"flip": 17}, id="salt of log"),
        pytest.param({"zero": range(4096)}, id="first block"),
        pytest.param({"flip": start_of(4) + 9}, id="salt"),
        pytest.param({"flip": start_of(4) + 17}, id="checksum"),
        pytest.param({"flip": start_of(LAST - 1) + 2000}, id="last commit but one"),
        pytest.param({"zero": range(start_of(3), start_of(12))}, id="many frames"),
    ],
)
def test_damage_before_the_last_commit_is_found(crashed, damage) -> None:
    path = write_files(crashed, **damage)
    with pytest.raises(DamagedLog):
        check_log(path, durable=True)


def test_loss_of_any_sector_of_the_last_commit_is_a_torn_end(crashed) -> None:
    for at in range(start_of(LAST), start_of(LAST + FRAMES), SECTOR):
        path = write_files(crashed, zero=range(at, at + SECTOR))
        check_log(path, durable=True)  # raises nothing


def test_torn_commit_is_dropped_with_a_warning(crashed, caplog) -> None:
    path = write_files(crashed, flip=start_of(LAST) + 2000)
    check_log(path, durable=True)
    assert "dropped" in caplog.text
    assert "(commits: 1)" in caplog.text
    assert seq_after_start(path) == COMMITS - 1


def test_intact_log_is_accepted_without_a_warning(crashed, caplog) -> None:
    path = write_files(crashed)
    check_log(path, durable=True)
    assert not caplog.messages
    assert seq_after_start(path) == COMMITS


def test_gap_in_unsynced_commits_is_accepted_with_relaxed_durability(crashed, caplog) -> None:
    path = write_files(crashed, zero=range(start_of(6), start_of(7)))
    check_log(path, durable=False)
    assert "commits: 6" in caplog.text
    assert seq_after_start(path) == 2


@pytest.mark.parametrize("frame", [4, LAST, LAST + FRAMES - 1])
def test_damage_in_checkpointed_frames_is_found_with_any_durability(checkpointed, frame: int) -> None:
    path = write_files(checkpointed, flip=start_of(frame) + 2000)
    with pytest.raises(DamagedLog):
        check_log(path, durable=False)


def test_salvage_reads_a_damaged_last_commit_from_the_checkpointed_file(checkpointed) -> None:
    path = write_files(checkpointed, flip=start_of(LAST + FRAMES - 1) + 2000)
    with contextlib.closing(PageFile(path)) as file:
        pages = [file.read(number + 1) or b"" for number in range(file.count)]
        assert b"".join(pages) == checkpointed.database
        (fault,) = file.faults
        assert "damaged frames" in fault


def test_store_whose_commits_are_hidden_by_damage_is_not_unused(crashed) -> None:
    path = write_files(crashed, flip=start_of(0) + 2000)
    assert not is_unused(path, None, ())


def test_log_of_a_running_server_is_not_checked(crashed) -> None:
    path = write_files(crashed, flip=start_of(0) + 2000)
    with take_role(Path("metadata.db-writer")):
        check_log_unless_served(path, durable=True)
