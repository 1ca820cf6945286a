"""The contract of metadata engines, which apply commands and read records.

Every change is a command (:mod:`bleepstore.metadata.commands`), and commands are decided one after the other.
A read sees every command that this engine acknowledged before, and possibly later ones.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial
from typing import Any, overload

from bleepstore._values import HashableValue
from bleepstore.metadata import commands as c
from bleepstore.metadata.commands import Command, CommitObject, CompleteUpload, DeleteObject, ForgetGarbage
from bleepstore.metadata.encryption import DataKey, KeyAnswer
from bleepstore.metadata.errors import MetadataUnavailable
from bleepstore.metadata.event_reads import EventReads
from bleepstore.metadata.job_records import JobReads
from bleepstore.metadata.listing_search import search_listing
from bleepstore.metadata.object_annotations import AnnotationReads
from bleepstore.metadata.records import (
    BucketRecord,
    Committed,
    Deleted,
    Garbage,
    Holder,
    IamDocument,
    InlineBlob,
    Listing,
    ObjectEntry,
    ObjectRecord,
    PartRecord,
    Reserved,
    Segment,
    UploadRecord,
    VersionEntry,
)
from bleepstore.metadata.rehearsal_commands import RehearsalReads
from bleepstore.metadata.replication import ReplicationReads
from bleepstore.metadata.search import FoundObjects, Search
from bleepstore.metadata.usage_reads import UsageReads
from bleepstore.metadata.version_reads import VersionReads, only_version
from bleepstore.metadata.watch_commands import WatchReads
from bleepstore.storage import ENDINGS, Blob, Measure

_State = tuple[str, int, str, int]


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Intent(HashableValue):
    """A gateway's write that has started and whose result is not recorded yet."""

    reservation: str
    bucket: int
    bucket_name: str
    key: str
    holder: str
    fingerprint: str
    token: str
    """The token of the object upstream when the write was decided; ``""`` if there was none."""
    seq: int
    """The seq of the key's row at that time; 0 without one."""
    at: int
    """When it was decided, in milliseconds since 1970."""
    command: CommitObject | CompleteUpload | DeleteObject


