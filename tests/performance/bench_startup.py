#!/usr/bin/env python3
"""Measures the time to start, and the resident memory of all processes before, during and after a load.

The first start creates the store, and is not measured. A server has started when it answers a request. MinIO
and SeaweedFS must also be able to create a bucket, because they answer with errors before that.
"""

from __future__ import annotations

import os
import time

import sdk_load
import wrk
from bench import BUCKET, MIB, Bench, arguments
from processes import Peak, resident
from sdk_requests import GET, PUT
from servers import Server

CONNECTIONS = 32
LARGE_LOAD = {MIB: 200, 10 * MIB: 20}
"""Number of PUTs and of GETs, by the size of the objects."""


def work(server: Server, seconds: float) -> int:
    """Send PUTs and GETs of small objects, then of large ones. Returns the errors of the large ones."""
    signer = server.presigner()
    for method, body in (("PUT", os.urandom(1024)), ("GET", None)):
        requests = [signer.request(method, f"{BUCKET}/{number:05d}") for number in range(200)]
        wrk.run(server.url, requests, connections=CONNECTIONS, seconds=seconds, body=body)
    errors = 0
    for size, count in LARGE_LOAD.items():
        sdk_load.fill(server, size, 1)
        for request in (PUT, GET):
            errors += sdk_load.run(server, request, size, requests=count).errors
    return errors


def measure_round(bench: Bench) -> None:
    def record_memory(server: Server, when: str, size: int, errors: int = 0) -> None:
        bench.record("startup", f"memory {when}", server.name, size / 1e6, "MB", errors=errors)

    for server in bench.servers:
        server.stop()
    os.sync()
    for server in bench.servers:
        bench.settle()
        bench.record("startup", "time to start", server.name, server.timed_start(), "s")
    time.sleep(bench.options.idle)
    for server in bench.servers:
        record_memory(server, "after startup", resident(server.pids()))
    for server in bench.servers:
        with Peak(lambda server=server: resident(server.pids())) as peak:
            errors = work(server, bench.options.seconds)
        record_memory(server, "under load, at its peak", peak.highest, errors)
        time.sleep(bench.options.idle)
        record_memory(server, "after the load", resident(server.pids()))


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(seconds=1.0)
    parser.add_argument("--idle", type=float, default=4.0, help="seconds after which a server is idle")
    with Bench(parser.parse_args()) as bench:
        bench.start_servers()
        for _ in bench.rounds():
            measure_round(bench)


if __name__ == "__main__":
    main()
