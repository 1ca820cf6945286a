"""The bucket and the key of a request to a website."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.errors import S3Error
from bleepstore.http.address import decode_key


class Site(NamedTuple):
    """The bucket of a host."""

    setting: str
    """The entry of ``server.websites``. Empty if the host has the name of the bucket, of any account."""
    entry: str
    """``BUCKET`` or ``OWNER/BUCKET``."""
    bucket: str


def key_of(raw_path: str) -> str | None:
    """Decode the whole path as a key. Raises S3Error InvalidURI, KeyTooLongError."""
    if not raw_path.startswith("/"):
        raise S3Error("InvalidURI", URI=raw_path)
    return decode_key(raw_path[1:])
