#!/usr/bin/env python3
"""Measures the latency of PUT, GET, LIST and DELETE with 10, 100 and 1,000 clients: p50, p95 and p99.

    python tests/performance/bench_latency.py [--peer NAME=URL,ACCESS,SECRET]

Without --peer, it starts BleepStore. Objects have 1 KB, and a listing has 100 keys. Each client keeps its
connection open, and sends a presigned request as soon as it has the previous response. PUT creates new keys,
and DELETE removes them. A run in which a request fails has no result.
"""

from __future__ import annotations

import math
import os
import resource
import sys

import buckets
import clients
from bench import Bench, arguments, parse_for_any_endpoint, positive_integer
from bench_throughput import MANY, PUT_RATE
from clients import Sent
from servers import Server

BUCKET = buckets.random_name()
BODY = os.urandom(1024)
READ_KEYS = [f"read/{number:03d}" for number in range(100)]
"""GET reads these objects, and LIST returns them."""
OPERATIONS = {"PUT": "PUT 1 KB", "GET": "GET 1 KB", "LIST": "LIST 100 keys", "DELETE": "DELETE 1 KB"}
PERCENTILES = {"p50": "50", "p95": "95", "p99": "99"}
"""The key in ``Load.latency`` for each table."""


def fill(server: Server, keys: list[str]) -> None:
    """Upload objects before a run. It needs all of them."""
    sign = server.presigner().request
    requests = [Sent(sign("PUT", f"{BUCKET}/{key}"), BODY) for key in keys]
    done = clients.run(server.url, requests, connections=10, seconds=math.inf, once=True)
    if done.errors:
        raise SystemExit(f"{server.name}: cannot upload the objects for a run: {done.told!r}")


def keys_to_delete(server: Server, prefix: str, minimum: int) -> list[str]:
    """Existing keys, because a server deletes a missing key with less work."""
    with buckets.exit_on_error(server, f"list the bucket {BUCKET}"):
        keys = buckets.list_keys(server, BUCKET, prefix)
    added = [f"{prefix}added-{number}" for number in range(minimum - len(keys))]
    if added:  # PUTs have failed
        fill(server, added)
    return keys + added


def prepare(server: Server, operation: str, prefix: str, client_count: int, seconds: float) -> list[Sent]:
    """Presign the requests of one run: at least one for each client."""
    sign = server.presigner().request
    if operation == "PUT":
        count = int(PUT_RATE * seconds) + client_count
        return [Sent(sign("PUT", f"{BUCKET}/{prefix}{number:07d}"), BODY) for number in range(count)]
    if operation == "GET":
        repeats = math.ceil(client_count / len(READ_KEYS))
        return [Sent(sign("GET", f"{BUCKET}/{key}")) for key in READ_KEYS] * repeats
    if operation == "LIST":
        return [Sent(sign("GET", BUCKET, {"list-type": "2", "prefix": "read/"}))] * client_count
    return [Sent(sign("DELETE", f"{BUCKET}/{key}")) for key in keys_to_delete(server, prefix, client_count)]


def measure(bench: Bench, server: Server, operation: str, client_count: int, round_: int) -> None:
    seconds = bench.options.seconds
    requests = prepare(server, operation, f"written/{client_count}/{round_}/", client_count, seconds)
    bench.prepare_run()
    is_write = operation in ("PUT", "DELETE")
    done = clients.run(server.url, requests, connections=client_count, seconds=seconds, once=is_write)

    noun = "client" if client_count == 1 else "clients"
    row = f"{OPERATIONS[operation]}, {client_count:,} {noun}"
    if done.errors:
        # The other requests were faster than they would be if the server had served all clients.
        bench.record_failure(dict.fromkeys(PERCENTILES, "ms") | {"rate": "/s"}, row, server.name, done)
        return
    for table, percentile in PERCENTILES.items():
        bench.record(table, row, server.name, done.latency[percentile], "ms")
    bench.record("rate", row, server.name, done.requests / done.seconds, "/s")


def warm_up(server: Server, seconds: float) -> None:
    """Under load, BleepStore starts its workers."""
    requests = prepare(server, "GET", "", MANY, seconds)
    clients.run(server.url, requests, connections=MANY, seconds=seconds)


def bleepstore_for(client_count: int) -> str:
    """The name of a server that can accept all clients. The limit of open files applies to each worker."""
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    workers = math.ceil(2 * client_count / limit)  # half of the files are left for other uses
    if workers <= 1:
        return "bleepstore"
    print(f"BleepStore gets {workers} workers, because each may open only {limit:,} files.", file=sys.stderr)
    return f"bleepstore:{workers}"


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument(
        "--clients", type=positive_integer, nargs="+", default=[10, 100, 1000], help="numbers of connections"
    )
    options = parse_for_any_endpoint(parser)
    if options.servers == ["bleepstore"]:
        options.servers = [bleepstore_for(max(options.clients))]
    with Bench(options) as bench:
        bench.start_servers(BUCKET)
        for server in bench.servers:
            fill(server, READ_KEYS)
            warm_up(server, options.seconds)
        for round_ in bench.rounds():
            for client_count in options.clients:
                for operation in OPERATIONS:
                    for server in bench.servers:
                        measure(bench, server, operation, client_count, round_)
    bench.exit_after_failures()


if __name__ == "__main__":
    main()
