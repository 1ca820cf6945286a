"""Imports from a bucket of Google or a container of Azure, through its backend. It only reads there."""

from __future__ import annotations

import logging
import time
from argparse import Namespace
from collections.abc import AsyncGenerator, AsyncIterator, Collection
from typing import Any

from bleepstore.config.served_bucket import cloud_url
from bleepstore.config.storage_urls import read_url
from bleepstore.metadata.encryption import SSE_KMS
from bleepstore.objects.gateway.upstream_changes import with_valid_headers
from bleepstore.objects.store import CHANGED
from bleepstore.plugin import Context
from bleepstore.storage import Blob, StorageFault, Unavailable
from bleepstore.storage._cloud_bucket import CloudBucket, Unserved
from bleepstore.storage.native import UpstreamObject
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import INTO_HINT, is_selected, is_usable

from bleepstore_transfer.import_sources import Item, Opened, Outdated, Source, storable_attributes
from bleepstore_transfer.read_ahead import read_ahead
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
        self._service = ""

    async def buckets(self, only: Collection[str]) -> AsyncIterator[str]:
        await self._connect()
        if is_selected(self._bucket, list(only), Report.silent()):
            yield self._bucket

    async def _connect(self) -> None:
        if self._service:
            return
        try:
            self._service = await self._cloud.service()
            await self._cloud.list_once()
        except StorageFault as fault:
            raise CommandFailed(f"{self._url}: {fault}") from fault

    def origin_of(self, bucket: str) -> str:
        return f"{self._service} {self._url}" if bucket == self._bucket else ""

    async def items(self, only: Collection[str], prefix: str) -> AsyncIterator[Item]:
        await self._connect()
        if not is_selected(self._bucket, list(only), self._report, INTO_HINT):
            return
        try:
            async for page in read_ahead(self._cloud.entries(self._bucket, prefix=prefix)):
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

    async def find(self, bucket: str, key: str) -> Item | None:
        found = await self._stat(key)
        return None if found is None else _item(found)

    async def _stat(self, key: str) -> UpstreamObject | None:
        try:
            return await self._cloud.stat(self._cloud.name_of(self._bucket, key))
        except StorageFault as fault:
            raise _object_fault(fault) from fault

    async def is_listed(self, item: Item) -> bool:
        try:
            page = await anext(self._cloud.entries(self._bucket, prefix=item.key), None)
        except StorageFault as fault:
            raise _object_fault(fault) from fault
        return any(entry.key == item.key for entry in page or ())

    async def describe(self, item: Item) -> Opened:
        if item.described is not None:
            return item.described
        found = await self._stat(item.key)
        if found is None or found.token != item.token:
            raise Outdated("it was changed or deleted during the import")
        return _describe(found)

    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        return await self.describe(item), self._pieces(
            Blob(name=item.place, size=item.size, token=item.token)
        )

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
    described = None if _has_kms_key(listed) else _describe(listed)
    return Item(
        bucket=listed.bucket,
        key=listed.key,
        size=listed.size,
        modified=listed.modified,
        etag=listed.etag or "",
        place=listed.name,
        token=listed.token,
        described=described,
    )


def _describe(found: UpstreamObject) -> Opened:
    valid = with_valid_headers(found)
    attributes, omitted = storable_attributes(valid.headers, valid.metadata)
    return Opened(
        attributes=attributes, etag=found.etag or "", has_kms_key=_has_kms_key(found), omitted=omitted
    )


def _has_kms_key(found: UpstreamObject) -> bool:
    return found.encryption is not None and found.encryption.algorithm == SSE_KMS


def _object_fault(fault: StorageFault) -> ObjectFault:
    if isinstance(fault, CHANGED):
        return Outdated(str(fault))
    return ObjectFault(str(fault), answered=not isinstance(fault, Unavailable))
