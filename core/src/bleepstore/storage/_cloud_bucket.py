"""The base of our three cloud backends. It translates between the names in rows and those in the cloud.

A row always has the name ``BUCKET/KEY``. The name in the cloud depends on the setting ``as_bucket``::

    a gateway          PREFIX/BUCKET/ESCAPED-KEY
    a served bucket    PREFIX/KEY

A served bucket has no escapes, so it refuses each key that a library or the cloud would rewrite. Otherwise a
request could be authorized for ``public/../private/x``, and reach ``private/x``.
"""

from __future__ import annotations

import contextlib
from abc import abstractmethod
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeAlias, TypeVar
from urllib.parse import urlsplit

from bleepstore.storage._key_aliases import DOT_SEGMENTS, has_dot_segments
from bleepstore.storage._read_only import ReadOnlyCloud
from bleepstore.storage.backend import AccessRefused, BlobMissing, StorageBackend, Unsupported
from bleepstore.storage.cloud_backend import MARKER_VERSION, CloudBackend
from bleepstore.storage.native import RESERVED, UpstreamObject
from bleepstore.storage.threads import Calls

if TYPE_CHECKING:
    from bleepstore.storage._source_reader import SourceReader

SERVED_VERSION = 2
"""The marker version of a served bucket. Its objects are not below ``BUCKET/``, as in version 1."""
READ_ONLY = "the cloud bucket is served read-only"
CONCLUSIVE_STATUSES = (304, 404, 412, 416)
"""These mean that an object is missing or has changed, unless they come with an unknown error code."""
NOT_ESCAPED = "the gateway would store this key under an escaped name: rename the object in the cloud"

_T = TypeVar("_T")


class NameRules(Protocol):
    """The module ``names`` of a backend."""

    def name_of(self, bucket: str, key: str, max_length: int) -> str: ...

    def key_of(self, name: str) -> tuple[str, str] | None: ...

    def beginning(self, prefix: str) -> str: ...

    def check_unescaped(self, full_name: str) -> None: ...


class Unserved(NamedTuple):
    """An object in the cloud that no key can address."""

    name: str
    cause: str
    is_folder: bool = False
    """Whether it only stands for a folder, and has no data."""

    @property
    def key(self) -> str:
        return self.name.partition("/")[2]


Listed: TypeAlias = tuple[UpstreamObject | Unserved | str, int]
"""An entry of a listing, and its size. A string is a name without a key."""


class Page(NamedTuple):
    """One reply to a list request, in the order of the service."""

    objects: Sequence[tuple[str, UpstreamObject | None]]
    """Names, each with its object if that is served."""
    folders: Sequence[str]
    marker: str | None
    """The position of the next page, if there is one."""


