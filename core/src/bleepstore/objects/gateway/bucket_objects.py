"""The object store for an existing cloud bucket that is served in place.

Other programs write there at any time, so a key without a row may still have an object.

``specs/storage/gateways.md`` has the rules.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.metadata import (
    BucketRecord,
    Deleted,
    Listing,
    ObjectEntry,
    ObjectRecord,
    Reason,
    Refused,
    VersionEntry,
)
from bleepstore.metadata.commands import CreateBucket, DeleteBucket, DeleteObject
from bleepstore.metadata.version_reads import only_version
from bleepstore.objects.gateway.cloud_listing import is_real_prefix, list_cloud
from bleepstore.objects.gateway.engines import Engines, attempts, blob_of
from bleepstore.objects.gateway.gateway import GatewayObjects
from bleepstore.objects.gateway.upstream_changes import adopt
from bleepstore.objects.gateway.writes import Gateway
from bleepstore.settings import ConfigError
from bleepstore.storage import (
    AccessRefused,
    KeyTooLong,
    ReadOnly,
    StorageFault,
    StoreMismatch,
    Unavailable,
    Unsupported,
)
from bleepstore.storage._cloud_bucket import READ_ONLY, CloudBucket, ReadOnlyBucket, is_private, served_cloud

MAY_ONLY_READ = "if these credentials can only read, add --read-only"


class BucketGateway(Gateway):
    async def exists(self, bucket: BucketRecord, key: str) -> bool:
        """Whether the cloud has an object with exactly this key."""
        name = self.storage.name_of(bucket.name, key)
        cloud = served_cloud(self.storage)
        assert cloud is not None
        if not await is_real_prefix(cloud, key):
            return False
        if await self.storage.stat(name) is None:
            return False
        has_plain_slashes = "\\" not in key and "" not in key.split("/")
        if has_plain_slashes:
            return True
        # Some services answer `a/b/`, for example, with the object `a/b`. A listing has the real name, before
        # all longer ones.
        listed = await anext(self.storage.objects(bucket.name, prefix=key), None)
        return listed is not None and listed.key == key

    async def discover(self, bucket: BucketRecord, key: str) -> bool:
        """Create the row of an object that has none. Returns whether the object exists."""
        if not await self.exists(bucket, key):
            return False
        name = self.storage.name_of(bucket.name, key)
        async for _ in attempts():
            intent = await self.settle(bucket.id, key)
            _, row = await self.engines.metadata.object(bucket.name, key)
            if row is not None:
                return True
            if intent is not None:
                continue  # these may be the bytes of our own write, which has its own owner and tags
            if await adopt(self.engines, name, bucket=bucket.id, key=key, seq=0, owner=bucket.owner):
                return True
        raise Unavailable(f"{key}: another write of this object is in progress")

    async def _was_stale(self, bucket: BucketRecord, key: str, refused: Refused) -> bool:
        if refused.reason is Reason.NO_SUCH_KEY:
            return await self.discover(bucket, key)
        return await super()._was_stale(bucket, key, refused)


class BucketObjects(GatewayObjects):
    _refreshes = True
    _lists_cloud = True
    gateway: BucketGateway

    def __init__(self, engines: Engines, cloud: CloudBucket, *, encrypted_at_rest: bool = False) -> None:
        super().__init__(engines, encrypted_at_rest=encrypted_at_rest)
        self.cloud = cloud
        self.gateway = BucketGateway(engines)
        self.is_read_only = isinstance(engines.storage, ReadOnlyBucket)

    async def start(self, *, claim: bool = False) -> None:
        try:
            await super().start(claim=claim)
        except StoreMismatch as error:
            # A StoreMismatch would discard a new store, but `import --claim` needs its recorded URL.
            raise ConfigError(str(error)) from error
        except AccessRefused as error:
            if self.is_read_only or not await self._can_list():
                raise
            raise AccessRefused(f"{error}; {MAY_ONLY_READ}") from error

    async def _can_list(self) -> bool:
        try:
            await self.cloud.list_once()
        except StorageFault:
            return False
        return True

    async def claim(self, *, is_forced: bool) -> None:
        if self.is_read_only:
            raise ReadOnly(f"{READ_ONLY}, so it needs no marker: first start the server without --read-only")
        await super().claim(is_forced=is_forced)

    def _claim_hint(self, refusal: str) -> str | None:
        return (
            "only one gateway can write there. Add --read-only, or take it over with "
            "`bleepstore import --claim DIR` and start again"
        )

    # --- listings ---------------------------------------------------------------------------------------

    async def list_objects(
        self, bucket: BucketRecord, *, prefix: str, delimiter: str, after: str, limit: int
    ) -> Listing[ObjectEntry]:
        return await list_cloud(
            self.metadata, self.cloud, bucket, prefix=prefix, delimiter=delimiter, after=after, limit=limit
        )

    async def list_versions(
        self, bucket: BucketRecord, *, prefix: str, delimiter: str, after: tuple[str, str], limit: int
    ) -> Listing[VersionEntry]:
        page = await self.list_objects(
            bucket, prefix=prefix, delimiter=delimiter, after=after[0], limit=limit
        )
        versions = [entry if isinstance(entry, str) else only_version(entry) for entry in page.entries]
        return Listing(entries=versions, truncated=page.truncated)

    # --- objects ----------------------------------------------------------------------------------------

    def check_key(self, key: str) -> None:
        """Refuse a key that would not reach its own object. Raises S3Error."""
        try:
            self.cloud.check_key(key)
        except KeyTooLong as fault:
            raise S3Error("KeyTooLongError", f"Your key is too long: {fault}") from fault
        except Unsupported as fault:
            raise S3Error("InvalidRequest", f"This key cannot be served: {fault}.", Key=key) from fault

    async def exists(self, bucket: BucketRecord, key: str) -> bool:
        return not is_private(key) and await self.gateway.exists(bucket, key)

    async def refresh(self, bucket: BucketRecord, key: str, row: ObjectRecord | None) -> bool:
        """Create, update or delete the row of a key if the cloud differs. Returns whether it did."""
        if is_private(key):
            return False
        self.check_key(key)
        if row is None:
            return await self.gateway.discover(bucket, key)
        blob = blob_of(row)
        upstream = await self.cloud.stat(blob.name)
        if upstream is None or not self.cloud.is_at(blob, upstream):
            await self.renew(bucket, row)
            return True
        if upstream.headers and not row.properties.attributes.headers:
            # When the row was made, the gateway was only allowed to list this object.
            return await adopt(self.gateway.engines, blob.name, bucket=bucket.id, key=key, seq=row.seq)
        return False

    async def remove(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        if self.is_read_only:
            raise ReadOnly(READ_ONLY)
        self.check_key(command.key)
        _, row = await self.metadata.object(bucket.name, command.key)
        # The cloud refuses to delete a changed object. It ignores a missing one, which must fail If-Match.
        if row is None or command.condition.if_match is not None:
            await self.refresh(bucket, command.key, row)
        return await super().remove(bucket, command)

    # --- buckets ----------------------------------------------------------------------------------------

    async def create_bucket(self, command: CreateBucket) -> BucketRecord:
        if command.name != self.cloud.as_bucket:
            raise Unsupported(f"this server serves one cloud bucket as {self.cloud.as_bucket}, and no others")
        return await super().create_bucket(command)

    async def delete_bucket(self, bucket: BucketRecord, command: DeleteBucket) -> None:
        message = "This bucket is the served cloud bucket itself, and cannot be deleted."
        raise S3Error("InvalidRequest", message, BucketName=bucket.name)
