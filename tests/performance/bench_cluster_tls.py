#!/usr/bin/env python3
"""Measures the CPU time that the encryption between nodes adds to a request.

Two clusters take turns: one with ``cluster.encrypt: false``, and one with the default.
"""

from __future__ import annotations

from dataclasses import dataclass

import buckets
import yaml
from bench import BUCKET, Bench, arguments
from bench_cluster import ROWS, SIZES, fill, keys_of_round, measure_round
from bleepstore_metadata_raft.cli.dev import _make_nodes
from servers import Cluster


@dataclass
class PlainCluster(Cluster):
    """A cluster that does not encrypt."""

    def launch(self, port: int) -> None:
        # ``cluster dev`` has no option for settings, but it uses the configuration files that it finds.
        for path in _make_nodes(self.directory / "nodes", self.count, port):
            configuration = yaml.safe_load(path.read_text())
            configuration["cluster"]["encrypt"] = False
            path.write_text(yaml.safe_dump(configuration))
        super().launch(port)


def record_ratios(bench: Bench, plain: Cluster, encrypted: Cluster) -> None:
    """Compare the two runs of each round, which have met about the same conditions."""
    costs = {(figure.row, figure.column): figure.values for figure in bench.results.of_table("all_nodes")}
    for row in ROWS:
        for before, after in zip(costs[row, plain.name], costs[row, encrypted.name], strict=True):
            bench.record("relative", row, encrypted.name, 100 * after / before, "%")


def main() -> None:
    parser = arguments(__doc__, [])
    parser.set_defaults(seconds=1.5, rounds=5)
    parser.add_argument("--clients", type=int, default=16, help="number of clients for each node")
    parser.add_argument("--objects", type=int, default=120, help="number of objects that GETs read")
    options = parser.parse_args()
    if options.servers or options.peer or options.old:
        parser.error("this program starts its own two clusters")
    with Bench(options) as bench:
        plain = PlainCluster("not encrypted", bench.directory / "plain")
        encrypted = Cluster("encrypted", bench.directory / "encrypted")
        stored = {}
        for cluster in (plain, encrypted):
            bench.add(cluster)
            cluster.start()
            buckets.make(cluster, BUCKET)
            stored[cluster.name] = {size: fill(bench, cluster, size) for size in SIZES.values()}
        for row in ROWS:
            for round_ in bench.rounds():
                for cluster in (plain, encrypted):
                    measure_round(bench, cluster, row, keys_of_round(row, round_, stored[cluster.name]))
        record_ratios(bench, plain, encrypted)


if __name__ == "__main__":
    main()
