"""The objects of a new job: selected files and folders, a whole bucket, or all results of a search."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, replace
from urllib.parse import parse_qsl

from bleepstore.client import Client, ClientError
from bleepstore.terminal import counted
from starlette.datastructures import FormData

from bleepstore_console.client_calls import pages_of_keys
from bleepstore_console.folders.object_search import Search
from bleepstore_console.folders.search import parts
from bleepstore_console.visitor import FIELD_MEMORY, Visitor

MAX_KEYS = 200_000
"""Maximum keys that the console lists for a job. The server lists folders itself, without this limit."""
MAX_PREFIXES = 10
"""Folders that fit into the request for a job, also with the longest names."""


@dataclass(frozen=True)
class JobObjects:
    bucket: str
    keys: tuple[str, ...] = ()
    folders: tuple[str, ...] = ()
    search: Search | None = None
    is_whole_bucket: bool = False
    prefix: str = ""
    """The folder in which they were selected."""

    @classmethod
    def of(cls, bucket: str, form: FormData) -> JobObjects:
        """Read the selected objects from a form. Raises ClientError if it names none."""
        if "all_results" in form:
            query = parse_qsl(str(form.get("search", "")), keep_blank_values=True)
            return cls.of_search(bucket, dict(query))
        if "whole_bucket" in form:
            return cls(bucket, is_whole_bucket=True)
        keys, folders = (tuple(filter(None, map(str, form.getlist(name)))) for name in ("key", "folder"))
        if not keys and not folders:
            raise ClientError(400, "NothingChosen", "Select at least one object or folder.")
        return cls(bucket, keys, folders, prefix=str(form.get("prefix", "")))

    @classmethod
    def of_search(cls, bucket: str, query: Mapping[str, str]) -> JobObjects:
        search = replace(Search.of(bucket, query), by="")  # a sorted search has only its first objects
        return cls(bucket, search=search, prefix=search.folder)

    def fields(self) -> list[tuple[str, str]]:
        """The hidden fields from which :meth:`of` reads the same objects."""
        if self.search is not None:
            return [("all_results", "1"), ("search", self.search.query())]
        if self.is_whole_bucket:
            return [("whole_bucket", "1")]
        names = [*(("key", key) for key in self.keys), *(("folder", folder) for folder in self.folders)]
        return [("prefix", self.prefix), *names]

    def __str__(self) -> str:
        if self.search is not None:
            place = f"{self.bucket}/{self.search.folder if self.search.only else ''}"
            return f'all results for "{self.search.text}" in {place}' if self.search.text else place
        if len(names := (*self.keys, *self.folders)) <= 1:
            return f"{self.bucket}/{''.join(names)}"
        kinds = ((self.keys, "object"), (self.folders, "folder"))
        parts = " and ".join(counted(len(names), noun) for names, noun in kinds if names)
        return f"{parts} in {self.bucket}/{self.prefix}"

    @property
    def is_listed_by_server(self) -> bool:
        """Whether the server lists the objects of the job.

        XML does not keep control characters, so the console lists folders with such names.
        """
        fits = len(self.folders) <= MAX_PREFIXES and all(map(str.isprintable, self.folders))
        return fits and not self.keys and self.search is None

    async def within_permissions(self, visitor: Visitor) -> JobObjects:
        """Limit a search to the objects that the visitor may list.

        A person who may not list the whole bucket searches in the same folder as the page of results.
        """
        if self.search is None:
            return self
        search, _, _ = await parts(visitor, self.search, 0)
        return replace(self, search=replace(search, folder=search.root, only=True) if search.root else search)

    async def all_keys(self, visitor: Visitor) -> list[str]:
        """Each key once. Raises ClientError, and ValueError for none or too many."""
        keys: dict[str, None] = {}
        async for page in self._pages(visitor.client):
            visitor.memory.reserve(sum(FIELD_MEMORY + len(key) for key in page))
            keys.update(dict.fromkeys(page))
            if len(keys) > MAX_KEYS:
                raise ValueError(
                    f"these are more than {MAX_KEYS:,} objects. Narrow the search, "
                    f"or select only folders, at most {MAX_PREFIXES}"
                )
        if not keys:
            raise ValueError("no object was found")
        return list(keys)

    async def _pages(self, client: Client) -> AsyncIterator[list[str]]:
        yield list(self.keys)
        for folder in self.folders:
            async for page in pages_of_keys(client, self.bucket, folder):
                yield page
        after: str | None = ""
        while self.search is not None and after is not None:
            results, after = await self.search.part(client, after)
            yield [each.key for each in results]
