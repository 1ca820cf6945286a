#!/usr/bin/env python3
"""Measures searches in a large bucket: their durations, and their effect on other requests.

    python tests/performance/search.py [--keys 1000000] [--seconds 10] [--searches 1]

It fills a bucket and prints JSON:

- ``first_hit_ms``: the time until a frequent text is found for the first time,
- ``rare_s``, ``missing_s``, ``newest_s``: the duration of a complete search for a text that one key has, for
  a text that no key has, and for the newest objects,
- ``folder_ms``: the duration of a listing of 1,000 keys, without the time that an SDK needs to parse it,
- ``p50_ms``, ``p99_ms``: the latency of GETs of 1 KB without (``before``) and during (``during``) searches.
  The exit code is 1 if the p99 is more than twice as high during searches.
"""

from __future__ import annotations

import argparse
import json
import os
import sqlite3
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums
from fill_store import fill
from inventory import SHAPE, at, client, latencies
from keyspace import SHAPES

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

MISSING = "zyx-missing"


def admin(server: ServerProcess) -> BlockingClient:
    return BlockingClient(server.url, FIRST.access_key, Secret(FIRST.secret_key), "us-east-1")


def seconds(work: Callable[[], Any]) -> float:
    begun = time.perf_counter()
    work()
    return time.perf_counter() - begun


def measure(server: ServerProcess, keys: int, duration: float, searches: int) -> dict[str, Any]:
    s3, caller = client(server), admin(server)

    def search(call: str = "find", **query: str) -> list[Any]:
        return [*caller.pages("objects", "buckets", "lake", call, **query)]

    first, rare = SHAPES[SHAPE].key(0, 1), SHAPES[SHAPE].key(keys - 2, keys)
    page = lambda: caller.call("GET", "buckets", "lake", "find", text=first[:3], limit=1)  # noqa: E731
    page()  # the first search of a process imports modules
    folder = s3.generate_presigned_url("list_objects_v2", Params={"Bucket": "lake", "Delimiter": "/"})

    def list_folder() -> None:
        with urllib.request.urlopen(folder) as reply:
            reply.read()

    result: dict[str, Any] = {
        "keys": keys,
        "first_hit_ms": round(1000 * seconds(page), 1),
        "rare_s": round(seconds(lambda: search(text=rare[1:])), 2),
        "missing_s": round(seconds(lambda: search(text=MISSING)), 2),
        "newest_s": round(seconds(lambda: search("sorted", by="newest")), 2),
        "folder_ms": round(1000 * seconds(list_folder), 1),
    }
    url = s3.generate_presigned_url("get_object", Params={"Bucket": "lake", "Key": SHAPES[SHAPE].key(0, 1)})

    def latency() -> list[float]:
        end = time.monotonic() + duration
        return latencies(url, lambda: time.monotonic() < end)

    before, going = latency(), True

    def repeat() -> None:
        own = admin(server)
        while going:
            for _ in own.pages("objects", "buckets", "lake", "find", text=MISSING):
                pass

    threads = [threading.Thread(target=repeat) for _ in range(searches)]
    for thread in threads:
        thread.start()
    during, going = latency(), False
    for thread in threads:
        thread.join()
    for name, share in (("p50_ms", 0.5), ("p99_ms", 0.99)):
        result[name] = {"before": at(before, share), "during": at(during, share)}
    return result


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--searches", type=int, default=1, help="searches at the same time")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        server = ServerProcess(Path(folder), forked=False)
        try:
            s3 = client(server.start())
            s3.create_bucket(Bucket="lake")
            s3.put_object(Bucket="lake", Key=SHAPES[SHAPE].key(0, options.keys), Body=os.urandom(1024))
            server.stop()
            database = Path(folder, "data", "metadata.db")
            fill(database, "lake", SHAPE, options.keys)
            with closing(sqlite3.connect(database)) as db, db:  # later keys are newer, as keys with dates are
                maintain_checksums(db)
                db.execute("UPDATE current SET modified = modified + seq")
            result = measure(server.start(), options.keys, options.seconds, options.searches)
        finally:
            server.kill()
    print(json.dumps(result, indent=2))
    return 0 if result["p99_ms"]["during"] <= 2 * result["p99_ms"]["before"] else 1


if __name__ == "__main__":
    sys.exit(main())
