#!/usr/bin/env python3
"""Measures requests to a store with ten million keys: with and without cached data, and during writes.

    python tests/performance/bench_scale.py [--keys 10000 1000000 10000000] [--servers bleepstore...]

Stores of all sizes run at the same time and are measured in turn. GETs and PUTs use random keys of the flat
bucket, each once. "Cold" means that the database was removed from the cache of the system. Half of the PUTs
replace an object. The pages are those of ``bench_listing.py``. A million keys need about 1 GB of disk space
and half a minute.
"""

from __future__ import annotations

import os
import random
import threading
from collections.abc import Callable
from pathlib import Path

import clients
import report
from bench import Bench, arguments
from bench_listing import PAGES, Filled, ask, bleepstores, database
from clients import Sent
from keyspace import FLAT
from load import Load
from processes import Peak
from servers import BleepStore

BODY = os.urandom(200)
CONNECTIONS = 32
BESIDE = 8
RATE = 8000
"""Requests per second to prepare: more than any server answers."""
MIB = 1024 * 1024


def requests(filled: Filled, method: str, seconds: float) -> list[Sent]:
    """Requests for random keys of the bucket."""
    signer = filled.server.presigner()
    bucket = filled.bucket(FLAT)
    count = filled.counts[FLAT.name]
    new, body = ("", None) if method == "GET" else ("-new", BODY)
    keys = (FLAT.key(random.randrange(count), count) for _ in range(int(RATE * seconds)))
    return [
        Sent(signer.request(method, f"{bucket}/{key}{new if number % 2 else ''}"), body)
        for number, key in enumerate(keys)
    ]


def send(filled: Filled, method: str, seconds: float, connections: int) -> Load:
    """Send each request once, for at most ``seconds``."""
    sent = requests(filled, method, seconds)
    return clients.run(filled.server.url, sent, connections=connections, seconds=seconds, once=True)


def beside(work: Callable[[], Load], other: Callable[[], Load]) -> Load:
    """Run ``work`` during another load."""
    thread = threading.Thread(target=other)
    thread.start()
    try:
        return work()
    finally:
        thread.join()


def get(filled: Filled, seconds: float) -> Load:
    """GETs with the database in the cache of the system, if it fits."""
    assert isinstance(filled.server, BleepStore)
    with database(filled.server).open("rb", buffering=0) as file:
        while file.read(16 * MIB):
            pass
    return send(filled, "GET", seconds, CONNECTIONS)


def get_cold(filled: Filled, seconds: float) -> Load:
    """GETs that must read from the disk."""
    assert isinstance(filled.server, BleepStore)
    forget(database(filled.server))
    return send(filled, "GET", seconds, CONNECTIONS)


def get_beside_puts(filled: Filled, seconds: float) -> Load:
    """GETs during PUTs at full speed."""
    return beside(
        lambda: send(filled, "GET", seconds, BESIDE), lambda: send(filled, "PUT", seconds, CONNECTIONS)
    )


def put_beside_gets(filled: Filled, seconds: float) -> Load:
    """PUTs at full speed during GETs."""
    return beside(
        lambda: send(filled, "PUT", seconds, CONNECTIONS), lambda: send(filled, "GET", seconds, BESIDE)
    )


LOADS = {
    f"GET, {CONNECTIONS} clients": get,
    f"GET, {CONNECTIONS} clients, cold": get_cold,
    f"GET, {BESIDE} clients, during PUTs": get_beside_puts,
    f"PUT, {CONNECTIONS} clients, during GETs": put_beside_gets,
}


def forget(path: Path) -> None:
    """Remove a file from the cache of the system."""
    with path.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def log_size(stores: list[Filled]) -> int:
    """The size of the largest write-ahead log, in bytes."""
    files = [database(filled.server) for filled in stores if isinstance(filled.server, BleepStore)]
    return max(file.with_name(f"{file.name}-wal").stat().st_size for file in files)


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore"], seconds=5.0)
    parser.add_argument("--keys", type=int, nargs="+", default=[10_000, 1_000_000, 10_000_000])
    options = parser.parse_args()
    with Bench(options, start=False) as bench:
        stores: list[Filled] = []
        for server in bench.servers:
            if not isinstance(server, BleepStore):
                raise SystemExit("--servers: this benchmark can fill only databases of BleepStore")
            stores += bleepstores(bench, server, options.keys, BODY)
        for filled in stores:
            filled.server.name = filled.label
        bench.servers = [filled.server for filled in stores]
        with Peak(lambda: log_size(stores)) as log:
            for round_ in bench.turns():
                for page in PAGES:
                    for filled in stores:
                        bench.run(filled.server, page.case, round_, lambda f=filled, p=page: ask(f, p, 1.0))
                for case, load in LOADS.items():
                    for filled in stores:
                        bench.run(filled.server, case, round_, lambda f=filled, w=load: w(f, options.seconds))
        bench.notes.append(f"Maximum size of the write-ahead log: {log.highest / MIB:.0f} MiB.")
        finish(bench)


def finish(bench: Bench) -> None:
    found = bench.found()
    servers = [server.name for server in bench.servers]
    bench.notes.append(
        "Each cell shows the latency in milliseconds at p50 / p95 / p99 / p99.9, and the "
        "ratio of its p99 to that in the first column."
    )
    text = report.table(found, servers, report.latency_cell)
    text += f"\n\n## Requests per second, and CPU time per request\n\n{report.table(found, servers)}"
    text += "\n\n## Maximum latency and peak memory\n\n"
    text += report.table(found, servers, report.extremes_cell, generator=False)
    report.write(bench, "scale", "Ten million keys", text, report.as_latency(found, "50"))


if __name__ == "__main__":
    main()
