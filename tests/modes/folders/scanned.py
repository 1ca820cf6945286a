"""Servers whose scans are quick or held, and their listings."""

import hashlib
from typing import Any

from botocore.exceptions import ClientError

from tests.support.server import ServerProcess

QUICK_ROUNDS = """
from bleepstore_upkeep.rescanning import bucket_scan, listing_guard, scan_round, scanner
scan_round.MIN_PAUSE, scan_round.PAUSE_FACTOR, scanner.SLOW_ROUND = 0.05, 1, 3600
bucket_scan.ROWS, bucket_scan.BATCH = 3, 4
"""
"""A prelude for frequent full rounds. Its pages are so small that a few files fill several."""
WITHOUT_PRIVILEGES = """
import ctypes
assert ctypes.CDLL(None).capset((ctypes.c_uint32 * 2)(0x20080522, 0), (ctypes.c_uint32 * 6)()) == 0
"""
"""A prelude that drops all capabilities (capset(2)), so that modes also apply to root."""
HELD_SCANS = """
import asyncio, os
from bleepstore_backend_files.backend import FilesBackend
listing_guard.LISTING_TIMEOUT, scanner.PROGRESS_INTERVAL, scanner.CHECK_TIMEOUT = 0.3, 0.1, 0
scan = FilesBackend.scan
async def held_scan(self, bucket):
    async for page in scan(self, bucket):
        yield page
    while os.path.exists(f"{self.place}/../hold-{bucket}"):
        await asyncio.sleep(0.01)
FilesBackend.scan = held_scan
"""
"""Use it after QUICK_ROUNDS. A bucket's scan does not end while ``hold-BUCKET`` is next to the folder."""


def listed(server: ServerProcess, bucket: str) -> dict[str, str] | None:
    """The ETags by key. ``None``: the server answers 503."""
    try:
        pages = list(server.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket))
    except ClientError as error:
        if error.response["Error"]["Code"] != "ServiceUnavailable":
            raise
        return None
    entries: list[Any] = [entry for page in pages for entry in page.get("Contents", ())]
    return {entry["Key"]: entry["ETag"].strip('"') for entry in entries}


def md5(content: bytes) -> str:
    return hashlib.md5(content).hexdigest()
