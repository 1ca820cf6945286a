#!/usr/bin/env python3
"""Measures listings of a million keys: without prefixes, with 1,000 prefixes, and in a deep tree.

    python tests/performance/bench_listing.py [--keys 10000 1000000] [--peer-keys 100000] [--servers NAME...]

One client requests the same page repeatedly: 1,000 keys at the start, in the middle and at the end of the
flat bucket, all 1,000 common prefixes, 100 of them at three positions, and one level of the tree.

``fill_store.py`` fills the database of BleepStore, once for each number in ``--keys``. Other servers are
filled over HTTP, with up to ``--peer-keys`` keys in at most ``--fill-seconds``. The report has their number
of keys. Ratios compare them with the largest store of BleepStore.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

import buckets
import report
import wrk
from bench import Bench, arguments
from keyspace import DEEP, FLAT, PREFIXED, Shape
from load import Load
from servers import BleepStore, Server

MIB = 1024 * 1024
SHAPES = (FLAT, PREFIXED, DEEP)
DEEP_KEYS = 100_000
"""Maximum for the tree, because only its depth matters."""


@dataclass
class Filled:
    """A server whose buckets have a given number of keys."""

    server: Server
    label: str
    counts: dict[str, int] = field(default_factory=dict)
    """Number of keys, by the name of the shape."""
    wanted: dict[str, int] = field(default_factory=dict)
    """Number of keys without the time limit. The names of the keys depend on it."""

    def bucket(self, shape: Shape) -> str:
        return f"listing-{shape.name}"


@dataclass(frozen=True)
class Page:
    """A page to request."""

    case: str
    shape: Shape
    delimited: bool
    limit: int
    at: float
    """Start of the page in the bucket, from 0 to 1."""

    def query(self, filled: Filled) -> dict[str, str]:
        """The query of ListObjectsV2."""
        wanted = filled.wanted[self.shape.name]
        # After the time limit, the flat bucket has only the first keys, but each prefix has some keys.
        held = filled.counts[self.shape.name] if self.shape is FLAT else wanted
        query = {"list-type": "2", "max-keys": str(self.limit)}
        if self.shape is DEEP:
            query["prefix"] = "0/"
        if self.delimited:
            query["delimiter"] = "/"
        if self.at:
            number = int(self.at * held)
            if not self.delimited:
                number = max(0, min(number, held - self.limit - 1))
            query["start-after"] = self.shape.key(number, wanted)
        return query


PAGES = (
    Page("flat, start, 1,000 keys", FLAT, False, 1000, 0.0),
    Page("flat, middle, 1,000 keys", FLAT, False, 1000, 0.5),
    Page("flat, end, 1,000 keys", FLAT, False, 1000, 1.0),
    Page("all of 1,000 prefixes", PREFIXED, True, 1000, 0.0),
    Page("prefixes, start, 100", PREFIXED, True, 100, 0.0),
    Page("prefixes, middle, 100", PREFIXED, True, 100, 0.5),
    Page("prefixes, end, 100", PREFIXED, True, 100, 0.899),
    Page("deep tree, one level", DEEP, True, 1000, 0.0),
    Page("deep tree, below one prefix, 1,000 keys", DEEP, False, 1000, 0.0),
)


def database(server: BleepStore) -> Path:
    """The database of a store that ``ServerProcess`` runs."""
    return server.directory / "data" / "metadata.db"


def fill_bleepstore(bench: Bench, server: BleepStore, count: int, body: bytes = b"") -> Filled:
    """Fill the database, and note its size and the time to start. ``body`` is for flat keys."""
    filled = Filled(server, f"{server.name} at {count:,}")
    for shape in SHAPES:
        keys = min(count, DEEP_KEYS) if shape is DEEP else count
        filled.counts[shape.name] = filled.wanted[shape.name] = keys
        buckets.make(server, filled.bucket(shape))
        buckets.fill(server, filled.bucket(shape), [shape.key(0, keys)], body=body if shape is FLAT else b"")
    server.stop()
    before = database(server).stat().st_size
    begun = time.perf_counter()
    for shape in SHAPES:
        keys = str(filled.counts[shape.name])
        done = subprocess.run(
            [
                *(sys.executable, str(Path(__file__).with_name("fill_store.py"))),
                *(str(database(server)), filled.bucket(shape), shape.name, keys),
            ],
            capture_output=True,
            text=True,
        )
        if done.returncode:
            raise RuntimeError(f"{filled.bucket(shape)} could not be filled: {done.stderr[-2000:]}")
    took = time.perf_counter() - begun
    size = database(server).stat().st_size - before
    first = server.timed_start()
    server.stop()
    second = server.timed_start()
    bench.notes.append(
        f"{filled.label} keys per bucket ({filled.counts[DEEP.name]:,} in the tree): filled in {took:.0f} "
        f"s, {size / sum(filled.counts.values()):.0f} bytes of database per object. The first start after "
        f"the benchmark wrote to the database took {first:.2f} s, and the next, ordinary one {second:.2f} s."
    )
    return filled


def bleepstores(bench: Bench, server: BleepStore, keys: list[int], body: bytes = b"") -> list[Filled]:
    """Create a store for each number of keys, the largest first."""
    stores = []
    for count in sorted(keys, reverse=True):
        folder = server.directory / str(count)
        store = BleepStore(server.name, folder, workers=server.workers, settings=server.settings)
        bench.start(store)
        stores.append(fill_bleepstore(bench, store, count, body))
    return stores


def fill_peer(bench: Bench, server: Server, options: argparse.Namespace) -> Filled:
    """Fill the buckets over HTTP until the time limit."""
    filled = Filled(server, server.name)
    errors = 0
    for shape in SHAPES:
        buckets.make(server, filled.bucket(shape))
        wanted = min(options.peer_keys, DEEP_KEYS // 5) if shape is DEEP else options.peer_keys
        keys = [shape.key(number, wanted) for number in range(wanted)]
        if shape is PREFIXED:  # each prefix gets keys before the time limit
            keys = [key for first in range(100) for key in keys[first::100]]
        seconds = options.fill_seconds
        done = buckets.fill(server, filled.bucket(shape), keys, seconds=seconds)
        filled.counts[shape.name] = done.requests
        filled.wanted[shape.name] = wanted
        errors += done.errors
    counts = ", ".join(f"{count:,} {name}" for name, count in filled.counts.items())
    bench.notes.append(f"{server.name} has {counts} keys{f'; {errors} PUTs failed' if errors else ''}.")
    return filled


def ask(filled: Filled, page: Page, seconds: float) -> Load:
    """Request the page repeatedly."""
    server = filled.server
    request = server.presigner().request("GET", filled.bucket(page.shape), page.query(filled))
    return wrk.run(server.url, [request], connections=1, seconds=seconds)


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore", "seaweedfs", "rclone"], seconds=1.0)
    parser.add_argument("--keys", type=int, nargs="+", default=[10_000, 1_000_000])
    parser.add_argument("--peer-keys", type=int, default=100_000)
    parser.add_argument("--fill-seconds", type=float, default=30.0, help="for each bucket of a peer")
    options = parser.parse_args()
    with Bench(options, start=False) as bench:
        stores = []
        for server in bench.servers:
            if not isinstance(server, BleepStore):
                bench.start(server)
                stores.append(fill_peer(bench, server, options))
                continue
            stores += bleepstores(bench, server, options.keys)
        for filled in stores:
            filled.server.name = filled.label
        bench.servers = [filled.server for filled in stores]
        for round_ in bench.turns():
            for page in PAGES:
                for filled in stores:
                    bench.run(
                        filled.server, page.case, round_, lambda f=filled, p=page: ask(f, p, options.seconds)
                    )
        finish(bench)


def finish(bench: Bench) -> None:
    found = bench.found()
    servers = [server.name for server in bench.servers]
    bench.notes.append(
        "Each cell shows the latency per page for one client in milliseconds at p50 / p95 / p99 / p99.9, and "
        "the ratio of its p99 to that in the first column."
    )
    text = report.table(found, servers, report.latency_cell)
    text += "\n\n## Pages per second, and CPU time per page\n\n"
    text += report.table(found, servers, report.cell_with_warning)
    report.write(bench, "listing", "Listings", text, report.as_latency(found, "50"))


if __name__ == "__main__":
    main()
