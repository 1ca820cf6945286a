"""Copies single objects from a source to the store, with any storage backend.

An object becomes visible when all its bytes are stored and verified. A copy that fails leaves no data behind.
An imported object keeps the time of the source, except in a gateway to S3. For lifecycle rules, its age
starts at the import.
"""

from __future__ import annotations

import asyncio
from argparse import Namespace
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Iterator
from contextlib import (
    AbstractAsyncContextManager,
    aclosing,
    asynccontextmanager,
    contextmanager,
    nullcontext,
    suppress,
)
from dataclasses import replace

from bleepstore.auth.policies.public_buckets import is_public
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import (
    BucketRecord,
    Committed,
    Lock,
    MetadataBusy,
    ObjectProperties,
    ObjectRecord,
    Reason,
    Refused,
)
from bleepstore.metadata.arrivals import with_arrival
from bleepstore.metadata.commands import CommitObject, Condition
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.encryption import DSSE_KMS, ENCRYPTION, SSE_KMS, Encryption
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.metadata.write_times import RecordWriteTimes
from bleepstore.objects.encryption.bucket_defaults import EncryptionRule
from bleepstore.objects.server_body import ServerBody
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewObject
from bleepstore.s3.other_servers.replica_protocol import MULTIPART_ETAG
from bleepstore.storage import OutOfSpace, StorageFault, Unavailable, Unsupported

from bleepstore_transfer.command_runner import CircuitBreaker
from bleepstore_transfer.copied_locks import NO_OBJECT_LOCK, add_lock, in_force, missing_lock
from bleepstore_transfer.import_sources import SMALL, Item, ItemReader, Opened
from bleepstore_transfer.progress import Progress
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import AT_ONCE
from bleepstore_transfer.verifying import VerificationFailed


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
        self._backend = CircuitBreaker()
        self._outside = CircuitBreaker()
        self._large = asyncio.Semaphore(AT_ONCE)
        self._level_lock = asyncio.Lock()
        self._may_lack_level = services.metadata.replicated

    def _turn(self, item: Item) -> AbstractAsyncContextManager[None]:
        """Limit how many large objects are read at the same time."""
        return self._large if item.size > SMALL else nullcontext()

    @asynccontextmanager
    async def _reading(self, item: Item) -> AsyncIterator[tuple[Opened, AsyncGenerator[bytes, None]]]:
        async with self._turn(item):
            opened, pieces = await self._source.open(item)
            async with aclosing(pieces):
                yield opened, pieces

    async def _copy(self, bucket: BucketRecord, item: Item, replica: Replica | None = None) -> bool:
        """Returns whether the item was stored. Raises the errors that :meth:`_reporting` passes on."""
        with self._reporting(item):
            async with self._reading(item) as (opened, pieces):
                await self._store(bucket, item, opened, pieces, replica)
            self._report.count("imported")
            return True
        return False

    @contextmanager
    def _reporting(self, item: Item, *, is_probe: bool = True) -> Iterator[None]:
        """Report the errors that concern only this item.

        Others end the import: OutOfSpace, MetadataUnavailable, MetadataFull, and CommandFailed if the source
        or the storage backend is down. ``is_probe``: a success shows that both of them respond.
        """
        try:
            yield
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
            if is_probe:
                self._backend.succeeded()
                self._outside.succeeded()

    def _refused(self, item: Item, refused: Refused) -> None:
        if refused.reason is Reason.IF_NONE_MATCH:  # it is in the cloud, and had no row yet
            place = "the folder" if self._services.objects.is_watched else "the cloud"
            text = f"{place} already has an object with this key: --overwrite replaces it"
            self._add_finding("changed", item, text)
        elif refused.reason is Reason.REPLICA_EXISTS:  # another import was faster
            self._report.count("here already")
        else:
            self._add_finding("refused", item, refused.reason.value)

    def _check_complete(self, item: Item, *lacking: str) -> bool:
        """Return whether a copy lacks nothing, and otherwise report it. Empty clauses are ignored."""
        if any(lacking):
            self._add_finding("incomplete", item, "; ".join(filter(None, lacking)))
        return not any(lacking)

    async def _copy_lock(
        self, bucket: BucketRecord, row: ObjectRecord, lock: Lock | None, *, is_copied: bool = True
    ) -> str:
        """Give a copy the lock of its source. If that is not possible, return the reason. Raises Refused."""
        services = self._services
        now = services.clock()
        if lock is None or not in_force(lock, now):
            return ""
        if OBJECT_LOCK not in bucket.documents:
            return NO_OBJECT_LOCK.format(in_force(lock, now))
        existing = await services.metadata.lock(row) or Lock()
        missing = missing_lock(lock, existing, now)
        if missing == Lock():
            return ""
        # A retention cannot be undone, so an object or a lock that is the user's own needs their consent.
        may_change = self._overwrite or (is_copied and self._may_strengthen(existing, missing))
        if self._dry_run or not may_change:
            option = "without --dry-run" if may_change else "with --overwrite"
            return f"it lacks the source's {in_force(missing, now)}: an import {option} adds it"
        await add_lock(services, row, missing)
        self._report.count("locked")
        return ""

    def _may_strengthen(self, existing: Lock, missing: Lock) -> bool:
        """Whether the lock of a copy may be changed without ``--overwrite``."""
        return existing == Lock()

    def _kept_lock(self, bucket: BucketRecord, lock: Lock | None) -> Lock | None:
        return lock if OBJECT_LOCK in bucket.documents else None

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
        await self._put(bucket, item, opened, pieces, replica)

    async def _put(
        self,
        bucket: BucketRecord,
        item: Item,
        opened: Opened,
        pieces: AsyncGenerator[bytes, None],
        replica: Replica | None,
    ) -> tuple[Committed, str]:
        """Store an item as one piece. Returns the result, and the MD5 of the bytes that the source sent."""
        services = self._services
        attributes = opened.attributes
        if not opened.has_class:
            attributes = replace(attributes, storage_class=bucket.default_storage_class)
        if opened.has_kms_key and await self._must_request_kms(bucket):
            attributes = replace(attributes, encryption=Encryption(SSE_KMS))
        body = ItemBody(item, opened, pieces, self._report.progress)
        received = await services.objects.receive(body, NewObject(bucket, item.key, attributes))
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
        command = CommitObject(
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
                lock=self._kept_lock(bucket, opened.lock),
            ),
            condition=self._condition(bucket, replica),
            modified=modified if versioned else None,
            replica=replica,
        )
        self._before_commit(bucket, item, command)
        return await received.commit(command), body.md5

    def _before_commit(self, bucket: BucketRecord, item: Item, command: CommitObject) -> None:
        """Called when the bytes of an item are stored, but not visible yet."""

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
