"""Commands of multipart uploads."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands.command_base import (
    Command,
    Condition,
    Content,
    Source,
    _level_of_origin,
    _level_of_write,
)
from bleepstore.metadata.records import Checksum, ObjectProperties, WithProperties
from bleepstore.metadata.replication import Replica


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CreateUpload(Command, WithProperties):
    """Begin a multipart upload. Result: UploadRecord. Refused: NO_SUCH_BUCKET, QUOTA_EXCEEDED."""

    is_short = True

    bucket: int
    key: str
    upload: str
    properties: ObjectProperties
    initiator: str
    algorithm: str | None = None
    checksum_type: str | None = None
    handle: str | None = None
    """Native layout: the backend's name for the upload. The command that ends it leaves a garbage record."""

    level = property(_level_of_write)  # see Command.level


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CommitPart(Command):
    """Add or replace a part. Result: Committed. Refused: NO_SUCH_BUCKET, NO_SUCH_UPLOAD, QUOTA_EXCEEDED."""

    is_short = True

    bucket: int
    key: str
    upload: str
    number: int
    content: Content
    etag: str
    checksum: Checksum | None = None


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CopyPart(Command):
    """Add or replace a part that shares a span of the source's bytes. Result: Committed.

    Refused: NO_SUCH_BUCKET, NO_SUCH_UPLOAD, QUOTA_EXCEEDED; SOURCE_CHANGED, which includes a source that is
    encrypted with another key than the upload.
    """

    is_short = True

    bucket: int
    key: str
    upload: str
    number: int
    source: Source
    start: int
    length: int
    etag: str
    checksum: Checksum | None = None


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CompleteUpload(Command):
    """Make an object of the upload's parts, and delete the parts that are not in ``parts``.

    ``parts`` has inclusive ranges of part numbers, ascending. Result: Committed, even if the upload was
    completed before. Refused: NO_SUCH_BUCKET, NO_SUCH_UPLOAD, UPLOAD_CHANGED, QUOTA_EXCEEDED, Condition's.
    Native layout: the object is ``content``, the bytes of all parts are deleted, and with a ``reservation``
    (see :class:`CommitObject`) the generation is not checked again either.
    """

    is_short = True

    bucket: int
    key: str
    upload: str
    generation: int
    parts: tuple[tuple[int, int], ...]
    size: int
    etag: str
    checksum: Checksum | None
    condition: Condition = Condition()
    content: Content | None = None
    reservation: str | None = None
    origin: str | None = None
    """See :attr:`CommitObject.origin`."""
    replica: Replica | None = None
    """See :attr:`CommitObject.replica`."""

    level = property(_level_of_origin)  # see Command.level


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AbortUpload(Command):
    """Delete an upload and its parts; of a completed upload only the record. Result: None.

    Refused: NO_SUCH_BUCKET, NO_SUCH_UPLOAD, UPLOAD_CHANGED; HELD while an intent would complete it.
    """

    is_short = True
    frees = True

    bucket: int
    key: str
    upload: str
    generation: int | None = None
    """The expected generation, for a caller that found the upload to be too old; ``None``: any."""
