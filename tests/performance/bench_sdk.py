#!/usr/bin/env python3
"""Measures requests as SDKs send them, with objects of 4 KiB to 100 MiB.

The load generator uses minio-go, and signs each request in its headers. ``sdk_requests.py`` lists them.

Each row begins with new servers and empty directories. Deleting the objects through S3 would be unfair,
because a server frees their space later, during the run of another server.
"""

from __future__ import annotations

import os
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

import buckets
import machine
import page_cache
import sdk_load
from bench import BUCKET, MIB, Bench, arguments
from load import Load, combined
from processes import disk_reads
from sdk_requests import GET, GET_ONCE, HASHED_PUT, HTTPS_PUT, PUT, UNSIGNED_PUT, SdkRequest
from servers import BleepStore, Given, Server

from tests.support.certificates import Authority

SIZES = {"4 KiB": 4096, "1 MiB": MIB, "10 MiB": 10 * MIB, "100 MiB": 100 * MIB}
MAX_OBJECTS = 500
"""The maximum number of objects that a row reads."""


@dataclass(frozen=True)
class Row:
    request: SdkRequest
    size_name: str
    clients: int = sdk_load.CLIENTS

    @property
    def size(self) -> int:
        return SIZES[self.size_name]

    @property
    def name(self) -> str:
        name = self.request.row(self.size_name)
        return f"{name}, one client" if self.clients == 1 else name

    def runs_on(self, server: Server) -> bool:
        if self.request.tls:
            return server.supports_tls
        # The files of a server that was already running cannot be dropped from the page cache.
        return not (self.request is GET_ONCE and isinstance(server, Given))


ROWS = (
    Row(GET, "4 KiB"),
    Row(GET, "1 MiB"),
    Row(GET, "10 MiB"),
    Row(GET_ONCE, "10 MiB"),
    Row(HASHED_PUT, "4 KiB"),
    Row(HASHED_PUT, "1 MiB"),
    Row(PUT, "10 MiB"),
    Row(HTTPS_PUT, "10 MiB"),
    Row(UNSIGNED_PUT, "100 MiB", clients=1),
)


def start(server: Server, row: Row, objects: int) -> None:
    server.start()
    if isinstance(server, Given):
        buckets.make(server, BUCKET)
    sdk_load.fill(server, 1024, 1)
    if row.request in (GET, GET_ONCE):
        sdk_load.fill(server, row.size, objects)


def stop_and_empty(server: Server) -> None:
    if isinstance(server, Given):
        buckets.clear(server)
    server.discard()


def read_cold(server: Server, row: Row, objects: int, seconds: float) -> Load:
    """Drop the files and read each object once, until the reads have taken ``seconds`` in total."""
    passes: list[Load] = []
    while (left := seconds - sum(done.seconds for done in passes)) > 0:
        page_cache.drop(server.directory)
        passes.append(sdk_load.run(server, GET_ONCE, row.size, objects=objects, seconds=left, requests=1))
        if passes[-1].errors:
            break
    return combined(passes)


def run(bench: Bench, server: Server, row: Row, objects: int) -> None:
    seconds = bench.options.seconds
    size = row.size if row.size >= MIB else 0
    if row.request is GET_ONCE:
        reads_before = disk_reads(server.pids())
        done = bench.run(server, row.name, partial(read_cold, server, row, objects, seconds), size=size)
        reads = disk_reads(server.pids()) - reads_before
        bench.record("from_disk", row.name, server.name, 100 * reads / max(done.bytes, 1), "%")
        return
    if row.request is GET:  # fills the page cache
        sdk_load.run(server, GET_ONCE, row.size, objects=objects, requests=objects)
    send = partial(sdk_load.run, server, row.request, row.size, objects=objects, clients=row.clients)
    bench.run(server, row.name, partial(send, seconds=seconds, requests=1), size=size)


def measure(bench: Bench, row: Row, authority: Authority) -> None:
    servers = [server for server in bench.servers if row.runs_on(server)]
    objects = min(MAX_OBJECTS, bench.options.megabytes * MIB // row.size) or 1
    for server in servers:
        server.tls = authority if row.request.tls else None
    with ThreadPoolExecutor() as threads:
        list(threads.map(partial(start, row=row, objects=objects), servers))
    machine.wait_for_discards(bench.directory)
    for server in servers:
        if isinstance(server, BleepStore) and row.clients > 1:  # under load, it starts its workers
            sdk_load.run(server, GET, 1024, seconds=bench.options.seconds)
    for _ in bench.rounds():
        for server in servers:
            run(bench, server, row, objects)
    with ThreadPoolExecutor() as threads:
        list(threads.map(stop_and_empty, servers))
    os.sync()  # starts the discards


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--only", nargs="+", default=[""], help="only rows with one of these texts")
    parser.add_argument("--megabytes", type=int, default=400, help="total size of the objects that GETs read")
    options = parser.parse_args()
    rows = [row for row in ROWS if any(text in row.name for text in options.only)]
    if not rows:
        parser.error(f"--only selects none of these rows: {'; '.join(row.name for row in ROWS)}")
    with Bench(options) as bench:
        authority = Authority.issue(bench.directory)
        for row in rows:
            measure(bench, row, authority)


if __name__ == "__main__":
    main()
