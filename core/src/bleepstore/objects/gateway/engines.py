"""Metadata engine, storage backend and helpers that all modules of the gateway use."""

from __future__ import annotations

import asyncio
import hashlib
import random
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field
from typing import Any

from bleepstore.backoff import Backoff
from bleepstore.metadata import Attributes, Intent, MetadataBusy, MetadataEngine, ObjectRecord
from bleepstore.metadata.commands import Command
from bleepstore.objects.encryption.customer_keys import CustomerKey
from bleepstore.objects.gateway.upstream_encryption import for_upstream
from bleepstore.objects.restricting_tags import RestrictingTags
from bleepstore.storage import Blob, BlobMissing, Target
from bleepstore.storage.native import NativeBackend, UpstreamObject
from bleepstore.storage.watched import WatchedBackend

LEASE = 120_000
"""After this many milliseconds, a write has failed: its intent is resolved even if its process runs."""
RETRY_TIMEOUT = 8.0
"""How many seconds a command is retried while another write holds its key, or the command queue is full."""


@dataclass(slots=True)
class Engines:
    metadata: MetadataEngine
    storage: NativeBackend
    clock: Callable[[], int]
    new_id: Callable[[], str]
    active: set[str] = field(default_factory=set)
    """Reservations of the writes in progress in this process."""
    restricting_tags: RestrictingTags = field(init=False)

    def __post_init__(self) -> None:
        self.restricting_tags = RestrictingTags(self.metadata)

    @property
    def upstream(self) -> str:
        """What messages call the place of the objects."""
        return "the folder" if isinstance(self.storage, WatchedBackend) else "the cloud"

    async def apply(self, kind: type[Command], **values: Any) -> Any:
        """Apply a command with a new id and the current time."""
        return await self.metadata.apply(kind(id=self.new_id(), at=self.clock(), **values))

    async def record(self, command: Command) -> Any:
        """Apply a command that records a change of the cloud. Retry while the command queue is full."""
        async for last in attempts():
            try:
                return await self.metadata.apply(command)
            except MetadataBusy:
                if last:
                    raise
        raise AssertionError("unreachable")

    async def may_resolve(self, intent: Intent) -> bool:
        """Whether the write that an intent belongs to is no longer in progress."""
        if intent.holder == self.metadata.holder:
            return intent.reservation not in self.active
        if not await self.metadata.is_alive(intent.holder):
            return True
        return self.clock() - intent.at > LEASE


async def attempts(seconds: float = RETRY_TIMEOUT) -> AsyncIterator[bool]:
    """Yield for each attempt whether it is the last one. Between attempts it backs off."""
    loop = asyncio.get_running_loop()
    end = loop.time() + seconds
    backoff = Backoff(0.005, 0.25)
    while loop.time() < end:
        yield False
        await asyncio.sleep(backoff.next_delay() * random.uniform(0.5, 1.0))  # noqa: S311 - no secret
    yield True


def blob_of(record: ObjectRecord) -> Blob:
    """The blob of an object. Raises BlobMissing if the record has none."""
    if record.blob is None:
        raise BlobMissing(record.key)
    return Blob(name=record.blob, size=record.size, token=record.token, modified=record.modified)


def etag_of_token(upstream: UpstreamObject) -> str:
    """An ETag for unread bytes. It looks like that of a multipart upload, so clients do not verify it."""
    token = upstream.first_token or upstream.token
    return f"{hashlib.md5(token.encode(), usedforsecurity=False).hexdigest()}-1"


def target_of(
    bucket: str, key: str, attributes: Attributes, customer_key: CustomerKey | None = None
) -> Target:
    return Target(
        bucket=bucket,
        key=key,
        headers=attributes.headers,
        metadata=attributes.metadata,
        encryption=for_upstream(attributes.encryption, customer_key),
    )
