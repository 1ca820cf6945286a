#!/usr/bin/env python3
"""Measures the peak memory of a gateway with one process, while a client uploads ten parts at a time.

Each size of parts gets a new server. The clouds are emulators. It fails if a peak exceeds MAX_MEGABYTES.
"""

from __future__ import annotations

import os
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import boto3
from bench import MIB, Bench, arguments
from botocore.config import Config
from processes import peak_resident

from tests.support.accounts import FIRST
from tests.support.emulators.upstreams import UPSTREAMS, server_of
from tests.support.server import ServerProcess

CLIENTS = 10
MAX_MEGABYTES = 150
CLOUDS = {
    "aws(bleepstore)": "Amazon S3",
    "gcp(fake-gcs)": "Google Cloud Storage",
    "azure(azurite)": "Azure Blob Storage",
}


def upload(server: ServerProcess, size: int, part: int) -> None:
    """Upload one object of ``size`` bytes, and check the size of the result."""
    config = Config(
        request_checksum_calculation="when_required", max_pool_connections=CLIENTS, read_timeout=600
    )
    s3: Any = boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
        config=config,
    )
    data = memoryview(os.urandom(part + size // part + 1))
    s3.create_bucket(Bucket="large")
    place = {"Bucket": "large", "Key": "object"}
    place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]

    def send(number: int) -> dict[str, Any]:
        length = min(part, size - (number - 1) * part)
        body = bytes(data[number : number + length])
        return {
            "PartNumber": number,
            "ETag": s3.upload_part(**place, PartNumber=number, Body=body)["ETag"],
        }

    with ThreadPoolExecutor(CLIENTS) as threads:
        parts = list(threads.map(send, range(1, -(-size // part) + 1)))
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
    del place["UploadId"]
    assert s3.head_object(**place)["ContentLength"] == size


def measure(name: str, size: int, part: int) -> int:
    """The peak of a new gateway."""
    with (
        tempfile.TemporaryDirectory(prefix="bleepstore-memory-") as directory,
        UPSTREAMS[name](Path(directory, "upstream")) as upstream,
    ):
        server = server_of(name, Path(directory, "gateway"), upstream)
        server.forked = False  # a fork would have the imports of all tests
        try:
            upload(server.start(), size, part)
            assert server.process is not None
            return peak_resident(server.process.pid)
        finally:
            server.kill()


def main() -> None:
    parser = arguments(__doc__, [])
    parser.add_argument("--clouds", nargs="+", choices=CLOUDS, default=CLOUDS)
    parser.add_argument("--size", type=int, default=640, help="size of the object in MiB")
    parser.add_argument("--parts", type=int, nargs="+", default=[8, 64], help="sizes of parts in MiB")
    options = parser.parse_args()
    with Bench(options) as bench:
        for name in options.clouds:
            for part in options.parts:
                peak = measure(name, options.size * MIB, part * MIB)
                bench.record("peak", CLOUDS[name], f"parts of {part} MiB", peak / 1e6, "MB")
    if any(figure.value > MAX_MEGABYTES for figure in bench.results.figures):
        raise SystemExit(f"A gateway used more than {MAX_MEGABYTES} MB.")


if __name__ == "__main__":
    main()
