"""Checks the name of a blob before it becomes a path on a disk, or in a request to another node."""

from __future__ import annotations

import re

from bleepstore.storage import StorageFault

NAME = re.compile(r"[0-9a-f]{32}")


def is_blob_name(name: object) -> bool:
    """Whether this is a valid name for a blob.

    A row of a damaged or manipulated database can have any value.
    """
    return type(name) is str and NAME.fullmatch(name) is not None


def checked_name(name: str, fault: type[StorageFault]) -> str:
    """Return the name. Raises ``fault`` if it is invalid."""
    if not is_blob_name(name):
        raise fault(f"{name!r:.256} is not a valid blob name")
    return name
