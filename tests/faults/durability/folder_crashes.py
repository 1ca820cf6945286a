"""Kills and power cuts at each step of the writes to a served folder.

    python -m tests.faults.durability.folder_crashes [--cuts N] [--seed TEXT]

A kill is real, and comes before or after one system call of the backend. A power cut is computed from the log
of ``disk_log.c``, which has no inodes, dates and extended attributes. So the server after a cut also finds
that all tokens have changed, as they do with each mount of FAT.
"""

from __future__ import annotations

import argparse
import itertools
import random
import shutil
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from tests.faults.durability.disk_log import DiskLog, Entry, Kind
from tests.faults.durability.folder_steps import DRAFTS, STORIES, State, Step, check_files, check_server, do
from tests.faults.durability.power_cut import Chance, Disk, KeepAll, KeepBytes, KeepNames, Luck
from tests.modes.folders.folder_server import folder_server, share_of
from tests.support.forking import Warm
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Lost, S3Client

COUNTDOWN = """
import os, signal
from pathlib import Path
import bleepstore_backend_files.backend

def count(descriptor):
    countdown = Path(os.environ["COUNTDOWN"])
    if isinstance(descriptor, int) and "/share" in os.readlink(f"/proc/self/fd/{descriptor}"):
        if countdown.exists():
            if countdown.stat().st_size == 0:
                os.killpg(0, signal.SIGKILL)
            os.truncate(countdown, countdown.stat().st_size - 1)

def counted(call):
    def run(*arguments, **options):
        descriptor = options.get("dir_fd", options.get("dst_dir_fd", arguments[0]))
        count(descriptor)
        result = call(*arguments, **options)
        count(descriptor)
        return result
    return run

if "COUNTDOWN" in os.environ:
    for name in ("write", "fsync", "fdatasync", "mkdir", "link", "rename", "unlink", "rmdir"):
        setattr(os, name, counted(getattr(os, name)))
else:
    bleepstore_backend_files.safe_access.drafts.GRACE = 0
"""
"""While the file COUNTDOWN exists, each point before and after a change takes a byte. The last one kills.

If the variable is not set, upkeep removes abandoned drafts at once.
"""


def kill_at_each_step(
    directory: Path, story: str, *, workers: int = 1, first: int = 0, every: int = 1
) -> int:
    """Kill a server at each point of the last step of a story. Returns their number. Raises Violation."""
    *before, step = STORIES[story]
    countdown = directory / "countdown"
    allowed = [before[-1].result if before else State(), *step.between, step.result]
    server = folder_server(
        directory, workers=workers, prelude=COUNTDOWN, environ={"COUNTDOWN": str(countdown)}
    )
    try:
        server.start()
        for kills in itertools.count():
            bucket = f"{story}-{kills}"
            with S3Client(server.port) as client:
                for earlier in before:
                    do(client, bucket, earlier)
                countdown.write_bytes(bytes(first + kills * every))
                try:
                    do(client, bucket, step)
                except Lost:
                    is_acknowledged = False
                else:
                    is_acknowledged = True
            server.kill()
            countdown.unlink()
            if is_acknowledged:
                allowed = [step.result]
                server.environ = {}
                server.settings = {**server.settings, "upkeep": {"interval": 1}}
            check_files(share_of(server) / bucket, allowed)
            if is_acknowledged:
                break
            with S3Client(server.start().port) as client:
                check_server(client, share_of(server) / bucket, allowed, has_attributes=True)
        with S3Client(server.start().port) as client:
            check_server(client, share_of(server) / bucket, allowed, has_attributes=True)
        wait_for(lambda: not _drafts(share_of(server)), "the removal of abandoned drafts")
        wait_for(lambda: not server.rows("SELECT * FROM intents"), "the end of all intents")
        return kills
    finally:
        server.kill()


def _drafts(share: Path) -> list[Path]:
    return [path for path in share.glob(f"*/{DRAFTS}/*") if path.is_file()]


# --- power cuts -------------------------------------------------------------------------------------


@dataclass
class Recording:
    """The log of a server that has run all stories, each in a bucket with its name."""

    entries: list[Entry]
    requests: list[tuple[str, str, Step]]
    """The id, the bucket and the step of each request, in their order."""

    def allowed(self, replied: set[str]) -> Mapping[str, Sequence[State]]:
        """The acknowledged state of each bucket, and the result of the request that may be running."""
        states = {bucket: [State()] for bucket in STORIES}
        for request, bucket, step in self.requests:
            if request not in replied:
                states[bucket] += [*step.between, step.result]
                break
            states[bucket] = [step.result]
        return states


