#!/usr/bin/env python3
"""Measures a served folder next to ``rclone serve s3``: requests, scans, memory and idle CPU time.

    python tests/performance/bench_folders.py [--files 10000 100000] [--large MIB] [--changes 2]

Each server gets its own copy of a tree, which exists before its start. The trees are measured in turn.
"""

from __future__ import annotations

import argparse
import html
import http.client
import os
import random
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import clients
import report
import wrk
from bench import BUCKET, Bench, arguments
from figures import Figure
from load import Load
from processes import Peak, cpu_seconds, resident
from servers import BleepStore, Server, remove

MIB = 1024 * 1024
SMALL = 1024
IN_FOLDER = 100
"""Files in each folder."""
SAMPLE = 2000
"""Files that GET and HEAD repeat."""
OTHER = "other"
"""The bucket of the large file and of uploads, so that they do not change the listings."""
PUT_RATE = 2000
"""PUTs per second to prepare. A faster server ends its run early, so the tree grows only a little."""
MAX_LISTING = 5
"""A listing of all pages is abandoned after this many times ``--seconds``."""
MAX_SCAN = 600.0
"""Seconds within which the first server must list a file."""
WHOLE_PAUSE_BELOW = 50_000
"""In a smaller tree, the new files use up much of a pause. So the idle time begins after the next scan."""
POLL = 0.25
IDLE_POLL = 2.0
"""Seconds between the listings that wait for a file, and between those that wait for a full scan."""


@dataclass(frozen=True)
class Tree:
    """Small files in folders of equal size, and a large file in another bucket."""

    files: int
    large: int

    def key(self, number: int) -> str:
        return f"folder-{number // IN_FOLDER:05}/file-{number:07}.bin"

    def case(self, name: str) -> str:
        return f"{self.files:,} files: {name}"

    def write(self, root: Path) -> None:
        chance = random.Random(0)
        for number in range(self.files):
            path = root / BUCKET / self.key(number)
            if number % IN_FOLDER == 0:
                path.parent.mkdir(parents=True)
            path.write_bytes(chance.randbytes(SMALL))
        (root / OTHER).mkdir()
        with (root / OTHER / "large").open("wb") as file:
            file.writelines([chance.randbytes(MIB)] * (self.large // MIB))


def served_folder(server: Server) -> Path:
    return server.directory / ("share" if isinstance(server, BleepStore) else "data")


# --- listings -------------------------------------------------------------------------------------------


def connect(server: Server) -> closing[http.client.HTTPConnection]:
    return closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=MAX_SCAN))


def page(connection: http.client.HTTPConnection, server: Server, query: dict[str, str]) -> bytes:
    """A page of ListObjectsV2, or an error document."""
    connection.request("GET", server.presigner().request("GET", BUCKET, {"list-type": "2", **query}).target)
    return connection.getresponse().read()


def is_listed(server: Server, key: str) -> bool:
    """Whether the server lists a file with its present size."""
    size = (served_folder(server) / BUCKET / key).stat().st_size
    with connect(server) as connection:
        body = page(connection, server, {"prefix": key, "delimiter": "/", "max-keys": "1"})
    return f"<Key>{key}</Key>".encode() in body and f"<Size>{size}</Size>".encode() in body


def all_pages(server: Server, tree: Tree, seconds: float) -> Load:
    """List the bucket repeatedly. A complete listing with a wrong number of keys is an error."""
    done = Load(0, 0.0, 0, 0, 0.0)
    query = {}
    keys = 0
    began = time.perf_counter()
    used = time.process_time()
    with connect(server) as connection:
        while done.seconds < seconds * (MAX_LISTING if query else 1):
            body = page(connection, server, query)
            done.requests = done.requests + 1
            done.seconds = time.perf_counter() - began
            keys += body.count(b"<Key>")
            if token := re.search(rb"<NextContinuationToken>([^<]+)", body):
                query = {"continuation-token": html.unescape(token[1].decode())}
                continue
            if keys < tree.files:
                done.errors = done.errors + 1
                done.told = f"only {keys} keys"
            query = {}
            keys = 0
    return replace(done, generator_cpu=time.process_time() - used)


# --- requests -------------------------------------------------------------------------------------------


