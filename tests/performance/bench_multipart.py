#!/usr/bin/env python3
"""Measures the multipart upload of one large object, by default of 1,280 MiB.

    python tests/performance/bench_multipart.py [--peer NAME=URL,ACCESS,SECRET]

Without --peer, it starts BleepStore. The time includes CreateMultipartUpload, the presigned parts, and
CompleteMultipartUpload. Afterwards the object is downloaded, compared byte for byte, and deleted. An upload
in which a request fails has no result. --seconds has no effect.
"""

from __future__ import annotations

import math
import os
import time
from contextlib import closing, suppress
from typing import Any

import buckets
import clients
from bench import MIB, Bench, arguments, parse_for_any_endpoint, positive_integer
from botocore.exceptions import BotoCoreError, ClientError
from clients import Sent
from load import Load
from servers import Server

BUCKET = buckets.random_name()
KEY = "large"
MIN_PART = 5
MAX_PART = 5120
"""S3's limits for the size of a part, in MiB."""
MAX_PARTS = 10_000
UNITS = {"rate": "MB/s", "completion": "ms"}


def make_parts(size: int, part_size: int) -> list[memoryview]:
    """Different parts in the memory of one: each starts one byte later in the same buffer."""
    lengths = [min(part_size, size - offset) for offset in range(0, size, part_size)]
    buffer = memoryview(os.urandom(lengths[0] + len(lengths)))
    return [buffer[number : number + length] for number, length in enumerate(lengths)]


def send_parts(server: Server, upload_id: str, parts: list[memoryview], client_count: int) -> Load:
    sign = server.presigner().request
    requests = []
    for number, part in enumerate(parts, 1):
        query = {"partNumber": str(number), "uploadId": upload_id}
        requests.append(Sent(sign("PUT", f"{BUCKET}/{KEY}", query), part))
    return clients.run(server.url, requests, connections=client_count, seconds=math.inf, once=True)


def complete(s3: Any, upload_id: str) -> float:
    """Returns the seconds that CompleteMultipartUpload took."""
    upload = {"Bucket": BUCKET, "Key": KEY, "UploadId": upload_id}
    # The load generator keeps no headers, and the ETag of an encrypted part is not its MD5.
    listed = s3.get_paginator("list_parts").paginate(**upload).search("Parts[]")
    parts = [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]} for part in listed if part]
    begun = time.perf_counter()
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    return time.perf_counter() - begun


def verify(server: Server, s3: Any, parts: list[memoryview]) -> None:
    """Download the object in small pieces, and exit if it differs."""
    reply = s3.get_object(Bucket=BUCKET, Key=KEY)
    size = sum(map(len, parts))
    with closing(reply["Body"]) as body:
        if reply["ContentLength"] != size:
            raise SystemExit(f"{server.name}: the object has {reply['ContentLength']:,} bytes, not {size:,}")
        for number, part in enumerate(parts, 1):
            for offset in range(0, len(part), MIB):
                expected = bytes(part[offset : offset + MIB])
                if body.read(len(expected)) != expected:
                    raise SystemExit(f"{server.name}: part {number} of the object differs from the upload")


def measure(bench: Bench, server: Server, parts: list[memoryview], row: str) -> None:
    options = bench.options
    s3 = buckets.client(server, retries=0)
    bench.prepare_run()
    s3.head_bucket(Bucket=BUCKET)  # opens the connection before the measurement

    begun = time.perf_counter()
    upload_id = s3.create_multipart_upload(Bucket=BUCKET, Key=KEY)["UploadId"]
    creation = time.perf_counter() - begun
    is_complete = False
    try:
        sent = send_parts(server, upload_id, parts, options.clients)
        if sent.errors:
            bench.record_failure(UNITS, row, server.name, sent)
            return
        completion = complete(s3, upload_id)
        is_complete = True
    finally:
        if not is_complete:
            with suppress(BotoCoreError, ClientError):
                s3.abort_multipart_upload(Bucket=BUCKET, Key=KEY, UploadId=upload_id)

    verify(server, s3, parts)
    s3.delete_object(Bucket=BUCKET, Key=KEY)
    seconds = creation + sent.seconds + completion
    bench.record("rate", row, server.name, options.size * MIB / seconds / 1e6, "MB/s")
    bench.record("completion", row, server.name, 1e3 * completion, "ms")


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--size", type=positive_integer, default=1280, help="size of the object in MiB")
    parser.add_argument("--part", type=positive_integer, default=16, help="size of a part in MiB")
    parser.add_argument("--clients", type=positive_integer, default=4, help="parts that are sent at once")
    options = parse_for_any_endpoint(parser)
    part_count = math.ceil(options.size / options.part)
    if not MIN_PART <= options.part <= MAX_PART:
        parser.error(f"--part: S3 allows parts of {MIN_PART} to {MAX_PART:,} MiB")
    if part_count > MAX_PARTS:
        parser.error(f"--size needs {part_count:,} parts, but S3 allows {MAX_PARTS:,}: raise --part")
    if part_count < options.clients:
        parser.error(f"--clients exceeds the number of parts, {part_count:,}: lower it, or raise --size")

    noun = "client" if options.clients == 1 else "clients"
    row = f"{options.size:,} MiB in parts of {options.part:,} MiB, {options.clients:,} {noun}"
    parts = make_parts(options.size * MIB, options.part * MIB)
    with Bench(options) as bench:
        bench.start_servers(BUCKET)
        for _ in bench.rounds():
            for server in bench.servers:
                try:
                    measure(bench, server, parts, row)
                except (BotoCoreError, ClientError) as error:
                    failed = Load(requests=0, seconds=0, bytes=0, errors=1, generator_cpu=0, told=str(error))
                    bench.record_failure(UNITS, row, server.name, failed)
    bench.exit_after_failures()


if __name__ == "__main__":
    main()
