"""Imports from another S3 server."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.http.object_headers import decode_metadata_value, stored_encoding
from bleepstore.metadata import Lock
from bleepstore.metadata.default_retention import MODES
from bleepstore.metadata.encryption import DSSE_KMS, SSE_KMS
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.s3.tags import object_tags
from bleepstore.storage._key_aliases import alias_reason, has_odd_slashes, is_aws
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import INTO_HINT, is_selected, is_usable
from bleepstore.xml.shapes import Tag

from bleepstore_transfer.import_sources import PIECE, Item, Opened, Outdated, Source, storable_attributes
from bleepstore_transfer.read_ahead import read_ahead
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import (
    AT_ONCE,
    HEADER_FIELDS,
    BucketPrefix,
    Endpoint,
    Failed,
    is_opaque,
    whole_checksum,
)
from bleepstore_transfer.store_markers import PRIVATE_FOLDER, SKIPPED_FOLDER, gateway_at

RETRIES = 3
"""How often the download of one object is continued after its connection broke."""
INCOMPLETE = "its entry in the listing has no valid size or date"
ABSENT = ("404", "NoSuchKey", "NotFound", "NoSuchBucket")
OUTDATED = ("404", "NoSuchKey", "NoSuchVersion", "405", "MethodNotAllowed", "412", "PreconditionFailed")
"""405 is the reply if a delete marker has replaced the version ``null``."""
DENIED = ("403", "AccessDenied")
_ETAG = re.compile(r"[0-9a-f]{32}(-[1-9][0-9]{0,4})?")


class EndpointSource(Source):
    at_once = AT_ONCE

    def __init__(self, endpoint: Endpoint, place: BucketPrefix, into: str | None, report: Report) -> None:
        """Read from ``place``. ``into`` is the name of the bucket in this store, if it is different."""
        self._endpoint = endpoint
        self._place = place
        self._into = into
        self._report = report
        self._is_gateway: dict[str, bool] = {}
        """Whether each prefix with a folder ``.bleepstore/`` belongs to a gateway."""
        self._has_locks: dict[str, bool | None] = {}
        self._asking = asyncio.Lock()
        self._probed: set[str] = set()
        """The buckets in which the permissions for tags and locks were checked."""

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

    async def has_unlisted_locks(self, bucket: str) -> bool | None:
        if bucket not in self._has_locks:
            async with self._asking:
                if bucket not in self._has_locks:
                    self._has_locks[bucket] = await self._has_object_lock(self._place.bucket or bucket)
        return self._has_locks[bucket]

    async def _has_object_lock(self, source_bucket: str) -> bool | None:
        client = self._endpoint.client
        try:
            answer = await self._endpoint.call(client.get_object_lock_configuration, Bucket=source_bucket)
        except Failed as error:
            return None if error.code in DENIED or not error.answered else False
        return bool(answer.get("ObjectLockConfiguration", {}).get("ObjectLockEnabled"))

    async def describe(self, item: Item) -> Opened:
        at = self._address(item)
        head = await self._request(self._endpoint.client.head_object, item, ChecksumMode="ENABLED")
        return await self._describe(item, at, head)

    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        answer = await self._request(self._endpoint.client.get_object, item, ChecksumMode="ENABLED")
        try:
            opened = await self._describe(item, self._address(item), answer)
        except BaseException:
            answer["Body"].close()
            raise
        return opened, self._pieces(answer["Body"], item)

    async def _request(self, operation: Callable[..., Any], item: Item, **arguments: str) -> Any:
        """Send a GET or HEAD for the listed state of an object. Raises Failed, Outdated."""
        pinned = {"IfMatch": f'"{item.etag}"'} if item.etag else {}
        try:
            answer = await self._endpoint.call(operation, **self._address(item), **pinned, **arguments)
        except Failed as error:
            if error.code in OUTDATED:
                raise Outdated(str(error)) from error
            raise
        is_replaceable = item.version in (None, NULL_VERSION)
        if item.etag and answer.get("ETag", item.etag).strip('"') != item.etag and is_replaceable:
            if "Body" in answer:
                answer["Body"].close()
            raise Outdated("the source has sent another object than it has listed")  # it ignores If-Match
        return answer

    def _address(self, item: Item) -> dict[str, str]:
        version = {} if item.version is None else {"VersionId": item.version}
        return {"Bucket": item.place, "Key": self._place.prefix + item.key, **version}

    async def _describe(self, item: Item, at: dict[str, str], answer: dict[str, Any]) -> Opened:
        headers = {name: answer[field] for name, field in HEADER_FIELDS.items() if field in answer}
        if "ExpiresString" in answer:
            headers["expires"] = answer["ExpiresString"]
        headers["content-encoding"] = stored_encoding(headers.get("content-encoding", ""))
        given = answer.get("Metadata", {})
        metadata = {name.lower(): decode_metadata_value(value) for name, value in given.items()}
        attributes, omitted = storable_attributes(
            headers, metadata, answer.get("StorageClass"), whole_checksum(answer)
        )
        if answer.get("MissingMeta"):
            omitted += ("the source cannot send some of its metadata",)
        if item.bucket not in self._probed:
            self._probed.add(item.bucket)
            await self._check_permissions(item.bucket, at)
        tags = await self._tags(at) if answer.get("TagCount") else None
        known = _ETAG.fullmatch(item.etag) and not is_opaque(answer)
        return Opened(
            attributes=attributes,
            tags=tags,
            etag=item.etag if known else "",
            lock=_lock(answer),
            has_kms_key=answer.get("ServerSideEncryption") in (SSE_KMS, DSSE_KMS),
            omitted=omitted,
        )

    async def _check_permissions(self, bucket: str, at: dict[str, str]) -> None:
        """Report if the credentials cannot read tags or locks. GetObject then omits them without an error."""
        client = self._endpoint.client
        if await self._is_denied(client.get_object_tagging, at):
            remedy = "cannot tell whether they are set: allow s3:GetObjectTagging"
            self._report.add_omission(bucket, ["tags of objects"], remedy)
        if not await self.has_unlisted_locks(bucket):
            return
        for operation in (client.get_object_retention, client.get_object_legal_hold):
            if await self._is_denied(operation, at):
                remedy = "allow s3:GetObjectRetention and s3:GetObjectLegalHold, and run the import again"
                self._report.add_omission(bucket, ["locks of objects"], remedy, is_fault=True)
                return

    async def _is_denied(self, operation: Callable[..., Any], at: dict[str, str]) -> bool:
        try:
            await self._endpoint.call(operation, **at)
        except Failed as error:
            return error.code in DENIED
        return False

    async def _tags(self, at: dict[str, str]) -> bytes | None:
        try:
            answer = await self._endpoint.call(self._endpoint.client.get_object_tagging, **at)
            return object_tags([Tag(key=tag["Key"], value=tag["Value"]) for tag in answer["TagSet"]])
        except (Failed, S3Error) as error:
            fault = Outdated if error.code in OUTDATED else ObjectFault
            raise fault(f"its tags cannot be read: {error}") from error

    async def _pieces(self, body: Any, item: Item) -> AsyncGenerator[bytes, None]:
        """Yield the bytes. If the connection breaks and the ETag is known, request the rest."""
        received = 0
        retries_left = RETRIES if item.etag else 0
        while True:
            try:
                while piece := await self._endpoint.call(body.read, amt=PIECE):
                    received += len(piece)
                    yield piece
                return
            except Failed as error:
                if not retries_left or received >= item.size:
                    raise ObjectFault(str(error), answered=False) from error
                retries_left -= 1
            finally:
                with contextlib.suppress(Exception):
                    body.close()
            answer = await self._request(self._endpoint.client.get_object, item, Range=f"bytes={received}-")
            body = answer["Body"]
            if received and not answer.get("ContentRange", "").startswith(f"bytes {received}-"):
                body.close()
                raise ObjectFault("the download broke off, and the source ignored the range that resumes it")


def _item(bucket: str, key: str, source_bucket: str, size: int, entry: dict[str, Any]) -> Item:
    """Convert an entry of a listing, or the reply to a HEAD."""
    etag = entry.get("ETag", "").strip('"')
    modified = int(entry["LastModified"].timestamp() * 1000)
    # New metadata changes only the date.
    token = etag and f"{etag} {size} {modified}"
    return Item(
        bucket=bucket, key=key, size=size, modified=modified, etag=etag, place=source_bucket, token=token
    )


def _lock(answer: dict[str, Any]) -> Lock | None:
    mode = answer.get("ObjectLockMode")
    until = answer.get("ObjectLockRetainUntilDate")
    hold = True if answer.get("ObjectLockLegalHoldStatus") == "ON" else None
    if mode in MODES:
        if until is None:
            raise ObjectFault("its retention has no valid date")
        return Lock(mode=mode, until=round(until.timestamp() * 1000), hold=hold)
    return Lock(hold=True) if hold else None
