"""The contract of native backends whose objects other programs change all the time, such as a folder.

The core asks more of such a backend than of a cloud, because questions cost nothing:

- It scans all objects again and again, and updates the metadata. A scan changes nothing upstream.
- Before it reads an object, it asks for the current state, even if the metadata has no such key.
- A bucket is a place upstream, which the core creates and deletes with the bucket.

If a place looks empty only because it is not mounted, each call for it raises
:class:`~bleepstore.storage.NotMounted`. It never reports such objects as missing.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from typing import Literal, NamedTuple

from bleepstore.storage.backend import Blob, Unsupported
from bleepstore.storage.native import NativeBackend, NativeStaged, UpstreamObject


class Seen(NamedTuple):
    """An object that a scan has found. It is a tuple, because each scan makes one for each object."""

    key: str
    size: int
    token: str
    changed: int
    """When the token last changed, in milliseconds since 1970 by the clock of upstream."""
    is_readable: bool = True
    """If not, it is listed, and reported as a problem."""


class Skipped(NamedTuple):
    """Something that a scan has found and that is not served."""

    kind: Literal["unusable", "unreadable", "unmounted"]
    """``unusable``: it cannot be a bucket or an object. With the other kinds, objects may exist there."""
    path: str
    """The path below :attr:`WatchedBackend.place`, in valid Unicode. A folder's path ends in a slash."""
    cause: str


class FolderPart(NamedTuple):
    """All that is directly in a folder, or in a range of its names."""

    bucket: str
    prefix: str
    """The beginning of the keys in the folder: ``a/b/``, or empty for the bucket itself."""
    objects: Sequence[Seen]
    """They are in the order of their keys."""
    folders: Sequence[str]
    """The names of the folders, such as ``c/``. Objects in any other folder of the range are missing."""
    after: str = ""
    """The range begins after this name. If it is empty, the range has no lower bound."""
    last: str = ""
    """The range ends with this name. If it is empty, the range has no upper bound."""


class FolderWatch(ABC):
    """Remembers the folders of all buckets, to find changed ones. It needs no cleanup."""

    processor_time = 0.0
    """Seconds that all calls have used so far. The core derives its pauses from them."""

    @abstractmethod
    def changes(self, again: Collection[FolderPart] = ()) -> AsyncIterator[Sequence[FolderPart]]:
        """Yield short pages of the parts in which a name was added or removed since the last call.

        The first call yields all parts. ``again`` has earlier parts that count as changed. A removed bucket
        is an empty part. Folders that are unreadable or not mounted are left out. Raises StorageFault.
        """


