#!/usr/bin/env python3
"""Measures snapshots and forks: their duration, the memory of the server, and what they cost other clients.

    python tests/performance/bench_snapshots.py [--small 1000] [--large 100000] [--forks 5]

Two stores have the same large bucket. Only one of them gets snapshots and forks. It needs 3 GB of disk space.
The scrub is measured for each of the ``--servers``, for example ``bleepstore bleepstore@COMMIT``.
"""

from __future__ import annotations

import os
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from functools import partial
from itertools import pairwise
from pathlib import Path
from statistics import median

import buckets
import clients
import report
import wrk
from bench import BUCKET, Bench, arguments
from bench_listing import Filled, database
from bench_scale import requests
from bleepstore.client.blocking import BlockingClient
from bleepstore.metadata import ObjectProperties
from bleepstore.metadata import commands as c
from bleepstore.secret import Secret
from bleepstore.sqlite.apply.machine import State
from figures import Figure, Run
from keyspace import FLAT
from processes import PAGE, Peak, cpu_seconds, resident
from servers import BleepStore, command, environment

MIB = 1024 * 1024
PARTS = 13
PART_SIZE = 8 * MIB
CLIENTS = 8
SLICE = 0.4
"""The latency is measured in loads of SLICE seconds, so that some lie wholly within a copy."""
MAX_SLICES = 10
"""Maximum slices of each copy and each removal. The rest of the work is done without clients."""
BEFORE = "before"
COPYING = "during a copy"
REMOVING = "during a removal"
WITH = "store with snapshots"
WITHOUT = "store without"
POLL_INTERVAL = 0.05
MAX_SECONDS = 300
SCRUB = "scrub with"
SNAPSHOTS = (10, 100)
PUT_RATE = 8000
"""PUTs per second to prepare."""


class Store:
    """A server with a large bucket of small objects."""

    def __init__(self, server: BleepStore, objects: int) -> None:
        self.server = server
        self.objects = objects
        self.filled = Filled(server, server.name, counts={FLAT.name: objects})
        self.bucket = self.filled.bucket(FLAT)

    def fill(self) -> None:
        self.server.start()
        for bucket in (self.bucket, BUCKET):
            buckets.make(self.server, bucket)
        buckets.fill(self.server, self.bucket, [FLAT.key(0, self.objects)], body=os.urandom(200))
        self.server.stop()
        words = (database(self.server), self.bucket, FLAT.name, self.objects, "--random")
        program = Path(__file__).with_name("fill_store.py")
        subprocess.run([sys.executable, program, *map(str, words)], check=True)
        self.server.start()

    def admin(self) -> closing[BlockingClient]:
        server = self.server
        return closing(BlockingClient(server.url, server.access_key, Secret(server.secret_key), "us-east-1"))

    def query(self, statement: str) -> int:
        with closing(sqlite3.connect(f"{database(self.server).as_uri()}?mode=ro", uri=True)) as db:
            return int(db.execute(statement).fetchone()[0])

    def has_work(self) -> bool:
        """Whether rows are being copied or released. The question costs the server nothing."""
        dropped = "SELECT count(*) FROM buckets WHERE name GLOB '@*'"
        return self.query(f"SELECT (SELECT count(*) FROM bucket_copies) + ({dropped})") > 0

    def wait(self) -> None:
        end = time.monotonic() + MAX_SECONDS
        while self.has_work():
            if time.monotonic() > end:
                raise RuntimeError(f"a copy or a removal has not ended within {MAX_SECONDS} s")
            time.sleep(POLL_INTERVAL)

    def seconds_of(self, method: str, *path: str, name: str | None = None) -> float:
        """The time of an admin call for a bucket, until the server has done all its work."""
        with self.admin() as admin:
            admin.call("GET", "server")  # opens the connection
            began = time.perf_counter()
            admin.call(method, "buckets", *path, content=name and {"name": name})
            self.wait()
            return time.perf_counter() - began

    def used_bytes(self) -> int:
        pages = "pragma_page_count, pragma_freelist_count, pragma_page_size"
        return self.query(f"SELECT (page_count - freelist_count) * page_size FROM {pages}")


# --- an idle server -------------------------------------------------------------------------------------


def fill_with_parts(server: BleepStore, bucket: str, keys: list[str]) -> None:
    """One multipart upload, and objects that share its files. Each has its own rows for the parts.

    The commands go directly to the database, because a copy through S3 reads all bytes for its ETag.
    """
    s3 = buckets.client(server)
    place = {"Bucket": bucket, "Key": keys[0]}
    place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
    body = os.urandom(PART_SIZE)
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**place, PartNumber=number, Body=body)["ETag"]}
        for number in range(1, PARTS + 1)
    ]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
    server.stop()
    with closing(sqlite3.connect(database(server))) as db, db:
        query = "SELECT id, c.owner, seq, etag FROM buckets JOIN current c ON bucket_id = id WHERE name = ?"
        bucket_id, owner, seq, etag = db.execute(query, (bucket,)).fetchone()
        state = State(db)
        source = c.Source(bucket=bucket_id, key=keys[0], version=None, seq=seq, etag=etag)
        for key in keys[1:]:
            upload = {
                "id": key,
                "at": int(1000 * time.time()),
                "bucket": bucket_id,
                "key": key,
                "upload": key,
            }
            state.apply(c.CreateUpload(**upload, properties=ObjectProperties(owner=owner), initiator=owner))
            for number in range(PARTS):
                span = {"source": source, "start": number * PART_SIZE, "length": PART_SIZE}
                state.apply(c.CopyPart(**upload, **span, number=number + 1, etag=etag[:32]))
            result = {"size": PARTS * PART_SIZE, "etag": etag, "checksum": None}
            state.apply(c.CompleteUpload(**upload, **result, generation=PARTS, parts=((1, PARTS),)))
        state.save()
    server.start()


