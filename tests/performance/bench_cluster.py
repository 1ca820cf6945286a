#!/usr/bin/env python3
"""Measures the CPU time of a request in clusters of several sizes, next to one server and MinIO.

All nodes share the processors of this machine, so requests per second would say nothing about a real cluster.
The servers run one after the other, because the nodes of an idle cluster also use the processors.
"""

from __future__ import annotations

import os
import random
from collections.abc import Mapping, Sequence
from dataclasses import replace

import buckets
import clients
from bench import BUCKET, Bench, arguments
from processes import cpu_seconds
from servers import Server, remove

SIZES = {"1 KB": 1024, "1 MB": 1024**2}
ROWS = {f"{method} {name}": (method, size) for method in ("GET", "PUT") for name, size in SIZES.items()}
TIME_FACTORS = {"PUT 1 MB": 2}
"""These rows run longer. Otherwise each client of a large cluster would send only one request."""
MAX_PUTS = 12_000
"""A run ends early after this number of PUTs, because each needs a presigned request for a new key."""


def prepare(
    server: Server, method: str, keys: Sequence[str], size: int, connections: int
) -> list[clients.Share]:
    """The requests for each node. A key is written by one node, or read by all nodes."""
    nodes = server.nodes()
    shares = []
    for number, node in enumerate(nodes):
        if method == "PUT":
            body = os.urandom(size)
            node_keys = keys[number :: len(nodes)]
        else:
            body = None
            node_keys = random.Random(number).sample(keys, len(keys))
        signer = replace(server.presigner(), url=node.url)
        requests = [clients.Sent(signer.request(method, f"{BUCKET}/{key}"), body) for key in node_keys]
        shares.append(clients.Share(node.url, requests, connections))
    return shares


def fill(bench: Bench, server: Server, size: int) -> list[str]:
    """Upload the objects that GETs read, and return their keys. This also opens connections between nodes."""
    keys = [f"read/{size}/{number}" for number in range(bench.options.objects)]
    shares = prepare(server, "PUT", keys, size, bench.options.clients)
    load = clients.run_shares(shares, seconds=600, once=True)
    if load.requests != len(keys):
        raise SystemExit(f"{server.name} stored only {load.requests} of {len(keys)} objects: {load.told}")
    return keys


def keys_of_round(row: str, round_: int, stored: Mapping[int, Sequence[str]]) -> Sequence[str]:
    """New keys for PUTs. GETs read the ``stored`` keys of their size."""
    method, size = ROWS[row]
    if method == "GET":
        return stored[size]
    return [f"written/{size}/{round_}/{number}" for number in range(MAX_PUTS)]


def measure_round(bench: Bench, server: Server, row: str, keys: Sequence[str]) -> None:
    """Record the CPU time per request of all nodes, and of the busiest one."""
    method, size = ROWS[row]
    nodes = server.nodes()
    duration = bench.options.seconds * TIME_FACTORS.get(row, 1)
    shares = prepare(server, method, keys, size, bench.options.clients)
    os.sync()
    bench.settle()
    cpu_before = [cpu_seconds(node.pids) for node in nodes]
    load = clients.run_shares(shares, seconds=duration, once=method == "PUT")
    bench.settle()  # the last copies can be written after the reply
    if not load.requests:
        raise SystemExit(f"{server.name} answered no request of {row}: {load.told}")
    costs = [
        1e3 * (cpu_seconds(node.pids) - before) / load.requests
        for node, before in zip(nodes, cpu_before, strict=True)
    ]
    bench.record("all_nodes", row, server.name, sum(costs), "ms", errors=load.errors)
    bench.record("busiest_node", row, server.name, max(costs), "ms", errors=load.errors)


def measure_server(bench: Bench, server: Server) -> None:
    server.start()
    if not server.pids():
        raise SystemExit(f"{server.name}: its CPU time is unknown, because it is not on this machine")
    buckets.make(server, BUCKET)
    stored = {size: fill(bench, server, size) for size in SIZES.values()}
    for row in ROWS:
        for round_ in bench.rounds():
            measure_round(bench, server, row, keys_of_round(row, round_, stored))
    server.stop()
    remove(server.directory)


def main() -> None:
    parser = arguments(__doc__, ["bleepstore:1", "cluster:3", "cluster:6", "minio:4"])
    parser.set_defaults(seconds=1.5)
    parser.add_argument("--clients", type=int, default=16, help="number of clients for each node")
    parser.add_argument("--objects", type=int, default=240, help="number of objects that GETs read")
    with Bench(parser.parse_args()) as bench:
        for server in bench.servers:
            measure_server(bench, server)


if __name__ == "__main__":
    main()
