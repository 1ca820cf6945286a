"""Rows of the table of errors, and documents that their questions send.

A row is a code, the question, a pattern of the message where it is not the table's own, and the extra
elements (``...`` where the value is not the point).
"""

import uuid
from collections.abc import Callable
from dataclasses import dataclass

from tests.protocol.wire.error_scene import Scene
from tests.support.wire.raw_http import RawReply

BUCKET = object()
"""The name of the scene's bucket, as the value of an element."""


@dataclass
class Row:
    """One code, or one of its kinds."""

    code: str
    ask: Callable[[Scene], RawReply]
    elements: dict[str, object]
    message: str | None
    """A pattern, where the message is not that of the table."""


ROWS: list[Row] = []


def row(code: str, ask: Callable[[Scene], RawReply], message: str | None = None, **elements: object) -> None:
    """``_`` in names of elements stands for ``-``."""
    ROWS.append(Row(code, ask, {name.replace("_", "-"): value for name, value in elements.items()}, message))


def document(name: str, inner: str = "") -> bytes:
    return f'<{name} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{inner}</{name}>'.encode()


def location(region: str) -> bytes:
    return document("CreateBucketConfiguration", f"<LocationConstraint>{region}</LocationConstraint>")


def tagging(*keys: str) -> bytes:
    tags = "".join(f"<Tag><Key>{key}</Key><Value>v</Value></Tag>" for key in keys)
    return document("Tagging", f"<TagSet>{tags}</TagSet>")


def versioning(status: str) -> bytes:
    return document("VersioningConfiguration", f"<Status>{status}</Status>")


def fresh() -> str:
    return f"/table-{uuid.uuid4().hex[:20]}"


# --- who asks -------------------------------------------------------------------------------------------
