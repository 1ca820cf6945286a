"""Puts the objects of an inventory report into its destination bucket."""

from __future__ import annotations

import asyncio
import hashlib
import json
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from bleepstore.access import ServiceCaller
from bleepstore.auth.policy_terms import ARN
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.commands import DeleteObject
from bleepstore.objects.current_rows import is_listed

from bleepstore_features.inventory.configuration import Inventory
from bleepstore_features.inventory.files import EXTENSIONS, DataFile, schema
from bleepstore_features.shared.report_writes import FAULTS, authorize_report, put_report

PIECE = 1024 * 1024
"""Bytes of a data file that are read at once."""


class ReportObjects:
    def __init__(
        self, services: Services, source: BucketRecord, destination: BucketRecord, inventory: Inventory
    ) -> None:
        self._services = services
        self._caller = ServiceCaller(source.name, source.owner)
        self._destination = destination
        self._folder = inventory.folder(source.name)
        self._encryption = inventory.encryption
        self._extension = EXTENSIONS[inventory.format]
        self._written: list[tuple[str, str | None]] = []
        """Key and version id of each object."""

    async def authorize(self) -> None:
        """Check that the destination would accept the data files.

        Each write is checked again. Raises S3Error.
        """
        key = f"{self._folder}data/{self._services.new_id()}-1.{self._extension}"
        await authorize_report(
            self._services, self._caller, self._destination, key, encryption=self._encryption
        )

    async def put_data(self, files: Sequence[tuple[Path, DataFile]]) -> Sequence[tuple[str, DataFile]]:
        """Put the data files. Returns them with their keys."""
        name = self._services.new_id()
        keyed = []
        for path, file in files:
            key = f"{self._folder}data/{name}-{file.name}"
            await self._put(key, _read(path), "application/octet-stream")
            keyed.append((key, file))
        return keyed

    async def put_manifest(
        self,
        source: str,
        format: str,
        columns: Sequence[str],
        data: Sequence[tuple[str, DataFile]],
        started: int,
        step: int,
    ) -> str:
        """Put the other objects. Returns the key of the manifest. ``step``: see :meth:`_free_time`."""
        manifest = {
            "sourceBucket": source,
            "destinationBucket": f"{ARN}{self._destination.name}",
            "version": "2016-11-30",
            "creationTimestamp": str(started),
            "fileFormat": format,
            "fileSchema": schema(format, columns),
            "files": [{"key": key, "size": file.size, "MD5checksum": file.md5} for key, file in data],
        }
        content = json.dumps(manifest, indent=2).encode()
        checksum = hashlib.md5(content, usedforsecurity=False).hexdigest()
        names = "\n".join(f"s3://{self._destination.name}/{key}" for key, _ in data)
        at = await self._free_time(started, step)
        await self._put(
            f"{self._folder}hive/dt={at:%Y-%m-%d-%H-%M}/symlink.txt", names.encode(), "text/plain"
        )
        await self._put(self._dated(at, "manifest.json"), content, "application/json")
        await self._put(self._dated(at, "manifest.checksum"), checksum.encode(), "text/plain")
        return self._dated(at, "manifest.json")

    def _dated(self, at: datetime, name: str) -> str:
        return f"{self._folder}{at:%Y-%m-%dT%H-%MZ}/{name}"

    async def _free_time(self, started: int, step: int) -> datetime:
        """The whole MINUTE or HOUR that names the report, or the next one without a report."""
        started -= started % step
        while True:
            at = datetime.fromtimestamp(started // 1000, UTC)
            manifest = self._dated(at, "manifest.json")
            if not await is_listed(self._services.objects, self._destination, manifest):
                return at
            started += step

    async def _put(self, key: str, content: bytes | AsyncIterator[bytes], content_type: str) -> None:
        stored = await put_report(
            self._services,
            self._caller,
            self._destination,
            key,
            content,
            content_type,
            encryption=self._encryption,
        )
        self._written.append((key, stored.version))

    async def remove(self) -> None:
        """Remove the objects of a report that could not be completed, the manifest first."""
        services = self._services
        for key, version in reversed(self._written):
            command = DeleteObject(
                **services.stamp(), bucket=self._destination.id, key=key, version=version or "null"
            )
            with suppress(*FAULTS):  # the retry writes objects with other names
                await services.objects.remove(self._destination, command)


async def _read(path: Path) -> AsyncIterator[bytes]:
    with path.open("rb") as file:
        while piece := await asyncio.to_thread(file.read, PIECE):
            yield piece