def loads(server: Server, tree: Tree, seconds: float) -> Iterator[tuple[str, Callable[[], Load]]]:
    """The cases that read."""
    sign = server.presigner().request
    url = server.url
    numbers = random.Random(0).sample(range(tree.files), min(SAMPLE, tree.files))
    gets = [sign("GET", f"{BUCKET}/{tree.key(number)}") for number in numbers]
    heads = [clients.Sent(sign("HEAD", f"{BUCKET}/{tree.key(number)}")) for number in numbers]
    large = [clients.Sent(sign("GET", f"{OTHER}/large"))]
    folder = tree.key(tree.files // 2).partition("/")[0]
    one_folder = [sign("GET", BUCKET, {"list-type": "2", "delimiter": "/", "prefix": f"{folder}/"})]
    yield "LIST all pages of 1,000 keys", partial(all_pages, server, tree, seconds)
    yield (
        f"LIST a folder of {IN_FOLDER} files",
        partial(wrk.run, url, one_folder, connections=1, seconds=seconds),
    )
    for count in (1, 32):
        yield f"GET 1 KiB, {count} conn.", partial(wrk.run, url, gets, connections=count, seconds=seconds)
    yield "HEAD, 32 conn.", partial(clients.run, url, heads, connections=32, seconds=seconds)
    yield "GET the large file, 1 conn.", partial(clients.run, url, large, connections=1, seconds=seconds)


def measure_reads(bench: Bench, tree: Tree) -> None:
    cases = [list(loads(server, tree, bench.options.seconds)) for server in bench.servers]
    for of_server in cases:  # workers start, and code is imported
        dict(of_server)["GET 1 KiB, 32 conn."]()
        dict(of_server)["HEAD, 32 conn."]()
    for round_ in bench.turns():
        for same_case in zip(*cases, strict=True):
            for server, (name, load) in zip(bench.servers, same_case, strict=True):
                bench.run(server, tree.case(name), round_, load, size=tree.large if "large" in name else None)


def measure_writes(bench: Bench, tree: Tree) -> None:
    seconds = bench.options.seconds
    body = os.urandom(SMALL)
    for round_ in bench.turns():
        for server in bench.servers:
            sign = server.presigner().request
            puts = [sign("PUT", f"{OTHER}/put-{round_}/{n}") for n in range(int(PUT_RATE * seconds))]
            load = partial(wrk.run, server.url, puts, connections=32, seconds=seconds, body=body, once=True)
            bench.run(server, tree.case("PUT 1 KiB, 32 conn."), round_, load)


# --- scans ----------------------------------------------------------------------------------------------


def wait_until_listed(
    server: Server, key: str, poll: float = POLL, until: threading.Event | None = None
) -> float:
    """Returns the seconds that it took, or 0 if ``until`` was set before."""
    began = time.monotonic()
    while not is_listed(server, key):
        if time.monotonic() - began > MAX_SCAN:
            raise RuntimeError(f"{server.name} did not list {key} within {MAX_SCAN:g} s")
        if (until or threading.Event()).wait(poll):
            return 0
    return time.monotonic() - began


def measure_start(bench: Bench, server: Server, tree: Tree) -> None:
    began = time.monotonic()
    server.start()
    with Peak(lambda: resident(server.pids())) as peak:
        wait_until_listed(server, tree.key(tree.files - 1))
    bench.figure(Figure(tree.case("first start, until it lists"), server.name, time.monotonic() - began, "s"))
    bench.figure(Figure(tree.case("peak memory, first start"), server.name, peak.highest / 1e6, "MB"))


def write_file(server: Server, key: str) -> str:
    (served_folder(server) / BUCKET / key).write_bytes(b"new")
    return key


def measure_changes(bench: Bench, tree: Tree) -> None:
    """Start the servers. The first one starts last, while threads wait for the scans of the others."""
    first = bench.servers[0]
    new = f"{tree.key(0)}.new"
    case = tree.case("until a new file is listed")
    waits = {}
    ended = threading.Event()
    with ThreadPoolExecutor(len(bench.servers)) as threads:
        try:
            for server in bench.servers[1:]:
                measure_start(bench, server, tree)
                is_listed(server, tree.key(0))  # a server with a cache now knows the folder
                until = None if isinstance(server, BleepStore) else ended
                waits[server.name] = threads.submit(
                    wait_until_listed, server, write_file(server, new), IDLE_POLL, until
                )
            measure_start(bench, first, tree)
            keys = [f"{new}.{number}" for number in range(bench.options.changes + 1)]
            earliest, *delays = [wait_until_listed(first, write_file(first, key)) for key in keys]
            bench.figure(Figure(case, first.name, max(delays), "s"))
            bench.figure(Figure(f"{case}, just after the start", first.name, earliest, "s"))
            measure_idle(bench, tree)
        finally:
            ended.set()
    for name, wait in waits.items():
        bench.figure(Figure(case, name, wait.result(), "s", told="" if wait.result() else "later"))


def measure_idle(bench: Bench, tree: Tree) -> None:
    """An edit of the last file shows when the first server has ended a full scan."""
    first = bench.servers[0]
    if tree.files < WHOLE_PAUSE_BELOW:
        wait_until_listed(first, write_file(first, tree.key(tree.files - 2)))
    began = time.monotonic()
    before = [cpu_seconds(server.pids()) for server in bench.servers]
    delay = wait_until_listed(first, write_file(first, tree.key(tree.files - 1)), IDLE_POLL)
    bench.figure(Figure(tree.case("until an edit in place is listed"), first.name, delay, "s"))
    for server, used in zip(bench.servers, before, strict=True):
        share = 100 * (cpu_seconds(server.pids()) - used) / (time.monotonic() - began)
        bench.figure(Figure(tree.case("idle CPU use"), server.name, share, "%"))
        bench.figure(Figure(tree.case("memory, idle"), server.name, resident(server.pids()) / 1e6, "MB"))


def measure(bench: Bench, tree: Tree) -> None:
    for server in bench.servers:
        tree.write(served_folder(server))
    os.sync()
    measure_changes(bench, tree)
    earlier = len(bench.runs)
    measure_reads(bench, tree)
    measure_writes(bench, tree)
    for server in bench.servers:
        peak = max(run.peak for run in bench.runs[earlier:] if run.server == server.name)
        bench.figure(Figure(tree.case("peak memory, requests"), server.name, peak / 1e6, "MB"))
        server.stop()
        remove(server.directory)
        server.directory.mkdir()


# --- report ---------------------------------------------------------------------------------------------


def plain_cell(figure: Figure | None, _first: Figure | None) -> str:
    return "" if figure is None else figure.told or report.value_text(figure)


def finish(bench: Bench, options: argparse.Namespace) -> None:
    names = [server.name for server in bench.servers]
    rates = [figure for figure in bench.found() if figure.more_is_better]
    text = f"""## Requests

Each server has its own copy of the tree: files of 1 KiB, {IN_FOLDER} in each folder, and one file of
{options.large} MiB. A cell shows the rate, the CPU time per request, and the first server's rate
divided by this one.

{report.table(rates, names, report.cell_with_warning)}

## Scans and memory

A file is added after each server starts; "later" means that it was still unlisted at the end. rclone
caches folder entries for five minutes by default (`--dir-cache-time`). The first server gets
{options.changes} more, each as soon as the last is listed, and the table shows the longest delay. Then a file
is edited in place, which only a full scan finds. Idle CPU use is measured until that scan has ended, and
includes a small listing every {IDLE_POLL:g} s. Memory is the resident memory of all processes;
under load, BleepStore starts up to one per CPU core.

{report.table(bench.figures, names, plain_cell, generator=False)}"""
    report.write(bench, "folders", "Folders", text, rates)


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore", "rclone"])
    parser.add_argument("--files", type=int, nargs="+", default=[10_000, 100_000], help="files of each tree")
    parser.add_argument("--large", type=int, default=256, help="size of the large file in MiB")
    parser.add_argument("--changes", type=int, default=2, help="files that are added to an idle server")
    options = parser.parse_args()
    if options.peer or any(not name.startswith(("bleepstore", "rclone")) for name in options.servers):
        parser.error("only bleepstore and rclone serve a folder: use --servers with these names")
    with Bench(options, start=False) as bench:
        for server in bench.servers:
            bench.will_end(server)
            if isinstance(server, BleepStore):
                server.folder = served_folder(server)
        for files in options.files:
            measure(bench, Tree(files, options.large * MIB))
        finish(bench, options)


if __name__ == "__main__":
    main()
