"""Turns the name of a blob into a path.

Names come from rows of the database, which may be damaged or come from a manipulated backup. So each name
is checked here, before a file is read, written or removed.
"""

from __future__ import annotations

import re

from bleepstore.storage import BackendFailed, BlobMissing

_NAME = re.compile(r"[0-9a-f]{32}").fullmatch


def is_blob_name(name: object) -> bool:
    """Whether this is a text of 32 lower-case hex digits."""
    return type(name) is str and _NAME(name) is not None


def blob_path(root: str, name: str) -> str:
    """The path of a published blob. Raises BlobMissing for an invalid name."""
    if not is_blob_name(name):
        raise BlobMissing(invalid_name(name))
    return f"{root}/blobs/{name[-2:]}/{name}"


def temporary_path(root: str, name: str) -> str:
    """The path of a blob that is being written. Raises BackendFailed for an invalid name."""
    if not is_blob_name(name):
        raise BackendFailed(invalid_name(name))
    return f"{root}/tmp/{name}"  # noqa: S108 - in the store


def invalid_name(name: object) -> str:
    return f"{name!r:.256} is not a valid blob name"