def measure_small_forks(bench: Bench, store: Store) -> None:
    count = bench.options.small
    server = store.server
    keys = [FLAT.key(number, count) for number in range(count)]
    fillers: dict[str, Callable[[BleepStore, str, list[str]], object]] = {
        "1 KiB": partial(buckets.fill, body=os.urandom(1024)),
        "1 MiB": partial(buckets.fill, body=os.urandom(MIB), connections=8),
        f"{PARTS * PART_SIZE // MIB} MiB in {PARTS} parts": fill_with_parts,
    }
    for number, (size, fill) in enumerate(fillers.items()):
        buckets.make(server, bucket := f"source-{number}")
        fill(server, bucket, keys)
        os.sync()
        bench.settle()
        times = [
            store.seconds_of("POST", bucket, "forks", name=f"fork-{number}-{n}")
            for n in range(bench.options.forks)
        ]
        bench.figure(Figure(f"small fork: {count:,} objects of {size}", WITH, median(times), "s"))


def own_memory(pid: int) -> int:
    """Resident memory of a process without its children, in bytes."""
    return PAGE * int(Path(f"/proc/{pid}/statm").read_text().split()[1])


def measure_large_copies(bench: Bench, store: Store) -> None:
    """It runs before any load, so the server has one process."""
    pids = store.server.pids()
    objects = f"{store.objects:,} objects"
    store.seconds_of("POST", BUCKET, "forks", name="empty")  # the first call imports its code
    os.sync()
    memory = resident(pids)
    size = store.used_bytes()
    used = cpu_seconds(pids)
    with Peak(lambda: resident(pids)) as peak, Peak(partial(own_memory, pids[0])) as own:
        seconds = store.seconds_of("POST", store.bucket, "forks", name="large")
    values = {
        f"large fork: {objects} of 200 bytes": (seconds, "s"),
        "CPU time of this fork": (cpu_seconds(pids) - used, "s"),
        "memory before it": (memory / 1e6, "MB"),
        "peak memory of the copying process": (own.highest / 1e6, "MB"),
        "peak memory of all processes": (max(peak.highest, resident(pids)) / 1e6, "MB"),
        "database growth per object": ((store.used_bytes() - size) / store.objects, "bytes"),
        f"snapshot of {objects}": (store.seconds_of("POST", store.bucket, "snapshots", name="idle"), "s"),
        "removal of this snapshot": (store.seconds_of("DELETE", store.bucket, "snapshots", "idle"), "s"),
    }
    for case, (value, unit) in values.items():
        bench.figure(Figure(case, WITH, value, unit))


