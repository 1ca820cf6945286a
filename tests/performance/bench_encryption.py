#!/usr/bin/env python3
"""Compares a bucket with default encryption (SSE-S3) and one without, on a server with one worker."""

from __future__ import annotations

import os
from functools import partial

import buckets
import wrk
from bench import BUCKET, MIB, Bench, arguments
from servers import Server

CONNECTIONS = 32
KEYS = 64
ENCRYPTED = "benchmark-encrypted"
BUCKETS = {"plain": BUCKET, "encrypted": ENCRYPTED}
ROWS = {
    "GET 1 KB": ("GET", 1024),
    "PUT 1 KB": ("PUT", 1024),
    "GET 1 MB": ("GET", MIB),
    "PUT 1 MB": ("PUT", MIB),
}


def keys_of(size: int) -> list[str]:
    return [f"{size}/{number}" for number in range(KEYS)]


def fill(server: Server) -> None:
    s3 = buckets.client(server)
    buckets.make(server, ENCRYPTED)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket=ENCRYPTED, ServerSideEncryptionConfiguration={"Rules": [rule]})
    for bucket in BUCKETS.values():
        for size in (1024, MIB):
            buckets.fill(server, bucket, keys_of(size), body=os.urandom(size))
        head = s3.head_object(Bucket=bucket, Key=keys_of(MIB)[0])
        assert ("ServerSideEncryption" in head) == (bucket == ENCRYPTED)


def measure(bench: Bench, server: Server, row: str, round_: int) -> None:
    method, size = ROWS[row]
    sign = server.presigner().request
    body = os.urandom(size) if method == "PUT" else None
    send = partial(wrk.run, server.url, connections=CONNECTIONS, seconds=bench.options.seconds, body=body)
    prefix = f"{server.name}, " if len(bench.servers) > 1 else ""
    rates = {}
    for kind in reversed(BUCKETS) if round_ % 2 else BUCKETS:
        load = partial(send, [sign(method, f"{BUCKETS[kind]}/{key}") for key in keys_of(size)])
        done = bench.run(server, row, load, size=size if size >= MIB else 0, column=prefix + kind)
        rates[kind] = done.requests / done.seconds
    bench.record("rate", row, f"{prefix}encrypted / plain", 100 * rates["encrypted"] / rates["plain"], "%")


def main() -> None:
    parser = arguments(__doc__, ["bleepstore:1"])
    parser.set_defaults(rounds=5, seconds=1.0)
    parser.add_argument("--only", nargs="+", choices=ROWS, default=ROWS)
    options = parser.parse_args()
    with Bench(options) as bench:
        bench.start_servers()
        for server in bench.servers:
            fill(server)
        for row in options.only:
            for round_ in bench.rounds():
                for server in bench.servers:
                    measure(bench, server, row, round_)


if __name__ == "__main__":
    main()
