"""Exports to another S3 server: small objects with one request, large ones with a multipart upload."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
from collections.abc import AsyncGenerator, Callable, Mapping
from contextvars import ContextVar
from datetime import UTC, datetime
from typing import Any

from bleepstore.http.object_headers import META, metadata_headers
from bleepstore.metadata import BucketRecord, Lock, ObjectRecord
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.objects.checksums import ALGORITHMS, FULL_OBJECT, checksummer
from bleepstore.s3.tags import tag_pairs
from bleepstore.storage._key_aliases import (
    FOLDER_SUFFIX,
    ODD_SLASHES,
    alias_reason,
    has_odd_slashes,
    is_aws,
    probe_key,
)
from bleepstore.terminal import CommandFailed

from bleepstore_transfer.export_targets import Comparison, Original, State, Target
from bleepstore_transfer.import_sources import PIECE
from bleepstore_transfer.remote_copies import (
    Head,
    lacks_hold,
    lacks_retention,
    other_properties,
    parts_of,
    state_of_bytes,
)
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.s3_endpoint import AT_ONCE, HEADER_FIELDS, BucketPrefix, Endpoint, Failed

PART = 8 * 1024 * 1024
"""Bytes of a part. Parts are larger if an object would have more than 10,000 of them."""
PARTS = 10_000
ABSENT = ("404", "NoSuchKey", "NotFound")
DENIED = ("403", "AccessDenied")
REFUSALS = (
    *("InvalidStorageClass", "InvalidArgument", "InvalidRequest", "NotImplemented", "BadDigest"),
    *("400", "501"),
)
"""Error codes of servers that do not support a storage class or a checksum. BadDigest is safe here, because
each request also has an MD5."""
Offers = Mapping[str, Mapping[str, Any]]
"""Optional arguments that a server may refuse, by the name of the storage class or checksum."""
_EXPIRES: ContextVar[str | None] = ContextVar("expires", default=None)
"""The Expires header of the current request. It is set here because boto3 accepts only dates."""


class EndpointTarget(Target):
    at_once = AT_ONCE

    def __init__(self, endpoint: Endpoint, place: BucketPrefix) -> None:
        self._endpoint = endpoint
        self._place = place
        self._report = Report.silent()
        self._has_warned_of_tags = False
        self._dry_run = False
        self._large = asyncio.Lock()
        self._refused: set[str] = set()
        """Storage classes and checksums that the server does not support."""
        self._has_object_lock = False
        """Whether the current bucket at the server has object lock, or may have it."""
        self._heads: dict[str, Head] = {}
        """The replies to HeadObject for the objects that are being exported, by key."""
        for name in ("PutObject", "CreateMultipartUpload"):
            endpoint.client.meta.events.register(f"before-call.s3.{name}", _say_expires)

    async def start(self, report: Report, *, dry_run: bool) -> None:
        self._report = report
        self._dry_run = dry_run

    async def stop(self) -> None:
        """Name the storage classes that the copies lack. There is nothing to flush."""
        for name in sorted(self._refused - ALGORITHMS.keys()):
            self._report.warn(f"the destination refuses the storage class {name}, and uses its default")

    async def bucket(self, bucket: BucketRecord) -> None:
        name = self._place.bucket or bucket.name
        needs_lock = OBJECT_LOCK in bucket.documents
        try:
            if not await self._has_bucket(name) and not self._dry_run:
                await self._create_bucket(name, needs_lock=needs_lock)
        except Failed as error:
            raise CommandFailed(f"s3://{name}: {error}") from error
        self._has_object_lock = needs_lock and await self._may_have_object_lock(name)

    async def _has_bucket(self, name: str) -> bool:
        try:
            await self._endpoint.call(self._endpoint.client.head_bucket, Bucket=name)
        except Failed as error:
            if error.code not in ("404", "NoSuchBucket"):
                raise
            return False
        return True

    async def _create_bucket(self, name: str, *, needs_lock: bool) -> None:
        create = self._endpoint.client.create_bucket
        arguments: dict[str, Any] = {"Bucket": name}
        if self._endpoint.region != "us-east-1":
            arguments["CreateBucketConfiguration"] = {"LocationConstraint": self._endpoint.region}
        if needs_lock:
            try:
                await self._endpoint.call(create, **arguments, ObjectLockEnabledForBucket=True)
            except Failed as error:
                if error.code not in (*REFUSALS, *DENIED):
                    raise
                # The objects are still worth copying. Each lock that they lose is reported.
            else:
                return
        await self._endpoint.call(create, **arguments)

    async def _may_have_object_lock(self, name: str) -> bool:
        try:
            read = self._endpoint.client.get_object_lock_configuration
            answer = await self._endpoint.call(read, Bucket=name)
        except Failed as error:
            # A user may be allowed to lock objects, but not to read this setting.
            return error.code in DENIED or not error.answered
        return bool(answer.get("ObjectLockConfiguration", {}).get("ObjectLockEnabled") == "Enabled")

    def _at(self, original: Original) -> dict[str, str]:
        bucket = self._place.bucket or original.bucket.name
        return {"Bucket": bucket, "Key": self._place.prefix + original.row.key}

    async def _check_key(self, at: dict[str, str]) -> None:
        """Check that the server does not take this key for that of another object. Raises Failed.

        Unlike a gateway, an export does not know the server, which may be a BleepStore that keeps all keys.
        So it asks: the reply to a new multipart upload names the key that the server would store.
        """
        client = self._endpoint.client
        key = at["Key"]
        reason = alias_reason(key) or (ODD_SLASHES if has_odd_slashes(key) else None)
        if reason is None or is_aws(client.meta.endpoint_url):
            return
        if reason != FOLDER_SUFFIX:  # MinIO's reply does not show this change
            if self._dry_run:
                return
            test = {**at, "Key": probe_key(key)}
            upload = await self._endpoint.call(client.create_multipart_upload, **test)
            with contextlib.suppress(Failed):
                await self._endpoint.call(client.abort_multipart_upload, **test, UploadId=upload["UploadId"])
            if upload.get("Key") == test["Key"]:
                return
        raise Failed(f"it could replace another object, because {reason}: use another key", "InvalidArgument")

    async def compare(self, original: Original) -> Comparison:
        row = original.row
        at = self._at(original)
        await self._check_key(at)
        try:
            head = await self._head(at)
        except Failed as error:
            lacks_bucket = self._dry_run and error.code == "NoSuchBucket"  # a dry run does not create it
            if error.code in ABSENT or lacks_bucket:
                return Comparison(State.ABSENT)
            raise

        self._heads[row.key] = head
        async with self._turn(row):
            state = await state_of_bytes(original, head, _part_size(row))
        if state is State.OTHER:
            return Comparison(state)
        return Comparison(state, tuple(await self._other_properties(original, head)))

    def release(self, key: str) -> None:
        self._heads.pop(key, None)

    def _turn(self, row: ObjectRecord) -> contextlib.AbstractAsyncContextManager[None]:
        """Admit one object with very large parts at a time, because a whole part is in memory."""
        return self._large if _part_size(row) > PART else contextlib.nullcontext()

    async def _head(self, at: dict[str, str]) -> Head:
        head_object: Callable[..., Head] = self._endpoint.client.head_object
        try:
            return await self._endpoint.call(head_object, **at, ChecksumMode="ENABLED")
        except Failed as error:
            # With SSE-KMS, the checksum needs the permission to decrypt.
            if error.code not in (*REFUSALS, *DENIED):
                raise
        return await self._endpoint.call(head_object, **at)

    async def _other_properties(self, original: Original, head: Head) -> list[str]:
        properties = original.row.properties
        names = other_properties(properties.attributes, head)
        if properties.tags is None and not head.get("TagCount"):
            return names
        try:
            answer = await self._endpoint.call(self._endpoint.client.get_object_tagging, **self._at(original))
        except Failed as error:
            if not error.answered:
                raise
            if error.code not in DENIED:
                return [*names, "tags"]  # the server has none
            # A new copy would not help, so this must not count as a difference.
            if not self._has_warned_of_tags:
                self._has_warned_of_tags = True
                self._report.warn("tags at the destination are not compared: allow s3:GetObjectTagging")
            return names
        tags = {tag["Key"]: tag["Value"] for tag in answer.get("TagSet", ())}
        return names if tags == dict(tag_pairs(properties.tags)) else [*names, "tags"]

    async def complete(self, original: Original, *, is_new: bool) -> list[str]:
        """Check that the server has kept what it was sent, and add a missing lock. Raises Failed."""
        lacking = []
        if is_new:
            head = await self._head(self._at(original))
            if names := await self._other_properties(original, head):
                lacking.append(f"what the destination has changed or dropped: {', '.join(names)}")
        else:
            head = self._heads[original.row.key]
        if original.lock is not None:
            lacking += await self._add_lock(self._at(original), original.lock, head)
        return lacking

    async def _add_lock(self, at: dict[str, str], lock: Lock, head: Head) -> list[str]:
        """Returns the parts of the lock that the copy still lacks. No lock is ever shortened or removed."""
        client = self._endpoint.client
        requests = {}
        if lacks_retention(lock, head):
            retention = {"Mode": lock.mode, "RetainUntilDate": _end_of(lock)}
            requests["its retention"] = client.put_object_retention, {"Retention": retention}
        if lacks_hold(lock, head):
            requests["its legal hold"] = client.put_object_legal_hold, {"LegalHold": {"Status": "ON"}}
        if requests and not self._has_object_lock:
            return [f"{' and '.join(requests)}, because the destination bucket has no object lock"]
        if self._dry_run:
            return []

        # Lock the version that was compared, even if another program has replaced it since.
        version = {"VersionId": head["VersionId"]} if "VersionId" in head else {}
        lacking = []
        for name, (operation, arguments) in requests.items():
            try:
                await self._endpoint.call(operation, **at, **version, **arguments)
            except Failed as error:
                if not error.answered:
                    raise
                lacking.append(f"{name}: {error}")
        return lacking

    async def put(self, original: Original) -> None:
        """Upload an object. The server compares the bytes with their digests. Raises Failed."""
        # A lock in the request takes the place of the bucket's default retention. A later one could not.
        lock = original.lock if self._has_object_lock else None
        try:
            await self._upload(original, lock)
        except Failed as error:
            if lock is None or error.code not in (*REFUSALS, *DENIED):
                raise
            await self._upload(original, None)  # `complete` reports the lock

    async def _upload(self, original: Original, lock: Lock | None) -> None:
        row = original.row
        at = self._at(original)
        described = _described(row) | _lock_arguments(lock)
        _EXPIRES.set(row.properties.attributes.headers.get("expires"))
        async with self._turn(row), contextlib.aclosing(parts_of(original.read(), _part_size(row))) as bodies:
            if row.size > PART:
                await self._put_parts(at, row, described, bodies)
                return
            body = b"".join([part async for part in bodies])
            put = self._endpoint.client.put_object
            await self._offer(put, self._offers(row), **at, **described, Body=body, ContentMD5=_md5(body))

    def _offers(self, row: ObjectRecord, *, parts: bool = False) -> Offers:
        """Arguments for storage class and checksum. ``parts`` is set for a multipart upload."""
        offers: dict[str, Mapping[str, Any]] = {}
        label = row.properties.attributes.storage_class
        checksum = row.properties.attributes.checksum
        if label != "STANDARD":
            offers[label] = {"StorageClass": label}
        if checksum is None or checksum.type != FULL_OBJECT:
            return offers
        name = checksum.algorithm
        model = self._endpoint.client.meta.service_model.operation_model("PutObject")
        if f"Checksum{name}" not in model.input_shape.members:  # an older boto3
            return offers
        if not parts:
            offers[name] = {f"Checksum{name}": checksum.value}
        elif FULL_OBJECT in ALGORITHMS[name].types:
            offers[name] = {"ChecksumAlgorithm": name, "ChecksumType": FULL_OBJECT}
        return offers

    async def _offer(self, operation: Callable[..., Any], offers: Offers, **arguments: Any) -> Any:
        """Send a request with the optional arguments, and repeat it without those that are refused.

        Raises Failed.
        """
        refused: set[str] = set()
        while True:
            left = {name: more for name, more in offers.items() if name not in self._refused | refused}
            given = {key: value for more in left.values() for key, value in more.items()}
            try:
                answer = await self._endpoint.call(operation, **arguments, **given)
            except Failed as error:
                if not left or error.code not in REFUSALS:
                    raise
                # If there is a storage class, it is the first name.
                names = list(left)
                refused.add(names[0] if error.code == "InvalidStorageClass" else names[-1])
            else:
                self._refused |= refused
                return answer

    async def _put_parts(
        self,
        at: dict[str, str],
        row: ObjectRecord,
        described: dict[str, Any],
        bodies: AsyncGenerator[bytes, None],
    ) -> None:
        client = self._endpoint.client
        call = self._endpoint.call
        offers = self._offers(row, parts=True)
        checksum = row.properties.attributes.checksum
        name = checksum.algorithm if checksum is not None else ""

        async def begin() -> dict[str, str]:
            begun = await self._offer(client.create_multipart_upload, offers, **at, **described)
            return {**at, "UploadId": begun["UploadId"]}

        upload = await begin()
        summed = checksum if name in offers.keys() - self._refused else None
        parts: list[dict[str, Any]] = []

        async def send(body: bytes) -> None:
            nonlocal upload, summed
            number = len(parts) + 1
            known = {}
            if summed is not None:
                running = checksummer(name)
                running.update(body)
                known = {f"Checksum{name}": running.base64()}
            answer = await call(
                client.upload_part, **upload, PartNumber=number, Body=body, ContentMD5=_md5(body), **known
            )
            if number == 1 and not known.items() <= answer.items():
                # The reply has no checksum, so the server accepts the algorithm but does not compute it.
                self._refused.add(name)
                await call(client.abort_multipart_upload, **upload)
                upload = await begin()
                summed = None
                await send(body)
                return
            parts.append({"PartNumber": number, "ETag": answer["ETag"], **known})

        try:
            async for body in bodies:
                await send(body)
            whole: Offers = {}
            if summed is not None:
                whole = {name: {f"Checksum{name}": summed.value, "ChecksumType": FULL_OBJECT}}
            listed = {"MultipartUpload": {"Parts": parts}}
            await self._offer(client.complete_multipart_upload, whole, **upload, **listed)
        except BaseException:
            with contextlib.suppress(Failed):
                await call(client.abort_multipart_upload, **upload)
            raise

    async def read(self, original: Original) -> AsyncGenerator[bytes, None]:
        answer = await self._endpoint.call(self._endpoint.client.get_object, **self._at(original))
        with contextlib.closing(answer["Body"]) as body:
            while piece := await self._endpoint.call(body.read, amt=PIECE):
                yield piece


def _say_expires(params: dict[str, Any], **_: Any) -> None:
    if expires := _EXPIRES.get():
        params["headers"]["Expires"] = expires


def _part_size(row: ObjectRecord) -> int:
    return max(PART, -(-row.size // PARTS))


def _end_of(lock: Lock) -> datetime:
    """The end of a retention. It is rounded up, because boto3 sends only whole seconds."""
    assert lock.until is not None
    return datetime.fromtimestamp(-(-lock.until // 1000), UTC)


def _lock_arguments(lock: Lock | None) -> dict[str, Any]:
    arguments: dict[str, Any] = {}
    if lock is not None and lock.mode is not None:
        arguments |= {"ObjectLockMode": lock.mode, "ObjectLockRetainUntilDate": _end_of(lock)}
    if lock is not None and lock.hold:
        arguments["ObjectLockLegalHoldStatus"] = "ON"
    return arguments


def _md5(body: bytes) -> str:
    return base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()


def _described(row: ObjectRecord) -> dict[str, Any]:
    attributes = row.properties.attributes
    kept = {HEADER_FIELDS[name]: value for name, value in attributes.headers.items() if name in HEADER_FIELDS}
    metadata = metadata_headers(attributes.metadata)
    described: dict[str, Any] = {
        **kept,
        "Metadata": {name.removeprefix(META): value for name, value in metadata.items()},
    }
    if row.properties.tags is not None:
        described["Tagging"] = row.properties.tags.decode()
    return described
