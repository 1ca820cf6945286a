#!/usr/bin/env python3
"""Measures the CPU time of a request in clusters of several sizes, next to one server and MinIO.

    python tests/performance/bench_cluster.py [--only PUT "GET 1 MB"] [--servers cluster:6 cluster@COMMIT:6]

All nodes share the processors of this machine, so requests per second would say nothing about a real cluster.
The servers run one after the other, because the nodes of an idle cluster also use the processors.
"""

from __future__ import annotations

import os
import random
from collections.abc import Sequence
from dataclasses import replace
from statistics import median

import buckets
import clients
import report
from bench import BUCKET, Bench, arguments
from figures import Figure
from load import Load
from plot import number_text
from processes import cpu_seconds
from servers import Server, remove

SIZES = {"1 KB": 1024, "32 KB": 32 * 1024, "1 MB": 1024**2}
ROWS = {f"{method} {name}": (method, size) for method in ("GET", "PUT") for name, size in SIZES.items()}
TIME_FACTORS = {"PUT 1 MB": 3}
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


def measure_round(bench: Bench, server: Server, row: str, round_: int, keys: Sequence[str]) -> list[float]:
    """Return the processor milliseconds of each node for one request. Empty if a request has failed."""
    method, size = ROWS[row]
    nodes = server.nodes()
    duration = bench.options.seconds * TIME_FACTORS.get(row, 1)
    shares = prepare(server, method, keys, size, bench.options.clients)
    node_seconds = []

    def send_and_count() -> Load:
        before = [cpu_seconds(node.pids) for node in nodes]
        load = clients.run_shares(shares, seconds=duration, once=method == "PUT")
        bench.settle()  # the last copies can be written after the reply
        for node, seconds in zip(nodes, before, strict=True):
            node_seconds.append(cpu_seconds(node.pids) - seconds)
        return load

    load = bench.run(server, row, round_, send_and_count)
    if load.errors:
        return []
    return [1e3 * seconds / load.requests for seconds in node_seconds]


def measure_row(bench: Bench, server: Server, row: str, keys: Sequence[str]) -> None:
    """Add the medians for all nodes and for the busiest one. Rounds with a failed request do not count."""
    method, size = ROWS[row]
    rounds = []
    for round_ in bench.turns():
        if method == "PUT":
            keys = [f"written/{size}/{round_}/{number}" for number in range(MAX_PUTS)]
        costs = measure_round(bench, server, row, round_, keys)
        if costs:
            rounds.append(costs)
    errors = sum(run.load.errors for run in bench.runs if run.case == row and run.server == server.name)
    for name, combine in (("all nodes", sum), ("busiest node", max)):
        values = [combine(costs) for costs in rounds] or [0.0]
        spread = (min(values), max(values))
        bench.figure(
            Figure(f"{row}, {name}", server.name, median(values), "ms", errors=errors, spread=spread)
        )


def measure_server(bench: Bench, server: Server, rows: Sequence[str]) -> None:
    bench.start(server)
    if not server.pids():
        raise SystemExit(f"{server.name}: its CPU time is unknown, because it is not on this machine")
    buckets.make(server, BUCKET)
    sizes = sorted({ROWS[row][1] for row in rows})
    keys = {size: fill(bench, server, size) for size in sizes}
    for row in rows:
        _, size = ROWS[row]
        measure_row(bench, server, row, keys[size])
    server.stop()
    remove(server.directory)


def cell(figure: Figure | None, _first: Figure | None) -> str:
    """The median, and the lowest and the highest round."""
    if figure is None or not figure.value or not figure.spread:
        return report.cell(figure, None)
    text = f"**{number_text(figure.value)}** ({' to '.join(map(number_text, figure.spread))})"
    if figure.errors:
        text += f" · {figure.errors} errors"
    return text


def section(bench: Bench, name: str) -> str:
    """The heading and the table of the figures whose cases end with ``name``."""
    figures = [
        replace(figure, case=figure.case.removesuffix(f", {name}"))
        for figure in bench.figures
        if figure.case.endswith(name)
    ]
    table = report.table(figures, [server.name for server in bench.servers], cell, generator=False)
    return f"## {name.capitalize()}\n\n{table}"


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore:1", "cluster:3", "cluster:6", "minio:4"], rounds=3, seconds=1.5)
    parser.add_argument(
        "--only", nargs="+", default=[""], help="only the rows that contain one of these texts"
    )
    parser.add_argument("--clients", type=int, default=16, help="number of clients for each node")
    parser.add_argument("--objects", type=int, default=240, help="number of objects that GETs read")
    options = parser.parse_args()
    for text in options.only:
        if not any(text in row for row in ROWS):
            parser.error(f"--only: no row contains {text!r}; the rows are {', '.join(ROWS)}")
    rows = [row for row in ROWS if any(text in row for text in options.only)]
    with Bench(options, start=False, generator="Python", medians=True) as bench:
        for server in bench.servers:
            measure_server(bench, server, rows)
        bench.notes.append(
            "Each cell shows the CPU milliseconds per request: the median, and the lowest and the "
            "highest round in parentheses. Rounds with a failed request do not count. Each node has "
            f"{options.clients} clients, which send presigned requests. A BleepStore node has one worker, "
            "and its time includes its NATS server. PUTs create new keys. GETs ask each node for all "
            f"{options.objects} objects, whichever node wrote them. One server keeps an object of 32 KB in "
            "its database, and a cluster keeps it in a file."
        )
        text = f"{section(bench, 'all nodes')}\n\n{section(bench, 'busiest node')}"
        report.write(bench, "cluster", "Clusters", text, bench.figures)


if __name__ == "__main__":
    main()
