#!/usr/bin/env python3
"""Measures what several disks cost: requests per second with one and three disks, and latency during a drain.

    python tests/performance/bench_disks.py [--megabytes 1536] [--files 3000] [--clients 1 16]

The disks are folders on one file system. So a drain reads and writes the device that the clients use, and
three disks cannot be faster than one.
"""

from __future__ import annotations

import json
import os
import resource
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import buckets
import report
import wrk
from bench import BUCKET, Bench, arguments
from figures import Figure, Run
from load import Load
from servers import BleepStore, command, environment

KIB, MIB = 1024, 1024 * 1024
SIZES = {"1 KiB": KIB, "128 KiB": 128 * KIB}
"""The first is stored in the database, the second as a file."""
STORED = 200
RATES = {"1 KiB": 12_000, "128 KiB": 4000}
"""PUTs per second to prepare: more than any server answers."""
BEFORE, DURING = "before a drain", "during a drain"
PER_FILE = "processor time for each file"


def run_command(*words: object) -> Any:
    line = [*command(), *map(str, words), "--json"]
    done = subprocess.run(line, capture_output=True, text=True, env=environment())
    if done.returncode:
        raise RuntimeError(f"bleepstore {words[0]}: {done.stderr or done.stdout}")
    return json.loads(done.stdout)


def disks(server: BleepStore, action: str, *words: object) -> Any:
    return run_command("disks", action, server.directory / "data", *words)


def another_server(bench: Bench, name: str, **settings: dict[str, object]) -> BleepStore:
    first = bench.servers[0]
    if not isinstance(first, BleepStore):
        raise SystemExit("--servers: the first server must be BleepStore")
    server = BleepStore(
        name, bench.directory / name, workers=first.workers, settings=first.settings | settings
    )
    bench.start(server)
    return server


def add_folder(server: BleepStore, name: str) -> Path:
    (folder := server.directory / name).mkdir()
    disks(server, "add", folder)
    return folder


def stored_keys(size: str) -> list[str]:
    return [f"stored/{SIZES[size]}/{number}" for number in range(STORED)]


def fill(server: BleepStore) -> None:
    buckets.make(server, BUCKET)
    for size, length in SIZES.items():
        buckets.fill(server, BUCKET, stored_keys(size), body=os.urandom(length), connections=4)


def prepared(server: BleepStore, method: str, size: str, clients: int, seconds: float) -> Callable[[], Load]:
    """A load whose requests are signed. A pause between two loads would let a drain run at full speed."""
    signer, prefix, is_put = server.presigner(), os.urandom(4).hex(), method == "PUT"
    count = int(RATES[size] * seconds)
    keys = [f"{prefix}/{number}" for number in range(count)] if is_put else stored_keys(size)
    requests = [signer.request(method, f"{BUCKET}/{key}") for key in keys]
    body = os.urandom(SIZES[size]) if is_put else None
    return partial(
        wrk.run, server.url, requests, connections=clients, seconds=seconds, body=body, once=is_put
    )


def compare_rates(bench: Bench) -> None:
    three = another_server(bench, "three disks")
    add_folder(three, "second")
    add_folder(three, "third")
    bench.servers.append(three)
    servers = [server for server in bench.servers if isinstance(server, BleepStore)]
    for server in servers:
        fill(server)
    for round_ in bench.turns():
        for method in ("PUT", "GET"):
            for server in servers:
                load = prepared(server, method, "128 KiB", 32, bench.options.seconds)
                bench.run(server, f"{method} 128 KiB, 32 conn.", round_, load)


def measure_small_files(bench: Bench) -> None:
    """The processor time of the commands while no server runs, with their start."""
    server, files = another_server(bench, "small files", storage={"inline_limit": 0}), bench.options.files
    buckets.make(server, BUCKET)
    buckets.fill(server, BUCKET, [f"small/{number}" for number in range(files)], body=os.urandom(2 * KIB))
    server.stop()
    data = server.directory / "data"

    def measure(case: str, *words: object) -> None:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        run_command(*words)
        seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
        bench.figure(Figure(case, PER_FILE, 1000 * seconds / files, "ms"))

    measure("salvage", "salvage", data, server.directory / "salvaged")
    add_folder(server, "second")
    measure("drain", "disks", "drain", data, data / "objects")


def latency_loads(bench: Bench, server: BleepStore) -> dict[str, Callable[[], Load]]:
    return {
        f"{method} {size}, {clients} conn.": prepared(server, method, size, clients, bench.options.seconds)
        for size in bench.options.sizes
        for method in ("GET", "PUT")
        for clients in bench.options.clients
    }


def further_disk(root: Path) -> Any:
    """The disk's entry in the list. While a command reads it, the drain would run at full speed."""
    return json.loads((root / "disks.json").read_text())["disks"][1]