class WatchedBackend(NativeBackend, ABC):
    """A native backend that the core keeps scanning.

    The name of a blob is ``BUCKET/KEY``. If :meth:`stat` returns no headers, upstream has none. The core then
    keeps those of the metadata, or guesses the content type of new bytes.

    A token may end with ``+`` and details. A recorded token without them stands for the same state.
    """

    place: str
    """Where the objects are, as messages name it: ``/srv/share``."""
    read_only = False
    """Whether each call that would change something raises :class:`~bleepstore.storage.ReadOnly`."""
    any_token: str | None = None
    """A token that ``publish`` and ``delete`` take for each state. The core sends it for requests without a
    precondition, which then succeed while other programs keep changing the object."""
    only_bucket: str | None = None
    """The bucket that :attr:`place` itself is. It cannot be deleted, and there is no other."""
    renames = False
    """Whether it has :meth:`rename`. Otherwise RenameObject gets 501."""

    def is_excluded(self, name: str) -> bool:
        """Whether the blob ``BUCKET/KEY``, or all of ``BUCKET/``, is not served. It must not block.

        Scans and :meth:`stat` do not find such an object, and writes raise Unsupported. The core hides its
        metadata, and keeps it.
        """
        return False

    @abstractmethod
    async def scan_buckets(self) -> Sequence[str | Skipped]:
        """The names of all places for buckets, also of empty ones. The core checks the names."""

    @abstractmethod
    def scan(self, bucket: str) -> AsyncIterator[Sequence[Seen | Skipped]]:
        """Yield the objects of a bucket in short pages, in the order of the UTF-8 bytes of their keys.

        A page may have the attribute ``folders``: how many were entered for it. They count as
        progress, and for quotas.
        """

    def watch(self, *, limit: int) -> FolderWatch | None:
        """A new watch, with which the core finds new and removed objects between scans.

        It must not block. The watch raises Unsupported if it would need to remember more than ``limit``
        folders. ``None``: the backend has nothing cheaper than :meth:`scan`.
        """
        return None

    async def stat_many(self, names: Sequence[str], *, hashed: int) -> Mapping[str, UpstreamObject | None]:
        """The results of :meth:`stat` by name, with the MD5 as ETag for objects of up to ``hashed`` bytes.

        It makes scans faster. It may leave out any name, for which the core then calls :meth:`stat`.
        """
        return {}

    async def is_current(self, blob: Blob) -> bool:
        """Whether an object still has the state ``blob``. Override it if this needs less than a ``stat``."""
        found = await self.stat(blob.name)
        return found is not None and self.is_at(blob, found)

    def may_be_same(self, blob: Blob, found: UpstreamObject) -> bool:
        """Whether ``found`` may be ``blob`` with only a new token, as a file is after ``chmod``."""
        return self.is_at(blob, found)

    def is_harmless(self, blob: Blob, found: UpstreamObject) -> bool:
        """Whether a change that touches no byte explains the token of ``found``.

        The core relies on this if it cannot compare the bytes.
        """
        return self.is_at(blob, found)

    async def reject_headers(self, blob: Blob, found: UpstreamObject, *, are_of_blob: bool) -> bool:
        """Whether headers and metadata of ``found``, which follows ``blob``, were written for other bytes.

        ``are_of_blob``: the core has the same ones for ``blob``, whose bytes differ. After ``True``,
        :meth:`stat` should no longer return them.
        """
        return False

    @abstractmethod
    async def has_bucket(self, bucket: str) -> bool:
        """Whether the place for a bucket exists."""

    @abstractmethod
    async def create_bucket(self, bucket: str) -> None:
        """Create the place for a bucket, unless it exists. Raises Unsupported if something else is there."""

    @abstractmethod
    async def delete_bucket(self, bucket: str) -> None:
        """Remove the place of a bucket, if it exists. Raises Unsupported, and names what is still in it."""

    async def accept_losses(self, buckets: Collection[str] = ()) -> None:
        """Take places that look as if they were not mounted for empty, in these buckets or else in all.

        ``rescan --fix`` calls this.
        """
        return

    async def rename(self, source: Blob, name: str, *, expect: str) -> Blob | None:
        """Give an object another name in its bucket, durably. It keeps its date.

        ``expect`` is the token of the object that it replaces, or ``""``. Raises TokenMismatch if either name
        has another state. ``None``: nothing has changed, and the core must use :meth:`stage_rename`.
        """
        raise Unsupported(f"{name}: this backend cannot rename objects")

    async def stage_rename(self, source: Blob, name: str) -> NativeStaged:
        """Stage a copy that keeps date and permissions. The core publishes it, and deletes the source."""
        raise Unsupported(f"{name}: this backend cannot rename objects between these locations")

    async def recover_rename(self, source: str, name: str) -> None:
        """Make sure that the object has at least one of these names after an interrupted :meth:`rename`."""
        return

    async def remove_empty_folders(
        self, name: str, allows: Callable[[str], Awaitable[bool]], moved_to: str | None = None
    ) -> Sequence[str]:
        """Remove the empty folders of ``BUCKET/PREFIX/``, after creating them at ``moved_to``.

        ``allows`` is asked for each folder, with ``""`` or ``sub/deep/``. Returns some names that stay, also
        relative to the prefix. A backend without folders has nothing to do.
        """
        return ()
