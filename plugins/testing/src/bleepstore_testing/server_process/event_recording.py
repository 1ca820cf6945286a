"""A plugin of the test server: ``GET /?recorded-events=SEQ&bucket=NAME`` returns the events after SEQ.

The events of a bucket are recorded from the first such request on, or from its first notification
configuration. ``SEQ`` can be ``start``, the present position. With ``wait=SECONDS`` the server waits for the
first event, and ``arn=ARN`` selects those for one target. The request is a ListBuckets, so that no bucket
policy can deny it. Only the test server loads this plugin, and tests without events cost nothing.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from bleepstore.app.provisioning.configured_buckets import configured_buckets
from bleepstore.auth.policies.named_buckets import NamedBucket
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, ExchangeWrapper, Handler, Reply, Services
from bleepstore.plugin import API_VERSION, BackgroundTask, Context, hookimpl
from bleepstore.s3.other_servers.foreign_requests import may_be_foreign

from bleepstore_testing.server.server import RECORDED_EVENTS

if TYPE_CHECKING:
    from bleepstore_testing.server_process.event_recorder import EventRecorder

POLL_INTERVAL = 0.01
COLLECT_INTERVAL = 1.0
"""Seconds after which events that no test reads leave the database."""


class EventRecordingPlugin:
    """Answers ListBuckets with the parameter ``recorded-events``."""

    name = "event-recording"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        """Return the wrapper that answers these requests, and notices notification configurations."""
        return (_answer,)

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        """Return the task that bounds the stored events."""
        return (BackgroundTask(name=self.name, run=_collect, per="node"),)


def _recorder(services: Services) -> EventRecorder:
    from bleepstore_testing.server_process.event_recorder import EventRecorder

    recorder: EventRecorder = services.shared.setdefault(EventRecorder, EventRecorder(services))
    return recorder


async def record_declared(services: Services) -> None:
    """Record the events of the buckets whose entries have ``notifications``."""
    for entry in configured_buckets(services.settings):
        if not entry.notifications:
            continue
        if bucket := await services.metadata.bucket(NamedBucket.parse(entry.name).name):
            await _recorder(services).watch(bucket)


async def _collect(services: Services) -> None:
    while True:
        await asyncio.sleep(COLLECT_INTERVAL)
        await _recorder(services).collect()


async def _answer(x: Exchange, handler: Handler) -> Reply:
    if x.operation.name == "PutBucketNotificationConfiguration":
        recorder = _recorder(x.services)
        await recorder.prepare(x.loaded_bucket)
        reply = await handler(x)
        await recorder.note_rules(x.loaded_bucket.name)
        return reply
    if RECORDED_EVENTS not in x.query or x.operation.name != "ListBuckets" or may_be_foreign(x):
        return await handler(x)
    if x.identity.access_key != x.services.settings.auth.access_key:
        raise S3Error("AccessDenied", "Only the root credentials can read recorded events.")
    return Reply(headers={"content-type": "application/json"}, body=json.dumps(await _read(x)).encode())


async def _read(x: Exchange) -> dict[str, Any]:
    """Read the recorded events that the query selects. Raises S3Error NoSuchBucket."""
    recorder = _recorder(x.services)
    clock = asyncio.get_running_loop().time
    name = x.query["bucket"]
    arn = x.query.get("arn")
    after = x.query[RECORDED_EVENTS]
    end = clock() + float(x.query.get("wait", "0"))
    bucket = await x.services.metadata.bucket(name)
    if bucket is None:
        raise S3Error("NoSuchBucket", f"The bucket {name} does not exist.", BucketName=name)
    recording = await recorder.watch(bucket)
    selection = None if arn is None else recording.selection(arn, x.services.settings)
    if selection is not None and not selection.arns:
        named = ", ".join(sorted(recording.arns)) or "no ARN"
        return {
            "unknown": f"no notification rule of {name} has referred to {arn}; its rules have referred to "
            f"{named}"
        }
    while True:
        await recorder.collect()
        position = recorder.position
        events = [] if after == "start" else recording.after(int(after), selection, x.services.settings)
        if events or clock() >= end:
            break
        await asyncio.sleep(POLL_INTERVAL)
    return {"bucket": bucket.id, "position": position, "clock": clock(), "events": events}


plugin = EventRecordingPlugin()
