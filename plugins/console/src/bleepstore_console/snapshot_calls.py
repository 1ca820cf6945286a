"""Snapshots and forks as the pages show them, and the calls that read them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import datetime
from typing import Any, NamedTuple

from bleepstore.client import Client, ClientError
from bleepstore.terminal import counted
from starlette.responses import JSONResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.visitor import Visitor

_NAME = re.compile(r"\w[\w.+:-]{0,254}", re.ASCII)
"""A name or version must match this pattern before it is put into a path or a header."""


class BucketCopy(NamedTuple):
    """A snapshot or a fork."""

    name: str
    version: str
    """Links name a snapshot by its version, because a later snapshot can get its name. Empty for a fork."""
    label: str
    created: datetime
    state: str
    objects: int
    size: int
    remaining: int

    @classmethod
    def of(cls, reply: Mapping[str, Any]) -> BucketCopy:
        """Read a snapshot or a fork of the admin API."""
        return cls(
            name=reply["name"],
            version=reply.get("version") or "",
            label=reply.get("label") or "",
            created=datetime.fromisoformat(reply["created"]),
            state=reply["state"],
            objects=reply["objects"],
            size=reply["bytes"],
            remaining=reply["remaining"] or 0,
        )

    @property
    def is_ready(self) -> bool:
        return self.state == "ready"

    @property
    def total(self) -> int:
        """The most objects that the finished copy can have."""
        return self.objects + self.remaining

    @property
    def progress(self) -> str:
        return f"{self.objects:,} of up to {counted(self.total, 'object')}"


def progress_response(*copies: BucketCopy) -> Response:
    """The reply to ``static/jobs.js``, which follows running copies as it follows jobs."""
    states = [
        {
            "id": copy.version or copy.name,
            "stage": copy.state,
            "progress": copy.progress,
            "done": copy.objects,
            "total": copy.total,
        }
        for copy in copies
    ]
    return JSONResponse({"jobs": states})


def check_server(visitor: Visitor) -> None:
    """Refuse other S3 servers, which would ignore the header of a snapshot. Raises ClientError."""
    if not visitor.server.is_bleepstore:
        raise ClientError(404, "NotFound", "Snapshots and forks need a BleepStore server.")


def _checked_name(visitor: Visitor, snapshot: str) -> str:
    check_server(visitor)
    if not _NAME.fullmatch(snapshot):
        raise ClientError(404, "NoSuchSnapshot", "The bucket has no such snapshot.")
    return snapshot


def snapshot_header(visitor: Visitor, snapshot: str) -> dict[str, str]:
    """The header with which S3 reads from a snapshot. Raises ClientError if the name is invalid."""
    return {"x-tigris-snapshot-version": _checked_name(visitor, snapshot)}


def snapshot_path(visitor: Visitor, snapshot: str = "") -> tuple[str, ...]:
    """The path of a snapshot in the admin API, by default of the one in the URL. Raises ClientError."""
    name = _checked_name(visitor, snapshot or visitor.request.path_params["snapshot"])
    return "buckets", visitor.bucket, "snapshots", name


async def get_snapshot(visitor: Visitor, snapshot: str = "") -> BucketCopy:
    """A snapshot by its name or version, by default the one in the URL. Raises ClientError."""
    return BucketCopy.of(await visitor.client.admin("GET", *snapshot_path(visitor, snapshot)))


class Origin(NamedTuple):
    """The bucket from which a fork was made."""

    bucket: str
    snapshot: str = ""
    """The snapshot's name, or its version if it was removed or the visitor may not read it."""


async def origin_of(visitor: Visitor) -> Origin | None:
    """The origin of the bucket in the URL, if it is a fork."""
    if visitor.server.has_feature("snapshots"):
        with suppress_error(400, 403, 404):
            _, headers = await visitor.client.document_and_headers("HEAD", f"/{visitor.bucket}")
            if source := headers.get("x-tigris-fork-source-bucket"):
                version = headers.get("x-tigris-fork-source-bucket-snapshot")
                return await named_origin(visitor.client, source, version)
    return None


async def named_origin(client: Client, source: str, version: str | None) -> Origin:
    """The origin of a fork that was made from the snapshot ``version``, with its name if that is readable."""
    if version:
        with suppress_error(403, 404):
            snapshot = await client.admin("GET", "buckets", source, "snapshots", version)
            return Origin(source, snapshot["name"])
    return Origin(source, version or "")
