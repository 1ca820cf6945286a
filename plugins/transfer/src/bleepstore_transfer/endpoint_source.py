"""Imports from another S3 server."""

from __future__ import annotations

import contextlib
import re
from collections.abc import AsyncGenerator, AsyncIterator, Collection
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.http.object_headers import META, stored_encoding, user_metadata
from bleepstore.metadata import Lock
from bleepstore.metadata.default_retention import MODES
from bleepstore.metadata.encryption import DSSE_KMS, SSE_KMS
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.s3.tags import object_tags
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import INTO_HINT, is_selected, is_usable
from bleepstore.xml.shapes import Tag

from bleepstore_transfer.import_sources import PIECE, Item, Opened, Source, attributes_of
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
from bleepstore_transfer.store_markers import PRIVATE_FOLDER, gateway_at

RETRIES = 3
"""How often the download of one object is continued after its connection broke."""
INCOMPLETE = "its entry in the listing has no valid size or date"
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

    async def _buckets(self) -> list[tuple[str, str]]:
        """The buckets of the server, each with its name in this store. Raises CommandFailed."""
        client = self._endpoint.client
        bucket = self._place.bucket
        try:
            if bucket is not None:
                # The reply to a refused HeadBucket has no reason, so send a listing instead.
                await self._endpoint.call(client.list_objects_v2, Bucket=bucket, MaxKeys=1)
                return [(bucket, self._into or bucket)]
            answer = await self._endpoint.call(client.list_buckets)
        except Failed as error:
            raise CommandFailed(f"{self._place}: {error}") from error
        return [(entry["Name"], entry["Name"]) for entry in answer.get("Buckets", ())]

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
        more: dict[str, Any] = {}
        while True:
            page = await self._endpoint.call(
                self._endpoint.client.list_objects_v2, Bucket=source_bucket, Prefix=above + prefix, **more
            )
            for entry in page.get("Contents", ()):
                key = entry["Key"].removeprefix(above)
                if not key or not is_usable(bucket, key, self._report):  # no key: it is the prefix itself
                    continue
                if await self._skip_if_private(entry["Key"], bucket):
                    continue
                if "Size" not in entry or "LastModified" not in entry:
                    self._report.add_finding("unreadable", bucket, key, INCOMPLETE)
                    continue
                yield Item(
                    bucket=bucket,
                    key=key,
                    size=entry["Size"],
                    modified=int(entry["LastModified"].timestamp() * 1000),
                    etag=entry.get("ETag", "").strip('"'),
                    place=source_bucket,
                )
            if not page.get("IsTruncated"):
                return
            more = {"ContinuationToken": page["NextContinuationToken"]}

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
                text = "this folder has only the marker and the unfinished writes of a gateway"
                self._report.add_note("skipped", bucket, folder, text, number=0)
        if self._is_gateway[prefix]:
            self._report.count("skipped")
        return self._is_gateway[prefix]

    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        """Begin to download an object. Raises ObjectFault, for example if it changed after it was listed."""
        client = self._endpoint.client
        at = self._address(item)
        pinned = {"IfMatch": f'"{item.etag}"'} if item.etag else {}
        answer = await self._endpoint.call(client.get_object, **at, **pinned, ChecksumMode="ENABLED")
        try:
            opened = await self._describe(item, at, answer)
        except BaseException:
            answer["Body"].close()
            raise
        return opened, self._pieces(answer["Body"], item.size, {**at, **pinned})

    def _address(self, item: Item) -> dict[str, str]:
        version = {} if item.version is None else {"VersionId": item.version}
        return {"Bucket": item.place, "Key": self._place.prefix + item.key, **version}

    async def _describe(self, item: Item, at: dict[str, str], answer: dict[str, Any]) -> Opened:
        headers = {name: answer[field] for name, field in HEADER_FIELDS.items() if field in answer}
        if "ExpiresString" in answer:
            headers["expires"] = answer["ExpiresString"]
        headers["content-encoding"] = stored_encoding(headers.get("content-encoding", ""))
        given = answer.get("Metadata", {})
        try:
            metadata = user_metadata({META + name.lower(): value for name, value in given.items()})
            attributes = attributes_of(
                headers, metadata, answer.get("StorageClass"), checksum=whole_checksum(answer)
            )
        except (S3Error, ValueError) as error:
            reason = error.message if isinstance(error, S3Error) else error
            raise ObjectFault(f"its metadata cannot be stored: {reason}") from error
        tags = await self._tags(at) if answer.get("TagCount") else None
        known = _ETAG.fullmatch(item.etag) and not is_opaque(answer)
        return Opened(
            attributes=attributes,
            tags=tags,
            etag=item.etag if known else "",
            lock=_lock(answer),
            has_kms_key=answer.get("ServerSideEncryption") in (SSE_KMS, DSSE_KMS),
        )

    async def _tags(self, at: dict[str, str]) -> bytes | None:
        try:
            answer = await self._endpoint.call(self._endpoint.client.get_object_tagging, **at)
            return object_tags([Tag(key=tag["Key"], value=tag["Value"]) for tag in answer["TagSet"]])
        except (Failed, S3Error) as error:
            raise ObjectFault(f"its tags cannot be read: {error}") from error

    async def _pieces(self, body: Any, size: int, at: dict[str, str]) -> AsyncGenerator[bytes, None]:
        """Yield the bytes. If the connection breaks and the ETag is known, request the rest."""
        received = 0
        retries_left = RETRIES if "IfMatch" in at else 0
        while True:
            try:
                while piece := await self._endpoint.call(body.read, amt=PIECE):
                    received += len(piece)
                    yield piece
                return
            except Failed as error:
                if not retries_left or received >= size:
                    raise ObjectFault(str(error), answered=False) from error
                retries_left -= 1
            finally:
                with contextlib.suppress(Exception):
                    body.close()
            answer = await self._endpoint.call(
                self._endpoint.client.get_object, **at, Range=f"bytes={received}-"
            )
            body = answer["Body"]
            if received and not answer.get("ContentRange", "").startswith(f"bytes {received}-"):
                body.close()
                raise ObjectFault("the download broke off, and the source ignored the range that resumes it")


def _lock(answer: dict[str, Any]) -> Lock | None:
    mode = answer.get("ObjectLockMode")
    until = answer.get("ObjectLockRetainUntilDate")
    hold = True if answer.get("ObjectLockLegalHoldStatus") == "ON" else None
    if mode in MODES and until is not None:
        return Lock(mode=mode, until=round(until.timestamp() * 1000), hold=hold)
    return Lock(hold=True) if hold else None
