"""Power cuts while a store gets a root key, rotates it and rekeys its objects.

    python -m tests.faults.durability.key_rotation [--cuts N] [--seed TEXT]

After each cut, all acknowledged versions must be readable with the key file that the cut has left, and scrub
must find no damage. If ``key rotate`` had finished, the new root key alone must be enough.
"""

from __future__ import annotations

import argparse
import random
import shutil
import sqlite3
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bleepstore.objects.encryption.root_keys import new_key

from tests.faults.durability.blob_files import check_whole, swept
from tests.faults.durability.disk_log import DiskLog, Entry, Kind
from tests.faults.durability.power_cut import Chance, Disk, KeepAll, KeepBytes, KeepMetadata, KeepNames, Luck
from tests.faults.durability.recording import Cut
from tests.support.forking import SHORT_LOG, Warm
from tests.support.server import ServerProcess
from tests.support.stored_versions import (
    BEHIND_PROXY,
    KMS_KEYS,
    SMALL_BLOBS,
    SMALL_PARTS,
    Command,
    Version,
    check_versions,
    client,
    create_bucket,
    write,
    write_all,
)
from tests.support.waiting import wait_for

KEY_FILE = "root.key"
SETTINGS = {
    "upkeep": {"interval": 1},
    "server": BEHIND_PROXY,
    "console": {"enabled": False},
    "encryption": KMS_KEYS,
    "storage": {"local": {"direct_write_size": 75 * 1024}},  # between the sizes of two parts
}


@dataclass
class Rotation:
    """A recorded rotation."""

    versions: list[Version]
    entries: list[Entry]
    steps: dict[str, range]
    """The entries of each step."""
    first_key: str
    """The key file before ``key add``. It is written by the test, so the log does not have it."""


def with_root_key(root: Path) -> dict[str, Any]:
    return {**SETTINGS, "encryption": {**KMS_KEYS, "root_key_file": str(root / KEY_FILE)}}


def write_keys(root: Path, text: str) -> None:
    (root / KEY_FILE).write_text(text)
    (root / KEY_FILE).chmod(0o600)


def unwrapped_keys(root: Path) -> int:
    with closing(sqlite3.connect(f"{(root / 'data/metadata.db').as_uri()}?mode=ro", uri=True)) as db:
        return int(db.execute("SELECT count(*) FROM keys WHERE provider = ''").fetchone()[0])


def record(folder: Path, faults: Mapping[str, str] | None = None) -> Rotation:
    """``faults``: preludes of commands, by the name of their step."""
    root = folder / "server"
    faults = faults or {}
    root.mkdir(parents=True)
    log = DiskLog(folder, root)
    warm = Warm(log.environment, SHORT_LOG + SMALL_PARTS + SMALL_BLOBS)
    server = ServerProcess(root, warm=warm, settings=SETTINGS)
    steps: dict[str, range] = {}
    first_key = f"{new_key()}\n"

    def end_step(name: str) -> None:
        steps[name] = range(max((step.stop for step in steps.values()), default=0), len(log.entries()))

    try:
        create_bucket(s3 := client(server.start()))
        versions = write_all(s3, "plain", "s3", "kms")
        assert server.stop() == 0
        end_step("fill")
        write_keys(root, first_key)
        server.settings = with_root_key(root)
        s3 = client(server.start())
        versions.append(write(s3, "during wrap", "s3", "inline"))
        wait_for(lambda: not unwrapped_keys(root))
        end_step("wrap")
        commands = {"add": ("key", "add", root / KEY_FILE), "rotate": ("key", "rotate"), "rekey": ("rekey",)}
        for name, words in commands.items():
            then = None if name == "add" else ()
            command = Command(server, *words, then=then, prelude=faults.get(name, ""), warm=warm)
            versions += [
                write(s3, f"during {name}", "kms", "file"),
                write(s3, f"during {name}", "s3", "inline"),
            ]
            command.finish()
            end_step(name)
        wait_for(lambda: swept(root / "data"))
        assert server.stop() == 0
        end_step("clean up")
    finally:
        server.kill()
        warm.close()
    entries = log.entries()
    for name in ("fill", "rekey"):
        assert any(entries[at].is_direct for at in steps[name]), f"the step {name} had no direct write"
    del steps["fill"]
    return Rotation(versions, entries, steps, first_key)


def cuts(rotation: Rotation, per_step: int, seed: str) -> Iterator[Cut]:
    """Cuts in each step, in order. ``KeepAll`` is the state after ``kill -9``.

    Half of them follow a sync. The last cut of a step is at its end, and loses all that is not synced.
    """
    chance = random.Random(seed)
    for step in rotation.steps.values():
        syncs = [at + 1 for at in step if rotation.entries[at].kind is Kind.SYNC_ENDS]
        points = [chance.choice((n % 2 and syncs) or step or [step.stop]) for n in range(per_step - 1)]
        for at in sorted(points):
            kinds = (KeepNames(), KeepBytes(), KeepMetadata(), KeepAll(), Chance(f"{seed} {at}"))
            yield Cut(at, chance.choices(kinds, (1, 1, 1, 1, 3))[0])
        yield Cut(step.stop, Luck())


def check_cuts(rotation: Rotation, folder: Path, cuts: Iterable[Cut]) -> int:
    """Start a server on the state after each cut. Returns the number of cuts."""
    disk = Disk()
    at = 0
    count = 0
    for cut in cuts:
        disk.play(rotation.entries[at : cut.at])
        at = cut.at
        root = folder / f"cut-{count}"
        disk.cut(root, cut.luck)
        keys = (root / KEY_FILE).read_text() if (root / KEY_FILE).exists() else rotation.first_key
        write_keys(root, keys.partition("\n")[0] if at >= rotation.steps["rotate"].stop else keys)
        try:
            acknowledged = [version for version in rotation.versions if version.request_id in disk.replied]
            check_store(root, acknowledged, strangers=type(cut.luck) is not KeepAll)
        except Exception as error:
            error.add_note(f"{cut} in {root}; steps: {rotation.steps}")
            raise
        shutil.rmtree(root)
        count += 1
    return count


def check_store(root: Path, versions: list[Version], *, strangers: bool = False) -> None:
    """The server starts, returns the versions and takes a new one, and scrub finds no damage."""
    assert len(versions) >= 12
    server = ServerProcess(root, settings=with_root_key(root))
    try:
        s3 = client(server.start())
        check_versions(s3, [*versions, write(s3, "after", "s3", "inline")])
        wait_for(lambda: not unwrapped_keys(root))
        check_whole(root / "data")
        *findings, summary = Command(server, "scrub").finish(0, 1).splitlines()
        # The journal of blobs is not synced, so a power cut can leave a file of an unfinished write.
        assert summary.startswith("scrubbed"), summary
        assert [line for line in findings if not (strangers and line.startswith("stranger"))] == []
    finally:
        server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description="Cut the power while keys are rotated.")
    parser.add_argument("--cuts", type=int, default=500)
    parser.add_argument("--seed", default=str(time.time_ns()))
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="bleepstore-rotation-"))
    print(f"seed {options.seed}, in {folder}", flush=True)
    rotation = record(folder)
    count = check_cuts(rotation, folder, cuts(rotation, options.cuts // len(rotation.steps), options.seed))
    print(f"{count} power cuts during a rotation of keys, nothing lost", flush=True)


if __name__ == "__main__":
    main()
