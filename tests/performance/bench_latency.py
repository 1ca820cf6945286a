#!/usr/bin/env python3
"""Measures the latency of PUT, GET, LIST and DELETE with 1 to 1,000 clients: p50, p95, p99 and p99.9.

    python tests/performance/bench_latency.py [--clients 1 10 100 1000] [--servers NAME...]

Objects are 1 KB, and a listing returns 100 keys. Each client keeps its connection open and sends the next
request after the response. wrk corrects its percentiles for requests that it could not send during a slow one
(coordinated omission).
"""

from __future__ import annotations

import os
from functools import partial

import buckets
import report
import wrk
from bench import BUCKET, Bench, arguments
from presigned import Request
from servers import Server

BODY = os.urandom(1024)
RATE = 12_000
"""PUTs per second to prepare: more than any server handles."""
READ_KEYS = [f"read/{number:04d}" for number in range(1000)]
LISTED_KEYS = [f"listed/{number:04d}" for number in range(100)]
CASES = {"PUT": "PUT 1 KB", "GET": "GET 1 KB", "LIST": "LIST 100 keys", "DELETE": "DELETE 1 KB"}


def prepare_requests(server: Server, operation: str, prefix: str, put_count: int) -> list[Request]:
    """Presign the requests of one run. PUT creates keys below ``prefix``, and DELETE removes them."""
    signer = server.presigner()
    if operation == "LIST":
        return [signer.request("GET", BUCKET, {"list-type": "2", "prefix": "listed/"})]
    if operation == "GET":
        keys = READ_KEYS
    elif operation == "PUT":
        keys = [f"{prefix}{number:07d}" for number in range(put_count)]
    else:
        # Deleting a missing key also succeeds, but takes less work.
        keys = buckets.list_keys(server, BUCKET, prefix)
    if not keys:
        raise SystemExit(f"{server.name} completed no PUT, so there is nothing to delete: raise --seconds")
    return [signer.request(operation, f"{BUCKET}/{key}") for key in keys]


def measure(bench: Bench, clients: int, round_: int) -> None:
    """Run each operation on all servers in turn."""
    seconds = bench.options.seconds
    prefix = f"written/{clients}/{round_}/"
    put_count = int(RATE * seconds) + clients
    clients_text = "1 client" if clients == 1 else f"{clients:,} clients"
    for operation, name in CASES.items():
        for server in bench.servers:
            load = partial(
                wrk.run,
                server.url,
                prepare_requests(server, operation, prefix, put_count),
                connections=clients,
                seconds=seconds,
                body=BODY if operation == "PUT" else None,
                once=operation in ("PUT", "DELETE"),
            )
            bench.run(server, f"{name}, {clients_text}", round_, load)


def write_report(bench: Bench) -> None:
    figures = bench.found()
    servers = [server.name for server in bench.servers]
    bench.notes += [
        "Each cell shows the latency in milliseconds at p50 / p95 / p99 / p99.9, averaged over the rounds. "
        "The bold ratio is its p99 divided by the first server's. DELETE removes the keys that PUT created, "
        "and stops early if it runs out of keys.",
        f"A run lasts up to {bench.options.seconds:g} s, and requests that are still waiting at its end are "
        "not counted. A percentile close to that duration is therefore a lower bound.",
    ]
    text = report.table(figures, servers, report.latency_cell)
    text += f"\n\n## Requests per second\n\n{report.table(figures, servers)}"
    text += "\n\n## Maximum latency and peak memory\n\n"
    text += report.table(figures, servers, report.extremes_cell, generator=False)
    report.write(bench, "latency", "Latency", text, report.as_latency(figures, "99"))


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 10, 100, 1000])
    options = parser.parse_args()
    with Bench(options) as bench:
        for server in bench.servers:
            buckets.make(server, BUCKET)
            buckets.fill(server, BUCKET, READ_KEYS + LISTED_KEYS, body=BODY)
        for round_ in bench.turns():
            for clients in options.clients:
                measure(bench, clients, round_)
        write_report(bench)


if __name__ == "__main__":
    main()
