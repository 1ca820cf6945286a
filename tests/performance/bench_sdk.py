#!/usr/bin/env python3
"""Measures requests as SDKs send them, with objects of 4 KiB and 1 MiB.

    python tests/performance/bench_sdk.py [--servers NAME...] [--sizes SIZE...] [--only WORD...]

The load generator uses minio-go. All requests are signed in their headers. ``sdk_requests.py`` lists them.
For HTTPS, the servers start again with a certificate and an empty directory. If the AWS CLI is installed,
it uploads a file to each server.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

import aws_cli
import buckets
import report
import sdk_load
from bench import BUCKET, Bench, arguments
from figures import Figure, best_peer
from sdk_requests import GET, LEGEND, REQUESTS, SdkRequest
from servers import Server, remove

from tests.support.certificates import Authority

MIB = 1024 * 1024
CLI_CASE = "aws s3 cp"


@dataclass(frozen=True)
class Size:
    name: str
    bytes: int
    objects: int
    """Number of objects from which reads choose at random."""


SIZES = (Size("4 KiB", 4096, 1000), Size("1 MiB", MIB, 100))


def measure(bench: Bench, servers: Sequence[Server], *, tls: bool) -> None:
    """Run all cases of HTTP or of HTTPS, each on all servers in turn."""
    options = bench.options
    sizes = [size for size in SIZES if selected(bench, size, tls=tls)]
    for size in sizes:
        for server in servers:
            sdk_load.fill(server, size.bytes, size.objects)
            if size is sizes[0]:  # under load, BleepStore starts its workers
                sdk_load.run(server, GET, size.bytes, objects=size.objects, seconds=1.5 * options.seconds)
        for round_ in bench.turns():
            for request in selected(bench, size, tls=tls):
                in_bytes = size.bytes >= MIB and request.operation in ("get", "put")
                for server in servers:
                    load = partial(sdk_load.run, server, request, size.bytes, objects=size.objects)
                    bench.run(
                        server,
                        request.case(size.name),
                        round_,
                        partial(load, seconds=options.seconds, requests=options.requests),
                        size=size.bytes if in_bytes else None,
                    )


def selected(bench: Bench, size: Size, *, tls: bool) -> list[SdkRequest]:
    """The requests that the options select for a size."""
    requests = [request for request in REQUESTS if request.tls == tls and size.name in bench.options.sizes]
    words = bench.options.only or [""]
    return [request for request in requests if any(word in request.case(size.name) for word in words)]


def measure_https(bench: Bench) -> None:
    if not any(selected(bench, size, tls=True) for size in SIZES):
        return
    servers = [server for server in bench.servers if server.supports_tls]
    authority = Authority.issue(bench.directory)
    for server in servers:
        server.stop()
        remove(server.directory)
        server.tls = authority
        server.start()
    measure(bench, servers, tls=True)
    for server in servers:
        server.tls = None  # the report shows the command line for HTTP


def measure_cli(bench: Bench) -> str | None:
    """Upload a file with the AWS CLI. Returns the version of the CLI if it ran."""
    program = aws_cli.program() if bench.options.cli_size else None
    version = program and aws_cli.version(program)
    if not program or not version:
        return None
    file = bench.directory / "upload"
    file.write_bytes(os.urandom(bench.options.cli_size * MIB))
    case = f"{CLI_CASE}, {bench.options.cli_size} MiB"
    for round_ in bench.turns():
        for server in bench.servers:
            load = partial(aws_cli.upload, program, server, file, f"cli/{round_}")
            bench.run(server, case, round_, load, size=file.stat().st_size)
    return version


def ratio_to_best_peer(figures: Sequence[Figure], first: str, case: str) -> str:
    ours = next((f for f in figures if (f.case, f.server) == (case, first)), None)
    peer = best_peer(figures, case)
    return f"**{ours.ahead(peer):.2f}x** {peer.server}" if ours and peer and peer is not ours else ""


def finish(bench: Bench, cli_version: str | None) -> None:
    options = bench.options
    servers = [server.name for server in bench.servers]
    order = [request.case(size.name) for size in SIZES for request in REQUESTS]
    figures = sorted((f for f in bench.found() if f.case in order), key=lambda f: order.index(f.case))
    bench.notes += [
        f"{sdk_load.CLIENTS} clients send requests that are signed in their headers. A run lasts at least "
        f"{options.seconds:g} s and {options.requests} requests. Reads choose random keys, and PUTs write "
        "new ones. The generator computes the SHA-256 of its body and chunks only once.",
        "Each cell shows the throughput, the server's CPU time per request, and the number of "
        "requests in all rounds. The ratio is the first server's throughput divided by that of the "
        "faster of MinIO and SeaweedFS. The last column shows the share of all CPU cores that the load "
        "generator used, lowest to highest.",
    ]
    ratio = ("ratio", partial(ratio_to_best_peer, figures, servers[0]))
    text = f"{report.table(figures, servers, report.cell_with_count, column=ratio)}\n\n{LEGEND}"
    if cli_version:
        uploads = [f for f in bench.found() if f.case.startswith(CLI_CASE)]
        costs = [replace(f, value=(f.cpu or 0.0) / 1e6, unit="s", cpu=None) for f in uploads]
        text += (
            f"\n\n## Upload with the AWS CLI\n\n{cli_version} uploads a file in parts over HTTP, with its "
            "default settings. Each cell shows the server's CPU time for the file, and in bold this "
            f"time divided by the first server's.\n\n{report.table(costs, servers, generator=False)}"
        )
    report.write(bench, "sdk", "SDK requests", text, figures)


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore", "minio", "seaweedfs"], seconds=1.0)
    names = [size.name for size in SIZES]
    parser.add_argument("--sizes", nargs="+", default=names, choices=names, help="sizes of objects")
    parser.add_argument("--only", nargs="+", help="run only cases with one of these words in their names")
    parser.add_argument("--requests", type=int, default=60, help="minimum number of requests of one run")
    parser.add_argument("--cli-size", type=int, default=256, help="MiB that the AWS CLI uploads, or 0")
    with Bench(parser.parse_args(), generator=sdk_load.version()) as bench:
        for server in bench.servers:
            buckets.make(server, BUCKET)
        measure(bench, bench.servers, tls=False)
        cli_version = measure_cli(bench)
        measure_https(bench)
        finish(bench, cli_version)


if __name__ == "__main__":
    main()
