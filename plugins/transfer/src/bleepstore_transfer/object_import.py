"""Copies single objects from a source to the store, with any storage backend.

An object becomes visible when all its bytes are stored and verified. A copy that fails leaves no data behind.
An imported object keeps the time of the source, so that the next run can skip it. Only a gateway to S3 uses
the time of the cloud. For lifecycle rules, the age of the object starts at the import.
"""

from __future__ import annotations

import asyncio
from argparse import Namespace
from collections.abc import AsyncGenerator, Collection
from contextlib import aclosing, nullcontext, suppress
from dataclasses import replace

from bleepstore.auth.policies.public_buckets import is_public
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import (
    BucketRecord,
    Lock,
    MetadataBusy,
    ObjectProperties,
    ObjectRecord,
    Reason,
    Refused,
)
from bleepstore.metadata.arrivals import with_arrival
from bleepstore.metadata.commands import CommitObject, Condition
from bleepstore.metadata.encryption import DSSE_KMS, ENCRYPTION, SSE_KMS, Encryption
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.metadata.write_times import RecordWriteTimes
from bleepstore.objects.current_rows import current_row
from bleepstore.objects.encryption.bucket_defaults import EncryptionRule
from bleepstore.objects.server_body import ServerBody
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewObject
from bleepstore.s3.other_servers.replica_protocol import MULTIPART_ETAG
from bleepstore.storage import OutOfSpace, StorageFault, Unavailable, Unsupported
from bleepstore.upkeep.findings import is_reachable
from bleepstore.upkeep.upstream_listing import gateway_of

from bleepstore_transfer.command_runner import CircuitBreaker
from bleepstore_transfer.import_sources import SMALL, Item, ItemReader, Opened
from bleepstore_transfer.progress import Progress
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import AT_ONCE
from bleepstore_transfer.verifying import VerificationFailed, fault_of, verify_stored


class ItemBody(ServerBody):
    """The bytes of an item, verified while they are read.

    Raises VerificationFailed after the last byte if size or digests of the item do not match.
    """

    def __init__(
        self, item: Item, opened: Opened, pieces: AsyncGenerator[bytes, None], progress: Progress
    ) -> None:
        known = opened.attributes.checksum
        algorithm = DEFAULT_ALGORITHM if known is None else known.algorithm
        super().__init__(pieces, algorithm=algorithm, length=item.size)
        self._opened = opened
        self._progress = progress

    async def __aiter__(self) -> AsyncGenerator[bytes, None]:
        async for piece in super().__aiter__():
            self._progress.moved += len(piece)
            yield piece
        opened = self._opened
        fault = self.digests.mismatch(self.length or 0, opened.etag, opened.attributes.checksum)
        if fault:
            raise VerificationFailed(f"{fault}: not imported")


