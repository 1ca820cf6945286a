#!/usr/bin/env python3
"""Measures uploads and downloads of 10 MiB and 100 MB, with and without the page cache.

    python tests/performance/bench_large.py [--servers NAME...] [--only WORD...] [--all]

The load generator uses minio-go. A row runs all its rounds before the next row starts. To save time,
SeaweedFS runs only the downloads, and the second BleepStore only the other rows. With --servers, all rows run
on all servers. An MB is 1,048,576 bytes for sizes of objects, and MB/s are 1,000,000 bytes per second.
"""

from __future__ import annotations

import argparse
import math
import os
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

import buckets
import ceiling
import machine
import page_cache
import report
import sdk_load
from bench import BUCKET, Bench, arguments
from load import Load, combined
from sdk_requests import GET, GET_ONCE, LEGEND, PUT_THEN_GET, REQUESTS, UNSIGNED_PUT, SdkRequest
from servers import Given, Server, remove

from tests.support.certificates import Authority

MIB = 1024 * 1024
SIZES = {"1 MiB": MIB, "10 MiB": 10 * MIB, "100 MB": 100 * MIB}
OTHER_SETTING = "bleepstore:auto:storage.local.direct_write_size=0"
SERVERS = ("bleepstore", OTHER_SETTING, "minio", "seaweedfs")
MAX_STORED = 22e9
"""The servers start again with empty directories before they would hold more than this many bytes."""
WARM_BYTES = 300 * MIB
"""Total size of the objects that a row reads from the page cache."""
WARM_UP = 1.5
"""Seconds of small requests before a row with several clients, during which BleepStore starts its workers."""
BY_NAME = {request.name: request for request in REQUESTS}


@dataclass(frozen=True)
class Row:
    request: SdkRequest
    size_name: str
    one_client: bool = False
    optional: bool = False
    """It runs only with ``--all``."""
    duration: float = 1.0
    """The duration of a run, as a share of ``--seconds``."""

    @property
    def size(self) -> int:
        return SIZES[self.size_name]

    @property
    def case(self) -> str:
        name = self.request.case(self.size_name + (", 1 client" if self.one_client else ""))
        return f"{name}, warm" if self.request.operation == "get" else name

    @property
    def is_cold(self) -> bool:
        return self.request is GET_ONCE

    @property
    def is_download(self) -> bool:
        return self.request.operation in ("get", "get-once")

    @property
    def is_warm(self) -> bool:
        return self.request.operation in ("get", "mixed")


ROWS = (
    Row(GET_ONCE, "100 MB", one_client=True),
    Row(GET, "100 MB", one_client=True),
    Row(GET_ONCE, "10 MiB"),
    Row(GET, "10 MiB"),
    Row(GET_ONCE, "1 MiB", duration=0.2),
    Row(BY_NAME["MIXED"], "10 MiB"),
    Row(PUT_THEN_GET, "100 MB", one_client=True),
    Row(PUT_THEN_GET, "10 MiB", optional=True),
    Row(UNSIGNED_PUT, "100 MB", one_client=True),
    Row(BY_NAME["PUT, signed chunks"], "10 MiB"),
    Row(BY_NAME["PUT, signed hash and CRC32"], "10 MiB"),
    Row(BY_NAME["PUT, signed chunks and trailing CRC32C"], "10 MiB", optional=True),
    Row(BY_NAME["PUT, HTTPS and trailing CRC32"], "10 MiB"),
    Row(BY_NAME["GET, HTTPS"], "10 MiB", optional=True),
)


class Stores:
    """The running servers, and the objects that they hold.

    Servers free the space of deleted objects later, which would slow the run of another server. So the
    benchmark removes the data directories instead, and starts the servers again.
    """

    def __init__(self, bench: Bench) -> None:
        self._bench = bench
        self._authority = Authority.issue(bench.directory)
        self._running: list[Server] = []
        self._tls = False
        self._row: Row | None = None
        self._filled: dict[int, int] = {}
        """The number of objects to read, by their size."""
        self._stored = 0
        self._last_round = 0

    def prepare(self, row: Row, servers: list[Server], objects: int) -> None:
        """Make the servers ready for one round of a row, with ``objects`` to read."""
        is_full = self._stored + self._last_round > MAX_STORED
        if is_full or (servers, row.request.tls) != (self._running, self._tls):
            self._restart(servers, tls=row.request.tls)
        if objects > self._filled.get(row.size, 0):
            with ThreadPoolExecutor() as threads:
                list(threads.map(partial(sdk_load.fill, size=row.size, objects=objects), servers))
            self._filled[row.size] = objects
            self._stored += objects * row.size * len(servers)
        if row is not self._row and not row.one_client:
            self._warm_up()
        self._row = row
        machine.wait_for_discards(self._bench.directory)

    def add_round(self, uploaded: int) -> None:
        """Count the bytes that a round uploaded."""
        self._stored += uploaded
        self._last_round = uploaded

    def _restart(self, servers: list[Server], *, tls: bool) -> None:
        with ThreadPoolExecutor() as threads:
            list(threads.map(self._empty, self._running))
            os.sync()  # starts the discards
            self._running = servers
            self._tls = tls
            self._filled = {}
            self._stored = 0
            list(threads.map(self._start, servers))
        self._row = None

    def _warm_up(self) -> None:
        for server in self._running:
            if server.name.startswith("bleepstore"):
                sdk_load.run(server, GET, 1024, seconds=min(WARM_UP, self._bench.options.seconds))

    @staticmethod
    def _empty(server: Server) -> None:
        if isinstance(server, Given):
            buckets.clear(server)
        server.stop()
        remove(server.directory)

    def _start(self, server: Server) -> None:
        server.tls = self._authority if self._tls else None
        server.start()
        if isinstance(server, Given):
            buckets.make(server, BUCKET)
        sdk_load.fill(server, 1024, 1)


