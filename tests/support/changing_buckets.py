"""Buckets that change while a real server copies them, for the tests of snapshots and forks."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.support.server import ServerProcess
from tests.support.status_client import call
from tests.support.waiting import wait_for

SOURCE = "photos"
KEYS = [f"key-{number:02}" for number in range(12)]
SMALL_PAGES = """
from bleepstore.upkeep import bucket_copying
bucket_copying.COPIED_ROWS = bucket_copying.DROPPED_ROWS = bucket_copying.MIN_ROWS = 1
"""
"""A prelude: each command copies or releases one object."""
_PAUSING = """
async def _until_paused(services, step, target, rows, seconds, in_steps=bucket_copying._in_steps):
    import os

    if not os.path.exists({path!r}):
        return await in_steps(services, step, target, rows, seconds)
    copy = await services.metadata.copy_reads.copy(target)
    if copy and copy.remaining > {left}:
        return await in_steps(services, step, target, rows, 0)
    return False

bucket_copying._in_steps = _until_paused
"""


def pausing(path: Path) -> str:
    """A prelude: while this file exists, copies pause after their first objects."""
    return SMALL_PAGES + _PAUSING.format(path=str(path), left=len(KEYS) - 2)


def body(key: str, generation: int) -> bytes:
    """Every third object is a file, and the others are in the database."""
    return f"{key} {generation};".encode() * (20_000 if int(key[-2:]) % 3 == 0 else 1)


def fill(s3: Any) -> dict[str, bytes]:
    """Create the source. Returns its objects."""
    s3.create_bucket(Bucket=SOURCE)
    objects = {key: body(key, 0) for key in KEYS}
    for key, content in objects.items():
        s3.put_object(Bucket=SOURCE, Key=key, Body=content)
    return objects


def changes(s3: Any, objects: dict[str, bytes]) -> Iterator[dict[str, bytes]]:
    """Replace, delete and create objects of the source in turn. Yields its objects after each request."""
    for number in range(1, 10**9):
        key = KEYS[-5 * number % len(KEYS)]
        objects = dict(objects)
        if number % 5 == 0 and objects.pop(key, None):
            s3.delete_object(Bucket=SOURCE, Key=key)
        else:
            objects[key] = body(key, number)
            s3.put_object(Bucket=SOURCE, Key=key, Body=objects[key])
        yield objects


def contents(server: ServerProcess, bucket: str, snapshot: str | None = None) -> dict[str, bytes]:
    """The objects of a bucket, or of one of its snapshots."""
    s3 = server.client()
    headers = {"X-Tigris-Snapshot-Version": snapshot} if snapshot else {}
    s3.meta.events.register("before-call", lambda params, **_: params["headers"].update(headers))
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", ())]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def begin(server: ServerProcess, kind: str, name: str) -> dict[str, Any]:
    """``kind``: ``snapshots`` or ``forks``."""
    return call(server, "POST", "buckets", SOURCE, kind, content={"name": name})


def wait_until_copied(server: ServerProcess, count: int) -> None:
    """Wait until the database of this server has this many snapshots and forks, and all are finished."""
    query = """SELECT (SELECT count(*) FROM bucket_documents WHERE name = 'copy-of'),
        (SELECT count(*) FROM bucket_copies)"""
    wait_for(lambda: server.rows(query) == [(count, 0)], f"{count} finished copies")


def wait_until_paused(server: ServerProcess, count: int) -> None:
    """Wait until this many copies have some of their objects."""
    query = "SELECT count(*) FROM bucket_copies WHERE cursor != X''"
    wait_for(lambda: server.rows(query) == [(count,)], f"{count} paused copies")
