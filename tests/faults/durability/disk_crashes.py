"""Kills and power cuts while clients write, and disks are added and drained.

    python -m tests.faults.durability.disk_crashes [--rounds N] [--cuts N] [--workers 1 2] [--seed TEXT]

Each kill ends the server and a running ``bleepstore disks`` command. Power cuts are simulated as in
``recording``: each disk keeps or loses its unsynced changes independently of the others.
"""

from __future__ import annotations

import argparse
import random
import shutil
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bleepstore_backend_local.disks.disk_list import read_list

from tests.faults.durability.blob_files import check_accounted, check_counted, check_whole
from tests.faults.durability.crash_rounds import LocalCrashes
from tests.faults.durability.disk_faults import DiskFaults
from tests.faults.durability.disk_log import DiskLog, Entry, Kind
from tests.faults.durability.disk_operator import DiskOperator, unplug_drained
from tests.faults.durability.power_cut import Chance, Disk, KeepAll, KeepBytes, KeepNames, Luck
from tests.faults.durability.recording import SETTINGS, Cut, Recording
from tests.faults.durability.store_model import Model, survey
from tests.faults.durability.workload import Worker, prepare, put_in_each_style, workers_of
from tests.support.forking import SHORT_LOG, Warm
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

SIZES = (700, 64 * 1024 + 1, 100_000, 150_000, 400_000)
"""Most objects are files."""
WRITERS = 3


class DiskCrashes(LocalCrashes):
    """Rounds of kills, each during or shortly after a command of the operator."""

    def __init__(self, directory: Path, warm: Warm, faults: DiskFaults, *, workers: int, seed: str) -> None:
        super().__init__(directory, warm, faults, workers=workers, seed=seed, sizes=SIZES)
        self.operator = DiskOperator(directory, warm, seed, directory.with_suffix(".log"))
        self.interrupted = Counter()
        """Kills that met a running command, by its action."""

    @property
    def done(self) -> str:
        adds, drains = self.operator.finished.values()
        killed = f"{self.interrupted['add']} adds and {self.interrupted['drain']} drains interrupted"
        return f"{super().done}, {adds} disks added, {drains} drained, {killed}"

    def round(self) -> None:
        """Half of the rounds first finish the last command, without clients to which it would give way."""
        if self._random.random() < 0.5:
            self.operator.finish()
        super().round()

    def _live(self, seconds: float) -> None:
        """The kill comes soon after the next command has begun its work."""
        action = self.operator.begin()
        self.operator.wait_for_effect()
        self._pause.wait(seconds / 20 if action == "add" else seconds)
        self.interrupted[action] += self.operator.is_running

    def _kill(self) -> None:
        super()._kill()
        self.operator.kill()

    def _start(self) -> None:
        unplug_drained(self._data)
        check_accounted(self._data)  # now, because files move while the server runs
        super()._start()

    def _check_accounted(self) -> None:
        check_counted(self._data)

    def check_swept(self) -> None:
        self.operator.finish()
        unplug_drained(self._data)
        super().check_swept()


def kill_rounds(directory: Path, *, workers: int, rounds: int, seed: str, prelude: str = "") -> DiskCrashes:
    """Raises Violation. ``prelude`` is run in the server and the commands before they start."""
    directory.mkdir(parents=True)
    faults = DiskFaults(directory, directory)
    warm = Warm(faults.environment, SHORT_LOG + prelude)
    crashes = DiskCrashes(directory, warm, faults, workers=workers, seed=seed)
    try:
        crashes.begin()
        for _ in range(rounds):
            crashes.round()
        crashes.end()
    finally:
        crashes.kill()
        crashes.operator.kill()
        warm.close()
    return crashes


def record(folder: Path, *, workers: int, commands: int, seed: str, prelude: str = "") -> Recording:
    """The work of a server while the operator runs this many commands."""
    root = folder / "server"
    root.mkdir(parents=True)
    log = DiskLog(folder, root)
    model = Model()
    warm = Warm(log.environment, SHORT_LOG + prelude)
    server = ServerProcess(root, warm=warm, workers=workers, settings=SETTINGS)
    operator = DiskOperator(root, warm, seed, folder / "commands.log")
    writers = workers_of(WRITERS, model, seed, SIZES)
    try:
        with S3Client(server.start().port) as client:
            prepare(client, model)
            put_in_each_style(client, model, log.direct_writes)
        Worker("old", model, seed, SIZES[1:]).run(server.port, threading.Event(), 20)  # these files stay
        for _ in range(commands):
            with ThreadPoolExecutor(WRITERS) as pool:
                running = [pool.submit(writer.run, server.port, threading.Event(), 12) for writer in writers]
                operator.begin()
                operator.wait()
            for writing in running:
                writing.result()
        assert server.stop() == 0
    finally:
        server.kill()
        operator.kill()
        warm.close()
    return Recording(model, _with_mount_points(log.entries(), root), root)