def moved_bytes(root: Path) -> int:
    progress = root / f"drain-{further_disk(root)['id']}.json"
    return int(json.loads(progress.read_text())["moved_bytes"]) if progress.exists() else 0


def wait_for_moves(root: Path, load: Callable[[], Load]) -> None:
    """A drain first counts its files, which costs the clients little."""
    moved = moved_bytes(root)
    while moved_bytes(root) <= moved and further_disk(root)["state"] == "draining":
        load()


def measure_drain(bench: Bench, server: BleepStore, second: Path, round_: int) -> dict[str, float]:
    """Move all files to ``second`` without clients, and back with clients. Returns both speeds in MB/s."""
    root = server.directory / "data" / "objects"
    os.sync()
    began = time.monotonic()
    alone = disks(server, "drain", root)["moved_bytes"] / (time.monotonic() - began)
    disks(server, "add", root)
    before, during = latency_loads(bench, server), latency_loads(bench, server)
    warm_up = prepared(server, "GET", "1 KiB", 4, 1)
    os.sync()
    bench.settle()
    bench.runs += [Run(case, BEFORE, round_, load(), None, 0) for case, load in before.items()]
    with ThreadPoolExecutor(1) as thread:
        beginning = thread.submit(disks, server, "drain", second, "--no-wait")
        while not beginning.done():
            warm_up()
        beginning.result()
    wait_for_moves(root, warm_up)
    began, moved = time.monotonic(), moved_bytes(root)
    bench.runs += [Run(case, DURING, round_, load(), None, 0) for case, load in during.items()]
    paced = (moved_bytes(root) - moved) / (time.monotonic() - began)
    if further_disk(root)["state"] != "draining":
        paced = 0
    if round_ + 1 < bench.options.rounds:
        disks(server, "drain", second)
        disks(server, "add", second)
    return {"drain without clients": alone / 1e6, "drain with clients": paced / 1e6}


def measure_drains(bench: Bench) -> None:
    server = another_server(bench, "drain")
    fill(server)
    for size in (MIB, 16 * MIB):
        keys = [f"moved/{size}/{number}" for number in range(bench.options.megabytes * MIB // 2 // size)]
        buckets.fill(server, BUCKET, keys, body=os.urandom(size), connections=2)
    second = add_folder(server, "second")
    rounds = [measure_drain(bench, server, second, round_) for round_ in bench.turns()]
    for case in rounds[0]:
        speeds = [speed[case] for speed in rounds]
        if all(speeds):
            bench.figure(Figure(case, "speed", sum(speeds) / len(speeds), "MB/s"))
        else:
            bench.notes.append("**The drain ended before the clients: repeat it with more `--megabytes`.**")


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore"], seconds=1.0)
    parser.add_argument("--megabytes", type=int, default=1536, help="size of the files that a drain moves")
    parser.add_argument("--files", type=int, default=3000, help="number of small files that a drain moves")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 16])
    parser.add_argument("--sizes", nargs="+", choices=SIZES, default=list(SIZES))
    with Bench(parser.parse_args()) as bench:
        compare_rates(bench)
        measure_small_files(bench)
        measure_drains(bench)
        found = bench.found()
        names = [server.name for server in bench.servers]
        rates = [figure for figure in found if figure.server in names]
        latencies = [figure for figure in found if figure.server in (BEFORE, DURING)]
        speeds = [figure for figure in found if figure.server == "speed"]
        bench.notes.append(
            "The disks are folders on one file system, so a drain reads and writes the device of the clients."
        )
        bench.notes.append(
            f"GETs repeat {STORED} objects, so each worker remembers the disks of their files."
        )
        text = f"## One disk and three\n\n{report.table(rates, names)}\n\n## Latency during a drain\n\n"
        text += "Milliseconds at p50 / p95 / p99 / p99.9 (mean of the rounds), and the ratio of the p99.\n\n"
        text += report.table(latencies, [BEFORE, DURING], report.latency_cell)
        text += "\n\n## Speed of a drain\n\nMost bytes are in files of 1 and 16 MiB.\n\n"
        text += report.table(speeds, ["speed"], generator=False)
        text += f"\n\n## Small files\n\nThe commands process {bench.options.files:,} files of 2 KiB while no "
        text += "server runs, and their start is included.\nA drain copies, syncs and reads back each file. "
        text += "Salvage only links it.\n\n"
        small = [figure for figure in found if figure.server == PER_FILE]
        text += report.table(small, [PER_FILE], generator=False)
        report.write(bench, "disks", "Several disks", text, report.as_latency(latencies, "99"))


if __name__ == "__main__":
    main()