def record(folder: Path, prelude: str = "") -> Recording:
    """``prelude`` runs in the server before its first start."""
    root = folder / "server"
    server = folder_server(root)
    log = DiskLog(folder, root)
    with closing(Warm(log.environment, prelude)) as server.warm:
        try:
            with S3Client(server.start().port) as client:
                requests = [
                    (do(client, bucket, step).request_id, bucket, step)
                    for bucket, steps in STORIES.items()
                    for step in steps
                ]
            assert server.stop() == 0
        finally:
            server.kill()
    syncs = (Entry(kind, 0, 0, "", "", b"", 0) for kind in (Kind.SYNC_BEGINS, Kind.SYNC_ENDS))
    existing = [Entry(Kind.MAKE_FOLDER, -1, 0, "share", "", b"", 0), *syncs]
    return Recording([*existing, *log.entries()], requests)


def _lucks(seed: str, chances: int) -> list[Luck]:
    return [Luck(), KeepNames(), KeepBytes(), KeepAll(), *(Chance(f"{seed} {n}") for n in range(chances))]


def _states(
    entries: Sequence[Entry], cuts: Iterable[tuple[int, Luck]], folder: Path
) -> Iterator[tuple[Path, set[str]]]:
    """Yield what each cut leaves, and the replies before it. After an error, its folder stays."""
    disk = Disk()
    played = 0
    for at, luck in cuts:
        disk.play(entries[played:at])
        played = at
        root = folder / f"{type(luck).__name__}-after-{at}"
        disk.cut(root, luck)
        yield root, disk.replied
        shutil.rmtree(root)


def check_folder_after_cuts(
    recording: Recording, folder: Path, seed: str, *, chances: int = 0, every: int = 1
) -> int:
    """Cut after each change, sync and reply, and look at the files. Returns the number of states."""
    entries = [
        entry
        for entry in recording.entries
        if entry.kind is Kind.REPLY or entry.path.partition("/")[0] in ("share", "")
    ]
    points = [at + 1 for at, entry in enumerate(entries) if at > 1 and entry.kind is not Kind.SYNC_BEGINS]
    cuts = [(at, luck) for at in points for luck in _lucks(f"{seed} {at}", chances)][::every]
    for root, replied in _states(entries, cuts, folder):
        for bucket, allowed in recording.allowed(replied).items():
            check_files(root / "share" / bucket, allowed)
    return len(cuts)


def random_cuts(recording: Recording, seed: str, number: int) -> list[tuple[int, Luck]]:
    chance = random.Random(seed)
    points = sorted(chance.randint(3, len(recording.entries)) for _ in range(number))
    return [(at, chance.choice(_lucks(f"{seed} {at}", 4))) for at in points]


def check_server_after_cuts(recording: Recording, folder: Path, cuts: Iterable[tuple[int, Luck]]) -> None:
    """Start a server on the state after each cut. Raises Violation."""
    for root, replied in _states(recording.entries, cuts, folder):
        server = folder_server(root)
        try:
            with S3Client(server.start().port) as client:
                for bucket, allowed in recording.allowed(replied).items():
                    check_server(client, root / "share" / bucket, allowed, has_attributes=False)
        except Exception as error:
            error.add_note(f"seen in {root}")
            raise
        finally:
            server.kill()


def main() -> None:
    """The command."""
    parser = argparse.ArgumentParser(description="Kill a server for a folder, and cut its power.")
    parser.add_argument("--cuts", type=int, default=500, help="power cuts after which a server starts")
    parser.add_argument("--seed", default=str(time.time_ns()))
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="bleepstore-folder-crash-"))
    print(f"seed {options.seed}, in {folder}", flush=True)
    recording = record(folder / "recording")
    states = check_folder_after_cuts(recording, folder, options.seed, chances=8)
    check_server_after_cuts(recording, folder, random_cuts(recording, options.seed, options.cuts))
    print(
        f"{states} states of the files and {options.cuts} starts after power cuts, nothing lost", flush=True
    )
    for story, workers in itertools.product(STORIES, (1, 2)):
        kills = kill_at_each_step(folder / f"{story}-{workers}", story, workers=workers)
        print(f"{story}, workers={workers}: {kills} kills, nothing lost", flush=True)


if __name__ == "__main__":
    main()
