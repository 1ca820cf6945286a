"""Lists and finds the objects of another S3 server, for an import."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection
from typing import Any

from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.storage._key_aliases import alias_reason, has_odd_slashes, is_aws
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import INTO_HINT, is_selected, is_usable

from bleepstore_transfer.endpoint_reader import EndpointReader
from bleepstore_transfer.import_sources import Item
from bleepstore_transfer.read_ahead import read_ahead
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import (
    AT_ONCE,
    BucketPrefix,
    Endpoint,
    Failed,
)
from bleepstore_transfer.store_markers import PRIVATE_FOLDER, SKIPPED_FOLDER, gateway_at

INCOMPLETE = "its entry in the listing has no valid size or date"
ABSENT = ("404", "NoSuchKey", "NotFound", "NoSuchBucket")


class EndpointSource(EndpointReader):
    at_once = AT_ONCE

    def __init__(self, endpoint: Endpoint, place: BucketPrefix, into: str | None, report: Report) -> None:
        """Read from ``place``. ``into`` is the name of the bucket in this store, if it is different."""
        super().__init__(endpoint, place, report)
        self._into = into
        self._is_gateway: dict[str, bool] = {}
        """Whether each prefix with a folder ``.bleepstore/`` belongs to a gateway."""

    async def _buckets(self) -> list[tuple[str, str]]:
        """The buckets of the server, each with its name in this store. Raises CommandFailed."""
        client = self._endpoint.client
        bucket = self._place.bucket
        try:
            if bucket is not None:
                # The reply to a refused HeadBucket has no reason, so send a listing instead.
                await self._check_prefix(bucket)
                return [(bucket, self._into or bucket)]
            answer = await self._endpoint.call(client.list_buckets)
        except Failed as error:
            raise CommandFailed(f"{self._place}: {error}") from error
        return [(entry["Name"], entry["Name"]) for entry in answer.get("Buckets", ())]

    async def _check_prefix(self, bucket: str) -> None:
        """Refuse a folder without its slash, because all keys would begin with one. Raises Failed, too."""
        prefix = self._place.prefix
        folder = prefix and f"{prefix.removesuffix('/')}/"
        page = await self._endpoint.call(
            self._endpoint.client.list_objects_v2, Bucket=bucket, Prefix=folder, MaxKeys=1
        )
        if folder != prefix and page.get("Contents"):
            raise CommandFailed(f"{self._place} is a folder: end it with a slash, as in {self._place}/")

    async def buckets(self, only: Collection[str]) -> AsyncIterator[str]:
        for _, name in await self._buckets():
            if is_bucket_name(name) and (not only or name in only):
                yield name

    async def items(self, only: Collection[str], prefix: str) -> AsyncIterator[Item]:
        for source_bucket, bucket in await self._buckets():
            if is_selected(bucket, list(only), self._report, INTO_HINT):
                try:
                    async for item in self._objects(source_bucket, bucket, prefix):
                        yield item
                except Failed as error:
                    raise CommandFailed(f"{self._place}: {error}") from error

    async def _objects(self, source_bucket: str, bucket: str, prefix: str) -> AsyncIterator[Item]:
        above = self._place.prefix
        async for page in read_ahead(self._pages(source_bucket, above + prefix)):
            for entry in page.get("Contents", ()):
                key = entry["Key"].removeprefix(above)
                if not key and entry.get("Size"):
                    self._report.add_finding(
                        "unusable", bucket, "", f"{self._place} is an object, not a prefix"
                    )
                if not key or not is_usable(bucket, key, self._report):
                    continue
                if await self._skip_if_private(entry["Key"], bucket):
                    continue
                if "Size" not in entry or not entry.get("LastModified"):
                    self._report.add_finding("unreadable", bucket, key, INCOMPLETE)
                    continue
                yield _item(bucket, key, source_bucket, entry["Size"], entry)

    async def _pages(self, source_bucket: str, prefix: str) -> AsyncIterator[dict[str, Any]]:
        more: dict[str, Any] = {}
        while True:
            page = await self._endpoint.call(
                self._endpoint.client.list_objects_v2, Bucket=source_bucket, Prefix=prefix, **more
            )
            yield page
            if not page.get("IsTruncated"):
                return
            token = page.get("NextContinuationToken")
            if token in (None, "", more.get("ContinuationToken")):
                raise Failed("the listing is truncated but has no new continuation token", "Listing")
            more = {"ContinuationToken": token}

    async def _skip_if_private(self, source_key: str, bucket: str) -> bool:
        """Return whether an object is in the private folder of a gateway. Report it if so."""
        start = f"/{source_key}".find(f"/{PRIVATE_FOLDER}")
        # If a whole server is moved, the gateways that use it need their markers at the new place.
        if start < 0 or self._place.bucket is None:
            return False
        prefix = source_key[:start]
        if prefix not in self._is_gateway:
            store_id = await gateway_at(self._endpoint, self._place.bucket, prefix)
            self._is_gateway[prefix] = store_id is not None
            if store_id is not None:
                folder = (prefix + PRIVATE_FOLDER).removeprefix(self._place.prefix)
                self._report.add_note("skipped", bucket, folder, SKIPPED_FOLDER, number=0)
        if self._is_gateway[prefix]:
            self._report.count("skipped")
        return self._is_gateway[prefix]

    def origin_of(self, bucket: str) -> str:
        place = self._place
        if place.bucket is not None and bucket != (self._into or place.bucket):
            return ""
        url = self._endpoint.client.meta.endpoint_url
        service = "aws" if is_aws(url) else url.rstrip("/")  # all regions have the same buckets
        return f"{service} {BucketPrefix(place.bucket or bucket, place.prefix)}"

    async def find(self, bucket: str, key: str) -> Item | None:
        source_bucket = self._place.bucket or bucket
        name = self._place.prefix + key
        try:
            head = await self._endpoint.call(
                self._endpoint.client.head_object, Bucket=source_bucket, Key=name
            )
        except Failed as error:
            if error.code in ABSENT:
                return None
            raise
        if "ContentLength" not in head or not head.get("LastModified"):
            raise ObjectFault("the source has sent no valid size or date")
        item = _item(bucket, key, source_bucket, head["ContentLength"], head)
        if (alias_reason(name) or has_odd_slashes(name)) and not await self.is_listed(item):
            raise ObjectFault("the source seems to take this key for that of another object")
        return item

    async def is_listed(self, item: Item) -> bool:
        name = self._place.prefix + item.key
        page = await anext(self._pages(item.place, name))
        return any(entry["Key"] == name for entry in page.get("Contents", ()))


def _item(bucket: str, key: str, source_bucket: str, size: int, entry: dict[str, Any]) -> Item:
    """Convert an entry of a listing, or the reply to a HEAD."""
    etag = entry.get("ETag", "").strip('"')
    modified = int(entry["LastModified"].timestamp() * 1000)
    # New metadata changes only the date.
    token = etag and f"{etag} {size} {modified}"
    return Item(
        bucket=bucket, key=key, size=size, modified=modified, etag=etag, place=source_bucket, token=token
    )
