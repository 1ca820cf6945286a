"""Imports from a bucket of Google or a container of Azure, through its backend. It only reads there."""

from __future__ import annotations

import logging
import time
from argparse import Namespace
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Iterator
from contextlib import aclosing, contextmanager
from dataclasses import dataclass
from typing import Any

from bleepstore.config.served_bucket import cloud_url
from bleepstore.config.storage_urls import read_url
from bleepstore.objects.server_body import RunningDigests
from bleepstore.objects.store import CHANGED
from bleepstore.plugin import Context
from bleepstore.storage import Blob, StorageFault, Unavailable, Unsupported
from bleepstore.storage._cloud_bucket import CloudBucket
from bleepstore.storage._source_reader import CHECKED_RANGE, Skipped, SourceObject, may_be_alias
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import INTO_HINT, is_selected, is_usable

from bleepstore_transfer.cloud_properties import properties_of, token_of
from bleepstore_transfer.import_sources import Item, Opened, Outdated, Source
from bleepstore_transfer.read_ahead import read_ahead
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import AT_ONCE
from bleepstore_transfer.store_markers import MARKER_BYTES, PRIVATE_FOLDER, SKIPPED_FOLDER, store_id_in


@dataclass(slots=True, kw_only=True, eq=False)
class _CloudItem(Item):
    found: SourceObject


