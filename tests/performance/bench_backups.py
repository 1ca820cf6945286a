#!/usr/bin/env python3
"""Measures backups to a URL: the bytes that a run sends, its time and memory, and the latency of clients.

    python tests/performance/bench_backups.py [--stores 100000:200 1000000:200 100000:20000] [--runs 20]

A store is OBJECTS:BYTES. All objects are random bytes in the database, which is the costly case: a blob is
sent only once. The target is a folder. The default stores need 20 GB of disk space.
Each of the ``--servers`` gets all stores, for example ``bleepstore bleepstore@COMMIT``.
"""

from __future__ import annotations

import contextlib
import json
import os
import random
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from statistics import mean
from typing import NamedTuple

import buckets
import clients
import report
from bench import Bench, arguments
from bench_listing import Filled, database
from bench_scale import send
from figures import Figure, Run
from keyspace import FLAT
from processes import Peak
from servers import BleepStore, command, environment

CLIENTS = 8
SLICE = 0.4
"""The latency is measured in loads of SLICE seconds, so that some lie wholly within a backup."""
WITHOUT = "without a backup"
DURING = "during a backup"
MAX_SECONDS = 300
"""The longest wait for a scheduled backup."""


class Backup(NamedTuple):
    sent: int
    base: str
    seconds: float
    memory: int
    """The maximum resident memory of the command, in bytes."""


def highest_memory(pid: int) -> int:
    with contextlib.suppress(OSError):
        if match := re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text()):
            return 1024 * int(match[1])
    return 0


@dataclass
class Store:
    server: BleepStore
    objects: int
    size: int

    def __post_init__(self) -> None:
        self.filled = Filled(self.server, self.server.name, counts={FLAT.name: self.objects})
        self.bucket = self.filled.bucket(FLAT)
        self.data = database(self.server).parent
        self.target = self.server.directory / "target"
        self.key = self.server.directory / "backup.key"
        self.chance = random.Random(self.objects)

    def fill(self) -> None:
        self.server.start()
        buckets.make(self.server, self.bucket)
        buckets.fill(self.server, self.bucket, [FLAT.key(0, self.objects)], body=os.urandom(self.size))
        self.server.stop()
        words = (database(self.server), self.bucket, FLAT.name, self.objects, "--random")
        subprocess.run(
            [sys.executable, Path(__file__).with_name("fill_store.py"), *map(str, words)], check=True
        )
        self.create_target()
        self.server.start()

    def create_target(self) -> None:
        self.target.mkdir()
        subprocess.run(
            [*command(), "key", "create", self.key], check=True, capture_output=True, env=environment()
        )

    def write(self, count: int) -> None:
        """Replace objects with random keys."""
        signer = self.server.presigner()
        numbers = self.chance.sample(range(self.objects), count)
        paths = (f"{self.bucket}/{FLAT.key(number, self.objects)}" for number in numbers)
        requests = [clients.Sent(signer.request("PUT", path), os.urandom(self.size)) for path in paths]
        done = clients.run(self.server.url, requests, connections=32, seconds=600, once=True)
        if done.errors:
            raise RuntimeError(f"{self.server.name}: {done.errors} PUTs failed: {done.told}")

    def back_up(self) -> Backup:
        line = [*command(), "backup", self.data, f"file://{self.target}", "--key-file", self.key, "--json"]
        began = time.monotonic()
        with (
            subprocess.Popen(line, stdout=subprocess.PIPE, env=environment() | self.server.code) as process,
            Peak(lambda: highest_memory(process.pid)) as memory,
        ):
            output, _ = process.communicate()
        if process.returncode:
            raise RuntimeError(f"{self.server.name}: the backup ended with {process.returncode}")
        result = json.loads(output)
        backup = Backup(result["sent_bytes"], result["base"], time.monotonic() - began, memory.highest)
        print(f"  {self.server.name}: {backup}", file=sys.stderr, flush=True)
        return backup

    def outcomes(self) -> set[str]:
        """The outcomes of the recorded runs."""
        outcomes = set()
        for path in (self.data / "status").glob("backup.*.json"):
            with contextlib.suppress(FileNotFoundError):
                outcomes.add(json.loads(path.read_bytes())["outcome"])
        return outcomes


def measure_runs(store: Store, runs: int, writes: int) -> list[Figure]:
    store.fill()
    size = database(store.server).stat().st_size
    first = store.back_up()
    later = []
    for _ in range(runs):
        store.write(writes)
        later.append(store.back_up())
    store.server.stop()
    every = [first, *later]
    values = {
        "size of the database": (size / 1e6, "MB"),
        "duration of the first run": (first.seconds, "s"),
        "sent by the first run": (first.sent / 1e6, "MB"),
    }
    if later:
        values |= {
            f"sent after that base and {writes:,} writes": (later[0].sent / 1e6, "MB"),
            f"mean of {runs} runs after {writes:,} writes each, with their new bases": (
                mean(run.sent for run in later) / 1e6,
                "MB",
            ),
            "the same mean with the first run": (mean(run.sent for run in every) / 1e6, "MB"),
            "number of bases, with the first": (len({run.base for run in every}), "bases"),
            "mean duration of the later runs": (mean(run.seconds for run in later), "s"),
        }
    values["maximum memory of a run"] = (max(run.memory for run in every) / 1e6, "MB")
    return [Figure(case, store.server.name, value, unit) for case, (value, unit) in values.items()]


