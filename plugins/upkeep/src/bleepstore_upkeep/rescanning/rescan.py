"""Compares the metadata of a gateway with the cloud. With ``fix``, it updates the metadata.

=========== =========================================== ==============================================
finding     meaning                                     with ``fix``
=========== =========================================== ==============================================
*pending*   an interrupted write or delete              it is completed or undone, as the cloud has it
*changed*   the cloud has another state than the row    the row is updated
*unknown*   an object in the cloud has no row           the row is created
*removed*   the object of a row is not in the cloud     the row is deleted
*damaged*   with ``verify``: bytes and ETag differ
=========== =========================================== ==============================================

Nothing is written to the cloud. A served bucket has no *unknown* objects, because it lists the cloud.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Any, cast

from bleepstore.metadata import BucketRecord, Intent, MetadataDamaged, ObjectEntry, ObjectRecord, Refused
from bleepstore.objects.gateway.bucket_objects import BucketObjects
from bleepstore.objects.gateway.engines import blob_of
from bleepstore.objects.gateway.intent_resolution import resolve_if_interrupted
from bleepstore.objects.gateway.metadata_names import served_metadata
from bleepstore.objects.gateway.upstream_changes import with_valid_headers
from bleepstore.objects.gateway.upstream_encryption import is_sse_c
from bleepstore.storage import StorageFault
from bleepstore.storage._cloud_bucket import served_cloud
from bleepstore.storage.native import UpstreamObject
from bleepstore.terminal import format_time
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import PAGE, all_buckets, all_rows
from bleepstore.upkeep.upstream_listing import Upstream, is_same, upstream_of


class _NoFindings:
    """Receives the findings of a second listing, which the first one has reported."""

    def count_object(self) -> None:
        pass

    def add_finding(self, kind: str, bucket: str, key: str, detail: str, **more: Any) -> None:
        pass


class Rescan:
    def __init__(
        self,
        upstream: Upstream,
        *,
        fix: bool,
        verify: Callable[[BucketRecord, str], Awaitable[None]] | None = None,
    ) -> None:
        # ``verify`` checks the bytes of an unchanged key. With it, the headers are also compared.
        self._upstream = upstream
        self._services = upstream.services
        self._report = upstream.report
        self._only = upstream.only
        self._place = upstream.place
        self._fix = fix
        self._verify = verify
        self._pending: set[tuple[int, str]] = set()
        """Keys with an unresolved intent, which are not compared."""
        self._seen: set[int] = set()
        """Hashes of the keys that the cloud has in the current bucket. Each takes about 60 bytes."""

    async def run(self) -> None:
        """Compare all buckets with the storage.

        Raises MetadataUnavailable, and StorageFault if the storage backend is down.
        """
        if self._fix:
            await self._upstream.accept_losses()
        await self._resolve()
        listed_buckets = set()
        postponed = []
        async for name in self._upstream.buckets():
            listed_buckets.add(name)
            self._seen = set()
            bucket = await find_bucket(self._services, name, make=self._fix, is_upstream=True)
            await for_each(self._upstream.objects(name, ""), partial(self._compare, bucket))
            if bucket is None:
                continue
            if self._fix and self._services.objects.is_watched:
                # A missing file may have been moved, so its row is deleted only after all buckets are listed.
                unseen = await self._unseen_rows(bucket)
                if unseen:
                    postponed.append((bucket, unseen))
            else:
                await for_each(all_rows(self._services, bucket), partial(self._check_row, bucket))
        self._seen = set()
        if postponed:
            await self._check_after_moves(postponed)

        # A bucket that has lost all its objects may be missing from the listing of the storage.
        async for bucket in all_buckets(self._services, self._only):
            if bucket.name not in listed_buckets:
                await for_each(all_rows(self._services, bucket), partial(self._check_row, bucket))

    # --- moved files ------------------------------------------------------------------------------------

    async def _unseen_rows(self, bucket: BucketRecord) -> set[int]:
        """The hashes of the keys that have a row, and that the listing of their bucket did not have."""
        unseen = set()
        async for entry in all_rows(self._services, bucket):
            if hash(entry.key) not in self._seen and not self._upstream.is_hidden(bucket.name, entry.key):
                unseen.add(hash(entry.key))
        return unseen

    async def _check_after_moves(self, postponed: list[tuple[BucketRecord, set[int]]]) -> None:
        """Delete rows last, so that a running server keeps listing files that were moved.

        A second listing finds those that were moved to a place that the first one had passed.
        """
        again = upstream_of(self._services, self._upstream.gateway, _NoFindings(), self._only)
        async for name in again.buckets():
            bucket = await find_bucket(self._services, name, make=True, is_upstream=True)
            await for_each(again.objects(name, ""), partial(self._add_if_unknown, bucket))
        for bucket, unseen in postponed:
            rows = (entry async for entry in all_rows(self._services, bucket) if hash(entry.key) in unseen)
            await for_each(rows, partial(self._check_row, bucket))

    async def _add_if_unknown(self, bucket: BucketRecord | None, listed: UpstreamObject) -> None:
        with suppress(MetadataDamaged):  # the first listing has reported it
            if await self._upstream.row(bucket, listed.key) is None:
                await self._compare(bucket, listed)

    # --- interrupted writes -----------------------------------------------------------------------------

    async def _resolve(self) -> None:
        """Report all intents, and resolve them with ``fix``. Unresolved ones are skipped later."""
        after = (0, "")
        while page := await self._services.metadata.intents(PAGE, after=after):
            after = page[-1].bucket, page[-1].key
            for intent in page:
                if not self._only or intent.bucket_name in self._only:
                    await self._resolve_intent(intent)

    async def _resolve_intent(self, intent: Intent) -> None:
        gateway = self._upstream.gateway
        if served_cloud(gateway.storage) is not None and not await gateway.engines.may_resolve(intent):
            self._pending.add((intent.bucket, intent.key))  # an ordinary write of the running server
            return
        detail = "a write or delete was interrupted"
        if self._fix:
            try:
                if await resolve_if_interrupted(self._upstream.gateway.engines, intent):
                    self._add_finding("pending", intent.bucket_name, intent.key, detail, "resolved")
                    return
                detail += "; another process is working on it"
            except (StorageFault, Refused, MetadataDamaged) as fault:
                detail += f"; its result is not known yet: {fault}"
        self._pending.add((intent.bucket, intent.key))
        self._add_finding("pending", intent.bucket_name, intent.key, detail)

    # --- comparison ---------------------------------------------------------------------------------------

    async def _compare(self, bucket: BucketRecord | None, listed: UpstreamObject) -> None:
        """Compare an object in the cloud with its row."""
        self._seen.add(hash(listed.key))
        if bucket is not None and (bucket.id, listed.key) in self._pending:
            return
        try:
            row = await self._upstream.row(bucket, listed.key)
        except MetadataDamaged as fault:
            self._add_finding("unreadable", listed.bucket, listed.key, str(fault))
            return
        if row is not None and await self._is_newer_than_listing(row, listed):
            return
        if row is None and self._services.objects._lists_cloud:
            await self._verify_without_row(bucket, listed.key)
            return
        if row is None:
            text = "the store has no record of this object"
            await self._report_difference("unknown", bucket, listed.bucket, listed.key, None, text, "added")
            return

        try:
            detail = await self._difference(row, listed)
        except StorageFault as fault:
            self._add_finding("unreadable", listed.bucket, listed.key, str(fault))
            return
        if detail:
            await self._report_difference(
                "changed", bucket, listed.bucket, listed.key, row, detail, "metadata updated"
            )
        elif self._verify is not None and bucket is not None:
            await self._verify(bucket, listed.key)

    async def _verify_without_row(self, bucket: BucketRecord | None, key: str) -> None:
        """In a served bucket, an object gets its row when it is first read, and needs none before."""
        if self._verify is None or bucket is None:
            return
        try:
            await cast("BucketObjects", self._services.objects).refresh(bucket, key, None)
        except StorageFault as fault:
            self._add_finding("unreadable", bucket.name, key, str(fault))
        else:
            await self._verify(bucket, key)

    async def _is_newer_than_listing(self, row: ObjectRecord, listed: UpstreamObject) -> bool:
        """Whether a running server has written the object since. Adopting it would drop its list of parts."""
        storage = self._upstream.gateway.storage
        if served_cloud(storage) is None or storage.is_at(blob_of(row), listed):
            return False
        try:
            current = await storage.stat(listed.name)
        except StorageFault as fault:
            self._add_finding("unreadable", listed.bucket, listed.key, str(fault))
            return True  # this leaves the row as it is
        return current is not None and storage.is_at(blob_of(row), current)

    async def _difference(self, row: ObjectRecord, listed: UpstreamObject) -> str | None:
        """How an object in the cloud differs from its row. ``None``: not at all."""
        if not is_same(row, listed):
            cloud = f"{listed.size} bytes with token {listed.token}"
            store = f"{row.size} bytes with token {row.token}"
            return f"{self._place} has {cloud}, the store {store}"
        if not self._upstream.gateway.storage.is_at(blob_of(row), listed):
            return f"written again in {self._place} at {format_time(listed.modified)}, with the same data"
        if self._verify is None:
            return None
        whole = await self._upstream.gateway.storage.stat(listed.name)
        if whole is None or not is_same(row, whole):
            return f"changed in {self._place} during the rescan"
        if is_sse_c(whole.encryption):
            return None  # without the key, the cloud shows neither metadata nor headers
        if self._services.objects.is_watched and not whole.headers:
            return None  # only the row has them
        if not self._services.objects.is_watched:
            whole = with_valid_headers(whole)
        if served_metadata(whole.metadata) != served_metadata(row.properties.attributes.metadata):
            return f"{self._place} has different metadata"
        if dict(whole.headers) != dict(row.properties.attributes.headers):
            return f"{self._place} has different headers"
        return None

    async def _check_row(self, bucket: BucketRecord, entry: ObjectEntry) -> None:
        """Check whether the object of a row is missing in the cloud."""
        if hash(entry.key) in self._seen or (bucket.id, entry.key) in self._pending:
            return
        if self._upstream.is_hidden(bucket.name, entry.key):
            return
        try:
            row = await self._upstream.row(bucket, entry.key)
        except MetadataDamaged as fault:
            self._add_finding("unreadable", bucket.name, entry.key, str(fault))
            return
        if row is None:
            return
        name = row.blob or self._upstream.gateway.storage.name_of(bucket.name, entry.key)
        try:
            current = await self._upstream.gateway.storage.stat(name)
        except StorageFault as fault:
            self._add_finding("unreadable", bucket.name, entry.key, str(fault))
            return
        self._report.count_object()
        if current is None:
            detail = f"missing from {self._place}"
            await self._report_difference(
                "removed", bucket, bucket.name, entry.key, row, detail, "removed from the metadata"
            )
        else:  # it was written during the listing, which did not have it
            await self._compare(bucket, current)

    # --- findings -----------------------------------------------------------------------------------------

    async def _report_difference(
        self,
        kind: str,
        bucket: BucketRecord | None,
        name: str,
        key: str,
        row: ObjectRecord | None,
        detail: str,
        done: str,
    ) -> None:
        """Report a difference. With ``fix``, update the row first."""
        if self._fix and bucket is not None:
            storage = self._upstream.gateway.storage
            recorded_blob = None if row is None else row.blob
            blob = recorded_blob or storage.name_of(bucket.name, key)
            if await self._upstream.update_row(bucket, blob, key, row):
                self._add_finding(kind, name, key, detail, done)
                return
        self._add_finding(kind, name, key, detail)

    def _add_finding(self, kind: str, bucket: str, key: str, detail: str, fixed: str | None = None) -> None:
        text = detail if fixed is None else f"{detail}; {fixed}"
        self._report.add_finding(kind, bucket, key, text, fixed=fixed is not None)
