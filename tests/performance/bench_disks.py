#!/usr/bin/env python3
"""Measures what several disks cost: requests per second with one and three disks, and latency during a drain.

    python tests/performance/bench_disks.py [--megabytes 1536] [--files 3000] [--clients 1 16]

The disks are folders on one file system. So a drain reads and writes the device that the clients use, and
three disks cannot be faster than one. With ``--servers bleepstore bleepstore@COMMIT``, each table has
the columns of both.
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

KIB = 1024
MIB = 1024 * 1024
SIZES = {"1 KiB": KIB, "128 KiB": 128 * KIB}
"""The first is stored in the database, the second as a file."""
STORED = 200
RATES = {"1 KiB": 12_000, "128 KiB": 4000}
"""PUTs per second to prepare: more than any server answers."""
BEFORE = "before a drain"
DURING = "during a drain"
THREE = "three disks"
SPEED = "speed"
PARTS = ("rates", "small", "drain")
PER_FILE = "CPU time per file"

Loads = dict[str, Callable[[], Load]]


def run_command(server: BleepStore, *words: object) -> Any:
    line = [*command(), *map(str, words), "--json"]
    done = subprocess.run(line, capture_output=True, text=True, env=environment() | server.code)
    if done.returncode:
        raise RuntimeError(f"bleepstore {words[0]}: {done.stderr or done.stdout}")
    return json.loads(done.stdout)


def disks(server: BleepStore, action: str, *words: object) -> Any:
    return run_command(server, "disks", action, server.directory / "data", *words)


def column(bench: Bench, original: BleepStore, title: str) -> str:
    return title if original is bench.servers[0] else f"{title}, {original.commit or original.name}"


def another_server(
    bench: Bench, original: BleepStore, title: str, **settings: dict[str, object]
) -> BleepStore:
    name = column(bench, original, title)
    server = BleepStore(
        name, bench.directory / name, workers=original.workers, settings=original.settings | settings
    )
    server.commit = original.commit
    server.code = original.code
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
    signer = server.presigner()
    prefix = os.urandom(4).hex()
    is_put = method == "PUT"
    count = int(RATES[size] * seconds)
    keys = [f"{prefix}/{number}" for number in range(count)] if is_put else stored_keys(size)
    requests = [signer.request(method, f"{BUCKET}/{key}") for key in keys]
    body = os.urandom(SIZES[size]) if is_put else None
    return partial(
        wrk.run, server.url, requests, connections=clients, seconds=seconds, body=body, once=is_put
    )


def compare_rates(bench: Bench, originals: list[BleepStore]) -> None:
    servers = list(originals)
    for original in originals:
        three = another_server(bench, original, THREE)
        add_folder(three, "second")
        add_folder(three, "third")
        bench.servers.append(three)
        servers.append(three)
    for server in servers:
        fill(server)
        prepared(server, "GET", "128 KiB", 32, bench.options.seconds)()  # workers start and find the files
    for round_ in bench.turns():
        for method in ("PUT", "GET"):
            for server in servers:
                load = prepared(server, method, "128 KiB", 32, bench.options.seconds)
                bench.run(server, f"{method} 128 KiB, 32 conn.", round_, load)


def measure_small_files(bench: Bench, original: BleepStore) -> None:
    """Measure the CPU time of the commands while no server runs, and then a drain with clients."""
    server = another_server(bench, original, "small files", storage={"inline_limit": KIB})
    files = bench.options.files
    buckets.make(server, BUCKET)
    buckets.fill(server, BUCKET, [f"small/{number}" for number in range(files)], body=os.urandom(2 * KIB))
    server.stop()
    data = server.directory / "data"

    def measure(case: str, *words: object) -> None:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        run_command(server, *words)
        seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
        bench.figure(Figure(case, column(bench, original, PER_FILE), 1000 * seconds / files, "ms"))

    measure("salvage", "salvage", data, server.directory / "salvaged")
    second = add_folder(server, "second")
    measure("drain", "disks", "drain", data, data / "objects")
    server.start()
    buckets.fill(server, BUCKET, stored_keys("1 KiB"), body=os.urandom(KIB))
    clients = max(bench.options.clients)

    def loads() -> Loads:
        return {
            f"{method} 1 KiB, {clients} conn., small files": prepared(
                server, method, "1 KiB", clients, bench.options.seconds
            )
            for method in ("GET", "PUT")
        }

    speed = drain_with_clients(bench, original, server, second, loads, 0, "moved_files")
    record_speed(bench, original, "drain of small files with clients", [speed], "/s")
    server.stop()


def latency_loads(bench: Bench, server: BleepStore) -> Loads:
    return {
        f"{method} {size}, {clients} conn.": prepared(server, method, size, clients, bench.options.seconds)
        for size in bench.options.sizes
        for method in ("GET", "PUT")
        for clients in bench.options.clients
    }


def further_disk(root: Path) -> Any:
    """The disk's entry in the list. While a command reads it, the drain would run at full speed."""
    return json.loads((root / "disks.json").read_text())["disks"][1]


def progress(root: Path, counter: str) -> int:
    report_file = root / f"drain-{further_disk(root)['id']}.json"
    return int(json.loads(report_file.read_text())[counter]) if report_file.exists() else 0


def wait_for_moves(root: Path, load: Callable[[], Load]) -> None:
    """A drain first counts its files, which costs the clients little."""
    moved = progress(root, "moved_bytes")
    while progress(root, "moved_bytes") <= moved and further_disk(root)["state"] == "draining":
        load()


