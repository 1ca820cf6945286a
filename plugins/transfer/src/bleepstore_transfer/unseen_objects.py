"""Names the objects of a cloud or a served folder that an export has omitted.

An export follows the rows. Other programs can add and replace objects without changing them. The export of a
served bucket lists the cloud, and so omits only the keys that cannot be served.
"""

from __future__ import annotations

from argparse import Namespace
from contextlib import suppress
from functools import partial
from typing import Any

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataDamaged
from bleepstore.storage import StorageFault
from bleepstore.storage.native import UpstreamObject
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.upstream_listing import gateway_of, is_same, upstream_of

from bleepstore_transfer.run_report import Report
from bleepstore_transfer.s3_endpoint import AT_ONCE

SEARCH = "the search for objects that only the cloud or folder has"


async def report_unseen(options: Namespace, services: Services, report: Report) -> None:
    """Add a finding for each selected object that has no row or a stale one, or if the search fails."""
    if gateway_of(services) is None:
        return
    try:
        await _Search(options, services, report).run()
    except MetadataDamaged:
        report.add_finding("damaged", "*", "", f"a damaged row has stopped {SEARCH}")
    except StorageFault as fault:
        report.add_finding("unreadable", "*", "", f"{SEARCH} has failed: {fault}")


class _Search:
    def __init__(self, options: Namespace, services: Services, report: Report) -> None:
        gateway = gateway_of(services)
        assert gateway is not None
        self._services = services
        self._gateway = gateway
        self._report = report
        self._only: list[str] = options.bucket
        self._prefix: str = options.prefix
        self._serves_folder = services.objects.is_watched
        self._complete = getattr(options, "complete", str)

    async def run(self) -> None:
        upstream = upstream_of(self._services, self._gateway, self, self._only)
        async for bucket in upstream.buckets():
            listing = upstream.objects(bucket, self._prefix)
            await for_each(listing, partial(self._check, bucket), at_once=AT_ONCE)

    async def _check(self, bucket: str, listed: UpstreamObject) -> None:
        if self._services.objects._lists_cloud:
            return
        with suppress(MetadataDamaged):  # the export has reported it
            reason = await self._reason(bucket, listed.key, listed)
            if reason and not self._serves_folder:
                # The listing is older than the row, and a client of the gateway may have written since.
                current = await self._gateway.storage.stat(listed.name)
                reason = "" if current is None else await self._reason(bucket, listed.key, current)
            if reason:
                text = f"not exported because {reason}, and export again"
                self._report.add_finding("unknown", bucket, listed.key, text)

    async def _reason(self, bucket: str, key: str, upstream: UpstreamObject) -> str:
        """Why the export did not see this state of an object, with the remedy. ``""`` if it did."""
        _, row = await self._services.metadata.object(bucket, key)
        if row is not None and is_same(row, upstream):
            return ""
        if self._serves_folder:
            return "no scan has seen this state: run `bleepstore rescan --fix`"
        if row is None:
            return f"it is not imported: run {self._complete('`bleepstore import DIR`')}"
        return f"another program has replaced it: run {self._complete('`bleepstore rescan DIR --fix`')}"

    # --- the findings of the listing ----------------------------------------------------------------------

    def count_object(self) -> None:
        """Do nothing, because the export has counted its objects."""

    def add_finding(self, kind: str, bucket: str, key: str, detail: str, **more: Any) -> None:
        """Report the folders and objects that the export could not see."""
        is_closed_folder = kind == "unreadable" and (not key or key.endswith("/"))
        is_unserved_object = kind == "unusable" and not self._serves_folder and key.startswith(self._prefix)
        if kind == "unmounted":
            self._report.add_finding("unreadable", bucket, key, "the folder is not mounted", **more)
        elif is_closed_folder or is_unserved_object:
            self._report.add_finding(kind, bucket, key, detail, **more)