def measure_unchanged(store: Store) -> list[Figure]:
    """The database is in the page cache, as after a restart of the server alone."""
    with database(store.server).open("rb", buffering=0) as file:
        while file.read(1 << 20):
            pass
    store.server.start()
    run = store.back_up()
    store.server.stop()
    return [
        Figure("sent by an unchanged store after a restart", store.server.name, run.sent, "bytes"),
        Figure("duration for an unchanged store after a restart", store.server.name, run.seconds, "s"),
    ]


def measure_latency(bench: Bench, store: Store, round_: int) -> None:
    """A server without recorded runs backs up at its start. The same server is then measured without."""
    server = store.server
    methods = ("GET", "PUT")
    server.settings = {}
    server.start()
    store.write(bench.options.writes)
    server.stop()
    for path in (store.data / "status").glob("backup.*.json"):
        path.unlink()
    os.sync()
    server.settings = {"backup": {"to": f"file://{store.target}", "key_file": str(store.key), "every": "1h"}}
    server.start()
    for method in methods:
        send(store.filled, method, 0.05, CLIENTS)  # the first requests import their handlers
    end = time.monotonic() + MAX_SECONDS
    turn = round_
    while (before := store.outcomes()) != {"complete"}:
        if "failed" in before or time.monotonic() > end:
            raise RuntimeError(f"{server.name}: the scheduled backup has failed: see {store.data}/status")
        method = methods[turn % 2]
        turn = turn + 1
        load = send(store.filled, method, SLICE, CLIENTS)
        if before == store.outcomes() == {"running"}:
            bench.runs.append(Run(f"{method}, {server.name}", DURING, round_, load, None, 0))
    os.sync()
    for method in methods * max(round(bench.options.seconds / SLICE), 1):
        load = send(store.filled, method, SLICE, CLIENTS)
        bench.runs.append(Run(f"{method}, {server.name}", WITHOUT, round_, load, None, 0))
    server.stop()
    server.settings = {}


def cell(figure: Figure | None, _first: Figure | None) -> str:
    if figure is None:
        return ""
    digits = int(figure.unit in ("MB", "s") and figure.value < 100)
    return f"{figure.value:,.{digits}f}{'' if figure.unit == 'bases' else f' {figure.unit}'}"


def write_report(bench: Bench, stores: list[Store]) -> None:
    latencies = sorted((one for one in bench.found() if one.latency), key=lambda one: one.case)
    bench.notes.append(
        "The objects are random bytes, and all are in the database. Writes replace objects with random keys. "
        "The target is a folder on the store's disk. Two stores are backed up concurrently. "
        "The unchanged store, whose database is in the page cache, and the latency are measured alone."
    )
    names = [store.server.name for store in stores]
    text = f"## Runs\n\n{report.table(bench.figures, names, cell, generator=False)}\n\n"
    text += f"## Latency of {CLIENTS} clients during a backup by the server\n\n"
    text += f"Milliseconds at p50 / p95 / p99 / p99.9 (mean of loads of {SLICE} s), and the p99 ratio.\n\n"
    text += report.table(latencies, [WITHOUT, DURING], report.latency_cell)
    report.write(bench, "backups", "Backups to a URL", text, report.as_latency(latencies, "99"))


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore"])
    parser.add_argument("--stores", nargs="+", default=["100000:200", "1000000:200", "100000:20000"])
    parser.add_argument("--runs", type=int, default=20, help="number of runs after the first")
    parser.add_argument("--writes", type=int, default=1000, help="number of writes before each run")
    options = parser.parse_args()
    with Bench(options, start=False, generator="Python") as bench:
        stores = []
        for text, server in product(options.stores, bench.servers):
            if not isinstance(server, BleepStore):
                raise SystemExit("--servers: all servers must be BleepStore")
            objects, size = map(int, text.split(":"))
            name = f"{server.name}: " * (len(bench.servers) > 1) + f"{objects:,} objects of {size:,} bytes"
            own = replace(server, name=name, directory=bench.directory / f"store-{len(stores)}", made=[])
            stores.append(Store(own, objects, size))
            bench.will_end(own)
        largest_first = sorted(stores, key=lambda store: -store.objects * store.size)
        with ThreadPoolExecutor(2) as threads:
            for figures in threads.map(
                lambda one: measure_runs(one, options.runs, options.writes), largest_first
            ):
                bench.figures += figures
        for store in stores:
            bench.figures += measure_unchanged(store)
            for round_ in bench.turns() if store.size <= 1024 else ():
                measure_latency(bench, store, round_)
        write_report(bench, stores)


if __name__ == "__main__":
    main()
