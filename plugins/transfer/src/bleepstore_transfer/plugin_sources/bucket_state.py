"""Prepares a bucket of the store for the first version that an import writes to it."""

from __future__ import annotations

import asyncio

from bleepstore.events import NOTIFICATION
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.lifecycle_rules import LIFECYCLE
from bleepstore.metadata.replication import IMPORTED
from bleepstore.metadata.version_ids import SAVED_VERSIONING, VERSIONING

ENABLED = b"Enabled"
SUSPENDED = b"Suspended"


class BucketState:
    """The state of a bucket during an import. It changes nothing until a version is missing."""

    def __init__(self, services: Services, bucket: BucketRecord) -> None:
        self.bucket = bucket
        self._services = services
        self._is_served = services.metadata.attached or services.metadata.replicated
        self._lock = asyncio.Lock()
        self._versioning: bytes | None = None
        """The state that :meth:`require_versioning` has ensured."""

    async def active_rules(self) -> list[str]:
        """The settings of the bucket that would act on imported versions."""
        documents = self.bucket.documents
        active = {
            "lifecycle rules": LIFECYCLE in documents and self._is_served,
            "notifications": NOTIFICATION in documents,
            "a default retention": bool(await self._document(OBJECT_LOCK)),
        }
        return [name for name, is_active in active.items() if is_active]

    async def may_suspend(self) -> bool:
        """Whether versioning may be suspended. If clients rely on it, their writes would replace versions."""
        return not self._is_served or await self._document(VERSIONING) == SUSPENDED

    async def require_versioning(self, state: bytes) -> None:
        """Set the state until :meth:`restore_versioning`. Raises Refused."""
        async with self._lock:
            if state == self._versioning:
                return
            if self._versioning is None:  # the ids of deleted versions are recorded from now on
                await self._put(IMPORTED, b"%d" % self._services.clock())
            existing = await self._document(VERSIONING)
            if existing != state:
                # Save the state first, so that a server or the next run restores it after a kill.
                if await self._document(SAVED_VERSIONING) is None:
                    await self._put(SAVED_VERSIONING, existing or ENABLED)
                await self._put(VERSIONING, state)
            await self.reload()
            self._versioning = state

    async def restore_versioning(self) -> None:
        """Restore the versioning state that an import has saved. Raises Refused."""
        saved = await self._document(SAVED_VERSIONING)
        if saved is not None:
            if saved != await self._document(VERSIONING):
                await self._put(VERSIONING, saved)
            await self._put(SAVED_VERSIONING, None)

    async def reload(self) -> None:
        bucket = await self._services.metadata.bucket(self.bucket.name)
        if bucket is not None and bucket.id == self.bucket.id:
            self.bucket = bucket

    async def _document(self, name: str) -> bytes | None:
        return await self._services.metadata.bucket_document(self.bucket.id, name)

    async def _put(self, name: str, body: bytes | None) -> None:
        command = PutBucketDocument(**self._services.stamp(), bucket=self.bucket.id, name=name, body=body)
        await self._services.metadata.apply(command)
