#!/usr/bin/env python3
"""Measures how requests, the start and the memory change as a store grows to ten million tiny objects.

Stores of all sizes run at the same time and are measured in turn. GETs and PUTs use random keys, each once.
Half of the PUTs replace an object. A million objects need about 700 MB of disk space.
"""

from __future__ import annotations

import os
import random
from dataclasses import replace

import clients
import page_cache
from bench import BUCKET, MIB, Bench, arguments
from bench_listing import measure_page, pages
from keyspace import PREFIXED
from processes import resident
from servers import BleepStore
from stores import TINY, fill_database

CONNECTIONS = 32
RATE = 30_000
"""Requests per second to prepare. A faster server ends its run early."""


def measure_requests(bench: Bench, store: BleepStore, count: int, row: str, method: str) -> None:
    sign = store.presigner().request
    seconds = bench.options.seconds
    body = os.urandom(TINY) if method == "PUT" else None
    requests = []
    for number in range(int(RATE * seconds)):
        key = PREFIXED.key(random.randrange(count), count)
        if method == "PUT" and number % 2:
            key += "-new"
        requests.append(clients.Sent(sign(method, f"{BUCKET}/{key}"), body))
    bench.settle()
    done = clients.run(store.url, requests, connections=CONNECTIONS, seconds=seconds, once=True)
    bench.record("scale", row, store.name, done.requests / done.seconds, "/s", errors=done.errors)


def read_into_page_cache(store: BleepStore) -> None:
    with store.database.open("rb", buffering=0) as file:
        while file.read(16 * MIB):
            pass


def measure_round(bench: Bench, store: BleepStore, count: int) -> None:
    read_into_page_cache(store)
    measure_requests(bench, store, count, "GET", "GET")
    for row, query in pages(count).items():
        measure_page(bench, store, row, query, "scale")
    measure_requests(bench, store, count, "PUT", "PUT")
    bench.record("scale", "memory after these requests", store.name, resident(store.pids()) / 1e6, "MB")
    page_cache.drop(store.directory)
    measure_requests(bench, store, count, "GET, cold", "GET")


def create(bench: Bench, server: BleepStore, count: int) -> BleepStore:
    name = f"{count:,} objects"
    if len(bench.servers) > 1:
        name = f"{server.name}, {name}"
    store = replace(server, name=name, directory=server.directory / str(count))
    bench.stop_at_end(store)
    fill_database(store, count)
    overhead = store.database.stat().st_size / count - TINY
    bench.record("scale", "database per object, without its content", name, overhead, "bytes")
    os.sync()
    store.start()  # the first start after the filling has more work
    store.stop()
    bench.record("scale", "time to start", name, store.timed_start(), "s")
    return store


def main() -> None:
    parser = arguments(__doc__, ["bleepstore"])
    parser.add_argument("--keys", type=int, nargs="+", default=[10_000, 1_000_000, 10_000_000])
    options = parser.parse_args()
    with Bench(options) as bench:
        stores = [
            (create(bench, server, count), count) for count in options.keys for server in bench.bleepstores()
        ]
        bench.servers = [store for store, _ in stores]
        for _ in bench.rounds():
            for store, count in stores:
                measure_round(bench, store, count)


if __name__ == "__main__":
    main()
