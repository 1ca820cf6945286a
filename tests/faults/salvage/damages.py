"""Damages ``metadata.db`` at random, and checks ``scrub`` and ``salvage``: ``make damages [COUNT=100]``.

Each seed is one damage of ``sample_store``. Every second salvage gets the backup. A damage fails the run if

- it breaks SQLite's structure or the bytes of an object, and ``scrub`` reports nothing;
- ``salvage`` fails, changes the old directory, or makes a store that ``scrub`` does not find clean;
- an object of the new store has wrong bytes, or is an old one that the report does not name;
- an object is missing in the new store, and the report has no loss;
- the policy of the backup, which is public, is back.
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import json
import os
import random
import shutil
import sqlite3
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

from tests.faults.salvage.database_damage import PAGE, all_rows, flip_bit, opened, swap_pages, zero_page
from tests.faults.salvage.sample_store import UNREADABLE, SampleStore, Version, policy
from tests.support.commands import run_command

HARMLESS = "changed no row"
REPORTED = "reported by scrub"
UNNOTICED = "changed a row, unnoticed by scrub"
LOST_AND_FOUND = "lost-and-found"


def _flip_bits(database: Path, chance: random.Random, count: int = 1) -> str:
    """Most zero bytes are unused space, so only other bytes are hit."""
    used = [at for at, byte in enumerate(database.read_bytes()) if byte]
    places = [(chance.choice(used), chance.randrange(8)) for _ in range(count)]
    for at, bit in places:
        flip_bit(database, at, bit)
    return ", ".join(f"bit {bit} of byte {at}" for at, bit in places)


def _zero(database: Path, chance: random.Random) -> str:
    zero_page(database, number := chance.randint(1, database.stat().st_size // PAGE))
    return f"page {number}"


def _swap(database: Path, chance: random.Random) -> str:
    first, second = chance.sample(range(1, database.stat().st_size // PAGE + 1), 2)
    swap_pages(database, first, second)
    return f"pages {first} and {second}"


def _cut(database: Path, chance: random.Random) -> str:
    os.truncate(database, length := chance.randrange(database.stat().st_size))
    return f"to {length} bytes"


KINDS: dict[str, Callable[[Path, random.Random], str]] = {
    "one flipped bit": _flip_bits,
    "ten flipped bits": lambda database, chance: _flip_bits(database, chance, 10),
    "zeroed page": _zero,
    "swapped pages": _swap,
    "truncation": _cut,
}


def tree_digest(folder: Path) -> dict[Path, tuple[int, str]]:
    """The time and content of everything in a folder."""
    return {
        path: (path.stat().st_mtime_ns, hashlib.md5(path.read_bytes()).hexdigest() if path.is_file() else "")
        for path in (folder, *folder.rglob("*"))
    }


class Damages:
    def __init__(self, sample: SampleStore, folder: Path) -> None:
        self._sample = sample
        self._folder = folder
        self._rows = all_rows(sample.data / "metadata.db")
        self.outcomes = {kind: Counter[str]() for kind in KINDS}
        self.totals = Counter[str]()

    def run(self, seed: int) -> list[str]:
        """Apply one damage, and return the failures."""
        kind = list(KINDS)[seed % len(KINDS)]
        folder = self._folder / str(seed)
        damaged = self._sample.copy(folder / "damaged")
        place = KINDS[kind](damaged / "metadata.db", random.Random(seed))
        failures = [
            *self._salvage(damaged, folder / "new", with_backup=seed % 2 == 0),
            *self._scrub(damaged, kind),
        ]
        if not failures:
            shutil.rmtree(folder)
        self.totals["failures"] += len(failures)
        return [f"seed {seed}, {kind} ({place}): {failure}" for failure in failures]

    def _scrub(self, damaged: Path, kind: str) -> Iterator[str]:
        is_whole = is_same = False
        with contextlib.suppress(sqlite3.Error, UnicodeDecodeError):
            with opened(damaged / "metadata.db") as database:
                is_whole = database.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            is_same = is_whole and all_rows(damaged / "metadata.db") == self._rows
        done = run_command("scrub", damaged, "--config", self._sample.config)
        if "Traceback" in done.stderr:
            yield f"scrub crashed: {done.stderr[-300:]}"
        self.outcomes[kind][REPORTED if done.returncode else HARMLESS if is_same else UNNOTICED] += 1
        if done.returncode:
            return
        if not is_whole:
            yield "the structure is broken, and scrub reports nothing"
        for version, digest in self._sample.digests(damaged, self._sample.latest).items():
            if digest != self._sample.latest[version]:
                yield f"{version} is {digest}, and scrub reports nothing"

    def _salvage(self, damaged: Path, new: Path, *, with_backup: bool) -> Iterator[str]:
        before = tree_digest(damaged)
        options = ["--backup", self._sample.backup] if with_backup else []
        done = run_command("salvage", damaged, new, "--json", "--config", self._sample.config, *options)
        if done.returncode not in (0, 1) or "Traceback" in done.stderr:
            yield f"salvage failed: {done.stderr[-500:]}"
            return
        if tree_digest(damaged) != before:
            yield "salvage has changed the old directory"
        if (scrubbed := run_command("scrub", new, "--config", self._sample.config)).returncode:
            yield f"the new store is not clean: {scrubbed.stdout[-300:]}{scrubbed.stderr[-300:]}"
        if any(row["body"] == policy("*") for row in all_rows(new / "metadata.db")["bucket_documents"]):
            yield "the old policy is back"
        yield from self._compare(self._sample.digests(new), [*map(json.loads, done.stdout.splitlines())])

    def _compare(self, salvaged: dict[Version, str], findings: list[dict[str, str]]) -> Iterator[str]:
        latest = self._sample.latest
        saved = self._sample.saved
        older = {finding.get("key") for finding in findings if finding["kind"] == "older"}
        by_seq = {version.seq: version for version in latest}
        kept = set()
        by_name = {version[:3]: version for version in latest}
        for version, digest in salvaged.items():
            original = by_seq.get(version.seq)
            if original is None or latest[original] != digest:  # a flipped bit may have changed its seq
                original = by_name.get(version[:3])
            if digest == UNREADABLE:
                self.totals["objects that answer with an error"] += 1
                kept.add(original)
            elif version.bucket == LOST_AND_FOUND and digest in self._sample.pieces:
                self.totals[f"objects in {LOST_AND_FOUND}, with the right bytes"] += 1
            elif original is not None and latest[original] == digest:
                self.totals["objects with the right bytes"] += 1
                self.totals["of these, under a changed name"] += version[:3] != original[:3]
                kept.add(original)
            elif version.key in older and digest in saved.values():
                self.totals["outdated objects, each listed"] += 1
            else:
                self.totals["objects with wrong bytes"] += 1
                yield f"{version} has wrong bytes, or is back without a finding"
        missing = latest.keys() - kept
        self.totals["objects that have lost their row"] += len(missing)
        if missing and not any(finding["kind"] == "lost" for finding in findings):
            yield f"{len(missing)} objects are missing without a finding, such as {min(missing, key=str)}"

    def lines(self) -> Iterator[str]:
        columns = (REPORTED, HARMLESS, UNNOTICED)
        yield f"| damage | count | {' | '.join(columns)} |"
        yield f"|---|---|{'---|' * len(columns)}"
        for kind, counts in {**self.outcomes, "all": sum(self.outcomes.values(), Counter())}.items():
            yield f"| {kind} | {counts.total()} | {' | '.join(str(counts[column]) for column in columns)} |"
        yield f"\nIn all salvaged stores together, of {len(self._sample.latest):,} objects each:"
        totals = {"objects with wrong bytes": 0, **self.totals}
        yield from (f"  {name}: {count:,}" for name, count in totals.items())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="damages-"))
    damages = Damages(SampleStore(folder / "sample"), folder)
    for seed in range(options.first, options.first + options.count):
        for failure in damages.run(seed)[:5]:
            print(failure, flush=True)
    print(*damages.lines(), sep="\n")
    if damages.totals["failures"]:
        print(f"The stores of the failures are in {folder}")
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
