"""Reads single objects of another S3 server, with their metadata, tags and locks."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import AsyncGenerator, Callable
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.http.object_headers import decode_metadata_value, stored_encoding
from bleepstore.metadata import Lock
from bleepstore.metadata.default_retention import MODES
from bleepstore.metadata.encryption import DSSE_KMS, SSE_KMS
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.s3.tags import object_tags
from bleepstore.xml.shapes import Tag

from bleepstore_transfer.import_sources import PIECE, Item, Opened, Outdated, Source, storable_attributes
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import (
    HEADER_FIELDS,
    BucketPrefix,
    Endpoint,
    Failed,
    is_opaque,
    whole_checksum,
)

RETRIES = 3
"""How often the download of one object is continued after its connection broke."""
OUTDATED = ("404", "NoSuchKey", "NoSuchVersion", "405", "MethodNotAllowed", "412", "PreconditionFailed")
"""405 is the reply if a delete marker has replaced the version ``null``."""
DENIED = ("403", "AccessDenied")
_ETAG = re.compile(r"[0-9a-f]{32}(-[1-9][0-9]{0,4})?")


class EndpointReader(Source):
    """The part of ``EndpointSource`` that lists nothing."""

    def __init__(self, endpoint: Endpoint, place: BucketPrefix, report: Report) -> None:
        self._endpoint = endpoint
        self._place = place
        self._report = report
        self._has_locks: dict[str, bool | None] = {}
        self._asking = asyncio.Lock()
        self._probing = asyncio.Lock()
        self._hides_tags: dict[str, bool] = {}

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
        hides_tags = await self.hides_tags(item)
        tags = await self._tags(at) if answer.get("TagCount") else None
        known = _ETAG.fullmatch(item.etag) and not is_opaque(answer)
        return Opened(
            attributes=attributes,
            tags=tags,
            etag=item.etag if known else "",
            lock=_lock(answer),
            has_kms_key=answer.get("ServerSideEncryption") in (SSE_KMS, DSSE_KMS),
            omitted=omitted,
            hides_tags=hides_tags and tags is None,
        )

    async def hides_tags(self, item: Item) -> bool:
        """Also report once if tags or locks cannot be read. GetObject then omits them without an error."""
        async with self._probing:
            if item.bucket not in self._hides_tags:
                at = self._address(item)
                self._hides_tags[item.bucket] = await self._check_tag_permission(item.bucket, at)
                await self._check_lock_permissions(item.bucket, at)
        return self._hides_tags[item.bucket]

    async def _check_tag_permission(self, bucket: str, at: dict[str, str]) -> bool:
        is_denied = await self._is_denied(self._endpoint.client.get_object_tagging, at)
        if is_denied:
            remedy = "cannot tell whether they are set: allow s3:GetObjectTagging, and run the import again"
            self._report.add_omission(bucket, ["tags of objects"], remedy)
        return is_denied

    async def _check_lock_permissions(self, bucket: str, at: dict[str, str]) -> None:
        client = self._endpoint.client
        has_locks = await self.has_unlisted_locks(bucket)
        if has_locks is False:
            return
        for operation in (client.get_object_retention, client.get_object_legal_hold):
            if await self._is_denied(operation, at):
                remedy = (
                    "cannot tell whether they are set: allow s3:GetBucketObjectLockConfiguration, "
                    "s3:GetObjectRetention and s3:GetObjectLegalHold, and run the import again"
                )
                is_fault = bool(has_locks) or bucket in self.locking_buckets
                is_fault = is_fault or (self.needs_certainty and await self._has_versions(at))
                self._report.add_omission(bucket, ["locks of objects"], remedy, is_fault=is_fault)
                return

    async def _has_versions(self, at: dict[str, str]) -> bool:
        """Object lock needs versioning, which any reader can see."""
        try:
            return "VersionId" in await self._endpoint.call(self._endpoint.client.head_object, **at)
        except Failed:
            return False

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


def _lock(answer: dict[str, Any]) -> Lock | None:
    mode = answer.get("ObjectLockMode")
    until = answer.get("ObjectLockRetainUntilDate")
    hold = True if answer.get("ObjectLockLegalHoldStatus") == "ON" else None
    if mode in MODES:
        if until is None:
            raise ObjectFault("its retention has no valid date")
        return Lock(mode=mode, until=round(until.timestamp() * 1000), hold=hold)
    return Lock(hold=True) if hold else None
