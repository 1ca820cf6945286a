#!/usr/bin/env python3
"""Measures how long one client waits for a page of a listing.

Each server has the same keys, below 1,000 prefixes. ``bench_scale.py`` lists larger buckets of BleepStore.
"""

from __future__ import annotations

import buckets
import wrk
from bench import BUCKET, Bench, arguments
from keyspace import PREFIXED
from servers import Server


def pages(count: int) -> dict[str, dict[str, str]]:
    """The queries of ListObjectsV2 for a bucket with ``count`` keys, by the name of their row."""
    middle = PREFIXED.key(count // 2, count)
    return {
        "list 1,000 keys": {"list-type": "2", "start-after": middle},
        "list 1,000 prefixes": {"list-type": "2", "delimiter": "/"},
    }


def measure_page(bench: Bench, server: Server, row: str, query: dict[str, str], table: str) -> None:
    """Request a page repeatedly, and record the median latency."""
    request = server.presigner().request("GET", BUCKET, query)
    bench.settle()
    done = wrk.run(server.url, [request], connections=1, seconds=bench.options.seconds)
    bench.record(table, row, server.name, done.latency["50"], "ms", errors=done.errors)


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(seconds=1.0)
    parser.add_argument("--keys", type=int, default=10_000)
    options = parser.parse_args()
    keys = [PREFIXED.key(number, options.keys) for number in range(options.keys)]
    with Bench(options) as bench:
        bench.start_servers()
        for server in bench.servers:
            buckets.fill(server, BUCKET, keys)
        for _ in bench.rounds():
            for row, query in pages(options.keys).items():
                for server in bench.servers:
                    measure_page(bench, server, row, query, "latency")


if __name__ == "__main__":
    main()
