"""Sources for ``bleepstore import``: directories in the format of another program.

A plugin returns an :class:`ImportSpec` from the hook ``bleepstore_import_sources``. Its source only reads.
The command verifies the ETags, keeps the ids, order and dates of versions, skips the versions that the store
already has, and sets the settings of buckets.

The methods of a source may block: they run in threads, and several versions are read at the same time.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata import Checksum, Lock
from bleepstore.settings import Settings


class Unreadable(Exception):
    """A part of a source cannot be read. The message has the reason and the remedy."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class SourceVersion:
    """A version of an object, or a delete marker."""

    modified: int
    """Milliseconds since 1970."""
    version: str | None = None
    """The version id, of URL-safe characters. ``None`` is the version ``null``."""
    marker: bool = False
    """Whether it is a delete marker, which has none of the following fields."""
    size: int = 0
    """Bytes."""
    etag: str = ""
    """The MD5, or the ETag of an upload with ``parts``, without quotes. It is compared with the bytes before
    the version becomes visible. It is empty if the source has none."""
    is_editable: bool = False
    """Whether other programs could change the bytes without the ETag. If it does not match them, that is
    reported, and they are imported with their MD5. The ETag of an upload without ``parts`` is kept."""
    parts: Sequence[int] = ()
    """The sizes of the parts, if it was a multipart upload."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """The headers of a PutObject request, with lower-case names: ``content-type`` and the other stored
    headers, ``x-amz-meta-*`` and ``x-amz-storage-class``. Others are ignored."""
    tags: Mapping[str, str] = field(default_factory=dict)
    lock: Lock | None = None
    checksum: Checksum | None = None
    """The checksum of all bytes, if the version has no ``parts``. It is verified and stored."""
    read: Callable[[], Iterable[bytes]] = tuple
    """Returns the bytes in pieces of at most a few MiB. Raises :class:`Unreadable` or OSError."""
    problem: str = ""
    """Why the version cannot be read, with the remedy. It is reported and not imported."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class SourceKey:
    """A key with all its versions."""

    key: str
    versions: Sequence[SourceVersion] = ()
    """The oldest first."""
    problem: str = ""
    """Why the versions cannot be read, with the remedy."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class SourceBucket:
    """A bucket and its settings."""

    name: str
    created: int | None = None
    """Milliseconds since 1970."""
    settings: Mapping[str, bytes] = field(default_factory=dict)
    """The bodies of the S3 requests that set them, by the name in the query: ``versioning``, ``object-lock``,
    ``policy``, ``lifecycle``, ``tagging``, ``encryption``, ``cors``, ``notification`` ..."""
    max_bytes: int | None = None
    """The quota."""
    problem: str = ""
    """Why settings are missing, with the remedy. The objects are imported."""
    omitted: Mapping[str, str] = field(default_factory=dict)
    """The settings that it has and that no request can set, each with the remedy."""


class Translation(NamedTuple):
    """A setting of a bucket in the form that the store accepts."""

    document: bytes | None
    """``None``: nothing is set."""
    differences: Sequence[str] = ()
    """How it differs from the original, each with the remedy. They make the exit code 1."""


class SourceDialect:
    """The rules of the server from which a source comes, if they are not those of AWS."""

    name: str = ""
    """The value of ``server.dialect`` for these rules."""
    notice: str = ""
    """This text is printed if the store does not have this dialect."""
    server_signs: Collection[str] = ()
    """Identify a running server: the product in its header ``Server``, or the owner's id in ListBuckets."""

    def translate(self, setting: str, document: bytes, *, is_active: bool) -> Translation:
        """Translate one of :attr:`SourceBucket.settings`. ``is_active``: whether the store has the dialect.

        The result must not delete or publish more than the original does at the source.
        """
        return Translation(document)


class IdentityResult(NamedTuple):
    """What became of a user, a group, a policy or an access key."""

    kind: str
    """The summary counts each kind, such as ``identities imported`` or ``disabled``."""
    name: str
    """The name to print, such as ``user ann``."""
    detail: str = ""
    """The cause and the remedy, without secrets. A result without it is only counted."""
    is_problem: bool = False
    """It makes the exit code 1."""


class ImportSource(ABC):
    """The buckets in a directory."""

    omitted: Mapping[str, str] = {}
    """What the directory may have and no import copies, such as unfinished uploads, each with the remedy."""
    dialect: SourceDialect | None = None
    """If the import creates the store, the store gets this dialect."""
    has_identities: bool = False
    """Whether :meth:`import_identities` has something to import."""

    @abstractmethod
    def buckets(self) -> Iterable[SourceBucket]:
        """All buckets, also empty ones. Raises :class:`Unreadable` or OSError, which ends the import."""

    @abstractmethod
    def keys(self, bucket: str, prefix: str) -> Iterable[SourceKey]:
        """The keys that begin with ``prefix``, in any order, without keeping all of them in memory.

        It may be called several times for a bucket. Raises :class:`Unreadable` or OSError.
        """

    def activity(self) -> str:
        """Evidence that another program uses the directory, with the remedy; otherwise ``""``.

        It is called before and after the import.
        """
        return ""

    async def import_identities(
        self,
        settings: Settings,
        services: Services | None,
        report: Callable[[IdentityResult], None],
        *,
        dry_run: bool,
    ) -> None:
        """Add users, groups and policies to the store, and change no existing ones.

        It is called in the event loop after the import of all buckets, and must not block.
        ``services``: ``None`` for a dry run without a store.
        """
        raise NotImplementedError


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class ImportSpec:
    """A format of directories that ``bleepstore import`` reads."""

    name: str
    open: Callable[[Path], ImportSource | None]
    """Returns the source for a directory, or ``None`` if it has another format. Raises :class:`Unreadable` or
    OSError if it has this format and cannot be read: the exit code is then 1."""
    server_dialect: SourceDialect | None = None
    """The dialect for imports with ``s3://`` from the program that writes this format."""
