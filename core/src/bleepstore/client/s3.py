"""The operations of S3 in a convenient form: arguments instead of headers, and values instead of XML.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_Operations_Amazon_Simple_Storage_Service.html
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import Any
from urllib.parse import quote, unquote_plus
from xml.etree.ElementTree import Element

from bleepstore.client.transport import ClientError, Reply

PAGE = 1000
"""Maximum number of entries of a page, and of objects that one request deletes."""
METADATA = "x-amz-meta-"


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Bucket:
    """A bucket of a list."""

    name: str
    created: datetime | None


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Object:
    """An object, or one version of it."""

    key: str
    size: int = 0
    modified: datetime | None = None
    etag: str = ""
    """The ETag without quotes."""
    storage_class: str = "STANDARD"
    version: str | None = None
    """The version id. In lists only :meth:`~S3Calls.list_versions` sets it."""
    is_latest: bool = True
    is_delete_marker: bool = False
    content_type: str = ""
    """Only :meth:`~S3Calls.head_object` sets this and the following fields."""
    metadata: Mapping[str, str] = field(default_factory=dict)
    """Names without ``x-amz-meta-``."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """All headers of the reply."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Page:
    """A page of a bucket."""

    objects: Sequence[Object]
    folders: Sequence[str]
    """Common prefixes, if the request had a delimiter."""
    following: str
    """``after`` for the next page; ``""`` at the end."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Upload:
    """A multipart upload that is not complete."""

    key: str
    id: str
    begun: datetime | None


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Part:
    """A part of a multipart upload."""

    number: int
    etag: str
    """The ETag without quotes."""
    size: int = 0
    crc64nvme: str = ""
    """The checksum in Base64. :meth:`~S3Calls.list_parts` sets it if the upload uses it."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class FailedDeletion:
    """An object that was not deleted."""

    key: str
    version: str | None
    code: str
    message: str


