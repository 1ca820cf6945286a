"""Measures selective queries on a large CSV and a large Parquet object, and other requests next to them.

    python tests/performance/select_queries.py [--megabytes 1000]

Prints JSON. The aim: a query is faster than the download of its object at 1 Gbit/s (8 seconds for 1 GB).
"""

from __future__ import annotations

import argparse
import http.client
import json
import os
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import boto3
import pyarrow
import pyarrow.parquet
from botocore.config import Config

sys.path.append(str(Path(__file__).resolve().parents[2]))
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

BLOCK_ROWS = 100_000
NEEDLE = "needle"
QUERY = f"SELECT id, city, amount FROM S3Object WHERE note = '{NEEDLE}'"
"""No statistics exclude a row group: the query reads the whole column ``note``, most of the object."""
SERIALIZATIONS = {"csv": {"CSV": {"FileHeaderInfo": "USE"}}, "parquet": {"Parquet": {}}}


def block() -> dict[str, list]:
    """Rows of about 100 bytes, one of which the query finds."""
    notes = [os.urandom(36).hex() for _ in range(BLOCK_ROWS)]
    notes[BLOCK_ROWS // 2 : BLOCK_ROWS // 2 + 2] = NEEDLE, "z"
    numbers = range(BLOCK_ROWS)
    cities = [f"city {number % 1000}" for number in numbers]
    return {"id": list(numbers), "city": cities, "amount": [number / 4 for number in numbers], "note": notes}


def write(kind: str, path: Path, size: int) -> int:
    """Repeat a block until the file has ``size`` bytes. Returns the number of blocks."""
    columns = block()
    blocks = 0
    with path.open("wb") as file:
        if kind == "csv":
            rows = "".join(
                ",".join(map(str, row)) + "\n" for row in zip(*columns.values(), strict=True)
            ).encode()
            file.write(",".join(columns).encode() + b"\n")
            while file.tell() < size:
                file.write(rows)
                blocks += 1
        else:
            table = pyarrow.table(columns)
            with pyarrow.parquet.ParquetWriter(file, table.schema, use_dictionary=["city"]) as writer:
                while file.tell() < size:
                    writer.write_table(table)
                    blocks += 1
    return blocks


def query(s3, kind: str) -> tuple[float, int]:
    """Seconds, and the number of records."""
    start = time.perf_counter()
    events = s3.select_object_content(
        Bucket="data",
        Key=kind,
        Expression=QUERY,
        ExpressionType="SQL",
        InputSerialization=SERIALIZATIONS[kind],
        OutputSerialization={"JSON": {}},
    )["Payload"]
    count = sum(event["Records"]["Payload"].count(b"\n") for event in events if "Records" in event)
    return time.perf_counter() - start, count


def p99_of_gets(url: str, finished) -> float:
    """Milliseconds, of small GETs at about 300 a second."""
    parts = urlsplit(url)
    seconds = []
    connection = http.client.HTTPConnection(parts.netloc)
    while not seconds or not finished():
        start = time.perf_counter()
        connection.request("GET", f"{parts.path}?{parts.query}")
        assert connection.getresponse().read() == b"small"
        seconds.append(time.perf_counter() - start)
        time.sleep(0.003)
    connection.close()
    return round(sorted(seconds)[len(seconds) * 99 // 100] * 1000, 2)


def measure(server: ServerProcess, kind: str, size: int) -> dict[str, float]:
    s3 = boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
        config=Config(signature_version="s3v4", s3={"payload_signing_enabled": False}),
    )
    path = server.directory / kind
    blocks = write(kind, path, size)
    size = path.stat().st_size
    s3.create_bucket(Bucket="data")
    s3.upload_file(str(path), "data", kind)
    path.unlink()
    s3.put_object(Bucket="data", Key="small", Body=b"small")
    url = s3.generate_presigned_url("get_object", {"Bucket": "data", "Key": "small"})
    end = time.monotonic() + 2
    before = p99_of_gets(url, lambda: time.monotonic() > end)
    seconds, count = query(s3, kind)
    assert count == blocks
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(query, s3, kind)
        during = p99_of_gets(url, running.done)
    s3.delete_object(Bucket="data", Key=kind)
    return {
        "bytes": size,
        "query_seconds": round(seconds, 2),
        "download_seconds_at_1_gbit": round(size * 8 / 1e9, 2),
        "query_seconds_next_to_gets": round(running.result()[0], 2),
        "get_p99_ms_before": before,
        "get_p99_ms_during": during,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=1000, help="size of each object")
    size = parser.parse_args().megabytes * 1_000_000
    with tempfile.TemporaryDirectory() as directory:
        server = ServerProcess(Path(directory), settings={"console": {"enabled": False}}, forked=False)
        try:
            server.start()
            print(json.dumps({kind: measure(server, kind, size) for kind in SERIALIZATIONS}, indent=2))
        finally:
            server.kill()


if __name__ == "__main__":
    main()
