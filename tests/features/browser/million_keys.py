"""A bucket of a million keys, and the time that a browser needs to open its first folder."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from typing import NamedTuple

import boto3
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums

from tests.features.browser.webdriver import Browser
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

FOLDERS = 100
KEYS = {"large": 1_000_000, "small": 1_000, "sorted": 19_800}
"""The number of keys in each bucket. Half are in folders, so a first page has 100 folders and 100 objects.

``sorted`` has 10,000 entries at its top, which is the most that the console sorts.
"""
AIM = 300
"""Milliseconds in which a folder opens."""
_FILL = """
WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n + 1 < :count)
INSERT INTO current SELECT {columns} FROM numbers"""
_KEY = f"""CAST(CASE WHEN n < :count / 2
    THEN printf('folder-%03d/object-%08d', n * 2 * {FOLDERS} / :count, n)
    ELSE printf('object-%08d', n) END AS BLOB)"""
_TIMES = """
const [page] = performance.getEntriesByType("navigation");
const [paint] = performance.getEntriesByName("first-contentful-paint");
if (!paint || !page.loadEventEnd) return null;
const rows = document.querySelectorAll("#objects tbody tr").length;
return [rows, page.responseEnd - page.requestStart, Math.max(paint.startTime, page.loadEventEnd)];
"""


class Times(NamedTuple):
    """Milliseconds, by the clock of the browser."""

    reply: float
    """The time from the request to the last byte of the page."""
    opened: float
    """The time from the start of the navigation until the page is painted and its scripts have run."""


def start_filled(server: ServerProcess) -> None:
    """Start a new server with the buckets of ``KEYS``. SQL copies one empty object, which takes seconds."""
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    s3 = boto3.session.Session(**keys, region_name=server.region).client(
        "s3", endpoint_url=server.start().url
    )
    for bucket in KEYS:
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="folder-000/object-00000000", Body=b"")
    server.stop()
    with closing(sqlite3.connect(server.directory / "data" / "metadata.db", isolation_level=None)) as db:
        db.execute("PRAGMA journal_mode = OFF")  # the server switches back to WAL
        db.execute("PRAGMA synchronous = OFF")
        maintain_checksums(db)
        db.row_factory = sqlite3.Row
        for bucket, count in KEYS.items():
            query = "SELECT c.* FROM current c JOIN buckets b ON b.id = c.bucket_id WHERE b.name = ?"
            (row,) = map(dict, db.execute(query, (bucket,)))
            changed = {"key": _KEY, "seq": "(SELECT seq FROM state) + n"}
            columns = ", ".join(changed.get(name, f":{name}") for name in row)
            db.execute(_FILL.format(columns=columns), {**row, "count": count})
            db.execute("UPDATE state SET seq = seq + ?", (count,))
    server.start()


def open_folder(browser: Browser, server: ServerProcess, bucket: str) -> Times:
    """Open the first page of a bucket, in a browser that is signed in."""
    browser.go(f"{server.console}/buckets/{bucket}")
    rows, *times = browser.wait(_TIMES)
    assert rows == 2 * FOLDERS, f"the page has {rows} rows"
    return Times(*times)
