"""Commands that create, configure and delete buckets."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field

from bleepstore.metadata.commands.command_base import (
    EVENT_LEVEL,
    LEVELS,
    Command,
)
from bleepstore.metadata.encryption import ENCRYPTION


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CreateBucket(Command):
    """Result: BucketRecord. Refused: BUCKET_EXISTS with the owner as detail."""

    name: str
    owner: str
    region: str
    acl: bytes | None = None
    documents: Mapping[str, bytes] = field(default_factory=dict)

    @property
    def level(self) -> int:  # type: ignore[override]  # see Command.level
        """The highest level of its documents."""
        return max((LEVELS.get(name, 1) for name in self.documents), default=1)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class DeleteBucket(Command):
    """Result: None. Deletes unfinished uploads too. Refused: NO_SUCH_BUCKET, BUCKET_NOT_EMPTY.

    A bucket with an intent is not empty. If there are many uploads, an engine may delete only some of them at
    once. Clients cannot reach the others any more; upkeep finds them with ``expired_uploads`` and ends them
    with AbortUpload.
    """

    frees = True

    bucket: int


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class PutBucketDocument(Command):
    """Set (or with ``None`` remove) a sub-resource; ``acl`` is the bucket's ACL. Result: None.

    ``versioning`` is ``Enabled`` or ``Suspended``; from then on writes keep older versions.

    Refused: NO_SUCH_BUCKET; BUCKET_STATE for ``object-lock`` without versioning, and for turning off either;
    also for ``replication`` without versioning; DOCUMENT_CHANGED if another document than ``replaces`` is
    stored.
    """

    bucket: int
    name: str
    body: bytes | None
    replaces: str | None = None
    """The :func:`digest` of the stored document that the caller read. ``None`` replaces any document."""

    @property
    def level(self) -> int:  # type: ignore[override]  # see Command.level
        """The level of the document, or of ``replaces``. A document can be removed at any level."""
        level = 1 if self.body is None else LEVELS.get(self.name, 1)
        return level if self.replaces is None else max(level, EVENT_LEVEL)

    @property
    def raises_level(self) -> bool:  # type: ignore[override]  # see Command.raises_level
        """Whether it raises the feature level.

        A default encryption raises it only when it has encrypted an object.
        """
        return self.name != ENCRYPTION


def digest(document: bytes | None) -> str:
    """Identifies a document in :attr:`PutBucketDocument.replaces`; ``None``: there is no document."""
    return "" if document is None else hashlib.sha256(document).hexdigest()
