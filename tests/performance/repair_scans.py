#!/usr/bin/env python3
"""Measures what the metadata costs when a node with a new disk fetches its files.

    python tests/performance/repair_scans.py [--rows 100000 1000000]

The rows are planted in a real database, and one of three nodes runs a real round of repair. The files are
simulated: the other nodes have all of them, and a transfer takes no time. To measure another commit, run this
file with the Python of its checkout.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import random
import sqlite3
import tempfile
import time
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import Blob, StorageFault
from bleepstore.testing.metadata import Store
from bleepstore.testing.storage import STORE
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_metadata_raft.files.copy_notes import CopyNotes
from bleepstore_metadata_raft.files.free_space import FreeSpace
from bleepstore_metadata_raft.files.repair import Repair
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.internal_http.client import Client
from bleepstore_metadata_raft.membership import Member, Membership

SCANNING = ("blobs", "holders", "known")
"""The methods of the engine that read all rows."""


class PeersWithAllFiles(Client):
    async def ask(self, member: Member, method: str, path: str, question: Any = None) -> Any:
        assert path == "/held"
        return [name for name, _ in question["blobs"]]


class EmptyNode(SpreadBackend):
    async def has(self, blob: Blob) -> bool:
        return False

    async def replace(self, blob: Blob, fault: StorageFault) -> None:
        pass


def plant(database: Path, rows: int) -> None:
    """Copy the only object under other keys, each with its own blob."""
    chance = random.Random(rows)
    with closing(sqlite3.connect(database)) as db, db:
        columns = [row[1] for row in db.execute("PRAGMA table_info(current)")]
        values = ", ".join(f":{name}" if name in ("key", "blob") else name for name in columns)
        db.execute("CREATE TEMP TABLE template AS SELECT * FROM current")
        objects = ({"key": b"key-%09d" % n, "blob": chance.randbytes(16).hex()} for n in range(1, rows))
        db.executemany(f"INSERT INTO current SELECT {values} FROM template", objects)


def count_scans(engine: Any) -> Counter[str]:
    scans = Counter[str]()

    def counting(name: str, method: Any) -> Any:
        def call(*arguments: Any) -> Any:
            scans[name] += 1
            return method(*arguments)

        return call

    for name in SCANNING:
        setattr(engine, name, counting(name, getattr(engine, name)))
    return scans


async def measure(folder: Path, rows: int) -> dict[str, float]:
    store = Store(lambda: SqliteEngine(folder / "metadata.db", durable=False))
    await store.open()
    await store.put(await store.make_bucket(), "first", blob="0" * 32, size=100_000)
    plant(folder / "metadata.db", rows)

    disk = LocalBackend(folder / "objects", durable=False, token="new")
    await disk.start(STORE, fresh=True)
    peers = PeersWithAllFiles(Membership.from_peers("new", ["second", "third"]), b"secret", None)
    node = EmptyNode(disk, peers, CopyNotes(folder / "copies"), FreeSpace(disk, None), replicas=2, sync=2)
    scans = count_scans(store.engine)
    repair = Repair(node, store.engine)
    began = time.process_time()
    await repair.round()
    seconds = time.process_time() - began
    await node.stop()
    await store.close()
    return {"rows": rows, "fetched": repair.fetched, "scans": scans.total(), "processor_s": round(seconds, 1)}


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", type=int, nargs="+", default=[100_000, 1_000_000])
    for rows in parser.parse_args().rows:
        with tempfile.TemporaryDirectory() as folder:
            print(json.dumps(asyncio.run(measure(Path(folder), rows))), flush=True)


if __name__ == "__main__":
    main()
