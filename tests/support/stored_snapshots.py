"""Takes and reads snapshots directly in a data directory, so that a copy can stay unfinished."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any

from bleepstore.app.application import open_store
from bleepstore.cli.options import configuration
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows, stored_name
from bleepstore.metadata.commands import DeleteObject
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.store_listing import all_rows

LARGE = 70_000
"""An object of this size has a file."""


class OpenStore:
    """Names of buckets can be ``BUCKET@NAME``."""

    def __init__(self, services: Any) -> None:
        self.services = services
        self.metadata = services.metadata

    async def apply(self, kind: type, **values: Any) -> Any:
        return await self.metadata.apply(kind(**self.services.stamp(), **values))

    async def bucket(self, name: str) -> Any:
        return await self.metadata.bucket(stored_name(name))

    async def put(self, name: str, objects: Mapping[str, bytes], **more: Any) -> None:
        bucket = await find_bucket(self.services, name, make=True)
        for key, data in objects.items():
            await self.services.objects.put(
                bucket, key, data, **self.services.stamp(), content_type="text/plain", **more
            )

    async def delete(self, name: str, *keys: str) -> None:
        for key in keys:
            await self.apply(DeleteObject, bucket=(await self.bucket(name)).id, key=key)

    async def copy(self, source: str, name: str, *, is_fork: bool = False, rows: int = 10_000) -> int:
        """Begin a snapshot or a fork, and copy so many rows."""
        target = await self.apply(
            BeginCopy, source=(await self.bucket(source)).id, is_fork=is_fork, name=name
        )
        if rows:
            await self.apply(CopyRows, target=target, rows=rows)
        return int(target)

    async def drop(self, name: str, *, releases: bool = True) -> None:
        target = (await self.bucket(name)).id
        await self.apply(DropBucket, target=target)
        if releases:
            assert await self.apply(DropRows, target=target, rows=10_000)

    async def read(self, name: str) -> dict[str, bytes]:
        bucket = await self.bucket(name)
        objects = {}
        async for entry in all_rows(self.services, bucket):
            _, record = await self.metadata.object(bucket.name, entry.key, data=True)
            objects[entry.key] = b"".join([piece async for piece in self.services.objects.read(record)])
        return objects


def on_store(data: Path, work: Callable[[OpenStore], Awaitable[Any]], config: Path | None = None) -> Any:
    """Run ``work`` on a data directory, which is created if it is missing. A server may run."""

    async def run() -> Any:
        loaded, plugins = configuration(config, str(data), {"metadata.durability": "relaxed"})
        async with open_store(loaded.settings, plugins, create=True, shared=True) as services:
            return await work(OpenStore(services))

    return asyncio.run(run())
