#!/usr/bin/env python3
"""Measures small requests through a gateway: BleepStore with the backend ``aws``, and ``rclone serve s3``.

Both forward to the same upstream server on this machine, a BleepStore that does not sync. Its CPU time has
its own table. The requests are those of ``bench_throughput.py``. Then both serve a large bucket in place.
"""

from __future__ import annotations

import http.client
import os
import signal
import time
from contextlib import closing

import buckets
from bench import BUCKET, Bench, arguments
from bench_throughput import MANY, Series, prepare, warm_up
from peers import Rclone
from processes import cpu_seconds
from servers import BleepStore, Server

SERIES = Series(1, MANY, ("PUT", "GET", "HEAD", "DELETE"))
CACHE_TIMEOUT = 1.0
"""Seconds in which a gateway would answer from a cache."""
SERVED = "served"
MAX_LISTING = 120.0
"""Seconds within which a gateway must answer a listing."""


def connect(gateway: Server, upstream: Server, bucket: str) -> None:
    """Configure a gateway to store its objects in a new bucket of the upstream server."""
    buckets.make(upstream, bucket)
    if isinstance(gateway, BleepStore):
        aws = {"endpoint_url": upstream.url, "bucket": bucket, "region": "us-east-1"}
        gateway.settings["storage"] = {"backend": "aws", "aws": aws}
        gateway.environ = upstream.aws_variables()
    elif isinstance(gateway, Rclone):
        gateway.upstream = upstream
        gateway.upstream_bucket = bucket
    else:
        raise SystemExit("--servers: only bleepstore and rclone can be gateways")


def caches_objects(gateway: Server, upstream: Server) -> bool:
    """Whether the gateway returns the object of ``warm_up`` while the upstream server is paused."""
    request = gateway.presigner().request("GET", f"{BUCKET}/warm-up")
    (pid,) = upstream.pids()
    os.killpg(pid, signal.SIGSTOP)
    try:
        with closing(http.client.HTTPConnection("127.0.0.1", gateway.port, CACHE_TIMEOUT)) as connection:
            connection.request("GET", request.target)
            response = connection.getresponse()
            return response.status == 200 and bool(response.read())
    except TimeoutError:
        return False
    finally:
        os.killpg(pid, signal.SIGCONT)


def measure(bench: Bench, gateway: Server, upstream: Server, operation: str, round_: int) -> None:
    row = SERIES.row(operation)
    load = prepare(gateway, SERIES, operation, SERIES.prefix(round_), bench.options.seconds)
    cpu_before = cpu_seconds(upstream.pids())
    done = bench.run(gateway, row, load)
    bench.settle()
    cpu = cpu_seconds(upstream.pids()) - cpu_before
    if done.requests:
        bench.record("upstream_cpu", row, gateway.name, 1e6 * cpu / done.requests, "µs")


def timed_listing(gateway: Server) -> tuple[float, bytes]:
    """The seconds for the first page of a listing, and its text."""
    request = gateway.presigner().request("GET", BUCKET, {"list-type": "2"})
    began = time.perf_counter()
    with closing(http.client.HTTPConnection("127.0.0.1", gateway.port, MAX_LISTING)) as connection:
        connection.request("GET", request.target)
        page = connection.getresponse().read()
    if b"<Key>" not in page:
        raise SystemExit(f"{gateway.name} lists no objects: {page[:200]!r}")
    return time.perf_counter() - began, page


def measure_served_bucket(bench: Bench, upstream: Server) -> None:
    """Start each gateway without data of its own, in front of objects that already exist."""
    count = bench.options.keys
    for gateway in bench.servers:
        connect(gateway, upstream, SERVED)
        if isinstance(gateway, BleepStore):
            gateway.settings["storage"]["aws"] |= {"prefix": BUCKET, "as_bucket": BUCKET}
        elif isinstance(gateway, Rclone):
            gateway.lists_server_dates = True
    buckets.fill(upstream, SERVED, [f"{BUCKET}/file-{number:07}" for number in range(count)])
    for round_ in bench.rounds():
        for gateway in bench.servers:
            gateway.discard()
            buckets.client(upstream).delete_object(Bucket=SERVED, Key=f"{BUCKET}/.bleepstore/store")
            bench.prepare_run()
            seconds = gateway.timed_start() + timed_listing(gateway)[0]
            bench.record(
                "served", f"first start, until a listing of {count:,} objects", gateway.name, seconds, "s"
            )

            new_key = f"added-{gateway.name}-{round_}"
            buckets.fill(upstream, SERVED, [f"{BUCKET}/{new_key}"])
            seconds, page = timed_listing(gateway)
            if isinstance(gateway, BleepStore) and new_key.encode() not in page:
                raise SystemExit(f"{gateway.name} does not list a new object")
            bench.record("served", "a later page of 1,000 keys", gateway.name, seconds, "s")
            gateway.stop()


def main() -> None:
    parser = arguments(__doc__, ["bleepstore", "rclone"])
    parser.add_argument("--keys", type=int, default=100_000, help="objects in the served bucket")
    options = parser.parse_args()
    with Bench(options) as bench:
        unsynced: dict[str, dict[str, object]] = {"metadata": {"durability": "relaxed"}}
        upstream = BleepStore("upstream", bench.directory / "upstream", workers="1", settings=unsynced)
        bench.stop_at_end(upstream)
        upstream.start()
        for number, gateway in enumerate(bench.servers):
            connect(gateway, upstream, f"gateway-{number}")
        bench.start_servers()
        for gateway in bench.servers:
            warm_up(gateway, options.seconds)
            if caches_objects(gateway, upstream):
                raise SystemExit(f"{gateway.name} answers GETs from a cache: turn the cache off")
        for round_ in bench.rounds():
            for operation in SERIES.operations:
                for gateway in bench.servers:
                    measure(bench, gateway, upstream, operation, round_)
        for gateway in bench.servers:
            gateway.stop()  # while it can still reach the upstream server
        measure_served_bucket(bench, upstream)


if __name__ == "__main__":
    main()
