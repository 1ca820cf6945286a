"""Converts headers, metadata and ETags between the contract and the SDK.

The ETag of an object is its token. It is also the fingerprint of the bytes: an MD5, or ``MD5-N`` for N parts.
But if the service encrypts objects with a KMS key or a key of the client, the ETag is not an
MD5 of the bytes.
"""

from __future__ import annotations

import re
import time
from collections.abc import Mapping
from datetime import datetime
from email.utils import parsedate_to_datetime
from typing import Any

from bleepstore.storage import Target
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage.names import decoded_word
from bleepstore.storage.native import UpstreamObject

from bleepstore_backend_aws import names
from bleepstore_backend_aws.client import EXPIRES, token_of
from bleepstore_backend_aws.encryption import encryption_in, encryption_out

_HEADERS = {
    "content-type": "ContentType",
    "cache-control": "CacheControl",
    "content-disposition": "ContentDisposition",
    "content-encoding": "ContentEncoding",
    "content-language": "ContentLanguage",
    "x-amz-website-redirect-location": "WebsiteRedirectLocation",
}
"""Headers of objects and their names in the SDK. Expires is handled separately."""
CLOCK_TOLERANCE = 5
"""If the clock of the service differs by more than these seconds, dates are corrected."""
_DIGEST = re.compile(r"[0-9a-f]{32}(?:-[1-9][0-9]{0,4})?")


def properties_out(target: Target) -> dict[str, Any]:
    """Parameters of the SDK for the headers, metadata and encryption of an object. Raises Unsupported."""
    properties: dict[str, Any] = {"Metadata": names.metadata_out(target.metadata)}
    for header, parameter in _HEADERS.items():
        if value := target.headers.get(header):
            properties[parameter] = names.value_out(value)
    if expires := target.headers.get("expires"):
        properties[EXPIRES] = names.value_out(expires)
    return properties | encryption_out(target.encryption)


def headers_in(answer: Mapping[str, Any]) -> dict[str, str]:
    """The headers of an object in a response of the SDK."""
    headers = {name: decoded_word(answer[key]) for name, key in _HEADERS.items() if answer.get(key)}
    if expires := answer.get("ExpiresString"):
        headers["expires"] = decoded_word(expires)
    return headers


def opaque(answer: Mapping[str, Any]) -> bool:
    """Whether the ETag of an object is not a digest of its bytes, because the object is encrypted."""
    encryption = str(answer.get("ServerSideEncryption", ""))
    return encryption.startswith("aws:kms") or bool(answer.get("SSECustomerAlgorithm"))


def written(modified: datetime, answer: Mapping[str, Any]) -> int:
    """Last-Modified in milliseconds since 1970, corrected to the clock of this machine."""
    return _milliseconds(modified) - _clock_ahead(answer)


def _milliseconds(modified: datetime) -> int:
    # Some services list fractions of a second, which HeadObject cannot show.
    return int(modified.timestamp()) * 1000


def _clock_ahead(answer: Mapping[str, Any]) -> int:
    """The milliseconds by which the Date of a response is ahead. S3 accepts up to 15 minutes."""
    date = answer.get("ResponseMetadata", {}).get("HTTPHeaders", {}).get("date")
    try:
        ahead = parsedate_to_datetime(date).timestamp() - time.time() if date else 0
    except ValueError:
        return 0
    return int(ahead * 1000) if ahead > CLOCK_TOLERANCE else 0


def describe(
    name: str,
    place: tuple[str, str] | None,
    item: Mapping[str, Any],
    answer: Mapping[str, Any],
    *,
    digests: bool,
) -> UpstreamObject | None:
    """Convert an object for the contract. Returns ``None`` if its name belongs to no key.

    ``item`` is an entry of a listing, or the response to HeadObject. ``digests``: ETags are MD5.
    """
    if place is None:
        return None
    token = token_of(item.get("ETag"))
    # Listings do not show whether an object is encrypted.
    is_listed = "Key" in item
    size = required(item.get("Size" if is_listed else "ContentLength"), "size")
    required(item.get("LastModified"), "date")
    is_digest = digests and not is_listed and not opaque(item) and _DIGEST.fullmatch(token) is not None
    clock_ahead = _clock_ahead(answer)
    return UpstreamObject(
        name=name,
        bucket=place[0],
        key=place[1],
        size=size,
        token=token,
        fingerprint=token if is_digest else "",
        etag=token if is_digest else None,
        modified=_milliseconds(item["LastModified"]) - clock_ahead,
        clock_ahead=clock_ahead,
        headers=headers_in(item),
        metadata=names.metadata_in(item.get("Metadata", {})),
        encryption=encryption_in(item),
    )
