"""What a gateway takes in memory while a large object passes through it in parts, sent ten at once.

    python -m tests.modes.gateways.memory [GATEWAY ...] [--size 1024] [--parts 8 64 103] [--clients 10]

The server runs as one process, and the kernel remembers its peak (``VmHWM``). Each size of parts has a
server of its own. It ends with 1 where one has taken more than :data:`MOST`.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import boto3
from bleepstore_testing.kits.s3.report import table
from botocore.config import Config

from tests.support.accounts import FIRST
from tests.support.emulators.upstreams import UPSTREAMS, server_of
from tests.support.server import ServerProcess

MIB = 1 << 20
MOST = 150_000_000
"""Bytes that a gateway may take."""
USUAL = ("aws(bleepstore)", "gcp(fake-gcs)", "azure(azurite)")


def peak(server: ServerProcess) -> int:
    """The most memory that the process had resident, in bytes."""
    assert server.process is not None
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+) kB", status)[0]) * 1024


def upload(server: ServerProcess, size: int, part: int, clients: int) -> None:
    """One object of ``size`` bytes; what arrives is compared in size."""
    config = Config(
        request_checksum_calculation="when_required", max_pool_connections=clients, read_timeout=600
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

    with ThreadPoolExecutor(clients) as threads:
        parts = list(threads.map(send, range(1, -(-size // part) + 1)))
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
    del place["UploadId"]
    assert s3.head_object(**place)["ContentLength"] == size


def measure(name: str, size: int, part: int, clients: int) -> int:
    """The peak of a new gateway."""
    with (
        tempfile.TemporaryDirectory(prefix="bleepstore-memory-") as directory,
        UPSTREAMS[name](Path(directory, "upstream")) as upstream,
    ):
        server = server_of(name, Path(directory, "gateway"), upstream)
        try:
            upload(server.start(), size, part, clients)
            return peak(server)
        finally:
            server.kill()


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("gateways", nargs="*", metavar="GATEWAY", help=", ".join(UPSTREAMS))
    parser.add_argument("--size", type=int, default=1024, help="MiB of the object")
    parser.add_argument("--parts", type=int, nargs="+", default=[8, 64, 103], help="MiB of a part")
    parser.add_argument("--clients", type=int, default=10, help="parts that are sent at once")
    options = parser.parse_args()
    names = options.gateways or USUAL
    found = {
        name: [measure(name, options.size * MIB, part * MIB, options.clients) for part in options.parts]
        for name in names
    }
    heads = ("peak in MB", *(f"parts of {part} MiB" for part in options.parts))
    print(*table(heads, [(name, *(f"{n / 1e6:.0f}" for n in row)) for name, row in found.items()]), sep="\n")
    return int(any(n > MOST for row in found.values() for n in row))


if __name__ == "__main__":
    sys.exit(main())
