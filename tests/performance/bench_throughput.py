#!/usr/bin/env python3
"""Measures presigned requests for objects of 1 KB and 64 KB: their rate, CPU time and latency.

PUT creates new keys. GET and HEAD read these keys, and DELETE removes them. Requests are presigned before the
measurement, and their bodies are not signed. A KB is 1,024 bytes.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

import buckets
import clients
import wrk
from bench import BUCKET, Bench, arguments
from load import Load
from servers import Server

LISTED = "benchmark-listing"
MANY = 32
PUT_RATE = 20_000
"""PUTs per second to prepare. A faster server ends its run early."""
MAX_READ_KEYS = 5000


@dataclass(frozen=True)
class Series:
    """Operations on the same keys. The first one is PUT."""

    kilobytes: int
    connections: int
    operations: Sequence[str]

    def row(self, operation: str) -> str:
        name = "LIST 1,000 keys" if operation == "LIST" else f"{operation} {self.kilobytes} KB"
        return f"{name}, one connection" if self.connections == 1 else name

    def prefix(self, round_: int) -> str:
        return f"{self.kilobytes}/{self.connections}/{round_}/"


SERIES = (
    Series(1, MANY, ("PUT", "GET", "HEAD", "LIST", "DELETE")),
    Series(64, MANY, ("PUT", "GET")),
    Series(1, 1, ("PUT", "GET", "DELETE")),
)


def prepare(
    server: Server, series: Series, operation: str, prefix: str, seconds: float
) -> Callable[[], Load]:
    """Presign the requests of one run, and return the function that sends them."""
    sign = server.presigner().request
    send = partial(wrk.run, server.url, connections=series.connections, seconds=seconds)
    if operation == "LIST":
        return partial(send, [sign("GET", LISTED, {"list-type": "2"})])
    if operation == "PUT":
        count = int(PUT_RATE * seconds) + series.connections
        requests = [sign("PUT", f"{BUCKET}/{prefix}{number:07d}") for number in range(count)]
        return partial(send, requests, body=os.urandom(series.kilobytes * 1024), once=True)
    keys = buckets.list_keys(server, BUCKET, prefix)
    if not keys:
        raise SystemExit(f"{server.name} completed no PUT: raise --seconds")
    if operation == "DELETE":
        return partial(send, [sign("DELETE", f"{BUCKET}/{key}") for key in keys], once=True)
    requests = [sign(operation, f"{BUCKET}/{key}") for key in keys[:MAX_READ_KEYS]]
    if operation == "GET":
        return partial(send, requests)
    heads = [clients.Sent(request) for request in requests]
    return partial(clients.run, server.url, heads, connections=series.connections, seconds=seconds)


def warm_up(server: Server, seconds: float) -> None:
    """Under load, BleepStore starts its workers."""
    buckets.fill(server, BUCKET, ["warm-up"], body=os.urandom(1024))
    request = server.presigner().request("GET", f"{BUCKET}/warm-up")
    wrk.run(server.url, [request], connections=MANY, seconds=seconds)


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--only", nargs="+", default=[""], help="only PUTs, and rows with one of these texts")
    options = parser.parse_args()
    with Bench(options) as bench:
        bench.start_servers()
        for server in bench.servers:
            buckets.make(server, LISTED)
            buckets.fill(server, LISTED, [f"key/{number:06d}" for number in range(1000)])
            warm_up(server, options.seconds)
        for round_ in bench.rounds():
            for series in SERIES:
                measure(bench, series, round_)


def measure(bench: Bench, series: Series, round_: int) -> None:
    selected = [
        operation
        for operation in series.operations
        if any(text in series.row(operation) for text in bench.options.only)
    ]
    if selected and "PUT" not in selected:
        selected.insert(0, "PUT")
    for operation in selected:
        for server in bench.servers:
            load = prepare(server, series, operation, series.prefix(round_), bench.options.seconds)
            bench.run(server, series.row(operation), load)
        bench.settle()  # uploads that were in flight must finish or fail before their keys are listed


if __name__ == "__main__":
    main()
