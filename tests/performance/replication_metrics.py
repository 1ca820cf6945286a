#!/usr/bin/env python3
"""Measures the status and the metrics of a replication rule with a long queue.

    python tests/performance/replication_metrics.py [--keys 1000000] [--seconds 90]

It fills a bucket, adds a rule whose target is down, waits until all versions are queued, and prints JSON:

- ``status_s``: the duration of GetReplicationStatus, which always counts,
- ``scrape_ms``: median and maximum duration of requests for metrics, one per second,
- ``counts``: how many different counts these requests got.
"""

from __future__ import annotations

import argparse
import json
import re
import socket
import statistics
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

from fill_store import fill
from inventory import SHAPE, client
from keyspace import SHAPES
from search import admin, seconds

from tests.support.server import ServerProcess

RULE = {"ID": "all", "Status": "Enabled", "Destination": {"Bucket": "arn:aws:s3:::offline"}}


def measure(server: ServerProcess, duration: int) -> dict[str, Any]:
    s3, lags = client(server), set()

    def status() -> Any:
        return admin(server).call("GET", "buckets", "lake", "replication")["rules"][0]

    def scrape() -> None:
        with urllib.request.urlopen(f"{server.url}/_bleepstore/metrics") as reply:
            lags.update(re.findall(rb"bleepstore_replication_lag_seconds\{.*", reply.read()))

    s3.put_bucket_versioning(Bucket="lake", VersioningConfiguration={"Status": "Enabled"})
    s3.put_bucket_replication(Bucket="lake", ReplicationConfiguration={"Role": "", "Rules": [RULE]})
    while status()["walking"]:
        time.sleep(1)
    result = {"queued": status()["pending"], "status_s": round(seconds(status), 2)}
    scrapes = []
    for _ in range(duration):
        scrapes.append(1000 * seconds(scrape))
        time.sleep(1)
    scrape_ms = {"median": round(statistics.median(scrapes), 1), "maximum": round(max(scrapes), 1)}
    return {**result, "scrape_ms": scrape_ms, "counts": len(lags)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=int, default=90)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))  # it does not listen, so connections are refused
        target = {
            "endpoint": f"http://127.0.0.1:{unused.getsockname()[1]}",
            "access_key": "a",
            "secret_key": "b",
        }
        server = ServerProcess(
            Path(folder), settings={"replication": {"targets": {"offline": target}}}, forked=False
        )
        try:
            s3 = client(server.start())
            s3.create_bucket(Bucket="lake")
            s3.put_object(Bucket="lake", Key=SHAPES[SHAPE].key(0, options.keys), Body=b"content")
            server.stop()
            fill(Path(folder, "data", "metadata.db"), "lake", SHAPE, options.keys)
            print(json.dumps(measure(server.start(), options.seconds), indent=2))
        finally:
            server.kill()


if __name__ == "__main__":
    main()