class CloudBucket(CloudBackend):
    _max_name_length: int
    test_folder: str
    """The private folder for test objects, which upkeep cleans. It ends in a slash."""
    sorts_utf16 = False
    """Whether listings compare UTF-16 code units, and not UTF-8 bytes."""

    def __init__(self, place: str, section: Any, calls: Calls, rules: NameRules) -> None:
        super().__init__(place, section.prefix, calls)
        self._rules = rules
        # The section of a backup target lacks these two.
        self.as_bucket: str | None = getattr(section, "as_bucket", None)
        self.read_only: bool = getattr(section, "read_only", False)
        if self.as_bucket is not None:
            self._layout_version = SERVED_VERSION

    # --- hooks, which run in threads ----------------------------------------------------------------------

    @abstractmethod
    def endpoint(self) -> str:
        """The URL of the service, after ``connect``."""

    @abstractmethod
    def stat_blocking(self, name: str) -> UpstreamObject | None:
        """Do the work of :meth:`stat`. An incomplete reply raises an error."""

    @abstractmethod
    def list_pages(self, begins: str, after: str) -> Iterator[Sequence[Listed]]:
        """List the names with this beginning."""

    @abstractmethod
    def list_page(self, begins: str, start: str, marker: str | None, size: int, *, by_folder: bool) -> Page:
        """Send one list request. All names are full names. The page may include ``start`` itself."""

    @abstractmethod
    def write_test_object(self, name: str) -> None:
        """Write an empty object in :attr:`test_folder`."""

    @abstractmethod
    def delete_test_object(self, name: str) -> None:
        """Delete such an object, if it exists."""

    # --- single objects -----------------------------------------------------------------------------------

    async def stat(self, name: str) -> UpstreamObject | None:
        return await self.calls.run(name, self.stat_blocking, name)

    async def confirm_missing(self, name: str) -> None:
        """Raise StorageFault unless the service names the object as what :meth:`stat` did not find."""

    def source_reader(self) -> SourceReader:
        """The reader for an import from this bucket. An import from S3 does not use the backend."""
        raise NotImplementedError

    def describe_listed(
        self, name: str, describe: Callable[[], UpstreamObject | None]
    ) -> UpstreamObject | Unserved | None:
        """Convert an entry of a listing with ``describe``. A malformed entry does not fail its page."""
        try:
            return describe()
        except Exception as error:
            cause = f"its entry in the cloud's listing is malformed: {error}"
        # A client that syncs would take an omitted object for a deleted one.
        with contextlib.suppress(Exception):
            return self.stat_blocking(name) or Unserved(name, cause)
        return Unserved(name, cause)

    # --- names ------------------------------------------------------------------------------------------

    def name_of(self, bucket: str, key: str) -> str:
        if self.as_bucket is None:
            return self._rules.name_of(bucket, key, self._max_name_length)
        if bucket != self.as_bucket:
            raise Unsupported(f"this server has only the bucket {self.as_bucket}")
        self.check_key(key)
        return f"{bucket}/{key}"

    def check_key(self, key: str) -> None:
        """Check that a key of a served bucket reaches its own object and no other. Raises Unsupported."""
        if not key:
            raise Unsupported("the key is empty")
        if key.partition("/")[0] == RESERVED:
            raise Unsupported(f"{RESERVED}/ is reserved for the gateway")
        if has_dot_segments(key):
            raise Unsupported(DOT_SEGMENTS)
        self._rules.check_unescaped(self.prefix + key)

    def may_be_alias(self, key: str) -> bool:
        """Whether a service that has not been tested may take this key for another one."""
        return False

    def may_list_as_tree(self) -> bool:
        """Whether a service that has not been tested may list ``a/b`` before ``a.csv``."""
        return False

    def needs_plain_starts(self) -> bool:
        """Whether the service can omit names if the start of a listing is in a folder below its prefix."""
        return False

    def key_of(self, name: str) -> tuple[str, str] | None:
        """Bucket and key of a name, or ``None`` if it is not the name of any key."""
        if self.as_bucket is None:
            return self._rules.key_of(name)
        bucket, _, key = name.partition("/")
        if bucket != self.as_bucket or self._refusal(key):
            return None
        return bucket, key

    def _refusal(self, key: str) -> str | None:
        try:
            self.check_key(key)
        except Unsupported as fault:
            return str(fault)
        return None

    def may_have_keys(self, prefix: str) -> bool:
        """Whether a served bucket can have keys with this prefix."""
        return not (self._refusal(prefix) and self._refusal(f"{prefix}x"))

    def accepted_start(self, key: str) -> str:
        """The longest beginning of a key that the service accepts as the start of a listing."""
        for end in range(min(len(key), self._max_name_length), 0, -1):
            with contextlib.suppress(Unsupported):
                self._rules.check_unescaped(self.prefix + key[:end])
                return key[:end]
        return ""

    def order(self, name: str) -> bytes:
        """The sort key of a name in the listings of the service."""
        return name.encode("utf-16-be" if self.sorts_utf16 else "utf-8", "surrogatepass")

    def full(self, name: str) -> str:
        """The name in the cloud, with the prefix."""
        if self.as_bucket is None:
            return self.prefix + name
        return self.prefix + name.removeprefix(f"{self.as_bucket}/")

    def short(self, full_name: str) -> str:
        """Undo :meth:`full`."""
        name = full_name.removeprefix(self.prefix)
        if self.as_bucket is None or is_private(name):
            return name
        return f"{self.as_bucket}/{name}"

    # --- the store --------------------------------------------------------------------------------------

    async def service(self) -> str:
        """Connect, and return the address of the service without any credentials."""
        await self.calls.run(self.place, self.connect)
        url = urlsplit(await self.calls.run(self.place, self.endpoint))
        return url.netloc.rpartition("@")[2] + url.path.rstrip("/")

    async def check_service(self) -> None:
        """Refuse a service on which one key could replace another. It may write test objects."""

    async def start(self, store_id: str, *, fresh: bool) -> None:
        if self.as_bucket is None:
            await super().start(store_id, fresh=fresh)
            return
        is_own = await self.read_owner() == store_id
        if is_own and str(self.marker.get("version")) == str(MARKER_VERSION):
            await self.claim(store_id)  # an unused gateway has changed its mode
        # The store has recorded its URL, so a missing marker does not mean that this is the wrong place.
        await super().start(store_id, fresh=True)

    def _claimed_marker(self, store_id: str) -> dict[str, Any]:
        self._check_marker_version(MARKER_VERSION, SERVED_VERSION)
        return {**self.marker, "store": store_id, "version": self._layout_version}

    def generation_of(self, token: str) -> str:
        """The part of a token that stays while the bytes are not written again."""
        return token

    async def _restore_marker(self) -> None:
        if self.as_bucket is not None and self._own_marker is not None:
            await self._create_marker(self._own_marker)

    # --- listings ---------------------------------------------------------------------------------------

    async def list_once(self) -> None:
        """Check that the bucket exists and can be listed. Raises StorageFault."""
        await self.calls.run(self.place, next, self.first_level(), None)

    async def read_page(
        self, prefix: str, start: str, marker: str | None, size: int, *, by_folder: bool
    ) -> Page:
        """Call :meth:`list_page` with the keys of a served bucket. Raises StorageFault."""
        full_start = self.prefix + start if start and start.startswith(prefix) else ""
        page = await self.calls.run(
            self.place, self.list_page, self.prefix + prefix, full_start, marker, size, by_folder=by_folder
        )
        return Page(
            objects=[(name.removeprefix(self.prefix), found) for name, found in page.objects],
            folders=[name.removeprefix(self.prefix) for name in page.folders],
            marker=page.marker,
        )

    async def buckets(self) -> AsyncIterator[str]:
        if self.as_bucket is not None:
            yield self.as_bucket
            return
        async for name in super().buckets():
            yield name

    async def objects(
        self, bucket: str, *, prefix: str = "", after: str = ""
    ) -> AsyncIterator[UpstreamObject]:
        async for page in self.entries(bucket, prefix=prefix, after=after):
            for entry in page:
                if isinstance(entry, UpstreamObject):
                    yield entry

    async def entries(
        self, bucket: str, *, prefix: str = "", after: str = ""
    ) -> AsyncIterator[list[UpstreamObject | Unserved]]:
        """Yield a page for each list request, including the objects that no key can address."""
        if self.as_bucket not in (None, bucket):
            return
        begins = self._rules.beginning(prefix) if self.as_bucket is None else prefix
        pages = self.list_pages(f"{bucket}/{begins}", after)
        while (page := await self.calls.run(self.place, next, pages, None)) is not None:
            entries = (self._entry(listed, size) for listed, size in page)
            yield [entry for entry in entries if entry is not None and entry.key.startswith(prefix)]

    def _entry(self, listed: UpstreamObject | Unserved | str, size: int) -> UpstreamObject | Unserved | None:
        if not isinstance(listed, str):
            return listed
        if is_private(listed):
            return None
        key = listed.partition("/")[2]
        if not key:
            # An empty folder marker stands for the bucket itself.
            return Unserved(listed, "the key would be empty") if size else None
        cause = None if self.as_bucket is None else self._refusal(key)
        return Unserved(listed, cause or NOT_ESCAPED)