def drain_with_clients(
    bench: Bench,
    original: BleepStore,
    server: BleepStore,
    second: Path,
    loads: Callable[[], Loads],
    round_: int,
    counter: str,
) -> float:
    """Run the loads before and during a drain of ``second``, and then cancel the drain.

    Returns the increase of the drain's ``counter`` per second, or 0 if the drain ended before the loads.
    """

    def run(title: str, cases: Loads) -> None:
        name = column(bench, original, title)
        bench.runs += [Run(case, name, round_, load(), None, 0) for case, load in cases.items()]

    root = server.directory / "data" / "objects"
    disks(server, "add", root)
    before = loads()
    during = loads()
    warm_up = prepared(server, "GET", "1 KiB", 4, 1)
    os.sync()
    warm_up()
    run(BEFORE, before)
    with ThreadPoolExecutor(1) as thread:
        beginning = thread.submit(disks, server, "drain", second, "--no-wait")
        while not beginning.done():
            warm_up()
        beginning.result()
    wait_for_moves(root, warm_up)
    began = time.monotonic()
    moved = progress(root, counter)
    run(DURING, during)
    speed = (progress(root, counter) - moved) / (time.monotonic() - began)
    is_draining = further_disk(root)["state"] == "draining"
    disks(server, "add", second)
    return speed if is_draining else 0


def record_speed(bench: Bench, original: BleepStore, case: str, speeds: list[float], unit: str) -> None:
    if all(speeds):
        bench.figure(Figure(case, column(bench, original, SPEED), sum(speeds) / len(speeds), unit))
    else:
        bench.notes.append(f"**The {case} ended too early: use more `--megabytes` or `--files`.**")


def measure_drains(bench: Bench, original: BleepStore) -> None:
    """Move all files to a second disk without clients, and back with clients."""
    server = another_server(bench, original, "drain")
    fill(server)
    for size in (MIB, 16 * MIB):
        keys = [f"moved/{size}/{number}" for number in range(bench.options.megabytes * MIB // 2 // size)]
        buckets.fill(server, BUCKET, keys, body=os.urandom(size), connections=2)
    second = add_folder(server, "second")
    loads = partial(latency_loads, bench, server)
    speeds = []
    for round_ in bench.turns():
        os.sync()
        began = time.monotonic()
        moved = disks(server, "drain", server.directory / "data" / "objects")["moved_bytes"]
        if round_ == 0:  # later rounds move only the files that have returned
            speed = moved / 1e6 / (time.monotonic() - began)
            record_speed(bench, original, "drain without clients", [speed], "MB/s")
        speeds.append(drain_with_clients(bench, original, server, second, loads, round_, "moved_bytes") / 1e6)
    record_speed(bench, original, "drain with clients", speeds, "MB/s")
    server.stop()


def write_report(bench: Bench, originals: list[BleepStore]) -> None:
    figures = bench.found()

    def table(names: list[str], *cell: Any, **options: Any) -> str:
        chosen = [figure for figure in figures if figure.server in names]
        return (report.table(chosen, names, *cell, **options) if chosen else "Not measured.") + "\n\n"

    bench.notes += [
        "The disks are folders on one file system, so a drain and the clients share one device.",
        f"GETs repeat {STORED} objects, so each worker caches which disk holds each file.",
    ]
    text = "## One disk and three\n\n"
    for original in originals:
        text += table([original.name, column(bench, original, THREE)])
    text += "## Latency during a drain\n\n"
    text += "Milliseconds at p50 / p95 / p99 / p99.9 (mean of the rounds), and the p99 ratio.\n\n"
    for original in originals:
        text += table([column(bench, original, title) for title in (BEFORE, DURING)], report.latency_cell)
    text += "## Drain speed\n\nSmall files are 2 KiB. "
    text += "In the other drains, most bytes are in files of 1 and 16 MiB.\n\n"
    text += table([column(bench, original, SPEED) for original in originals], generator=False)
    text += f"## Small files\n\nThe commands process {bench.options.files:,} files of 2 KiB while no "
    text += "server runs, including their startup time.\nA drain copies, syncs and reads back each file. "
    text += "Salvage only links it.\n\n"
    text += table([column(bench, original, PER_FILE) for original in originals], generator=False)
    latencies = [figure for figure in figures if figure.server in (BEFORE, DURING)]
    report.write(
        bench, "disks", "Several disks", text.rstrip(), report.as_latency(latencies, "99") or figures
    )


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore"], seconds=1.0)
    parser.add_argument("--megabytes", type=int, default=1536, help="size of the files that a drain moves")
    parser.add_argument("--files", type=int, default=3000, help="number of small files that a drain moves")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 16])
    parser.add_argument("--sizes", nargs="+", choices=SIZES, default=list(SIZES))
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS, help="the measurements to run")
    with Bench(parser.parse_args()) as bench:
        originals = [server for server in bench.servers if isinstance(server, BleepStore)]
        if originals != bench.servers:
            raise SystemExit("--servers: each server must be BleepStore")
        if "rates" in bench.options.parts:
            compare_rates(bench, originals)
        for part, measure in (("small", measure_small_files), ("drain", measure_drains)):
            for original in originals if part in bench.options.parts else ():
                measure(bench, original)
        write_report(bench, originals)


if __name__ == "__main__":
    main()