class CloudSource(Source):
    at_once = AT_ONCE

    def __init__(self, options: Namespace, report: Report) -> None:
        """Nothing is sent yet. Raises CommandFailed."""
        self._url: str = options.source.rstrip("/")
        self._report = report
        if options.profile or options.region:
            raise CommandFailed("--profile and --region apply only to s3://")
        self._bucket: str = options.into or options.source.split("/")[2]
        self._cloud = _backend(options, self._bucket)
        if f"{cloud_url(options.settings)}/".startswith(f"{self._url}/"):
            raise CommandFailed(
                f"{self._url} would be copied into itself, because this gateway stores its objects there: "
                "give one folder as SOURCE, or import without SOURCE to register the objects in place"
            )
        self._reader = self._cloud.source_reader()
        self._service = ""
        self._is_gateway: dict[str, bool] = {}
        """Whether each prefix with a folder ``.bleepstore/`` belongs to a gateway."""
        self._refused: set[str] = set()
        """The keys that the source has listed, but that no request can address."""

    async def close(self) -> None:
        await self._cloud.stop()

    # --- listings -----------------------------------------------------------------------------------------

    async def buckets(self, only: Collection[str]) -> AsyncIterator[str]:
        await self._connect()
        if is_selected(self._bucket, list(only), Report.silent()):
            yield self._bucket

    async def _connect(self) -> None:
        if self._service:
            return
        try:
            service = await self._cloud.service()
            await self._check_place()
            await self._cloud.calls.run(self._cloud.place, self._reader.prepare)
        except StorageFault as fault:
            raise CommandFailed(f"{self._url}: {fault}") from fault
        self._service = service

    async def _check_place(self) -> None:
        """Check that the URL can be listed, and is not an object. Raises CommandFailed, StorageFault."""
        try:
            async for page in self._pages("", size=1):
                if page:
                    return
        except StorageFault as fault:
            if not isinstance(fault, Unavailable):  # a hierarchical account refuses to list below a file
                await self._refuse_object()
            raise
        await self._refuse_object()
        self._report.warn(f"{self._url} has no objects")

    async def _refuse_object(self) -> None:
        name = self._cloud.prefix.removesuffix("/")
        try:
            is_object = bool(name) and await self._look(name) is not None
        except ObjectFault:
            return  # the credentials may allow only the names below the prefix
        if is_object:
            parent, _, last = self._url.rpartition("/")
            raise CommandFailed(f"{self._url} is an object, not a folder: use {parent} with --prefix {last}")

    def origin_of(self, bucket: str) -> str:
        return f"{self._service} {self._url}" if bucket == self._bucket else ""

    async def items(self, only: Collection[str], prefix: str) -> AsyncIterator[Item]:
        await self._connect()
        if not is_selected(self._bucket, list(only), self._report, INTO_HINT):
            return
        try:
            async for page in read_ahead(self._pages(prefix)):
                for listed in page:
                    key = listed.name.removeprefix(self._cloud.prefix)
                    if PRIVATE_FOLDER in key and await self._skip_if_private(key):
                        self._refused.add(key)
                    elif isinstance(listed, Skipped):
                        self._skip(key, listed.cause)
                    elif self._is_usable(key, listed.size):
                        yield self._item(key, listed)
        except (StorageFault, ObjectFault) as fault:
            raise CommandFailed(f"{self._url}: {fault}") from fault
        for gap in self._reader.gaps:
            self._report.add_omission(self._bucket, [gap.subject], gap.remedy, is_fault=gap.is_fault)

    async def _pages(
        self, prefix: str, size: int | None = None
    ) -> AsyncIterator[list[SourceObject | Skipped]]:
        cloud = self._cloud
        pages = self._reader.pages(cloud.prefix + prefix, size)
        while (page := await cloud.calls.run(cloud.place, next, pages, None)) is not None:
            yield page

    def _is_usable(self, key: str, size: int) -> bool:
        """Return whether a listed key can be copied. Report it if not."""
        if not key and not size:
            return False  # an empty folder marker stands for the bucket itself
        try:
            self._cloud.check_key(key)
        except Unsupported as fault:
            self._refused.add(key)
            self._skip(key, str(fault))
            return False
        return is_usable(self._bucket, key, self._report)

    def _skip(self, key: str, cause: str) -> None:
        if cause:
            self._report.add_finding("unusable", self._bucket, key, f"skipped because {cause}")
        else:
            self._report.count("skipped")

    async def _skip_if_private(self, key: str) -> bool:
        """Return whether an object is in the private folder of a gateway. Report it if so."""
        start = f"/{key}".find(f"/{PRIVATE_FOLDER}")
        if start < 0:
            return False
        folder = key[:start] + PRIVATE_FOLDER
        if folder not in self._is_gateway:
            self._is_gateway[folder] = await self._is_marker(f"{folder}store")
            if self._is_gateway[folder]:
                self._report.add_note("skipped", self._bucket, folder, SKIPPED_FOLDER, number=0)
        if self._is_gateway[folder]:
            self._report.count("skipped")
        return self._is_gateway[folder]

    async def _is_marker(self, key: str) -> bool:
        """Whether an object is the marker of a gateway. Raises ObjectFault if the source is down."""
        try:
            found = await self._look(self._cloud.prefix + key)
            if found is None or found.size > MARKER_BYTES:
                return False
            content = b"".join([piece async for piece in self._pieces(key, found)])
        except ObjectFault as error:
            if not error.answered:
                raise
            return False
        return store_id_in(content) is not None

    def _item(self, key: str, found: SourceObject) -> Item:
        return _CloudItem(
            bucket=self._bucket,
            key=key,
            size=found.size,
            modified=found.modified,
            etag=found.md5 or found.claimed_md5,
            place=found.name,
            token=token_of(found),
            described=None if found.is_partial else properties_of(found, _clock()),
            found=found,
        )

    # --- single objects -----------------------------------------------------------------------------------

    async def find(self, bucket: str, key: str) -> Item | None:
        if key in self._refused:
            raise ObjectFault("the source has an object with this key that the import skips")
        try:
            self._cloud.check_key(key)
        except Unsupported:
            return None  # a request would reach another object, and no pass can have copied this key
        found = await self._look(self._cloud.prefix + key)
        if found is None:
            return None
        item = self._item(key, found)
        if may_be_alias(found.name) and not await self.is_listed(item):
            raise ObjectFault("the source seems to take this key for that of another object")
        return item

    async def _look(self, name: str) -> SourceObject | None:
        with _as_object_fault():
            return await self._cloud.calls.run(self._cloud.short(name), self._reader.look, name)

    async def is_listed(self, item: Item) -> bool:
        with _as_object_fault():
            async for page in self._pages(item.key):
                if any(isinstance(entry, SourceObject) and entry.name == item.place for entry in page):
                    return True
        return False

    async def describe(self, item: Item) -> Opened:
        return item.described or properties_of(await self._complete(item), _clock())

    async def _complete(self, item: Item) -> SourceObject:
        """The listed state of an object, with the properties that a listing omits."""
        assert isinstance(item, _CloudItem)
        if item.found.is_partial:
            found = await self._look(item.place)
            if found is None or found.token != item.found.token:
                raise Outdated("it was changed or deleted during the import")
            item.found = found
        return item.found

    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        found = await self._complete(item)
        read = self._checked_pieces if found.claimed_md5 else self._pieces
        return await self.describe(item), read(item.key, found)

    async def _pieces(self, key: str, found: SourceObject) -> AsyncGenerator[bytes, None]:
        with _as_object_fault():
            blob = Blob(name=f"{self._bucket}/{key}", size=found.size, token=found.token)
            reader = await self._cloud.open(blob)
            try:
                async for piece in reader:
                    yield piece
            finally:
                await reader.close()

    async def _checked_pieces(self, key: str, found: SourceObject) -> AsyncGenerator[bytes, None]:
        """Yield the bytes. If they contradict the claimed MD5, find out which of the two is wrong."""
        digests = RunningDigests()
        async with aclosing(self._pieces(key, found)) as pieces:
            async for piece in pieces:
                await digests.update(piece)
                yield piece
        if digests.md5 == found.claimed_md5:
            return
        if digests.md5 != await self._real_md5(key, found):
            raise ObjectFault("its bytes were damaged in transit")
        text = (
            f"its Content-MD5 is {found.claimed_md5}, but the bytes that the source stores have {digests.md5}"
        )
        self._report.add_note("wrong MD5", self._bucket, key, text)

    async def _real_md5(self, key: str, found: SourceObject) -> str:
        digests = RunningDigests()
        name = f"{self._bucket}/{key}"
        # For a range that covers the whole blob, Azurite sends the claimed MD5.
        step = min(CHECKED_RANGE, found.size // 2) or 1
        with _as_object_fault():
            for start in range(0, found.size, step):
                length = min(step, found.size - start)
                piece = await self._cloud.calls.run(
                    name, self._reader.read_checked, found.name, found.token, start, length
                )
                await digests.update(piece)
        return digests.md5


def _backend(options: Namespace, bucket: str) -> CloudBucket:
    """The backend of SOURCE, which presents its objects as one bucket."""
    settings = options.settings
    installed = [one for specs in options.plugins.manager.hook.bleepstore_storage_backends() for one in specs]
    try:
        spec, place = read_url(options.source, installed, settings.plugins.disabled)
    except ValueError as error:
        # The other parts of a refused URL can have a password, a key or a signature.
        scheme, _, rest = options.source.partition("://")
        place_only = rest.partition("?")[0].rpartition("@")[2].partition(";")[0]
        raise CommandFailed(f"{scheme}://{place_only}: {error}") from None
    shape: Any = spec.section
    section = shape(**place, endpoint=options.endpoint or "", as_bucket=bucket, read_only=True)
    log = logging.getLogger(f"bleepstore.{spec.name}")
    cloud = spec.build(Context(settings=settings, section=section, log=log, clock=_clock))
    assert isinstance(cloud, CloudBucket)
    return cloud


def _clock() -> int:
    return time.time_ns() // 1_000_000


@contextmanager
def _as_object_fault() -> Iterator[None]:
    try:
        yield
    except CHANGED as fault:
        raise Outdated(str(fault)) from fault
    except StorageFault as fault:
        raise ObjectFault(str(fault), answered=not isinstance(fault, Unavailable)) from fault
