"""A server is killed, and its disk changes a frame of the write-ahead log."""

import json
import random
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore.sqlite.files.wal_frames import USUAL_SIZE, read_frames
from bleepstore.terminal import CommandFailed
from bleepstore_metadata_raft.cli.leave import leave

from tests.support.commands import run
from tests.support.server import ServerProcess

KEYS = [f"key-{number:02}" for number in range(14)]
REFUSAL = "the write-ahead log is damaged"
NO_CHECKPOINTS = "import bleepstore.sqlite.checkpoints; bleepstore.sqlite.checkpoints.INTERVAL = 3600\n"


def body(key: str) -> bytes:
    return random.Random(key).randbytes(70_000)


def damage_log(data: Path) -> bytes:
    """Flip a bit in a page of the third commit from the end that a later commit has written again."""
    log = data / "metadata.db-wal"
    with log.open("rb") as file:
        frames = [frame for frame in read_frames(file.fileno(), USUAL_SIZE) if frame.is_valid]
    commits = [number for number, frame in enumerate(frames) if frame.pages]
    later = {frame.page for frame in frames[commits[-3] + 1 :]}
    content = bytearray(log.read_bytes())
    content[next(frame.at for frame in frames[commits[-4] + 1 :] if frame.page in later) + 2000] ^= 1
    log.write_bytes(content)
    return bytes(content)


@pytest.fixture
def killed(tmp_path: Path) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path / "old", prelude=NO_CHECKPOINTS)
    try:
        server.start().s3.create_bucket(Bucket="photos")
        for key in KEYS:
            server.s3.put_object(Bucket="photos", Key=key, Body=body(key))
        server.kill()
        yield server
    finally:
        server.kill()


def test_start_with_damaged_log_is_refused_and_salvage_keeps_all_objects(killed, tmp_path: Path) -> None:
    damage_log(killed.data)
    with pytest.raises(RuntimeError, match=f"{REFUSAL}.*`bleepstore salvage {killed.data} NEW --config "):
        killed.start()
    old = killed.data
    killed.directory = tmp_path / "new"
    killed.directory.mkdir()
    assert "damaged frames" in run("salvage", old, killed.data, status=1)
    killed.start()
    assert [key for key in KEYS if killed.read("photos", key) != body(key)] == []


def test_commands_and_workers_refuse_a_damaged_log_and_keep_it(killed, tmp_path: Path) -> None:
    content = damage_log(killed.data)
    for command in ("scrub", "compact"):
        assert REFUSAL in killed.run(command, status=2)
    assert REFUSAL in killed.run("backup", then=[tmp_path / "backup"], status=2)
    assert not (tmp_path / "backup" / "metadata.db").exists()
    assert f"salvage {killed.data} NEW" in recorded_runs(killed.data)[-1].failure
    killed.workers = 3
    with pytest.raises(RuntimeError, match=f"{REFUSAL}.*salvage {killed.data} NEW"):
        killed.start()
    assert (killed.data / "metadata.db-wal").read_bytes() == content


@pytest.mark.full
def test_printed_salvage_runs_if_database_and_objects_are_apart(killed, tmp_path: Path) -> None:
    damage_log(killed.data)
    objects = (killed.data / "objects").rename(tmp_path / "objects")
    config = tmp_path / "apart.yaml"
    places = {
        "metadata": {"sqlite": {"path": str(killed.data / "metadata.db")}},
        "storage": {"local": {"root_dir": str(objects)}},
    }
    config.write_text(json.dumps(places))
    _, *words = shlex.split(run("scrub", "--config", config, status=2).split("`")[1])
    assert "14 objects" in run(*(tmp_path / "new" if word == "NEW" else word for word in words), status=1)


def test_cluster_leave_refuses_a_damaged_log_and_keeps_it(killed) -> None:
    content = damage_log(killed.data)
    with pytest.raises(CommandFailed, match=REFUSAL):
        leave(killed.data / "metadata.db")
    assert (killed.data / "metadata.db-wal").read_bytes() == content