def _with_mount_points(entries: list[Entry], root: Path) -> list[Entry]:
    """The log lacks the folders of the disks, which this process made. They are durable before their use."""
    for folder in root.glob("disk-*"):
        first = next(n for n, entry in enumerate(entries) if entry.path.partition("/")[0] == folder.name)
        entries[first:first] = [
            Entry(Kind.MAKE_FOLDER, folder.stat().st_ino, 0, folder.name, "", b"", 0),
            *(Entry(kind, 0, 0, "", "", b"", 0) for kind in (Kind.SYNC_BEGINS, Kind.SYNC_ENDS)),
        ]
    return entries


def critical_moments(recording: Recording) -> list[int]:
    """The moments after a file was removed, or the list of disks, a mark or the format changed."""
    names = ("disks.json", "disk-id", "store-id")
    first_reply = next(n for n, entry in enumerate(recording.entries) if entry.kind is Kind.REPLY)
    return [
        n + 1
        for n, entry in enumerate(recording.entries)
        if n > first_reply
        and ((entry.kind is Kind.UNLINK and "/blobs/" in entry.path) or entry.other.endswith(names))
    ]


def cuts(recording: Recording, number: int, seed: str) -> Iterator[Cut]:
    """Cuts in order. Half of them are at critical moments, and the others shortly before or after one."""
    chance = random.Random(seed)
    critical = critical_moments(recording)
    changes = [at for at in critical if recording.entries[at - 1].kind is Kind.RENAME]
    points = [
        chance.choice(changes if n % 4 < 1 + n % 2 else critical) + n % 2 * chance.randint(-8, 40)
        for n in range(number)
    ]
    for n, at in enumerate(sorted(min(point, len(recording.entries)) for point in points)):
        kind = chance.choice((Luck, KeepNames, KeepBytes, KeepAll, None, None, None, None))
        yield Cut(at, kind() if kind else Chance(f"{seed} {n}"))


def check_cuts(recording: Recording, warm: Warm, cuts: Iterable[Cut]) -> int:
    """Start a server on each state, and let it finish its drains. Returns their number. Raises Violation.

    The states replace the recorded folder, because the list of disks has absolute paths.
    """
    disk = Disk()
    at = 0
    count = 0
    for cut in cuts:
        disk.play(recording.entries[at : cut.at])
        at = cut.at
        shutil.rmtree(recording.root)
        disk.cut(recording.root, cut.luck)
        try:
            server = ServerProcess(recording.root, warm=warm, settings=SETTINGS)
            _check_state(recording.model.at(disk.replied), server)
        except Exception as error:
            error.add_note(f"{cut}, seen in {recording.root}")
            raise
        count += 1
    return count


def _check_state(model: Model, server: ServerProcess) -> None:
    data = server.directory / "data"
    unplug_drained(data)
    try:
        with S3Client(server.start().port) as client:
            model.check(survey(client))
        wait_for(lambda: all(disk.state != "draining" for disk in read_list(data / "objects")))
        unplug_drained(data)
        with S3Client(server.port) as client:
            model.check(survey(client))
        check_whole(data)
    finally:
        server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description="Kill a server and cut its power while its disks change.")
    parser.add_argument("--rounds", type=int, default=200)
    parser.add_argument("--cuts", type=int, default=200)
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 2])
    parser.add_argument("--seed", default=str(time.time_ns()))
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="bleepstore-disks-"))
    print(f"seed {options.seed}, in {folder}", flush=True)
    for workers in options.workers:
        rounds, number = (total // len(options.workers) for total in (options.rounds, options.cuts))
        crashes = kill_rounds(folder / f"kills-{workers}", workers=workers, rounds=rounds, seed=options.seed)
        print(f"workers={workers}: {rounds} kills, {crashes.done}, nothing lost", flush=True)
        recording = record(folder / f"cuts-{workers}", workers=workers, commands=8, seed=options.seed)
        warm = Warm()
        try:
            checked = check_cuts(recording, warm, cuts(recording, number, options.seed))
        finally:
            warm.close()
        print(f"workers={workers}: {checked} power cuts, nothing lost", flush=True)
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
