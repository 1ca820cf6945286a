"""Converts headers, metadata and fingerprints between the contract and the SDK.

The fingerprint of a blob must stay the same when the blob is copied. It is Content-MD5, a property that the
service copies. Blobs that were uploaded in parts have none. Their fingerprint is the name of the private blob
that they were copied from: it is unique, and the service records it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any
from urllib.parse import unquote, urlsplit

from azure.storage.blob import BlobProperties, BlobType, ContentSettings
from bleepstore.storage import Target
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage.native import UpstreamObject

from bleepstore_backend_azure import names
from bleepstore_backend_azure.client import token_of
from bleepstore_backend_azure.encryption import encryption_of

DEFAULT_TYPE = "application/octet-stream"
"""The type of blobs that were written without one."""
_MD5_BYTES = 16
_PROPERTIES = {
    "content-type": "content_type",
    "cache-control": "cache_control",
    "content-disposition": "content_disposition",
    "content-encoding": "content_encoding",
    "content-language": "content_language",
}


def settings_of(target: Target, md5: bytes | None) -> ContentSettings:
    """The properties of a blob for ``target``.

    Azure has only these five headers, with values in printable ASCII. BleepStore's own metadata has the
    others.
    """
    known: dict[str, Any] = {
        name: value
        for header, name in _PROPERTIES.items()
        if (value := target.headers.get(header)) and value.isascii() and value.isprintable()
    }
    known.setdefault("content_type", DEFAULT_TYPE)
    return ContentSettings(**known, content_md5=bytearray(md5) if md5 else None)


def headers_of(settings: ContentSettings) -> dict[str, str]:
    headers = {header: getattr(settings, name) for header, name in _PROPERTIES.items()}
    return {header: value for header, value in headers.items() if value}


def md5_of(properties: BlobProperties) -> bytes | None:
    if properties.blob_type in (BlobType.APPENDBLOB, BlobType.PAGEBLOB):
        return None  # their bytes change in place, and Content-MD5 keeps its value
    digest = properties.content_settings.content_md5
    # Azure does not check the value that a program sets. Some set the digest in hex.
    return bytes(digest) if digest and len(digest) == _MD5_BYTES else None


def fingerprint(size: int, md5: bytes | None, copied_from: str | None, token: str = "") -> str:
    """The fingerprint of a blob. ``copied_from`` is the path of its source in the account."""
    if md5:
        return f"{size}-{md5.hex()}"
    if copied_from:
        return f"{size}-from-{hashlib.sha256(copied_from.encode()).hexdigest()[:32]}"
    return f"{size}-at-{token}"


def path_of(url: str | None) -> str | None:
    """The path in the account, from the URL of a blob or of its source."""
    return unquote(urlsplit(url).path) if url else None


def copied_from(properties: BlobProperties) -> str | None:
    """The path of the source of a blob, if it is a copy."""
    return path_of(properties.copy.source) if properties.copy.status == "success" else None


def describe(name: str, place: tuple[str, str] | None, properties: BlobProperties) -> UpstreamObject | None:
    """Convert a blob for the contract. Returns ``None`` if its name belongs to no key."""
    if place is None:
        return None
    md5 = md5_of(properties)
    token = token_of(properties.etag)
    metadata: Mapping[str, str] = properties.metadata or {}
    return UpstreamObject(
        name=name,
        bucket=place[0],
        key=place[1],
        size=required(properties.size, "size"),
        token=token,
        fingerprint=fingerprint(properties.size, md5, copied_from(properties), token),
        etag=md5.hex() if md5 else None,
        modified=int(required(properties.last_modified, "date").timestamp() * 1000),
        headers=headers_of(properties.content_settings),
        metadata=names.metadata_in(metadata),
        encryption=encryption_of(properties.encryption_scope),
    )
