"""The plugin for server access logs.

The first logged request imports the collector, and the first file with lines imports the task.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from functools import cached_property
from time import monotonic
from typing import TYPE_CHECKING

from bleepstore.app.feature import Feature
from bleepstore.exchange import EndedReply, ReplyObserver, Services
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.plugin import BackgroundTask, Context, hookimpl
from bleepstore.upkeep.used_documents import has_files

from bleepstore_features.access_log import FOLDER, LOGGING, POLL_INTERVAL

if TYPE_CHECKING:
    from bleepstore_features.access_log.collector import Collector

MAX_LOOKUPS = 100
"""Further replies go to the collector, which limits the memory for them."""


class AccessLogPlugin(Feature):
    name = "access_log"

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        if services.directory is not None:
            services.shared[Observer] = Observer(services)

    @hookimpl
    def bleepstore_reply_observers(self, context: Context) -> Iterable[ReplyObserver]:
        return (context.shared[Observer],) if Observer in context.shared else ()

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        task = BackgroundTask(name="access-log", run=_deliver, per="node")
        return (task,) if Observer in context.shared else ()


class Observer:
    """Passes the replies for buckets with an access log to the collector."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._lookups = set[asyncio.Task[None]]()
        self._has_collector = False

    @cached_property
    def collector(self) -> Collector:
        from bleepstore_features.access_log.collector import Collector

        self._has_collector = True
        return Collector(self._services)

    def __call__(self, reply: EndedReply) -> None:
        x = reply.exchange
        bucket = x.bucket
        source = x.source
        if bucket is None:
            # The request has not loaded its bucket, for example because of a wrong signature.
            if x.bucket_name is None or x.error == "NoSuchBucket":
                return
            if not self._has_collector and len(self._lookups) < MAX_LOOKUPS:
                lookup = asyncio.create_task(self._add_if_logged(reply, x.bucket_name), name="access log")
                self._lookups.add(lookup)
                lookup.add_done_callback(self._lookups.discard)
                return
        elif LOGGING not in bucket.documents and (source is None or LOGGING not in source.bucket.documents):
            return
        self.collector.add(reply)

    async def _add_if_logged(self, reply: EndedReply, name: str) -> None:
        with suppress(MetadataBusy, MetadataUnavailable):
            bucket = await self._services.metadata.bucket(name)
            if bucket is not None and LOGGING in bucket.documents:
                self.collector.add(reply)

    async def reset_for_tests(self) -> None:
        # Lines that are not delivered yet must not reach a new bucket with the name of their target.
        if self._has_collector:
            await self.collector.discard()
            self._has_collector = False
            del self.collector

    def close(self) -> None:
        for lookup in self._lookups:
            lookup.cancel()
        if self._has_collector:
            self.collector.close()


async def _deliver(services: Services) -> None:
    # Lines of an earlier run are delivered at once, and new lines at the end of their interval.
    interval = services.settings.bucket_logging.interval / 1000
    due_at = monotonic()
    while not await has_files(services, FOLDER):
        if due_at <= monotonic():
            due_at = monotonic() + interval
        await asyncio.sleep(min(POLL_INTERVAL, interval))
    from bleepstore_features.access_log.task import run

    await run(services, due_at)


plugin = AccessLogPlugin()
