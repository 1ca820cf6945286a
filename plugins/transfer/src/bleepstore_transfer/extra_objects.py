"""The other direction of a pass: objects of the store that the source has not listed.

They are named, or with ``--delete`` removed if that cannot lose anything but a copy.
"""

from __future__ import annotations

from argparse import Namespace
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from functools import partial

from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectRecord, Refused
from bleepstore.metadata.commands import DeleteObject
from bleepstore.storage import StorageFault
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import all_objects
from bleepstore.upkeep.upstream_listing import gateway_of, upstream_of

from bleepstore_transfer.command_runner import CircuitBreaker
from bleepstore_transfer.copied_locks import in_force
from bleepstore_transfer.copy_records import CopyRecords, state_of, write_of
from bleepstore_transfer.import_pass import present_row
from bleepstore_transfer.import_sources import Item, Source
from bleepstore_transfer.listed_keys import ListedKeys
from bleepstore_transfer.run_report import ObjectFault, Report

ABSENT = "the source does not have it"


@dataclass(kw_only=True)
class ExtraObjects:
    services: Services
    source: Source
    report: Report
    options: Namespace
    records: CopyRecords
    listed: ListedKeys
    import_item: Callable[[BucketRecord, Item], Awaitable[None]]
    breaker: CircuitBreaker

    async def check(self, bucket: BucketRecord, *, is_source_empty: bool) -> None:
        """Handle the unlisted objects of a bucket. Raises CommandFailed, StorageFault."""

        async def unlisted() -> AsyncIterator[str]:
            async for entry in all_objects(self.services, bucket, prefix=self.options.prefix):
                if not self.listed.has(bucket.name, entry.key):
                    yield entry.key

        await for_each(unlisted(), partial(self._check_key, bucket, is_source_empty))
        if self.services.objects.is_watched:
            await self._name_unscanned(bucket)

    async def _name_unscanned(self, bucket: BucketRecord) -> None:
        """Name the files of a served folder that have no row yet. The next scan will serve them."""
        gateway = gateway_of(self.services)
        assert gateway is not None
        folder = upstream_of(self.services, gateway, Report.silent(), [bucket.name])
        async for file in folder.objects(bucket.name, self.options.prefix):
            if not self.listed.has(bucket.name, file.key) and await folder.row(bucket, file.key) is None:
                self.report.add_finding(
                    "extra", bucket.name, file.key, "only the served folder has this file"
                )

    async def _check_key(self, bucket: BucketRecord, is_source_empty: bool, key: str) -> None:
        try:
            item = await self.source.find(bucket.name, key)
        except ObjectFault as error:
            if not error.answered:
                self.breaker.failed(error)
            text = f"the source does not list it, but its absence cannot be confirmed: {error}"
            self.report.add_finding("extra", bucket.name, key, text)
            return
        self.breaker.succeeded()
        if item is not None:  # it is new, or the listing is incomplete
            await self.import_item(bucket, item)
            if self.listed.has(bucket.name, key):
                return
        try:
            await self._remove_or_name(bucket, key, is_source_empty)
        except (Refused, S3Error, StorageFault) as error:
            cause = error.message if isinstance(error, S3Error) else error
            self.report.add_finding("extra", bucket.name, key, f"{ABSENT}, but the store reports: {cause}")

    async def _remove_or_name(self, bucket: BucketRecord, key: str, is_source_empty: bool) -> None:
        services = self.services
        row = await present_row(services, bucket, key, asks_storage=True)
        if row is None:
            return
        reason = await self._reason_to_keep(bucket, row, is_source_empty)
        if reason:
            self.report.add_finding("extra", bucket.name, key, f"{ABSENT}, but {reason}")
        elif not self.options.delete:
            self.report.add_finding(
                "extra", bucket.name, key, "the source no longer has it: --delete removes it"
            )
        elif self.options.dry_run:
            self.report.add_note("to delete", bucket.name, key, "the source no longer has it")
        else:
            command = DeleteObject(**services.stamp(), bucket=bucket.id, key=key, match={"seq": row.seq})
            await services.objects.remove(bucket, command)
            self.records.remove(bucket.name, key)
            self.report.add_note("deleted", bucket.name, key, "the source no longer has it")

    async def _reason_to_keep(self, bucket: BucketRecord, row: ObjectRecord, is_source_empty: bool) -> str:
        services = self.services
        copy = self.records.get(bucket.name, row.key)
        if copy is None or not copy.write:
            return "no recorded import has copied it from there"
        writes = (write_of(row.properties, row.seq), write_of(row.properties))
        annotations = services.metadata.annotation_reads
        has_annotations = annotations is not None and await annotations.page(row)  # no import copies them
        if copy.state != state_of(services, bucket, row) or copy.write not in writes or has_annotations:
            return "it was changed in this store"
        # A delete marker would be allowed, but would hide what the lock is meant to keep.
        if lock := in_force(await services.metadata.lock(row), services.clock()):
            return f"it has a {lock} in this store"
        if copy.mount != self.source.mount_of(bucket.name, row.key):
            return "it was copied from another file system, which may not be mounted"
        if is_source_empty:
            return "nothing is deleted for an empty source, because this may be the last copy"
        return ""
