"""Exports one object: compares it with the target, copies and verifies it, and names what the copy lacks."""

from __future__ import annotations

import asyncio
from argparse import Namespace
from collections.abc import AsyncGenerator
from contextlib import aclosing, nullcontext

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, ObjectRecord
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.objects.current_rows import row_of_listed
from bleepstore.objects.server_body import MD5, RunningDigests
from bleepstore.objects.store import CHANGED
from bleepstore.storage import StorageFault
from bleepstore.terminal import counted

from bleepstore_transfer.command_runner import CircuitBreaker
from bleepstore_transfer.copied_locks import part_in_force
from bleepstore_transfer.export_targets import Original, State, Target
from bleepstore_transfer.import_sources import SMALL
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import AT_ONCE
from bleepstore_transfer.verifying import (
    VerificationFailed,
    digests_for,
    full_checksum,
    stored_pieces,
    verifiable_etag,
    verified,
)

OTHER_OBJECT = "the destination has a different object with this key"
Finding = tuple[str, str]
"""Kind and detail."""


class Export:
    def __init__(self, services: Services, target: Target, report: Report, options: Namespace) -> None:
        self._services = services
        self._target = target
        self._report = report
        self._overwrite: bool = options.overwrite
        self._verify: bool = options.verify
        self._dry_run: bool = options.dry_run
        self._breaker = CircuitBreaker()
        self._large = asyncio.Semaphore(AT_ONCE)
        self.has_seen_acl = False
        """Whether an object had an ACL. An export does not copy them."""

    async def export_object(self, bucket: BucketRecord, entry: tuple[str, int]) -> None:
        """Copy an object if the target does not have it. Report errors that concern only this object.

        Raises CommandFailed if the target is down.
        """
        key, size = entry
        async with self._large if size > SMALL else nullcontext():
            try:
                await self._export_key(bucket, key)
            except ObjectFault as error:
                if not error.answered:
                    self._breaker.failed(error)
                self._report.add_finding("unwritable", bucket.name, key, str(error))
            except VerificationFailed as error:
                self._report.add_finding("damaged", bucket.name, key, f"{error}: not exported")
            except MetadataDamaged:
                text = "its metadata is damaged or does not match its checksum: not exported"
                self._report.add_finding("damaged", bucket.name, key, text)
            except StorageFault as error:
                self._report.add_finding("unreadable", bucket.name, key, str(error) or type(error).__name__)
            else:
                self._breaker.succeeded()
            finally:
                self._target.release(key)

    async def _export_key(self, bucket: BucketRecord, key: str) -> None:
        """Export an object, or its new state if it has changed since its row was read."""
        row = await row_of_listed(self._services.objects, bucket, key)
        if row is None:
            return
        self._report.progress.objects += 1
        self.has_seen_acl |= row.properties.acl is not None
        try:
            finding = await self._export(await self._original(bucket, row))
        except CHANGED:
            renewed = await self._services.objects.renew(bucket, row)
            if renewed is None:
                raise
            finding = await self._export(await self._original(bucket, renewed))
        if finding is not None:
            kind, detail = finding
            self._report.add_finding(kind, bucket.name, key, detail)

    async def _original(self, bucket: BucketRecord, row: ObjectRecord) -> Original:
        services = self._services

        def read() -> AsyncGenerator[bytes, None]:
            return verified(services, row, stored_pieces(services, bucket, row), self._report)

        lock = await services.metadata.lock(row) if OBJECT_LOCK in bucket.documents else None
        return Original(bucket, row, part_in_force(lock, services.clock()), read)

    async def _export(self, original: Original) -> Finding | None:
        comparison = await self._target.compare(original)
        if comparison.state is not State.ABSENT:
            difference = await self._difference(original, comparison.state, comparison.other_properties)
            if difference is None:
                self._report.count("there already")
                self._report.progress.spared += original.row.size
                return await self._complete(original, is_new=False)
            if not self._overwrite:
                kind, detail = difference
                remedy = "--overwrite --verify" if kind == "damaged" else "--overwrite"
                return kind, f"{detail}: {remedy} replaces it"

        if self._dry_run:
            self._report.count("to export")
            return None
        fault = await self._copy(original)
        if fault and self._overwrite:
            fault = await self._copy(original)
        self._report.count("exported")
        if fault:
            return "damaged", f"in the copy, {fault}"
        return await self._complete(original, is_new=True)

    async def _difference(
        self, original: Original, state: State, other_properties: tuple[str, ...]
    ) -> Finding | None:
        """Why the object at the target is not a copy of ``original``. ``None`` if it is one."""
        if state is State.OTHER:
            return "differs", OTHER_OBJECT
        if other_properties:
            return "differs", f"the object at the destination differs in {', '.join(other_properties)}"
        if state is State.SAME and not self._verify:
            return None

        try:
            fault = await self._fault_of_copy(original)
        except ObjectFault as error:
            if not self._overwrite:
                raise
            fault = str(error)  # a server refuses to send an object that it knows to be damaged
        if fault is None:
            return None
        return ("damaged", f"in the copy, {fault}") if state is State.SAME else ("differs", OTHER_OBJECT)

    async def _copy(self, original: Original) -> str | None:
        """Write an object. Returns the fault that ``--verify`` finds in the copy."""
        await self._target.put(original)
        return await self._fault_of_copy(original) if self._verify else None

    async def _fault_of_copy(self, original: Original) -> str | None:
        """Read the copy, and return how its bytes differ. ``None`` if they do not."""
        row = original.row
        md5 = verifiable_etag(row)
        checksum = full_checksum(row)
        if checksum is None and not MD5.fullmatch(md5):
            # The row has no digest of all bytes, as after many multipart uploads.
            digests = RunningDigests()
            async with aclosing(original.read()) as pieces:
                async for piece in pieces:
                    await digests.update(piece)
            md5 = digests.md5

        digests = digests_for(row)
        async with aclosing(self._target.read(original)) as pieces:
            async for piece in pieces:
                await digests.update(piece)
                self._report.progress.moved += len(piece)
        return digests.mismatch(row.size, md5, checksum)

    async def _complete(self, original: Original, *, is_new: bool) -> Finding | None:
        lacking = await self._target.complete(original, is_new=is_new)
        reads = self._services.metadata.annotation_reads
        annotations = () if reads is None else await reads.page(original.row)
        if annotations:
            lacking.append(f"{counted(len(annotations), 'annotation')}, which an export cannot copy")
        return ("incomplete", f"the copy lacks {'; '.join(lacking)}") if lacking else None
