#!/usr/bin/env python3
"""Measures the last pass of a migration: ``bleepstore import``, and ``rclone sync --checksum``.

The source is a BleepStore on this machine that does not sync. Both programs copy its objects of 1 KB into a
running BleepStore. Before each later pass, 100 objects are replaced and 10 are deleted.
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Mapping, Sequence

import buckets
from bench import BUCKET, Bench, arguments
from peers import PROGRAMS
from servers import BleepStore, Server, command, environment

SIZE = 1000
CHANGED = 100
DELETED = 10


def timed(words: Sequence[object], variables: Mapping[str, str]) -> float:
    began = time.perf_counter()
    subprocess.run(
        [*map(str, words)], check=True, stdout=subprocess.DEVNULL, env=environment() | {**variables}
    )
    return time.perf_counter() - began


def remote(name: str, server: Server) -> dict[str, str]:
    """The variables that configure a remote of rclone."""
    settings = {
        "TYPE": "s3",
        "PROVIDER": "Other",
        "ENDPOINT": server.url,
        "ACCESS_KEY_ID": server.access_key,
        "SECRET_ACCESS_KEY": server.secret_key,
    }
    return {f"RCLONE_CONFIG_{name}_{setting}": value for setting, value in settings.items()}


def timed_listing(source: Server) -> float:
    """The seconds that boto3 needs to list the source."""
    pages = buckets.client(source).get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
    began = time.perf_counter()
    for _ in pages:
        pass
    return time.perf_counter() - began


def main() -> None:
    parser = arguments(__doc__, ["bleepstore"])
    parser.add_argument("--keys", type=int, default=100_000, help="objects in the source")
    options = parser.parse_args()
    with Bench(options) as bench:
        unsynced: dict[str, dict[str, object]] = {"metadata": {"durability": "relaxed"}}
        source = BleepStore("source", bench.directory / "source", workers="1", settings=unsynced)
        bench.stop_at_end(source)
        source.start()
        buckets.make(source, BUCKET)
        keys = [f"{number % 100}/file-{number:07}" for number in range(options.keys)]
        buckets.fill(source, BUCKET, keys, body=bytes(SIZE))
        bench.start_servers()
        store = bench.bleepstores()[0]

        variables = source.aws_variables() | remote("OLD", source) | remote("NEW", store)
        ours = [
            *command(),
            "import",
            store.data,
            f"s3://{BUCKET}",
            "--endpoint",
            source.url,
            "--into",
            "ours",
        ]
        rclone = [PROGRAMS / "rclone", "--config=", "--fast-list", "--use-server-modtime"]
        passes = {
            "bleepstore": [*ours, "--overwrite", "--delete", "--verify"],
            "rclone": [*rclone, "sync", "--checksum", f"OLD:{BUCKET}", f"NEW:{BUCKET}"],
        }
        listings = {
            "bleepstore": lambda: timed_listing(source),
            "rclone": lambda: timed([*rclone, "size", f"OLD:{BUCKET}"], variables),
        }
        for name, words in passes.items():
            bench.prepare_run()
            bench.record(
                "duration", f"first pass, {options.keys:,} objects", name, timed(words, variables), "s"
            )
        for round_ in bench.rounds():
            for _ in range(DELETED):
                buckets.client(source).delete_object(Bucket=BUCKET, Key=keys.pop())
            buckets.fill(source, BUCKET, keys[:CHANGED], body=bytes([round_ + 1]) * SIZE)
            for name, words in passes.items():
                bench.prepare_run()
                bench.record("duration", "last pass", name, timed(words, variables), "s")
                bench.record("duration", "one listing of the source", name, listings[name](), "s")


if __name__ == "__main__":
    main()
