"""Searches for objects by reading a listing, if the engine or the cloud has no faster way."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from bleepstore.metadata.records import Listing, ObjectEntry
from bleepstore.metadata.search import FoundObject, FoundObjects, Search, key_matcher, search_slices

PAGE = 1000


async def search_listing(
    list_page: Callable[..., Awaitable[Listing[ObjectEntry]]],
    search: Search,
    words: str = "",
    *,
    after: str = "",
    seconds: float = 0.25,
) -> FoundObjects:
    """Search as ``MetadataEngine.search_words`` does. ``list_page``: the ``list_objects`` of one bucket."""
    matches = key_matcher(search.text)

    async def read(start: str, _: FoundObject | None) -> FoundObjects:
        page = await list_page(prefix=search.prefix, delimiter="", after=start, limit=PAGE)
        entries = [entry for entry in page.entries if not isinstance(entry, str)]
        found = [FoundObject(one.key, one.size, one.modified) for one in entries if matches(one.key)]
        if words:
            found = await _with_words(found, words)
        return FoundObjects(found, entries[-1].key if page.truncated else None)

    return await search_slices(search, read, after, seconds)


async def _with_words(objects: list[FoundObject], words: str) -> list[FoundObject]:
    from bleepstore.metadata.word_search import matching_keys, read_words  # Unicode's tables take memory

    indexes = await matching_keys([one.key for one in objects], read_words(words))
    return [objects[index] for index in indexes]