def measure_scrub(bench: Bench, server: BleepStore) -> None:
    """All snapshots share the files of one bucket, in a store of their own."""
    store = Store(server, bench.options.small)
    count = bench.options.small
    bench.start(server)
    buckets.make(server, BUCKET)
    buckets.fill(server, BUCKET, [FLAT.key(n, count) for n in range(count)], body=os.urandom(MIB // 8))
    for existing, wanted in pairwise((0, *SNAPSHOTS)):
        for number in range(existing, wanted):
            store.seconds_of("POST", BUCKET, "snapshots", name=f"snapshot-{number}")
        line = [*command(), "scrub", database(server).parent]
        began = time.perf_counter()
        subprocess.run(line, check=True, capture_output=True, env=environment() | server.code)
        bench.figure(Figure(f"{SCRUB} {wanted} snapshots", server.name, time.perf_counter() - began, "s"))
    server.stop()


# --- with clients ---------------------------------------------------------------------------------------


def measure_latency(bench: Bench, store: Store, round_: int) -> None:
    """The clients read and write the bucket that is copied."""
    name = f"round-{round_}"
    url = store.server.url
    prepared = {
        (method, number): requests(store.filled, method, SLICE)
        for method in ("GET", "PUT")
        for number in range(MAX_SLICES // 2)
    }

    def measure(state: str) -> None:
        for method, number in sorted(prepared, key=lambda slice_: slice_[::-1]):
            load = clients.run(url, prepared[method, number], connections=CLIENTS, seconds=SLICE, once=True)
            if state != BEFORE and not store.has_work():
                return
            bench.runs.append(Run(f"{method}, {CLIENTS} clients", state, round_, load, None, 0))
        store.wait()

    os.sync()
    measure(BEFORE)
    with store.admin() as admin:
        for state, method, path, content in (
            (COPYING, "POST", (), {"name": name}),
            (REMOVING, "DELETE", (name,), None),
        ):
            call = admin.client.admin(method, "buckets", store.bucket, "snapshots", *path, content=content)
            with ThreadPoolExecutor(1) as threads:
                reply = threads.submit(admin.run, call)
                while not (store.has_work() or reply.done()):
                    time.sleep(0.001)
                measure(state)
                reply.result()
            store.wait()


def measure_rates(bench: Bench, stores: list[Store]) -> None:
    """Requests to a bucket that never had a snapshot."""
    seconds = bench.options.seconds
    body = os.urandom(1024)
    keys = [f"get-{n}" for n in range(1000)]
    for store in stores:
        store.server.stop()  # so that the processes of both stores have the same history
        store.server.start()
        buckets.fill(store.server, BUCKET, keys, body=body)
    for round_ in range(-1, 2 * bench.options.rounds):  # in the first round, the workers start
        for method in ("GET", "PUT") if round_ >= 0 else ("GET",):
            for server in (store.server for store in stores):
                sign = partial(server.presigner().request, method)
                new_keys = (f"put-{round_}-{n}" for n in range(int(PUT_RATE * seconds)))
                sent = [sign(f"{BUCKET}/{key}") for key in (keys if method == "GET" else new_keys)]
                options = {"body": body, "once": True} if method == "PUT" else {}
                load = partial(wrk.run, server.url, sent, connections=32, seconds=seconds, **options)
                if round_ < 0:
                    load()
                else:
                    bench.run(server, f"{method} 1 KiB, 32 conn.", round_, load)


# --- report ---------------------------------------------------------------------------------------------


def plain_cell(figure: Figure | None, _first: Figure | None) -> str:
    return "" if figure is None else report.value_text(figure)


def scrub_section(bench: Bench) -> str:
    figures = [figure for figure in bench.figures if figure.case.startswith(SCRUB)]
    return f"""## Scrub

All snapshots share {bench.options.small:,} files of 128 KiB. `bleepstore scrub` reads these files, and
checks the rows of each snapshot.

{report.table(figures, [server.name for server in bench.servers], plain_cell, generator=False)}"""


def write_report(bench: Bench) -> None:
    options = bench.options
    figures = bench.found()
    latencies = [figure for figure in figures if figure.server in (BEFORE, COPYING, REMOVING)]
    rates = [figure for figure in figures if figure.more_is_better and figure.server in (WITH, WITHOUT)]
    idle = [figure for figure in bench.figures if figure.server == WITH]
    text = f"""## An idle server

Times run from the admin call until the last row is copied or released. Small forks show the median of
{options.forks}. The objects in parts share the files of one upload. Memory is resident memory.
The copy keeps one process busy, so the server may start a second worker for other requests.

{report.table(idle, [WITH], plain_cell, generator=False)}

{scrub_section(bench)}

## Latency during a snapshot of {options.large:,} objects

The clients read and write random keys of the bucket that is copied. Cells show milliseconds at p50 / p95 /
p99 / p99.9 (mean of loads of {SLICE} s), and the p99 ratio.

{report.table(latencies, [BEFORE, COPYING, REMOVING], report.latency_cell)}

## A bucket without snapshots

Other buckets of the first store have snapshots and forks. A cell shows the rate, the CPU time per
request, and the rate of the first store divided by this one.

{report.table(rates, [WITH, WITHOUT], report.cell_with_warning)}"""
    report.write(bench, "snapshots", "Snapshots and forks", text, report.as_latency(latencies, "99"))


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore"])
    parser.add_argument("--small", type=int, default=1000, help="objects of the small buckets")
    parser.add_argument("--large", type=int, default=100_000, help="objects of the large bucket")
    parser.add_argument("--forks", type=int, default=5, help="forks of each small bucket")
    parser.add_argument("--only-scrub", action="store_true", help="measure nothing but the scrub")
    options = parser.parse_args()
    with Bench(options, start=False) as bench:
        servers = [server for server in bench.servers if isinstance(server, BleepStore)]
        if servers != bench.servers:
            raise SystemExit("--servers: all servers must be BleepStore")
        for server in servers:
            measure_scrub(bench, server)
        if options.only_scrub:
            report.write(bench, "snapshots", "Snapshots and forks", scrub_section(bench), bench.figures)
            return
        stores = [
            Store(replace(servers[0], name=name, directory=bench.directory / folder, made=[]), options.large)
            for name, folder in ((WITH, "with"), (WITHOUT, "without"))
        ]
        bench.servers = [store.server for store in stores]
        for store in stores:
            bench.will_end(store.server)
            store.fill()
        measure_large_copies(bench, stores[0])
        measure_small_forks(bench, stores[0])
        stores[0].seconds_of("POST", "source-0", "snapshots", name="kept")
        measure_rates(bench, stores)
        for round_ in bench.turns():
            measure_latency(bench, stores[0], round_)
        bench.servers = [*servers]
        write_report(bench)


if __name__ == "__main__":
    main()
