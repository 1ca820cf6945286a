#!/usr/bin/env python3
"""Measures throughput with objects of 1 KB, 64 KB and 1 MB, with one and with many connections.

    python tests/performance/bench_throughput.py [--servers NAME...] [--peer NAME=URL] [--only WORD...]

Each round has up to six operations for each size and number of connections: PUT of new keys, GET and HEAD of
these keys, LIST of a bucket with 1,000 keys, COPY to new keys, and DELETE of the keys. Each operation runs on
all servers before the next one starts. Requests are presigned before the measurement. A KB is 1,024 bytes and
an MB 1,048,576 bytes for sizes of objects, and MB/s are 1,000,000 bytes per second.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import cycle

import buckets
import clients
import report
import wrk
from bench import BUCKET, Bench, arguments
from clients import Sent
from load import Load
from presigned import Request
from servers import Server

LISTED = "benchmark-listing"
MANY = 32
SMALL_ONLY = ("rclone", "moto")
"""Servers that are measured only with the smallest objects, to save time."""
MOCK = "moto"
"""It is measured only with one connection, and without LIST, of which it answers too few."""


@dataclass(frozen=True)
class Size:
    """A size of objects, with its operations and numbers of connections."""

    name: str
    bytes: int
    operations: Sequence[str]
    connections: Sequence[int]
    rate: int
    """PUTs per second to prepare: more than any server answers."""


SIZES = (
    Size("1 KB", 1024, ("PUT", "GET", "HEAD", "LIST", "COPY", "DELETE"), (1, MANY), 12_000),
    Size("64 KB", 64 * 1024, ("PUT", "GET", "DELETE"), (1, MANY), 5_000),
    Size("1 MB", 1024**2, ("PUT", "GET", "COPY"), (MANY,), 1_000),
)


class Keys:
    """The keys of one server for one size, number of connections and round."""

    def __init__(self, server: Server, size: Size, connections: int, round_: int) -> None:
        self.signer = server.presigner()
        self.prefix = f"{size.bytes}/{connections}/{round_}/"
        self.stored: list[str] = []

    def new(self, kind: str, count: int) -> list[str]:
        return [f"{self.prefix}{kind}/{number:07d}" for number in range(count)]

    def requests(self, method: str, keys: list[str]) -> list[Request]:
        return [self.signer.request(method, f"{BUCKET}/{key}") for key in keys]


def once(server: Server, operation: str, size: Size, connections: int, keys: Keys, seconds: float) -> Load:
    """Run one operation on one server."""
    count = int(size.rate * seconds) + connections
    if operation == "PUT":
        fresh = keys.requests("PUT", keys.new("put", count))
        return send(server, fresh, size, connections, seconds, body=os.urandom(size.bytes), finite=True)
    if operation == "LIST":
        request = keys.signer.request("GET", LISTED, {"list-type": "2", "max-keys": "1000"})
        return wrk.run(server.url, [request], connections=connections, seconds=seconds)
    if not keys.stored:
        return Load(0, 0.0, 0, 1, 0.0, told="nothing was put")
    read_keys = keys.stored[:5000]
    if operation == "DELETE":
        return send(server, keys.requests("DELETE", keys.stored), size, connections, seconds, finite=True)
    if operation == "GET":
        return send(server, keys.requests("GET", read_keys), size, connections, seconds)
    if operation == "HEAD":
        sent = [Sent(request) for request in keys.requests("HEAD", read_keys)]
    else:
        sent = [
            Sent(keys.signer.request("PUT", f"{BUCKET}/{target}", copy_source=f"/{BUCKET}/{source}"), b"")
            for target, source in zip(keys.new("copy", count), cycle(keys.stored))
        ]
    finite = operation == "COPY"
    return clients.run(server.url, sent, connections=connections, seconds=seconds, once=finite)


def send(
    server: Server,
    requests: Sequence[Request],
    size: Size,
    connections: int,
    seconds: float,
    *,
    body: bytes | None = None,
    finite: bool = False,
) -> Load:
    """Send small bodies with wrk, and large ones with Python, because wrk copies the body each time."""
    if size.bytes < 1024**2:
        return wrk.run(server.url, requests, connections=connections, seconds=seconds, body=body, once=finite)
    sent = [Sent(request, body) for request in requests]
    return clients.run(server.url, sent, connections=connections, seconds=seconds, once=finite)


def case_name(size: Size, operation: str, connections: int) -> str:
    """The name of a case in tables."""
    what = "LIST 1,000 keys" if operation == "LIST" else f"{operation} {size.name}"
    return f"{what}, {connections} conn."


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--only", nargs="+", help="run only cases with one of these words in their names")
    parser.add_argument("--sizes", nargs="+", default=[size.name for size in SIZES], help="sizes of objects")
    options = parser.parse_args()
    with Bench(options) as bench:
        for server in bench.servers:
            buckets.make(server, BUCKET)
            buckets.make(server, LISTED)
            buckets.fill(server, LISTED, [f"key/{number:06d}" for number in range(1000)])
        for round_ in bench.turns():
            for size in SIZES:
                for connections in size.connections if size.name in options.sizes else ():
                    alternate(bench, size, connections, round_)
        finish(bench)


def alternate(bench: Bench, size: Size, connections: int, round_: int) -> None:
    """Run all operations for one size, each on all servers in turn."""
    options = bench.options
    servers = [server for server in bench.servers if size is SIZES[0] or server.name not in SMALL_ONLY]
    keys = {server.name: Keys(server, size, connections, round_) for server in servers}
    for operation in size.operations:
        case = case_name(size, operation, connections)
        if skipped(options, size, connections, operation, case):
            continue
        in_bytes = size.bytes >= 1024**2 and operation in ("PUT", "GET")
        for server in servers:
            if server.name == MOCK and (operation == "LIST" or connections > 1):
                continue
            held = keys[server.name]

            def load(server: Server = server, held: Keys = held, operation: str = operation) -> Load:
                return once(server, operation, size, connections, held, options.seconds)

            bench.run(server, case, round_, load, size=size.bytes if in_bytes else None)
            if operation == "PUT":
                bench.settle()  # uploads that were in flight must finish or fail first
                held.stored = buckets.list_keys(server, BUCKET, held.prefix)


def skipped(options: argparse.Namespace, size: Size, connections: int, operation: str, case: str) -> bool:
    """Whether the options skip a case. ``--only`` never skips PUT, because others need its keys."""
    if options.quick and (operation == "COPY" or (connections == 1 and size.bytes > 1024)):
        return True
    return bool(options.only) and operation != "PUT" and not any(word in case for word in options.only)


def finish(bench: Bench) -> None:
    measured = bench.found()
    servers = [server.name for server in bench.servers]
    bench.notes += [
        "Each cell shows the throughput, the server's CPU time per request, and in bold the "
        "throughput of the first server divided by this one. The last column shows the share of all "
        f"{os.cpu_count()} CPU cores that the load generator used, lowest to highest. Requests are "
        "presigned, and their bodies are not signed.",
        "DELETE deletes the keys that PUT created. Each run starts after a sync of the disk.",
    ]
    text = report.table(measured, servers, report.cell_with_warning)
    report.write(bench, "throughput", "Throughput", text, [f for f in measured if f", {MANY} conn" in f.case])


if __name__ == "__main__":
    main()