class Importer:
    def __init__(
        self,
        services: Services,
        source: ItemReader,
        report: Report,
        options: Namespace,
        with_own_rules: Collection[str] = (),
    ) -> None:
        """``with_own_rules``: the buckets that get the lifecycle rules of their source."""
        self._with_own_rules = with_own_rules
        self._services = services
        self._source = source
        self._report = report
        self._overwrite: bool = options.overwrite
        self._verify: bool = options.verify
        self._dry_run: bool = options.dry_run
        self._copies_policies: bool = options.settings_too
        gateway = gateway_of(services)
        self._dated_upstream = gateway is not None and gateway.storage.repeats_tokens
        self._backend = CircuitBreaker()
        self._outside = CircuitBreaker()
        self._large = asyncio.Semaphore(AT_ONCE)
        self._level_lock = asyncio.Lock()
        self._may_lack_level = services.metadata.replicated

    async def import_item(self, bucket: BucketRecord | None, item: Item) -> None:
        """Copy an item if the store does not have it. Report errors that concern only this item.

        Raises errors that end the import: OutOfSpace, MetadataUnavailable, MetadataFull, and CommandFailed if
        the source or the storage backend is down.
        """
        self._report.progress.objects += 1
        if not is_reachable(self._services.dialect, item.bucket, item.key, self._report):
            return
        row = None
        if bucket is not None:  # a dry run does not create a missing bucket
            try:
                row = await current_row(self._services.objects, bucket, item.key)
            except (S3Error, StorageFault) as error:  # a served bucket asks its cloud
                cause = error.message if isinstance(error, S3Error) else str(error)
                self._add_finding("unwritable", item, cause)
                return
        try:
            is_here = row is not None and await self._is_imported(row, item)
        except ObjectFault as error:
            self._add_finding("unreadable", item, str(error))
            return
        if is_here:
            self._report.count("here already")
            self._report.progress.spared += item.size
        elif row is not None and not self._overwrite:
            self._add_finding(
                "changed", item, "the store has a different object with this key: --overwrite replaces it"
            )
            return
        elif self._dry_run or bucket is None:
            self._report.count("to import")
            return
        elif not await self._copy(bucket, item):
            return
        if self._verify and bucket is not None:
            await verify_stored(self._services, bucket, item.key, self._report)

    async def _is_imported(self, row: ObjectRecord, item: Item) -> bool:
        """Whether the store already has an item. Raises ObjectFault."""
        if not is_same(row, item, dated_upstream=self._dated_upstream):
            return False
        if not self._dated_upstream or item.replaced <= row.modified:
            return True
        # The imported file may have been replaced by an older file of the same size: compare the bytes.
        _, pieces = await self._source.open(item)
        return await fault_of(self._services, row, pieces, self._report) is None

    async def _copy(self, bucket: BucketRecord, item: Item, replica: Replica | None = None) -> bool:
        try:
            async with self._large if item.size > SMALL else nullcontext():
                opened, pieces = await self._source.open(item)
                async with aclosing(pieces):
                    await self._store(bucket, item, opened, pieces, replica)
        except OutOfSpace:
            raise
        except VerificationFailed as error:
            self._add_finding("damaged", item, str(error))
        except Unsupported as error:
            self._add_finding("unusable", item, str(error))
        except S3Error as error:  # for example, the bucket's KMS key is unknown
            self._add_finding("unusable", item, error.message)
        except Unavailable as error:
            self._backend.failed(error)
            self._add_finding("unreadable", item, str(error) or "the storage backend is not responding")
        except ObjectFault as error:
            if not error.answered:
                self._outside.failed(error)
            self._add_finding("unreadable", item, str(error))
        except StorageFault as error:
            self._add_finding("unreadable", item, str(error) or type(error).__name__)
        except Refused as refused:
            self._refused(item, refused)
        else:
            self._backend.succeeded()
            self._outside.succeeded()
            self._report.count("imported")
            return True
        return False

    def _refused(self, item: Item, refused: Refused) -> None:
        if refused.reason is Reason.IF_NONE_MATCH:  # it is in the cloud, and had no row yet
            place = "the folder" if self._services.objects.is_watched else "the cloud"
            text = f"{place} already has an object with this key: --overwrite replaces it"
            self._add_finding("changed", item, text)
        elif refused.reason is Reason.REPLICA_EXISTS:  # another import was faster
            self._report.count("here already")
        else:
            self._add_finding("refused", item, refused.reason.value)

    def _kept_lock(self, bucket: BucketRecord, item: Item, lock: Lock | None) -> Lock | None:
        """The lock for an imported object. Only replicas keep the lock that they have at the source."""
        return None

    def _keeps_age(self, bucket: BucketRecord, replica: Replica | None) -> bool:
        """Whether lifecycle rules count from the date at the source, and not from the import."""
        return replica is not None or bucket.name in self._with_own_rules

    def _condition(self, bucket: BucketRecord, replica: Replica | None) -> Condition:
        # A replica is added to the versions of its key, and replaces none of them.
        key_must_be_free = not self._overwrite and replica is None
        return Condition(if_none_match=key_must_be_free)

    async def _store(
        self,
        bucket: BucketRecord,
        item: Item,
        opened: Opened,
        pieces: AsyncGenerator[bytes, None],
        replica: Replica | None,
    ) -> None:
        services = self._services
        attributes = opened.attributes
        if not opened.has_class:
            attributes = replace(attributes, storage_class=bucket.default_storage_class)
        if opened.has_kms_key and await self._must_request_kms(bucket):
            attributes = replace(attributes, encryption=Encryption(SSE_KMS))
        received = await services.objects.receive(
            ItemBody(item, opened, pieces, self._report.progress),
            NewObject(bucket, item.key, attributes),
        )
        # The command has the current time, from which retentions and the age of the replaced version count.
        # The time of the item is in `modified`. That field needs the feature level of versioning.
        versioned = VERSIONING in bucket.documents
        modified = max(item.modified, 0)
        if versioned:
            blob_name_shows_time = received.encryption is None and item.size and modified <= services.clock()
            if not blob_name_shows_time:
                await self._record_write_times()
        attributes = replace(attributes, checksum=received.checksum)
        if not self._keeps_age(bucket, replica):
            attributes = with_arrival(attributes, services.clock())
        await received.commit(
            CommitObject(
                id=services.new_id(),
                at=services.clock() if versioned else modified,
                bucket=bucket.id,
                key=item.key,
                content=received.content,
                etag=opened.etag if MULTIPART_ETAG.fullmatch(opened.etag) else received.md5,
                properties=ObjectProperties(
                    owner=bucket.owner,
                    tags=opened.tags,
                    attributes=attributes,
                    lock=self._kept_lock(bucket, item, opened.lock),
                ),
                condition=self._condition(bucket, replica),
                modified=modified if versioned else None,
                replica=replica,
            )
        )

    async def _must_request_kms(self, bucket: BucketRecord) -> bool:
        """Whether the bucket's default would give an SSE-KMS object to readers whom the source refuses."""
        document = await self._services.metadata.bucket_document(bucket.id, ENCRYPTION)
        if EncryptionRule.load(document).algorithm in (SSE_KMS, DSSE_KMS):
            return False
        return self._copies_policies or await is_public(self._services, bucket)

    async def _record_write_times(self) -> None:
        """Ask a cluster once to record the times that undo needs. It refuses if a node lacks the level."""
        async with self._level_lock:
            if self._may_lack_level:
                self._may_lack_level = False
                services = self._services
                with suppress(MetadataBusy):
                    await services.metadata.apply(RecordWriteTimes(**services.stamp()))

    def _add_finding(self, kind: str, item: Item, detail: str) -> None:
        self._report.add_finding(kind, item.bucket, item.key, detail)


def is_same(row: ObjectRecord, item: Item, *, dated_upstream: bool = False) -> bool:
    """Whether an item was already imported as this row: they have the same size, and the same ETag or time.

    ``dated_upstream``: the row has the time of its import. Then an item without an ETag must not be newer.
    """
    if row.size != item.size:
        return False
    if dated_upstream and not item.etag:
        return row.modified >= item.modified
    return row.etag == item.etag or row.modified == max(item.modified, 0)
