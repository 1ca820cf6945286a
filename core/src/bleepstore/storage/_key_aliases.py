"""The keys that another S3 server may take for a different key, so that a write replaces another object.

Gateways, replication and exports refuse such keys. AWS keeps all keys as they are.
"""

from __future__ import annotations

import re

_AWS_ENDPOINT = re.compile(r"https://s3(?:-fips)?(?:\.dualstack)?(?:[.-][a-z0-9-]+)?\.amazonaws\.com/?")
_ODD_SLASHES = re.compile(r"//|\\")

DOT_SEGMENTS = "HTTP libraries resolve the segments . and .. to another name"
ODD_SLASHES = "the service treats `a//b` and `a\\b` as `a/b`"
LEADING_SLASH = "services other than AWS may remove a leading slash"
FOLDER_SUFFIX = "MinIO treats `a__XLDIR__` as `a/`"


def is_aws(endpoint: str) -> bool:
    return _AWS_ENDPOINT.fullmatch(endpoint) is not None


def has_dot_segments(key: str) -> bool:
    return not {".", ".."}.isdisjoint(key.split("/"))


def has_odd_slashes(key: str) -> bool:
    """Whether only a test of the service shows if it keeps this key."""
    return odd_beginning(key) is not None


def odd_beginning(key: str) -> str | None:
    """The key up to its first double slash or backslash, including them."""
    match = _ODD_SLASHES.search(key)
    return None if match is None else key[: match.end()]


def alias_reason(key: str) -> str | None:
    """Why a service other than AWS must not get this key, whatever a test shows. Otherwise ``None``."""
    if has_dot_segments(key):
        return DOT_SEGMENTS
    if key.startswith("/"):
        return LEADING_SLASH
    if key.endswith("__XLDIR__"):
        return FOLDER_SUFFIX
    return None


def probe_key(key: str) -> str:
    """The key for a test upload, whose reply names the key that the service would store.

    It has the same slashes and dots as ``key``, but no characters that the reply's XML cannot carry.
    """
    return "".join(character if character.isprintable() else "_" for character in key)