def servers_of(bench: Bench, row: Row) -> list[Server]:
    """The servers that run a row. The files of a server that was already running cannot be dropped."""
    skipped = OTHER_SETTING if row.is_download else "seaweedfs"
    return [
        server
        for server in bench.servers
        if not (bench.options.servers is SERVERS and server.name == skipped)
        and (server.supports_tls or not row.request.tls)
        and not (row.is_cold and isinstance(server, Given))
    ]


def objects_of(row: Row, options: argparse.Namespace) -> int:
    """The number of existing objects that a row reads."""
    if not (row.is_cold or row.is_warm):
        return 0
    total = row.duration * options.megabytes * MIB
    return math.ceil((total if row.is_cold else min(total, WARM_BYTES)) / row.size)


def cold(server: Server, size: int, *, objects: int, seconds: float, clients: int) -> Load:
    """Drop the files and read each object once, until the reads have taken ``seconds`` in total."""
    passes: list[Load] = []
    while (left := seconds - sum(done.seconds for done in passes)) > 0:
        page_cache.drop(server.directory)
        passes.append(
            sdk_load.run(server, GET_ONCE, size, objects=objects, seconds=left, requests=1, clients=clients)
        )
        if passes[-1].errors:
            break
    return combined(passes)


def run(bench: Bench, row: Row, server: Server, round_: int) -> int:
    """Measure a row once on a server. Returns the number of bytes that it uploaded."""
    options = bench.options
    objects = objects_of(row, options) or 1
    clients = 1 if row.one_client else options.clients
    if row.is_warm:
        sdk_load.run(server, GET_ONCE, row.size, objects=objects, requests=objects)
    send = partial(cold, server) if row.is_cold else partial(sdk_load.run, server, row.request, requests=1)
    load = partial(send, row.size, objects=objects, seconds=row.duration * options.seconds, clients=clients)
    is_mixed = row.request.operation == "mixed"
    done = bench.run(server, row.case, round_, load, size=None if is_mixed else row.size)
    return 0 if row.is_download else int(done.requests * row.size * (0.15 if is_mixed else 1))


def measure(bench: Bench, rows: Sequence[Row]) -> list[dict[str, float]]:
    """Run the rows. Returns the ceilings, which are measured after every second row."""
    stores = Stores(bench)
    limits = []
    for server in bench.servers:
        bench.will_end(server)
    for number, row in enumerate(rows):
        servers = servers_of(bench, row)
        for round_ in bench.turns():
            stores.prepare(row, servers, objects_of(row, bench.options))
            stores.add_round(sum(run(bench, row, server, round_) for server in servers))
        if number % 2 == 0:
            bench.settle()
            seconds = bench.options.seconds / 10
            size = min(100, bench.options.megabytes)
            limits.append(ceiling.measure(bench.directory, seconds, size))
            os.sync()
    for server in bench.servers:
        server.tls = None  # the report shows the command line for HTTP
    return limits


def finish(bench: Bench, limits: Sequence[dict[str, float]]) -> None:
    options = bench.options
    measured = bench.found()
    bench.figures += report.ceilings(limits)
    bench.notes += [
        f"Each row has {options.rounds} rounds, in which the servers take turns. A run lasts "
        f"{options.seconds:g} s, and a fifth of that for 1 MiB. {options.clients} clients send the requests, "
        "unless the row says one client. Bodies are not signed, unless the row says so.",
        f"{report.SPREAD_NOTE} The last column shows the load generator's share of all CPU cores.",
    ]
    text = (
        f"{report.table(measured, [server.name for server in bench.servers], report.cell_with_spread)}\n\n"
        f"{LEGEND}\n"
        "| cold | the server's files are dropped from the page cache, then each object is read once | |\n"
        "| warm | each object was read once just before the run | |\n"
        "| upload and download | a PUT of a new key, then its GET. The size counts once | |\n\n"
        f"## Ceiling\n\n{report.table(bench.figures, ['ceiling'], report.cell_with_spread, generator=False)}"
    )
    report.write(bench, "large", "Large objects", text, measured)


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=SERVERS, rounds=5, seconds=5.0)
    parser.add_argument("--only", nargs="+", help="run only rows with one of these words in their names")
    optional = "; ".join(row.case for row in ROWS if row.optional)
    parser.add_argument("--all", action="store_true", help=f"also run these rows: {optional}")
    parser.add_argument("--clients", type=int, default=sdk_load.CLIENTS, help="of rows with several clients")
    parser.add_argument("--megabytes", type=int, default=1000, help="that a cold row reads between two drops")
    options = parser.parse_args()
    rows = [row for row in ROWS if options.all or not row.optional]
    rows = [row for row in rows if any(word in row.case for word in options.only or [""])]
    if not rows:
        parser.error(f"--only selects none of these rows: {'; '.join(row.case for row in ROWS)}. See --all")
    with Bench(options, start=False, generator=sdk_load.version(), medians=True) as bench:
        finish(bench, measure(bench, rows))


if __name__ == "__main__":
    main()
