"""The bucket upstream, and the calls that reads and writes share."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from bleepstore.storage import BlobMissing, TokenMismatch, Unavailable
from bleepstore.storage._cloud_bucket import CloudBucket
from bleepstore.storage.threads import Buffers, Calls
from google.cloud.storage import Blob as Object
from google.cloud.storage import Bucket

from bleepstore_backend_gcp import names, objects
from bleepstore_backend_gcp.client import MIB, Attempts, at
from bleepstore_backend_gcp.faults import ERRORS, faults, kind
from bleepstore_backend_gcp.objects import state_of
from bleepstore_backend_gcp.settings import GcpSettings

log = logging.getLogger("bleepstore.gcp")

PAGE = 1000
"""Objects per page of a listing: the maximum of the service."""
AT_ONCE = 8
"""Number of composes or deletes of one upload at the same time."""
T = TypeVar("T")


class GcpBucket(CloudBucket):
    """One bucket. Objects have the names that the metadata records, without the prefix."""

    def __init__(self, section: GcpSettings) -> None:
        super().__init__(f"bucket {section.bucket}", section, Calls("gcp", section.threads, faults), names)
        self.section = section
        self.buffer = section.buffer_mib * MIB
        self.buffers = Buffers(self.buffer, section.memory_mib * MIB)
        self._max_name_length = names.MAX_LENGTH - len(self.prefix.encode())
        self._bucket: Bucket | None = None
        self.session: Any = None
        """The HTTP session of the client, after :meth:`start`."""

    @property
    def bucket(self) -> Bucket:
        """The client of the bucket, after :meth:`start`."""
        if self._bucket is None:
            raise Unavailable(f"{self.place}: the backend is not started")
        return self._bucket

    def item(self, name: str, generation: int | None = None) -> Object:
        """An object of the SDK. No request is sent."""
        return self.bucket.blob(self.full(name), generation=generation)

    def endpoint(self) -> str:
        return str(self.bucket.client.api_endpoint)

    def delete_at(self, name: str, token: str | None) -> None:
        """Delete an object with this token, if it exists. Runs in a thread."""
        if not token:
            if self.look(name) is not None:
                raise TokenMismatch(f"{name}: a delete needs the object's token")
            return
        try:
            self.item(name).delete(**at(token), **Attempts(self.section).arguments)
        except ERRORS as error:
            fault = kind(error)
            # A missing object also fails the precondition, but is not an error here.
            if fault is TokenMismatch and self.look(name) is not None:
                raise TokenMismatch(f"{name}: upstream has changed; expected {token}") from error
            if fault not in (TokenMismatch, BlobMissing):
                raise

    def remove(self, private: str, generation: int | None = None) -> None:
        """Delete a private object, if it exists. Its generation is looked up if needed. Runs in a thread.

        A delete without a generation would leave a billed noncurrent version ("Object Versioning").
        """
        if generation is None:
            existing = self.look(private)
            if existing is None:
                return
            generation = existing.generation
        try:
            self.item(private, generation).delete(**Attempts(self.section).arguments)
        except ERRORS as error:
            if kind(error) is not BlobMissing:
                raise

    def drop(self, private: str, generation: int | None = None) -> None:
        """Call :meth:`remove`, and only log a failure: upkeep deletes the object later."""
        try:
            self.remove(private, generation)
        except ERRORS as error:
            log.warning("%s: cannot delete it now, upkeep will retry: %s", private, error)

    def look(self, name: str) -> Object | None:
        """The properties of an object, or ``None`` if it does not exist. Runs in a thread."""
        item = self.item(name)
        try:
            item.reload(**Attempts(self.section).arguments)
        except ERRORS as error:
            if kind(error) is BlobMissing:
                return None
            raise
        return item

    def at_token(self, name: str, token: str | None, *, missing: bool = True) -> Object:
        """The properties of an object with this token. Runs in a thread.

        Raises BlobMissing if the object does not exist. If it has another token, raises BlobMissing too, or
        TokenMismatch if ``missing`` is false.
        """
        existing = self.look(name)
        if existing is None:
            raise BlobMissing(f"{name}: the object does not exist")
        if token is not None and state_of(existing) != token:
            fault = BlobMissing if missing else TokenMismatch
            raise fault(f"{name}: upstream has changed; expected {token}, found {state_of(existing)}")
        return existing

    async def run_for_each(self, private: Iterable[str], work: Callable[[str], T]) -> list[T]:
        """Make a call for each name, several at a time. An error is raised after all calls have ended."""
        free = asyncio.Semaphore(AT_ONCE)

        async def run(name: str) -> T:
            async with free:
                return await self.calls.run(name, work, name)

        results: list[Any] = await asyncio.gather(*map(run, private), return_exceptions=True)
        for result in results:
            if isinstance(result, BaseException):
                raise result
        return results

    def pages(self, begins: str, after: str = "") -> Iterator[Any]:
        """The pages of a listing of all names that have this beginning."""
        listing = self.bucket.list_blobs(
            prefix=self.full(begins),
            start_offset=self.full(after) if after else None,
            fields=objects.FIELDS,
            page_size=PAGE,
            **Attempts(self.section).arguments,
        )
        pages: Iterator[Any] = listing.pages
        return pages