class MetadataEngine(EventReads, UsageReads, VersionReads, ABC):
    """Stores the metadata of buckets, objects and uploads."""

    inline: bool
    """Whether commands may carry object bytes."""
    inline_limit: int = 1 << 62
    """Maximum size of an inline object in bytes, even if ``storage.inline_limit`` allows more."""
    store_id: str
    """Identity of the store, made with the database; set after :meth:`start`."""
    fresh: bool
    """Whether the store was new at :meth:`start`: no command had changed it."""
    is_writer: bool
    """Whether this process has the writer role, and so runs the background tasks of its node."""
    holder: str
    """The name of this process in intents. No other process ever gets it. Set after :meth:`start`."""

    attached: bool = False
    """Whether :meth:`attach` has opened it."""
    read_only: bool = False
    """Whether it is a read-only snapshot, with which no server can start."""
    replicated: bool = False
    """Whether other nodes apply commands too: a read here may miss a write that another node acknowledged."""
    strong: bool = False
    """Whether every request waits for :meth:`current`, not only those that ask for it."""
    encrypts: bool = False
    """Whether it stores ``Attributes.encryption`` and data keys. Otherwise encryption is refused with 501."""
    renames: bool = False
    """Whether it applies ``rename_commands.RenameObject``. Otherwise renames are refused with 501."""
    has_lease: bool = True
    """Whether this node has all acknowledged writes. If not, writes call :meth:`current`."""

    @abstractmethod
    async def start(self) -> None:
        """Open or make the database. Raises :class:`MetadataFailed`."""

    async def attach(self) -> bool:
        """Open a store that a server has open, or a snapshot. Tools call this instead of :meth:`start`.

        This process then sends its commands to the server, and never takes the writer role. It holds no lock
        that keeps a server from starting, and after a restart it continues with the new server. Returns
        ``False`` without any effect if no server has the store open. Raises :class:`MetadataFailed`.
        """
        return False

    @abstractmethod
    async def stop(self) -> None:
        """Finish queued commands and close. Idempotent."""

    @overload
    async def apply(
        self,
        command: CommitObject | c.CopyObject | c.RestoreVersion | CompleteUpload | c.CommitPart | c.CopyPart,
    ) -> Committed: ...
    @overload
    async def apply(self, command: DeleteObject) -> Deleted: ...
    @overload
    async def apply(self, command: c.CreateBucket) -> BucketRecord: ...
    @overload
    async def apply(self, command: c.CreateUpload) -> UploadRecord: ...
    @overload
    async def apply(self, command: c.Reserve) -> Reserved: ...
    @overload
    async def apply(self, command: c.Release | c.AdoptObject) -> bool: ...
    @overload
    async def apply(self, command: c.KeepAccount) -> str: ...
    @overload
    async def apply(self, command: Command) -> Any: ...
    @abstractmethod
    async def apply(self, command: Command) -> Any:
        """Run one command durably and return its result (named in the command's docstring).

        Raises :class:`Refused`, :class:`MetadataUnavailable`, :class:`MetadataFull` or
        :class:`MetadataBusy`. Once queued a command runs even if the caller is cancelled.
        """

    @property
    def node(self) -> str:
        """Name of this node for operators; ``""`` if the store has only one node."""
        return ""

    @property
    def nodes(self) -> Mapping[str, bool]:
        """Names of all nodes, and whether each is in service. Empty if the store has only one node."""
        return {}

    @property
    def replication(self) -> ReplicationReads | None:
        """The reads for bucket replication. Without them, rules and replicas are refused with 501."""
        return None

    @property
    def annotation_reads(self) -> AnnotationReads | None:
        """The reads of annotations. Without them, requests for annotations are refused with 501."""
        return None

    @property
    def jobs(self) -> JobReads | None:
        """The reads for batch jobs. Without them, jobs are refused with 501."""
        return None

    @property
    def watch_reads(self) -> WatchReads | None:
        """The reads for watched buckets. Without them, listeners are refused with 501."""
        return None

    @property
    def rehearsal_reads(self) -> RehearsalReads | None:
        """The reads for a store for tests. Without them, ``--for-tests`` is refused."""
        return None

    @property
    def is_cut_off(self) -> bool:
        """Whether this node may lack recent writes of other nodes: an object that it does not find may exist.

        Such a node answers 503 to reads whose reply would say or imply that something does not exist.
        """
        return False

    @property
    def may_miss_revocations(self) -> bool:
        """Whether this node must not trust its copy of the users, keys, policies and ACLs."""
        return False

    @property
    def runs_store_tasks(self) -> bool:
        """Whether this process runs the background tasks that run only once for the whole store.

        An engine with several nodes chooses one of them, and can choose another one at any time.
        """
        return self.is_writer

    def for_store_tasks(self) -> AbstractContextManager[None]:
        """Begin such tasks in this context: their commands are refused as soon as another node runs them."""
        return nullcontext()

    async def check(self) -> None:
        """Check that at least a deletion can be applied, for health probes. Raises MetadataUnavailable."""
        await self.bucket("")

    async def find_damage(self) -> Sequence[str]:
        """Check the structure of all metadata for ``scrub``. Returns a line for each finding."""
        return ()

    async def measures(self) -> Sequence[Measure]:
        """Metrics, such as the length of the queue and of the log. Raises MetadataUnavailable, OSError."""
        return ()

    # reads

    async def current(self) -> None:
        """Wait until reads see every write that any node acknowledged before this call. Raises MetadataBusy.

        Returns at once if one process applies all commands.
        """
        if self.replicated:
            raise NotImplementedError

    @abstractmethod
    async def bucket(self, name: str) -> BucketRecord | None:
        """One bucket by name."""

    @abstractmethod
    async def bucket_document(self, bucket: int, name: str) -> bytes | None:
        """One sub-resource document of a bucket."""

    @abstractmethod
    async def list_buckets(self, owner: str, *, prefix: str, after: str, limit: int) -> Listing[BucketRecord]:
        """Buckets of ``owner`` with names that start with ``prefix`` and sort after ``after``."""

    @abstractmethod
    async def object(
        self, bucket: str, key: str, version: str | None = None, *, data: bool = False
    ) -> tuple[BucketRecord | None, ObjectRecord | None]:
        """The bucket and the object in it, in one read; with ``data`` also the inline bytes.

        ``version``: ``None`` for the current one, else its id (``"null"`` for the unversioned).
        """

    @abstractmethod
    async def list_objects(
        self, bucket: int, *, prefix: str, delimiter: str, after: str, limit: int
    ) -> Listing[ObjectEntry]:
        """Current objects and common prefixes strictly after ``after``, at most ``limit`` entries.

        An ``after`` that is itself a common prefix of the listing skips all keys under it; an
        ``after`` inside a common prefix does not skip the keys that follow it there. Costs
        O(page): with a delimiter it seeks past each common prefix.
        """

    async def search(
        self, bucket: int, search: Search, *, after: str = "", seconds: float = 0.25
    ) -> FoundObjects:
        """Search the current objects with keys after ``after``, for about ``seconds``.

        Each call searches at least one object, if there is one. A search in the order of keys returns when it
        has found ``limit`` objects. In another order, it returns the first objects of the part that it has
        searched: the caller continues to the end, and merges the results. This default implementation reads
        listings.
        """
        return await search_listing(partial(self.list_objects, bucket), search, after=after, seconds=seconds)

    async def search_words(
        self, bucket: int, search: Search, words: str, *, after: str = "", seconds: float = 0.25
    ) -> FoundObjects:
        """Find the objects of :meth:`search` whose keys also have all ``words``.

        Case and accents are ignored, and ``*`` is a wildcard: see "Search for objects" in the specification
        of the admin API. This default implementation reads listings.
        """
        list_page = partial(self.list_objects, bucket)
        return await search_listing(list_page, search, words, after=after, seconds=seconds)

    async def list_versions(
        self, bucket: int, *, prefix: str, delimiter: str, after: tuple[str, str], limit: int
    ) -> Listing[VersionEntry]:
        """Versions by key, then newest first, delete markers too, and common prefixes.

        ``after`` is (key, version id): the listing begins after the position of that version, even if it was
        deleted. An empty id means after all versions of the key. This default implementation is for engines
        without versioning, where every object has one version.
        """
        page = await self.list_objects(
            bucket, prefix=prefix, delimiter=delimiter, after=after[0], limit=limit
        )
        entries = [one if isinstance(one, str) else only_version(one) for one in page.entries]
        return Listing(entries=entries, truncated=page.truncated)

    @abstractmethod
    async def segments(self, segments: int, *, start: int, length: int) -> Sequence[Segment]:
        """The segments that cover ``length`` bytes from ``start``, clipped to exactly that span."""

    @abstractmethod
    async def parts(self, segments: int, *, after: int = 0, limit: int = 10_000) -> Sequence[PartRecord]:
        """Parts with numbers above ``after``, in order of number."""

    async def part(self, segments: int, number: int) -> tuple[int, PartRecord] | None:
        """One part of an object, and the offset of its first byte."""
        start = 0
        for part in await self.parts(segments):
            if part.number == number:
                return start, part
            start += part.size
        return None

    @abstractmethod
    async def part_segments(self, segments: int, number: int) -> tuple[PartRecord, Sequence[Segment]] | None:
        """A part of an unfinished upload and its bytes, from one state of the upload."""

    async def parts_total(self, segments: int) -> tuple[int, int, int]:
        """The number of parts, their total size, and the time of the last one (0 without parts)."""
        parts = await self.parts(segments)
        return len(parts), sum(part.size for part in parts), max((part.modified for part in parts), default=0)

    @abstractmethod
    async def inline_data(self, blob: str) -> bytes | None:
        """The bytes of an inline blob (segments name them)."""

    @abstractmethod
    async def upload(
        self, bucket: str, key: str, upload: str
    ) -> tuple[BucketRecord | None, UploadRecord | None]:
        """The bucket and the upload of ``key`` in it, also a completed one."""

    @abstractmethod
    async def list_uploads(
        self, bucket: int, *, prefix: str, delimiter: str, after: tuple[str, str], limit: int
    ) -> Listing[UploadRecord]:
        """Uploads in progress, by key, then by time of creation; ``after`` is (key, upload id).

        An empty upload id in ``after`` means after every upload of that key.
        """

    # native layout

    @abstractmethod
    async def part_blobs(self, segments: int) -> Mapping[int, Blob]:
        """The blobs of an unfinished upload's parts, by number. Parts with several spans are left out."""

    async def upstream_states(self, bucket: BucketRecord, *, after: str, limit: int) -> Sequence[_State]:
        """Key, size, token and seq of the next objects. An empty page is the end."""
        page = await self.list_objects(bucket.id, prefix="", delimiter="", after=after, limit=limit)
        entries = [entry for entry in page.entries if not isinstance(entry, str)]
        rows = [(entry, (await self.object(bucket.name, entry.key))[1]) for entry in entries]
        return [(e.key, e.size, row.token or "", row.seq) if row else (e.key, 0, "", 0) for e, row in rows]

    @abstractmethod
    async def intent(self, bucket: int, key: str) -> Intent | None:
        """The intent on a key."""

    @abstractmethod
    async def intents(self, limit: int, *, after: tuple[int, str] = (0, "")) -> Sequence[Intent]:
        """Intents by bucket and key, those after (bucket, key)."""

    @abstractmethod
    async def is_alive(self, holder: str) -> bool:
        """Whether the process with that name, on any node, may still be running."""

    # upkeep

    @abstractmethod
    def reading(self) -> AbstractContextManager[None]:
        """Keep blobs that are deleted from now on, as long as a body is being read.

        Enter this context before the read that returns the names of the blobs. It also keeps the inline
        blobs of a segment list. An object that is one inline blob does not need it, because :meth:`object`
        returns its bytes.
        """

    @abstractmethod
    async def garbage(self, limit: int, *, after: tuple[int, str] = (0, "")) -> Sequence[Garbage]:
        """Deleted blobs that no process of any node reads any more, oldest first.

        Each is returned until this node reports its removal (:meth:`forget_garbage`). ``after``: the seq and
        the name of the last blob of the previous page. Inline blobs of deleted segment lists are included,
        although the backend does not have them.
        """

    async def forget_garbage(self, command: ForgetGarbage, *, everywhere: bool) -> None:
        """Report that this node has removed its copies of blobs that :meth:`garbage` returned.

        ``everywhere``: the copies of all nodes are removed. The record of a blob is deleted when every node
        has removed its copies; with one node, at once.
        """
        await self.apply(command)

    @abstractmethod
    async def known(self, blobs: Sequence[str]) -> set[str]:
        """Which of these blobs are referenced by any row, also as garbage. May scan: for recovery only.

        Callers remove the other blobs. So it raises MetadataDamaged if a damaged row may reference one.
        """

    @abstractmethod
    async def expired_uploads(self, before: int, limit: int) -> Sequence[UploadRecord]:
        """Uploads that began before a time and have no part since then. The caller aborts them.

        Completed uploads are included: their records are deleted in the same way. Uploads that a DeleteBucket
        has left come first, whatever their age. Uploads with newer parts do not count towards ``limit``.
        """

    # accounts

    async def first_account(self) -> str | None:
        """The canonical id of the first account, which ``KeepAccount`` records. ``""``: not recorded yet.

        ``None``: this engine cannot store the id, and never gets ``KeepAccount``. If the access key of the
        first account changes, the account then gets another id, and no longer owns its buckets.
        """
        return None

    async def recorded_dialect(self) -> str | None:
        """The name that ``SetDialect`` has recorded; ``""`` if there is none.

        ``None``: this engine cannot store it, and never gets ``SetDialect``.
        """
        return None

    async def last_restore(self) -> int:
        """The time of the last restore, in milliseconds, or 0. Older sessions end."""
        return 0

    # users, groups and policies

    @property
    def iam_seq(self) -> int | None:
        """A number that changes with each change of a bucket or an IAM document, on any node. Until it
        changes, cached buckets and documents are valid.

        ``None``: this engine stores no such documents, and never gets ``PutIamDocuments``.
        """
        return None

    async def iam_document(self, name: str) -> IamDocument | None:
        """One document. A point read: it takes no thread."""
        return None

    async def iam_documents(self, prefix: str, *, after: str = "", limit: int = 1000) -> Listing[IamDocument]:
        """Documents with names that start with ``prefix`` and sort after ``after``."""
        return Listing(entries=(), truncated=False)

    async def data_keys(self) -> Sequence[DataKey]:
        """All data keys, in the order of their creation. ``iam_seq`` changes with them."""
        return ()

    async def ask_nodes_to_unwrap(self, key: DataKey) -> Sequence[KeyAnswer]:
        """The answers of the servers of a cluster, for ``key rotate``. A single server has none."""
        return ()

    # scrub, rescan, export

    async def all_buckets(self, *, after: str, limit: int, prefix: str = "") -> Listing[BucketRecord]:
        """Buckets of all accounts with names that start with ``prefix`` and sort after ``after``."""
        raise MetadataUnavailable("this metadata engine cannot list the buckets of all accounts")

    @abstractmethod
    def blobs(self, endings: range = ENDINGS) -> AsyncIterator[Blob]:
        """Every blob that any row references, except garbage and inline blobs.

        ``endings``: only names whose last two hex digits are in it. A blob may be returned more than once. A
        blob that was copied and released during the scan may be missing: ask :meth:`known` before you treat
        a blob as unreferenced.
        """

    @abstractmethod
    def inline_blobs(self, endings: range = ENDINGS) -> AsyncIterator[InlineBlob]:
        """Every inline blob, with its checksum verified; also referenced blobs that are missing."""

    @abstractmethod
    async def holders(self, blobs: Sequence[str]) -> Sequence[Holder]:
        """The current references to these blobs, also to inline ones. Scans one state of the database."""
