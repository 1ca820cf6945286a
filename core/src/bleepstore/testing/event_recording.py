"""A plugin of the test server: ``GET /BUCKET?recorded-events=SEQ`` returns the events of a bucket after SEQ.

``SEQ`` is ``start`` at first: the server then begins to store the events of the bucket. With
``wait=SECONDS`` it waits for the first one. Only the test server loads this plugin, and tests without events
cost nothing.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable
from typing import Any

from bleepstore.exchange import Exchange, ExchangeWrapper, Handler, Reply, Services
from bleepstore.metadata.commands import FollowEvents, MoveCursor, PutBucketDocument
from bleepstore.plugin import API_VERSION, Context, hookimpl
from bleepstore.testing.server import RECORDED_EVENTS

SINK = "notifications.*recorded"
"""No target can have this name. The server keeps its cursor, as that of a target which is not configured."""
POLL_INTERVAL = 0.01
MAX_EVENTS = MOST_EVENTS = 1_000_000  # with its old name
DOCUMENT = b'<NotificationConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"/>'
"""Buckets with a notification configuration, even an empty one, have events."""


class EventRecordingPlugin:
    """Answers requests for a bucket with the parameter ``recorded-events``."""

    name = "event-recording"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        """Return the wrapper that answers these requests."""
        return (_answer,)


async def _answer(x: Exchange, handler: Handler) -> Reply:
    if x.method != "GET" or RECORDED_EVENTS not in x.query or x.bucket is None or x.key:
        return await handler(x)
    after = x.query[RECORDED_EVENTS]
    if after == "start":
        await _start(x)
        found = []
    else:
        found = await _events(x, int(after), float(x.query.get("wait", "0")))
    return Reply(headers={"content-type": "application/json"}, body=json.dumps(found).encode())


async def _start(x: Exchange) -> None:
    """Store the events of the bucket from now on, and delete those of earlier tests."""
    services, bucket = x.services, x.loaded_bucket
    metadata = services.metadata
    while metadata.runs_store_tasks and not _is_started(services):  # noqa: ASYNC110 - reports send no signal
        await asyncio.sleep(POLL_INTERVAL)
    sinks = {one.sink for one in await metadata.event_backlogs()}
    if SINK not in sinks:
        followers = {sink for sink in sinks if sink.startswith("notifications.")} | {SINK}
        names = tuple(sorted(sinks | {SINK})), tuple(sorted(followers))
        await metadata.apply(FollowEvents(**services.stamp(), sinks=names[0], followers=names[1]))
    while old := await metadata.events(SINK, 1000):
        command = MoveCursor(**services.stamp(), sink=SINK, seq=old[-1].seq)
        await metadata.apply(command)
    if "notification" not in bucket.documents:
        await metadata.apply(
            PutBucketDocument(**services.stamp(), bucket=bucket.id, name="notification", body=DOCUMENT)
        )


def _is_started(services: Services) -> bool:
    """Whether the background task has told the engine which events to store. It would replace our choice."""
    report = services.reports.get("events")
    return report is not None and report.text != "runs"


async def _events(x: Exchange, after: int, wait: float) -> list[dict[str, Any]]:
    from bleepstore.auth.regions import location_of
    from bleepstore.event_messages import body

    loop = asyncio.get_running_loop()
    end = loop.time() + wait
    while True:
        events = await x.services.metadata.events(SINK, MAX_EVENTS)
        found = [event for event in events if event.seq > after and event.bucket == x.loaded_bucket.name]
        if found or loop.time() >= end:
            break
        await asyncio.sleep(POLL_INTERVAL)
    region = location_of(x.services.settings, x.loaded_bucket)
    return [
        {
            "seq": event.seq,
            "record": json.loads(body(event, "s3_events", x.loaded_bucket, region, "aws"))["Records"][0],
        }
        for event in found
    ]


plugin = EventRecordingPlugin()
