"""Rescans a restored gateway once, because its cloud has the changes since the backup.

``restore`` stores the document ``rescan``, which all nodes of a cluster get. While it exists, listings get
503, because ``sync --delete`` believes them. So do writes: a delete would miss an object that has no row yet.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import replace
from time import monotonic
from typing import Any

from bleepstore.backoff import Backoff
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply, Services
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.metadata.document_names import RESCAN
from bleepstore.monitoring.client_text import quoted
from bleepstore.monitoring.failing_work import one_line
from bleepstore.problems import Problem
from bleepstore.storage import StorageFault
from bleepstore.terminal import counted
from bleepstore.upkeep.upstream_listing import gateway_of, upstream_of

from bleepstore_upkeep.rescanning.listing_guard import LISTING_TIMEOUT, LISTINGS
from bleepstore_upkeep.rescanning.rescan import Rescan

POLL_INTERVAL = 0.1
MIN_RETRY_PAUSE = 10.0
MAX_RETRY_PAUSE = 3600.0
"""Seconds. Each attempt lists the whole cloud, which costs money."""
OUTDATED = "The rescan after a restore has not finished. Try again later."
WAITING = "Listings and writes return 503 until the server has rescanned the cloud after the restore."
AFTER_FAILURE = (
    "Check that the cloud credentials can list and read all objects. The server will retry. To continue "
    "without the unreadable objects, stop the server, and run `bleepstore rescan --fix`."
)

log = logging.getLogger("bleepstore.scan")


async def is_rescan_due(services: Services) -> bool:
    return await services.metadata.iam_document(RESCAN) is not None


async def record_rescan(services: Services) -> None:
    """Record that all buckets were rescanned, which allows listings and writes again."""
    if await is_rescan_due(services):
        await services.metadata.apply(
            PutIamDocuments(**services.stamp(), documents={RESCAN: None}, unchanged={})
        )


class RestoreRescan:
    """Each process of a gateway has one. It also receives the findings of the rescan."""

    def __init__(self) -> None:
        self._objects = 0
        self._fault = ""
        """Why the running attempt will be incomplete."""
        self._last_fault = ""

    async def wrap(self, x: Exchange, handler: Handler) -> Reply:
        """An exchange wrapper. A request waits some seconds, which is enough for a small store."""
        if x.operation.name in LISTINGS or x.method not in ("GET", "HEAD"):
            deadline = monotonic() + LISTING_TIMEOUT
            while await is_rescan_due(x.services):
                if monotonic() >= deadline:
                    raise S3Error("ServiceUnavailable", OUTDATED)
                await asyncio.sleep(POLL_INTERVAL)
        return await handler(x)

    async def run(self, services: Services) -> None:
        """A task of the store. It ends at once unless a rescan is due."""
        backoff = Backoff(MIN_RETRY_PAUSE, MAX_RETRY_PAUSE)
        while not await self._attempt(services):  # noqa: ASYNC110 - these are retries
            await asyncio.sleep(backoff.next_delay())

    async def _attempt(self, services: Services) -> bool:
        """Rescan if that is due. Returns whether the metadata now matches the cloud."""
        gateway = gateway_of(services)
        assert gateway is not None
        self._objects = 0
        self._fault = ""
        try:
            await services.metadata.current()
            if not await is_rescan_due(services):
                return True
            await Rescan(upstream_of(services, gateway, self, []), fix=True).run()
            if not self._fault:
                await record_rescan(services)
                log.info("the rescan after the restore has finished: %s", counted(self._objects, "object"))
                return True
        except (StorageFault, MetadataBusy, MetadataUnavailable) as fault:
            self._fault = one_line(str(fault)) or type(fault).__name__
        self._last_fault = self._fault
        return False

    def count_object(self) -> None:
        self._objects += 1

    def add_finding(self, kind: str, bucket: str, key: str, detail: str, **more: Any) -> None:
        if kind == "unreadable" and not self._fault:
            self._fault = f"{quoted(f'{bucket}/{key}')}: {one_line(detail)}"

    async def problems(self, services: Services) -> Sequence[Problem]:
        if not (services.metadata.runs_store_tasks and await is_rescan_due(services)):
            return ()
        problem = Problem(
            kind="restored-gateway",
            severity="warning",
            text=f"{WAITING} It has compared {counted(self._objects, 'object')}.",
            remedy="Wait.",
        )
        if self._last_fault:
            text = f"{WAITING} The last attempt failed: {self._last_fault.rstrip('.')}."
            problem = replace(problem, severity="critical", text=text, remedy=AFTER_FAILURE)
        return (problem,)
