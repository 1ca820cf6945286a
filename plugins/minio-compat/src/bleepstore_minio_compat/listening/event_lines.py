"""ListenBucketNotification and ListenNotification: a reply without end, with a line of JSON for each event.

Authority: ``listen_bucket_notification`` in minio-py, and the replies of MinIO's server. Unlike the messages
for targets, a line has only ``Records``, and its key is not URL-encoded.
"""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from dataclasses import replace

from bleepstore.event_messages import record
from bleepstore.events import Event
from bleepstore.exchange import Exchange, Reply
from bleepstore.metadata import BucketRecord
from bleepstore.turns import in_turns
from bleepstore.watching import Watch, watch_bucket

from bleepstore_minio_compat.listening.listen_query import ListenQuery, minio_name

KEEP_ALIVE_INTERVAL = 5.0
"""Seconds between two spaces, for clients that send no ``ping``."""
NO_RECORDS = b'{"Records":null}\n'
RULE_ID = "Config"
HEADERS = {"content-type": "text/event-stream", "cache-control": "no-cache", "x-accel-buffering": "no"}
"""The last one stops nginx from buffering the reply."""


async def listen(x: Exchange) -> Reply:
    """Stream the requested events. Raises S3Error."""
    query = ListenQuery.read(x.raw_query)
    watch = await watch_bucket(x, prefix=query.prefix, wants=query.wants)
    return Reply(headers=dict(HEADERS), body=_EventLines(watch, query.ping), endless=True)


class _EventLines:
    def __init__(self, watch: Watch, ping: int | None) -> None:
        self._watch = watch
        self._interval: float = ping or KEEP_ALIVE_INTERVAL
        self._keep_alive = NO_RECORDS if ping else b" "

    async def __aiter__(self) -> AsyncIterator[bytes]:
        yield self._keep_alive  # the status is sent with the first piece
        while (piece := await self._next_piece()) is not None:
            yield piece

    async def _next_piece(self) -> bytes | None:
        """Read the next events as lines.

        The events and lines of a piece are freed before it waits for the client.
        """
        if (events := await self._watch.read(self._interval)) is None:
            return None
        lines = [_line(self._watch.bucket, event) async for event in in_turns(events)]
        return b"".join(lines) or self._keep_alive

    async def aclose(self) -> None:
        await self._watch.aclose()


def _line(bucket: BucketRecord, event: Event) -> bytes:
    fields = record(replace(event, name=minio_name(event)), RULE_ID, bucket, bucket.region, "minio")
    fields["s3"]["object"]["key"] = event.key
    return json.dumps({"Records": [fields]}, separators=(",", ":")).encode() + b"\n"