class S3Calls(ABC):
    """Methods for S3. All raise ClientError."""

    region: str
    """The region in which buckets are created, and for which requests are signed."""

    @abstractmethod
    async def request(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        body: bytes | AsyncIterable[bytes] = b"",
        *,
        length: int | None = None,
        service: str = "s3",
    ) -> Reply:
        """Send any request."""

    @abstractmethod
    async def document(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
    ) -> Element:
        """Send a request whose reply is XML."""

    # --- buckets ------------------------------------------------------------------------------------

    async def list_buckets(self) -> list[Bucket]:
        """All buckets of the account, by name."""
        buckets: list[Bucket] = []
        query: dict[str, str] = {}
        while True:
            root = await self.document("GET", "/", query)
            for entry in map(_texts, root.iterfind("{*}Buckets/{*}Bucket")):
                buckets.append(Bucket(name=entry.get("Name", ""), created=_time(entry.get("CreationDate"))))
            token = root.findtext("{*}ContinuationToken")
            if not token:
                return buckets
            query = {"continuation-token": token}

    async def create_bucket(self, bucket: str, headers: Mapping[str, str] | None = None) -> None:
        """Create a bucket in the region of the client."""
        from bleepstore.xml import write
        from bleepstore.xml.shapes import CreateBucketConfiguration

        body = b""
        if self.region != "us-east-1":  # which cannot be given as a location
            body = write(CreateBucketConfiguration(location_constraint=self.region))
        await self._call("PUT", f"/{bucket}", headers=headers, body=body)

    async def delete_bucket(self, bucket: str) -> None:
        """Delete an empty bucket."""
        await self._call("DELETE", f"/{bucket}")

    async def list_objects(
        self,
        bucket: str,
        prefix: str = "",
        delimiter: str = "",
        after: str = "",
        limit: int = PAGE,
        headers: Mapping[str, str] | None = None,
    ) -> Page:
        """A page of objects, in the order of their keys.

        ``delimiter``: list keys that have it after the prefix as folders. ``after``: a key or a folder; the
        page begins after it.
        """
        # The first version of ListObjects, because its marker is a name, which people can read in a URL.
        query = {
            "encoding-type": "url",
            "max-keys": str(limit),
            "prefix": prefix,
            "delimiter": delimiter,
            "marker": after,
        }
        given = {name: text for name, text in query.items() if text}
        root = await self.document("GET", f"/{bucket}", given, headers=headers)
        decode = _decoder(root)
        objects = [_object(entry, decode) for entry in map(_texts, root.iterfind("{*}Contents"))]
        folders = _folders(root, decode)
        following = ""
        if root.findtext("{*}IsTruncated") == "true":
            last = max([found.key for found in objects[-1:]] + folders[-1:], key=str.encode, default="")
            following = decode(root.findtext("{*}NextMarker") or "") or last
        return Page(objects=objects, folders=folders, following=following)

    async def list_versions(
        self,
        bucket: str,
        prefix: str = "",
        delimiter: str = "",
        after: str = "",
        limit: int = PAGE,
        headers: Mapping[str, str] | None = None,
    ) -> Page:
        """A page of versions and delete markers. Those of a key are in a row, the latest one first.

        ``after``: :attr:`Page.following` of the previous page.
        """
        version, _, key = after.partition("/")
        query = {
            "encoding-type": "url",
            "max-keys": str(limit),
            "prefix": prefix,
            "delimiter": delimiter,
            "key-marker": key,
            "version-id-marker": version,
        }
        given = {name: text for name, text in query.items() if text}
        root = await self.document("GET", f"/{bucket}", {"versions": "", **given}, headers=headers)
        decode = _decoder(root)
        objects = []
        for element in root:
            kind = element.tag.rpartition("}")[2]
            if kind in ("Version", "DeleteMarker"):
                objects.append(_object(_texts(element), decode, is_delete_marker=kind == "DeleteMarker"))
        following = ""
        if root.findtext("{*}IsTruncated") == "true":
            next_key = decode(root.findtext("{*}NextKeyMarker") or "")
            following = f"{root.findtext('{*}NextVersionIdMarker') or ''}/{next_key}"
        return Page(objects=objects, folders=_folders(root, decode), following=following)

    # --- objects ------------------------------------------------------------------------------------

    async def head_object(
        self, bucket: str, key: str, version: str | None = None, headers: Mapping[str, str] | None = None
    ) -> Object:
        """The properties of an object."""
        reply = await self._call("HEAD", _path(bucket, key), _version(version), headers)
        found = reply.headers
        modified = found.get("last-modified")
        return Object(
            key=key,
            size=int(found.get("content-length", 0)),
            modified=parsedate_to_datetime(modified) if modified else None,
            etag=found.get("etag", "").strip('"'),
            storage_class=found.get("x-amz-storage-class", "STANDARD"),
            version=found.get("x-amz-version-id"),
            content_type=found.get("content-type", ""),
            metadata={
                name.removeprefix(METADATA): _unicode(text)
                for name, text in found.items()
                if name.startswith(METADATA)
            },
            headers=found,
        )

    async def get_object(
        self, bucket: str, key: str, version: str | None = None, headers: Mapping[str, str] | None = None
    ) -> Reply:
        """The content of an object, as a stream. ``headers``: for example ``range``."""
        return await self.request("GET", _path(bucket, key), _version(version), headers)

    async def put_object(
        self,
        bucket: str,
        key: str,
        body: bytes | AsyncIterable[bytes],
        *,
        length: int | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Reply:
        """Store an object. The headers of the reply have its ``etag`` and ``x-amz-version-id``."""
        return await self._call("PUT", _path(bucket, key), None, headers, body, length=length)

    async def copy_object(
        self,
        source_bucket: str,
        source_key: str,
        bucket: str,
        key: str,
        source_version: str | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> None:
        """Copy an object on the server."""
        source = quote(f"/{source_bucket}/{source_key}", safe="/-._~")
        source += f"?versionId={quote(source_version, safe='')}" if source_version else ""
        await self.document(
            "PUT", _path(bucket, key), headers={**(headers or {}), "x-amz-copy-source": source}
        )

    async def rename_object(
        self, bucket: str, source_key: str, key: str, headers: Mapping[str, str] | None = None
    ) -> None:
        """Rename an object within its bucket. ``headers``: for example ``if-none-match``.

        Call it only for BleepStore: a server that does not know the operation may store an empty object.
        """
        source = {"x-amz-rename-source": quote(source_key), "x-amz-bleepstore-exact-source": "true"}
        await self._call("PUT", _path(bucket, key), {"renameObject": ""}, {**(headers or {}), **source})

    async def delete_object(self, bucket: str, key: str, version: str | None = None) -> Reply:
        """Delete an object, or one version for good. If it does not exist, nothing happens."""
        return await self._call("DELETE", _path(bucket, key), _version(version))

    async def delete_objects(
        self,
        bucket: str,
        keys: Iterable[str | tuple[str, str | None]],
        headers: Mapping[str, str] | None = None,
    ) -> list[FailedDeletion]:
        """Delete any number of objects: keys, or pairs of key and version id. Returns those that remain.

        If the server refuses a request, some objects may be deleted already.
        """
        failed: list[FailedDeletion] = []
        batch: list[tuple[str, str | None]] = []
        for entry in keys:
            key, version = entry if isinstance(entry, tuple) else (entry, None)
            if key.isprintable():
                batch.append((key, version))
            else:  # XML cannot represent all characters
                try:
                    await self._call("DELETE", _path(bucket, key), _version(version), headers)
                except ClientError as error:
                    failed.append(
                        FailedDeletion(key=key, version=version, code=error.code, message=error.message)
                    )
            if len(batch) == PAGE:
                failed += await self._delete_batch(bucket, batch, headers)
                batch = []
        if batch:
            failed += await self._delete_batch(bucket, batch, headers)
        return failed

    async def _delete_batch(
        self, bucket: str, batch: Sequence[tuple[str, str | None]], headers: Mapping[str, str] | None
    ) -> list[FailedDeletion]:
        from bleepstore.xml import write
        from bleepstore.xml.shapes import Delete, ObjectIdentifier

        objects = tuple(ObjectIdentifier(key=key, version_id=version) for key, version in batch)
        body = write(Delete(objects=objects, quiet=True))
        root = await self.document("POST", f"/{bucket}", {"delete": ""}, body, headers)
        return [
            FailedDeletion(
                key=entry.get("Key", ""),
                version=entry.get("VersionId"),
                code=entry.get("Code", ""),
                message=entry.get("Message", ""),
            )
            for entry in map(_texts, root.iterfind("{*}Error"))
        ]

    # --- multipart uploads --------------------------------------------------------------------------

    async def create_upload(self, bucket: str, key: str, headers: Mapping[str, str] | None = None) -> str:
        """Begin a multipart upload. Returns its id."""
        root = await self.document("POST", _path(bucket, key), {"uploads": ""}, headers=headers)
        return root.findtext("{*}UploadId") or ""

    async def put_part(
        self,
        bucket: str,
        key: str,
        upload: str,
        number: int,
        body: bytes | AsyncIterable[bytes],
        *,
        length: int | None = None,
    ) -> Part:
        """Store a part. All except the last need at least 5 MiB. ``number``: 1 to 10,000."""
        query = {"partNumber": str(number), "uploadId": upload}
        reply = await self._call("PUT", _path(bucket, key), query, None, body, length=length)
        size = len(body) if isinstance(body, bytes) else length or 0
        return Part(number=number, etag=reply.headers.get("etag", "").strip('"'), size=size)

    async def complete_upload(
        self,
        bucket: str,
        key: str,
        upload: str,
        parts: Iterable[Part],
        headers: Mapping[str, str] | None = None,
    ) -> None:
        """Create the object from its parts. ``headers``: for example ``if-none-match``."""
        from bleepstore.xml import write
        from bleepstore.xml.shapes import CompletedPart, CompleteMultipartUpload

        ordered = sorted(parts, key=lambda part: part.number)
        named = tuple(CompletedPart(part_number=part.number, e_tag=f'"{part.etag}"') for part in ordered)
        body = write(CompleteMultipartUpload(parts=named))
        await self.document("POST", _path(bucket, key), {"uploadId": upload}, body, headers)

    async def abort_upload(self, bucket: str, key: str, upload: str) -> None:
        """Delete an upload and its parts."""
        await self._call("DELETE", _path(bucket, key), {"uploadId": upload})

    async def list_uploads(self, bucket: str, prefix: str = "") -> list[Upload]:
        """The uploads that are not complete, at most 1,000."""
        query = {"uploads": "", "encoding-type": "url", **({"prefix": prefix} if prefix else {})}
        root = await self.document("GET", f"/{bucket}", query)
        decode = _decoder(root)
        return [
            Upload(
                key=decode(entry.get("Key", "")),
                id=entry.get("UploadId", ""),
                begun=_time(entry.get("Initiated")),
            )
            for entry in map(_texts, root.iterfind("{*}Upload"))
        ]

    async def list_parts(self, bucket: str, key: str, upload: str) -> list[Part]:
        """All parts of an upload, in their order."""
        parts: list[Part] = []
        query = {"uploadId": upload}
        while True:
            root = await self.document("GET", _path(bucket, key), query)
            for entry in map(_texts, root.iterfind("{*}Part")):
                etag = entry.get("ETag", "").strip('"')
                size = int(entry.get("Size", 0))
                number = int(entry.get("PartNumber", 0))
                checksum = entry.get("ChecksumCRC64NVME", "")
                parts.append(Part(number=number, etag=etag, size=size, crc64nvme=checksum))
            if root.findtext("{*}IsTruncated") != "true":
                return parts
            query["part-number-marker"] = root.findtext("{*}NextPartNumberMarker") or ""

    async def _call(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        body: bytes | AsyncIterable[bytes] = b"",
        *,
        length: int | None = None,
    ) -> Reply:
        """Send a request whose reply has no content of interest."""
        reply = await self.request(method, path, query, headers, body, length=length)
        await reply.read()
        return reply


def _path(bucket: str, key: str) -> str:
    """The path of an object. Raises ClientError for an empty key: the request would be about the bucket."""
    if not key:
        raise ClientError(400, "InvalidArgument", "An object key cannot be empty.")
    return f"/{bucket}/{key}"


def _version(version: str | None) -> dict[str, str]:
    return {"versionId": version} if version else {}


def _unicode(text: str) -> str:
    """The value of a header. S3 servers encode metadata that is not ASCII (RFC 2047)."""
    if "=?" not in text:
        return text
    for line in text.splitlines():
        after_last_word = line.rpartition("?=")[2]
        if after_last_word.count("=?") > 1:
            # For each word without an end, decode_header would read the whole rest of the line.
            return text
    from email.errors import HeaderParseError
    from email.header import decode_header, make_header

    try:
        return str(make_header(decode_header(text)))
    except (HeaderParseError, LookupError, ValueError):
        return text


def _texts(element: Element) -> dict[str, str]:
    """The texts of the children, by name."""
    return {child.tag.rpartition("}")[2]: child.text or "" for child in element}


def _decoder(root: Element) -> Any:
    """A function that decodes the names of a listing. Some servers ignore ``encoding-type``."""
    return unquote_plus if root.findtext("{*}EncodingType") == "url" else str


def _folders(root: Element, decode: Any) -> list[str]:
    return [decode(found.text or "") for found in root.iterfind("{*}CommonPrefixes/{*}Prefix")]


def _object(entry: Mapping[str, str], decode: Any, *, is_delete_marker: bool = False) -> Object:
    return Object(
        key=decode(entry.get("Key", "")),
        size=int(entry.get("Size") or 0),
        modified=_time(entry.get("LastModified")),
        etag=entry.get("ETag", "").strip('"'),
        storage_class=entry.get("StorageClass") or "STANDARD",
        version=entry.get("VersionId"),
        is_latest=entry.get("IsLatest", "true") == "true",
        is_delete_marker=is_delete_marker,
    )


def _time(text: str | None) -> datetime | None:
    if not text:
        return None
    time = datetime.fromisoformat(text)
    return time if time.tzinfo else time.replace(tzinfo=UTC)
