"""Imports from a bucket of Google or a container of Azure, through its backend. It only reads there."""

from __future__ import annotations

import contextlib
import logging
import time
from argparse import Namespace
from collections.abc import AsyncGenerator, AsyncIterator, Collection
from typing import Any

from bleepstore.config.served_bucket import cloud_url
from bleepstore.config.storage_urls import read_url
from bleepstore.metadata.encryption import SSE_KMS
from bleepstore.objects.gateway.upstream_changes import with_valid_headers
from bleepstore.plugin import Context
from bleepstore.storage import Blob, StorageFault, Unavailable
from bleepstore.storage._cloud_bucket import CloudBucket, Unserved
from bleepstore.storage.native import UpstreamObject
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import INTO_HINT, is_selected, is_usable

from bleepstore_transfer.import_sources import Item, Opened, Source, attributes_of
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import AT_ONCE


class CloudSource(Source):
    at_once = AT_ONCE

    def __init__(self, options: Namespace, report: Report) -> None:
        """Nothing is sent yet. Raises CommandFailed."""
        self._url: str = options.source.rstrip("/")
        self._report = report
        if options.profile or options.region:
            raise CommandFailed("--profile and --region apply only to s3://")
        if f"{cloud_url(options.settings)}/".startswith(f"{self._url}/"):
            raise CommandFailed(
                f"{self._url} would be copied into itself, because this gateway stores its objects there: "
                "give one folder as SOURCE, or import without SOURCE to register the objects in place"
            )
        self._bucket: str = options.into or self._url.split("/")[2]
        self._cloud = _backend(options, self._bucket)

    async def buckets(self, only: Collection[str]) -> AsyncIterator[str]:
        await self._connect()
        if is_selected(self._bucket, list(only), Report.silent()):
            yield self._bucket

    async def _connect(self) -> None:
        try:
            await self._cloud.service()
            await self._cloud.list_once()
        except StorageFault as fault:
            raise CommandFailed(f"{self._url}: {fault}") from fault

    async def items(self, only: Collection[str], prefix: str) -> AsyncIterator[Item]:
        await self._connect()
        if not is_selected(self._bucket, list(only), self._report, INTO_HINT):
            return
        try:
            async for page in self._cloud.entries(self._bucket, prefix=prefix):
                for listed in page:
                    if isinstance(listed, Unserved):
                        self._report_unserved(listed)
                    elif is_usable(self._bucket, listed.key, self._report):
                        yield _item(listed)
        except StorageFault as fault:
            raise CommandFailed(f"{self._url}: {fault}") from fault

    def _report_unserved(self, listed: Unserved) -> None:
        if listed.is_folder:
            self._report.count("skipped")
        else:
            self._report.add_finding("unusable", self._bucket, listed.key, f"skipped because {listed.cause}")

    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        """Raises ObjectFault, for example if the object has changed since it was listed."""
        blob = Blob(name=f"{item.bucket}/{item.key}", size=item.size, token=item.place)
        if item.described is not None:
            return item.described, self._pieces(blob)
        try:
            found = await self._cloud.stat(blob.name)
        except StorageFault as fault:
            raise _object_fault(fault) from fault
        if found is None or found.token != blob.token:
            raise ObjectFault("it was changed or deleted during the import")
        try:
            return _describe(found), self._pieces(blob)
        except ValueError as error:
            raise ObjectFault(f"its metadata cannot be stored: {error}") from error

    async def _pieces(self, blob: Blob) -> AsyncGenerator[bytes, None]:
        try:
            reader = await self._cloud.open(blob)
            try:
                async for piece in reader:
                    yield piece
            finally:
                await reader.close()
        except StorageFault as fault:
            raise _object_fault(fault) from fault


def _backend(options: Namespace, bucket: str) -> CloudBucket:
    """The backend of SOURCE, which presents its objects as one bucket."""
    settings = options.settings
    installed = [one for specs in options.plugins.manager.hook.bleepstore_storage_backends() for one in specs]
    try:
        spec, place = read_url(options.source, installed, settings.plugins.disabled)
    except ValueError as error:
        raise CommandFailed(f"{options.source}: {error}") from None
    shape: Any = spec.section
    section = shape(**place, endpoint=options.endpoint or "", as_bucket=bucket, read_only=True)
    log = logging.getLogger(f"bleepstore.{spec.name}")
    cloud = spec.build(Context(settings=settings, section=section, log=log, clock=_clock))
    assert isinstance(cloud, CloudBucket)
    return cloud


def _clock() -> int:
    return time.time_ns() // 1_000_000


def _item(listed: UpstreamObject) -> Item:
    # Listings omit the digests or the metadata of an object with a KMS key.
    described = None
    if not _has_kms_key(listed):
        with contextlib.suppress(ValueError):  # `open` reports it
            described = _describe(listed)
    return Item(
        bucket=listed.bucket,
        key=listed.key,
        size=listed.size,
        modified=listed.modified,
        etag=listed.etag or "",
        place=listed.token,
        described=described,
    )


def _describe(found: UpstreamObject) -> Opened:
    """Raises ValueError if S3 does not allow the metadata."""
    valid = with_valid_headers(found)
    attributes = attributes_of(valid.headers, {name.lower(): text for name, text in valid.metadata.items()})
    return Opened(attributes=attributes, etag=found.etag or "", has_kms_key=_has_kms_key(found))


def _has_kms_key(found: UpstreamObject) -> bool:
    return found.encryption is not None and found.encryption.algorithm == SSE_KMS


def _object_fault(fault: StorageFault) -> ObjectFault:
    return ObjectFault(str(fault), answered=not isinstance(fault, Unavailable))
