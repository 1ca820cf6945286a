#!/usr/bin/env python3
"""Measures an inventory report of a large bucket: its duration, its memory, and its effect on other requests.

    python tests/performance/inventory.py [--keys 1000000] [--format CSV] [--seconds 5] [--rounds 7]

It fills a bucket. Each round then sends GETs for ``--seconds`` without a report, and more during a report, so
that other load on the machine affects both. It compares the last report with a full listing, and prints JSON:

- ``seconds``: the median duration of a report,
- ``memory_mb``: how much the resident memory of the server and its programs grew during a report, at most,
- ``p50_ms``, ``p99_ms``: the latency of GETs of 1 KB without (``before``) and during (``during``) the report,
- ``equal``: whether keys, sizes and ETags are those of a full listing. The exit code is 1 if they are not.
"""

from __future__ import annotations

import argparse
import csv
import gzip
import http.client
import io
import json
import os
import sys
import tempfile
import threading
import time
import xml.etree.ElementTree as ET
from collections.abc import Callable, Iterator
from itertools import zip_longest
from pathlib import Path
from statistics import median
from typing import Any
from urllib.parse import unquote, unquote_plus, urlsplit
from urllib.request import urlopen

sys.path.append(str(Path(__file__).resolve().parents[2]))

import boto3
from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret
from botocore.client import Config
from fill_store import fill
from keyspace import SHAPES
from processes import family, resident

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

SHAPE = "flat"
S3 = "{http://s3.amazonaws.com/doc/2006-03-01/}"
Row = tuple[str, int, str]


def client(server: ServerProcess) -> Any:
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    config = Config(signature_version="s3v4", s3={"addressing_style": "path"})
    return boto3.client("s3", endpoint_url=server.url, region_name="us-east-1", config=config, **keys)


def latencies(url: str, going: Callable[[], bool]) -> list[float]:
    """Seconds of each GET of ``url``, one after the other, while ``going``."""
    parts = urlsplit(url)
    connection, found = http.client.HTTPConnection(parts.netloc), []
    while going():
        begun = time.perf_counter()
        connection.request("GET", f"{parts.path}?{parts.query}")
        reply = connection.getresponse()
        reply.read()
        found.append(time.perf_counter() - begun)
        assert reply.status == 200
        time.sleep(0.001)
    connection.close()
    return found


def latencies_for(url: str, seconds: float) -> list[float]:
    end = time.monotonic() + seconds
    return latencies(url, lambda: time.monotonic() < end)


def resident_once(pid: int) -> int:
    """Resident memory of the server and its programs in bytes; 0 while it starts one.

    Until a new process runs its program, it shares the memory of the server, which would count twice.
    """
    members = family(pid)
    try:
        programs = {Path(f"/proc/{member}/cmdline").read_bytes() for member in members}
    except OSError:
        return 0
    total = resident([pid])
    return total if len(programs) == len(members) and family(pid) == members else 0


def listed(s3: Any) -> Iterator[Row]:
    """The rows of a full listing. boto3 only signs the requests: its parser would need minutes."""
    parameters = {"Bucket": "lake"}
    while True:
        with urlopen(s3.generate_presigned_url("list_objects_v2", Params=parameters)) as reply:
            page = ET.parse(reply).getroot()
        for entry in page.iterfind(f"{S3}Contents"):
            key, size, etag = (entry.findtext(f"{S3}{name}", "") for name in ("Key", "Size", "ETag"))
            yield unquote_plus(key), int(size), etag.strip('"')
        token = page.findtext(f"{S3}NextContinuationToken")
        if token is None:
            return
        parameters["ContinuationToken"] = token


def reported(s3: Any, manifest: str) -> Iterator[Row]:
    for file in json.load(s3.get_object(Bucket="reports", Key=manifest)["Body"])["files"]:
        data = s3.get_object(Bucket="reports", Key=file["key"])["Body"].read()
        if file["key"].endswith(".parquet"):
            from pyarrow import parquet

            for batch in parquet.ParquetFile(io.BytesIO(data)).iter_batches():
                yield from zip(*(batch[name].to_pylist() for name in ("key", "size", "e_tag")), strict=True)
        else:
            with gzip.open(io.BytesIO(data), "rt", encoding="ascii", newline="") as text:
                for _, key, size, etag in csv.reader(text):
                    yield unquote(key), int(size), etag


def measure(server: ServerProcess, format: str, seconds: float, rounds: int) -> dict[str, Any]:
    s3 = client(server)
    url = s3.generate_presigned_url("get_object", Params={"Bucket": "lake", "Key": SHAPES[SHAPE].key(0, 1)})
    latencies_for(url, min(seconds, 1))  # the first requests import modules
    assert server.process is not None
    pid, idle, growth = server.process.pid, 0, 0
    reports: list[Any] = []

    def write() -> None:
        admin = BlockingClient(server.url, FIRST.access_key, Secret(FIRST.secret_key), "us-east-1")
        admin.wait(3600)
        reports.append(admin.call("POST", "buckets", "lake", "inventories", "all"))

    def going() -> bool:
        nonlocal growth
        growth = max(growth, resident_once(pid) - idle)
        return writing.is_alive()

    before: list[float] = []
    during: list[float] = []
    for _ in range(rounds):
        before += latencies_for(url, seconds)
        idle = resident([pid])
        writing = threading.Thread(target=write)
        writing.start()
        during += latencies(url, going)
    assert len(reports) == rounds
    report = reports[-1]
    pairs = zip_longest(listed(s3), reported(s3, report["manifest"]))
    return {
        "keys": report["rows"],
        "format": format,
        "files": report["files"],
        "mb": round(report["bytes"] / 1e6, 1),
        "seconds": median(written["seconds"] for written in reports),
        "memory_mb": round(growth / 1e6, 1),
        "p50_ms": {"before": at(before, 0.5), "during": at(during, 0.5)},
        "p99_ms": {"before": at(before, 0.99), "during": at(during, 0.99)},
        "equal": all(one == other for one, other in pairs),
    }


def at(latencies: list[float], share: float) -> float:
    return round(1000 * sorted(latencies)[int(share * (len(latencies) - 1))], 2)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--format", choices=("CSV", "Parquet"), default="CSV")
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        server = ServerProcess(Path(folder), forked=False)
        try:
            s3 = client(server.start())
            for bucket in ("lake", "reports"):
                s3.create_bucket(Bucket=bucket)
            s3.put_object(Bucket="lake", Key=SHAPES[SHAPE].key(0, options.keys), Body=os.urandom(1024))
            destination = {"Bucket": "arn:aws:s3:::reports", "Format": options.format}
            configuration = {
                "Id": "all",
                "IsEnabled": True,
                "IncludedObjectVersions": "Current",
                "Schedule": {"Frequency": "Daily"},
                "OptionalFields": ["Size", "ETag"],
                "Destination": {"S3BucketDestination": destination},
            }
            s3.put_bucket_inventory_configuration(
                Bucket="lake", Id="all", InventoryConfiguration=configuration
            )
            server.stop()
            fill(Path(folder, "data", "metadata.db"), "lake", SHAPE, options.keys)
            result = measure(server.start(), options.format, options.seconds, options.rounds)
        finally:
            server.kill()
    print(json.dumps(result, indent=2))
    return 0 if result["equal"] else 1


if __name__ == "__main__":
    sys.exit(main())
