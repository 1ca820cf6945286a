"""Files of the visitor's computer as objects: their type, their date, and whether they may replace an object.

The date is in the object's metadata as ``mtime``, in seconds since 1970, as rclone writes and reads it:
https://rclone.org/s3/#modification-times-and-hashes
"""

from __future__ import annotations

import mimetypes

from bleepstore.client import ClientError, Object

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.visitor import Visitor

DATE = "mtime"
UNKNOWN = "application/octet-stream"
COMPRESSED = {"gzip": "application/gzip", "bzip2": "application/x-bzip2", "xz": "application/x-xz"}
EXISTS = 412


def type_of(key: str) -> str:
    """The content type for the ending of a name."""
    kind, compression = mimetypes.guess_type("/" + key.rpartition("/")[2])
    return COMPRESSED.get(compression, UNKNOWN) if compression else kind or UNKNOWN


def date_of(visitor: Visitor) -> str | None:
    """The date of the file in the query, as it is in the metadata. The query has milliseconds since 1970."""
    text = visitor.query.get("modified", "")
    return f"{int(text) / 1000:.3f}" if text.removeprefix("-").isdecimal() and len(text) < 18 else None


def object_headers(visitor: Visitor, key: str, content_type: str = "") -> dict[str, str]:
    """The headers for an object that is made from a file. Browsers do not know all types."""
    kind = content_type or visitor.query.get("type", "")
    headers = {"content-type": type_of(key) if kind in ("", UNKNOWN) else kind}
    date = date_of(visitor)
    if date is not None:
        headers[f"x-amz-meta-{DATE}"] = date
    return headers


def condition(visitor: Visitor) -> dict[str, str]:
    """Headers for the write: an existing object is replaced only if the query has ``replace``."""
    return {} if "replace" in visitor.query else {"if-none-match": "*"}


def name_is_taken(key: str) -> ClientError:
    """The error if an object exists and may not be replaced."""
    return ClientError(EXISTS, "ObjectExists", f"An object with the name {key} exists already.")


async def existing(visitor: Visitor, bucket: str, key: str) -> Object | None:
    """The object, if it exists and the visitor may know it."""
    with suppress_error(403, 404):
        return await visitor.client.head_object(bucket, key)
    return None


def is_same(found: Object | None, size: int, date: str | None) -> bool:
    """Whether an object is the file with this size and date. It is not stored twice."""
    return found is not None and date is not None and (found.size, found.metadata.get(DATE)) == (size, date)