class ReadOnlyBucket(ReadOnlyCloud):
    """A served bucket that is only read. It ignores markers, because another gateway may write there."""

    def __init__(self, cloud: CloudBucket) -> None:
        super().__init__(cloud, READ_ONLY)
        self.cloud = cloud

    async def start(self, store_id: str, *, fresh: bool) -> None:
        await self.cloud.service()
        await self.cloud.list_once()
        self.encryption_algorithms = self.cloud.encryption_algorithms

    async def check(self) -> None:
        # Health checks are frequent, and a read costs a tenth of a listing.
        try:
            await self.cloud.calls.run(self.cloud.place, self.cloud.read_marker)
        except BlobMissing:
            return
        except AccessRefused:  # the permissions may exclude only the marker
            await self.cloud.list_once()


def if_served(listed: UpstreamObject | Unserved | None) -> UpstreamObject | None:
    return None if isinstance(listed, Unserved) else listed


def required(value: _T | None, field: str) -> _T:
    """A field of a reply. Raises ValueError, which ``Calls`` turns into a fault that names the object."""
    if value is None or value == "":
        raise ValueError(f"the service sent no valid {field}")
    return value


def is_private(name: str) -> bool:
    """Whether a name below the prefix belongs to the gateway's bookkeeping."""
    return name.startswith(f"{RESERVED}/")


def cloud_of(storage: StorageBackend) -> CloudBucket | None:
    """The backend, if it is one of our clouds. It is not protected against writes."""
    backend = storage._backend if isinstance(storage, ReadOnlyCloud) else storage
    return backend if isinstance(backend, CloudBucket) else None


def served_cloud(storage: StorageBackend) -> CloudBucket | None:
    """The result of :func:`cloud_of`, if the store serves an existing bucket."""
    cloud = cloud_of(storage)
    return None if cloud is None or cloud.as_bucket is None else cloud
