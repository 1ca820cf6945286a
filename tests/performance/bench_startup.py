#!/usr/bin/env python3
"""Measures the time to start, and the memory of idle servers and after load.

    python tests/performance/bench_startup.py [--starts 5] [--servers NAME...]

The servers start in turn. The first start uses an empty directory, later ones the existing data. A server has
started when it answers a request (SeaweedFS: when it can create a bucket). Memory is that of all processes of
a server: resident (RSS), and proportional (PSS), in which shared pages count once.

A server whose first start is slow is not restarted often enough for a meaningful best time.
"""

from __future__ import annotations

import os
import time

import buckets
import report
import sdk_load
import wrk
from bench import BUCKET, Bench, arguments
from figures import Figure
from processes import memory
from sdk_requests import GET, PUT
from servers import BleepStore, Server

MIB = 1024 * 1024
BODY = os.urandom(1024)
CONNECTIONS = 32
LARGE = 10 * MIB
LARGE_LOAD = {MIB: 200, LARGE: 20}
"""Number of PUTs and of GETs, by the size of the objects."""
SLOW_START = 2.0
"""Seconds."""


def memory_of(server: Server) -> tuple[float, float]:
    """Resident and proportional memory in MiB."""
    found = [memory(pid) for pid in server.pids()]
    return sum(pair[0] for pair in found) / MIB, sum(pair[1] for pair in found) / MIB


def transfer_large_object(server: Server) -> None:
    """One PUT with a CRC32, as boto3 sends it by default, and one GET."""
    buckets.make(server, BUCKET)
    sdk_load.fill(server, LARGE, 1)
    sdk_load.run(server, GET, LARGE, requests=1, clients=1)


def work(server: Server, seconds: float) -> int:
    """Send PUTs and GETs of small objects, then of large ones. Returns the number of errors."""
    signer = server.presigner()
    loads = []
    for method, body in (("PUT", BODY), ("GET", None)):
        requests = [signer.request(method, f"{BUCKET}/{number:05d}") for number in range(1000)]
        wrk.run(server.url, requests, connections=CONNECTIONS, seconds=seconds, body=body)
    for size, count in LARGE_LOAD.items():
        sdk_load.fill(server, size, 1)
        loads += [sdk_load.run(server, request, size, requests=count) for request in (PUT, GET)]
    return sum(load.errors for load in loads)


def record_memory(bench: Bench, server: Server, when: str, errors: int = 0) -> None:
    for kind, value in zip(("resident", "proportional"), memory_of(server), strict=True):
        bench.figure(Figure(f"{kind}, {when}", server.name, value, "MiB", errors=errors))


def measure_memory(bench: Bench) -> None:
    time.sleep(bench.options.idle)
    for server in bench.servers:
        record_memory(bench, server, "idle")
        if isinstance(server, BleepStore):
            server.probe()
        transfer_large_object(server)
    time.sleep(bench.options.idle)
    for server in bench.servers:
        record_memory(bench, server, "idle after the first large object")
    for server in bench.servers:
        errors = work(server, bench.options.seconds)
        record_memory(bench, server, "at the end of the load", errors)
        time.sleep(bench.options.idle)
        record_memory(bench, server, "idle after the load", errors)


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--starts", type=int, default=5)
    parser.add_argument("--idle", type=float, default=4.0, help="seconds after which a server is idle")
    options = parser.parse_args()
    with Bench(options, start=False, generator=f"{wrk.version()} and {sdk_load.version()}") as bench:
        times: dict[str, list[float]] = {server.name: [] for server in bench.servers}
        for server in bench.servers:
            bench.will_end(server)
        for number in range(1, options.starts + 1):
            for server in bench.servers:
                last = number == options.starts
                seconds = times[server.name]
                if last or not seconds or seconds[0] < SLOW_START:
                    seconds.append(server.timed_start())
                if not last:
                    server.stop()
        for name, (first, *later) in times.items():
            bench.figure(Figure("first start, empty disk", name, first, "s"))
            if later and first < SLOW_START:
                bench.figure(Figure("start, best", name, min(later), "s", spread=(min(later), max(later))))
        measure_memory(bench)
        servers = [server.name for server in bench.servers]
        found = bench.found()
        bench.notes.append(
            "Each cell shows the value, and in bold the value divided by the first server's. A server is "
            f"idle after {options.idle:g} s without requests. The first large object is one PUT with a CRC32 "
            f"and one GET of {LARGE // MIB} MiB; before it, BleepStore also answers a health check and "
            f"`bleepstore status`. The load is PUT and GET of 1 KB with {CONNECTIONS} "
            f"connections for {options.seconds:g} s each. Then {sdk_load.CLIENTS} clients of minio-go upload "
            f"and download {LARGE_LOAD[MIB]} objects of 1 MiB and {LARGE_LOAD[LARGE]} of {LARGE // MIB} MiB."
        )
        bench.notes.append(
            "All servers run side by side. Those written in Python share library pages with each other "
            "and with the benchmark, which lowers their proportional memory."
        )
        bench.notes.append(
            f"*Start, best* is the fastest of {options.starts - 1} restarts. To save time, it is not "
            f"measured for a server whose first start takes more than {SLOW_START:g} s."
        )
        report.write(
            bench, "startup", "Startup time and memory", report.table(found, servers, generator=False), found
        )


if __name__ == "__main__":
    main()
