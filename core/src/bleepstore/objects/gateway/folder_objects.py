"""The object store for a watched backend, such as a folder. ``specs/storage/folders.md`` has the rules.

A row may be missing or stale at any time, because other programs change the files. So a decision that depends
on a row first compares it with the file. Each bucket has a folder, which is created and removed with it.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import replace

from bleepstore.errors import S3Error
from bleepstore.metadata import (
    BucketRecord,
    Committed,
    Deleted,
    Intent,
    ObjectRecord,
    Reason,
    Refused,
    Reserved,
)
from bleepstore.metadata.commands import (
    CommitObject,
    CompleteUpload,
    Condition,
    CreateBucket,
    DeleteBucket,
    DeleteObject,
)
from bleepstore.metadata.encryption import SSE_S3
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.objects.body import BodyStream
from bleepstore.objects.encryption.customer_keys import CustomerKey
from bleepstore.objects.gateway.engines import Engines, attempts, blob_of
from bleepstore.objects.gateway.folder_quota import FolderQuota
from bleepstore.objects.gateway.foreign_files import Reading, adopt_file
from bleepstore.objects.gateway.gateway import BATCH, GatewayObjects
from bleepstore.objects.gateway.hidden_rows import HiddenRows
from bleepstore.objects.gateway.unnoticed_changes import FileBody, as_change
from bleepstore.objects.gateway.writes import Gateway, _Write
from bleepstore.storage import Damaged, ReadOnly, StorageFault, TokenMismatch, Unavailable, Unsupported
from bleepstore.storage.native import NativeStaged
from bleepstore.storage.watched import WatchedBackend

READ_ONLY = "the folder is served read-only"
EXCLUDED = "This key contains a name that is not served: see the server's setting storage.files.exclude."


def _has_precondition(command: CommitObject | CompleteUpload | DeleteObject) -> bool:
    if command.condition != Condition():
        return True
    return isinstance(command, DeleteObject) and bool(command.match)


class FolderGateway(Gateway):
    quota: FolderQuota | None = None
    """The scanner sets it."""

    async def _publish(self, write: _Write) -> Committed | None:
        if self.quota is None:
            return await super()._publish(write)
        async with self.quota.creating(write.bucket, write.command.key):
            return await super()._publish(write)

    async def discover(self, bucket: BucketRecord, key: str, reading: Reading | None = None) -> bool:
        """Create the row of a file that has none. Returns whether the file exists. Raises as ``renew``."""
        name = self.storage.name_of(bucket.name, key)
        if await self.storage.stat(name) is None:
            return False
        async with self.keys.hold(("renew", bucket.id, key)):  # concurrent requests hash the file only once
            async for _ in attempts():
                intent = await self.settle(bucket.id, key)
                _, row = await self.engines.metadata.object(bucket.name, key)
                if row is not None:
                    return True
                if intent is not None:
                    continue  # the file may be that of our own write, which has its own owner and tags

                is_adopted = await adopt_file(
                    self.engines, name, bucket=bucket.id, key=key, seq=0, owner=bucket.owner, reading=reading
                )
                if is_adopted:
                    return True
        raise Unavailable(f"{key}: another write of this object is in progress")

    async def _reserve(
        self, reservation: str, fingerprint: str, command: CommitObject | CompleteUpload | DeleteObject
    ) -> Reserved:
        # If the command has no precondition, the state of the file does not matter.
        expected = await super()._reserve(reservation, fingerprint, command)
        assert isinstance(self.storage, WatchedBackend)
        if self.storage.any_token is None or _has_precondition(command):
            return expected
        return replace(expected, token=self.storage.any_token)

    async def _settle_for_read(self, row: ObjectRecord, *, is_last_attempt: bool) -> Intent | None:
        """Wait for a writer that is alive: its file is visible before it is synced."""
        return await self.settle(row.bucket, row.key)

    async def _was_stale(self, bucket: BucketRecord, key: str, refused: Refused) -> bool:
        if refused.reason is Reason.NO_SUCH_KEY:
            return await self.discover(bucket, key)
        return await super()._was_stale(bucket, key, refused)

    async def _outcome(
        self,
        bucket: BucketRecord,
        command: CommitObject | CompleteUpload | DeleteObject,
        reservation: str,
        expected: Reserved,
        staged: NativeStaged | None = None,
    ) -> Committed | Deleted | None:
        """Record the state of the file, but never report a success: the sync of the change has failed."""
        await super()._outcome(bucket, command, reservation, expected, staged)
        return None


class FolderObjects(GatewayObjects):
    is_watched = True
    _refreshes = True
    gateway: FolderGateway
    reports_damage = True
    """Commands report bytes that do not match their row. A server first asks ``as_change``."""

    def __init__(self, engines: Engines, *, encrypted_at_rest: bool = False) -> None:
        super().__init__(engines, encrypted_at_rest=encrypted_at_rest)
        assert isinstance(engines.storage, WatchedBackend)
        self.folder = engines.storage
        self.gateway = FolderGateway(engines)
        self.is_read_only = self.folder.read_only
        self.hidden = HiddenRows(engines.metadata, self.folder)
        self.hidden.install()

    async def claim(self, *, is_forced: bool) -> None:
        if self.metadata.fresh:  # for an existing store, a missing marker can mean a missing mount
            await self.folder.claim(self.metadata.store_id)
        await self.start()

    # --- objects ----------------------------------------------------------------------------------------

    async def is_stale(self, found: ObjectRecord) -> bool:
        return not await self.folder.is_current(blob_of(found))

    async def open(
        self, found: ObjectRecord, start: int, length: int, customer_key: CustomerKey | None = None
    ) -> bytes | BodyStream:
        if self.reports_damage:
            return await super().open(found, start, length, customer_key)
        try:
            try:
                body = await super().open(found, start, length, customer_key)
            except TokenMismatch:
                # The caller, such as a query, may hold an old row. The same seq means the same bytes.
                bucket_name = blob_of(found).name.partition("/")[0]
                bucket = await self.metadata.bucket(bucket_name)
                renewed = None if bucket is None else await self.renew(bucket, found)
                if renewed is None or renewed.seq != found.seq:
                    raise
                body = await super().open(renewed, start, length, customer_key)
        except Damaged as fault:
            raise await as_change(self.gateway.engines, found, fault) from fault
        return body if isinstance(body, bytes) else FileBody(self.gateway.engines, found, body)

    async def exists(self, bucket: BucketRecord, key: str) -> bool:
        return await self.folder.stat(self.folder.name_of(bucket.name, key)) is not None

    async def refresh(self, bucket: BucketRecord, key: str, row: ObjectRecord | None) -> bool:
        """Create, update or delete the row of a key if its file differs. Returns whether it did."""
        if row is None:
            return await self.gateway.discover(bucket, key)
        if not await self.is_stale(row):
            return False
        await self.renew(bucket, row)
        return True

    async def remove(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        if self.is_read_only:
            raise ReadOnly(READ_ONLY)
        _, row = await self.metadata.object(bucket.name, command.key)
        if row is None and self.folder.is_excluded(self.folder.name_of(bucket.name, command.key)):
            raise S3Error("InvalidRequest", EXCLUDED, Key=command.key)

        # A file is deleted only if it has a row, so a new file gets one first.
        if row is None and not _has_precondition(command):  # the file is not read: its ETag does not matter
            await self.gateway.discover(bucket, command.key, Reading(self.folder, budget=0))
        elif row is None or command.condition.if_match is not None:
            # The backend notices a changed file itself. It ignores a missing one, which must fail If-Match.
            await self.refresh(bucket, command.key, row)
        return await super().remove(bucket, command)

    @property
    def renames(self) -> bool:
        return self.folder.renames and getattr(self.metadata, "has_file_commands", False)

    async def rename(self, bucket: BucketRecord, source: ObjectRecord, command: RenameObject) -> None:
        """Rename the file and move its row. Raises StorageFault, and Refused as the command does."""
        from bleepstore.objects.gateway.folder_renames import Rename

        quota = self.gateway.quota
        within_quota = contextlib.nullcontext() if quota is None else quota.creating(bucket, command.key)
        async with within_quota:
            await self.gateway.finish(Rename(self.gateway, bucket, source, command).run())

    async def reserve_folders(self, bucket: BucketRecord, prefix: str) -> bool:
        """Count the folders of a prefix as created. ``False``: they would exceed a quota."""
        quota = self.gateway.quota
        if quota is None:
            return True
        with contextlib.suppress(Refused):
            async with quota.creating(bucket, prefix):
                return True
        return False

    def check_encryption(self, algorithm: str) -> None:
        if algorithm != SSE_S3 or not self._encrypted_at_rest:
            raise S3Error(
                "NotImplemented",
                "This server keeps objects as ordinary files, and cannot encrypt them. It accepts only "
                f"{SSE_S3}, and only if storage.encrypted_at_rest declares that the disk is encrypted.",
                Header="x-amz-server-side-encryption",
            )

    # --- buckets ----------------------------------------------------------------------------------------

    async def create_bucket(self, command: CreateBucket) -> BucketRecord:
        # Create the row before the folder. Otherwise a scan could create it, without the command's settings.
        only = self.folder.only_bucket
        if only not in (None, command.name):
            raise Unsupported(f"this server serves one folder as the bucket {only}, and has no others")
        if await self.folder.has_bucket(command.name):
            return await super().create_bucket(command)
        if self.is_read_only:
            raise ReadOnly(f"{READ_ONLY}, and has no folder {command.name}")
        return await self.gateway.finish(self._create_with_folder(command))

    async def _create_with_folder(self, command: CreateBucket) -> BucketRecord:
        bucket = await super().create_bucket(command)
        try:
            await self.folder.create_bucket(bucket.name)
        except StorageFault:
            with contextlib.suppress(Refused):
                await self.gateway.engines.apply(DeleteBucket, bucket=bucket.id)
            raise
        return bucket

    async def restore_bucket(self, bucket: BucketRecord) -> None:
        if not await self.folder.has_bucket(bucket.name):
            await self.folder.create_bucket(bucket.name)

    async def delete_bucket(self, bucket: BucketRecord, command: DeleteBucket) -> None:
        # Remove the folder before the row. Otherwise the bucket would lose its settings if a file remains.
        if self.is_read_only:
            raise ReadOnly(READ_ONLY)
        if bucket.name == self.folder.only_bucket:
            message = "This bucket is the served folder itself, and cannot be deleted."
            raise S3Error("InvalidRequest", message, BucketName=bucket.name)
        if await self._has_objects(bucket):
            raise Refused(Reason.BUCKET_NOT_EMPTY)
        await self.gateway.finish(self._delete_with_folder(bucket, command))

    async def _delete_with_folder(self, bucket: BucketRecord, command: DeleteBucket) -> None:
        try:
            await self.folder.delete_bucket(bucket.name)
        except ReadOnly:
            raise
        except Unsupported as fault:
            message = f"The bucket you tried to delete is not empty: {fault}."
            raise S3Error("BucketNotEmpty", message, BucketName=bucket.name) from fault
        await self._delete_hidden_rows(bucket)
        await super().delete_bucket(bucket, command)

    async def _delete_hidden_rows(self, bucket: BucketRecord) -> None:
        """Delete the rows of excluded keys, which no client can delete. Their folder is already gone."""
        after = ""
        while page := await self.metadata.upstream_states(bucket, after=after, limit=BATCH):
            after = page[-1][0]
            deletions = []
            for key, _, _, seq in page:
                name = self.folder.name_of(bucket.name, key)
                if self.folder.is_excluded(name):
                    # The adoption of a missing file deletes its row.
                    adoption = adopt_file(self.gateway.engines, name, bucket=bucket.id, key=key, seq=seq)
                    deletions.append(adoption)
            await asyncio.gather(*deletions)

    async def _has_objects(self, bucket: BucketRecord) -> bool:
        """Whether a write is in progress, or a row has its file. Deletes the rows of removed files."""
        intents = await self.metadata.intents(1, after=(bucket.id, ""))
        if intents and intents[0].bucket == bucket.id:
            return True
        page = await self.metadata.list_objects(bucket.id, prefix="", delimiter="", after="", limit=BATCH)
        rows = []
        for entry in page.entries:
            assert not isinstance(entry, str)
            if await self.folder.stat(self.folder.name_of(bucket.name, entry.key)) is not None:
                return True
            _, row = await self.metadata.object(bucket.name, entry.key)
            rows.append(row)

        # These rows have no file. `renew` deletes them, unless a file has just appeared.
        renewed = await asyncio.gather(*(self.renew(bucket, row) for row in rows if row is not None))
        return page.truncated or any(row is not None for row in renewed)
