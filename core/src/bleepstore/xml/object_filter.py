"""The filters of analytics and metrics configurations."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import lru_cache
from itertools import islice
from urllib.parse import parse_qsl

from bleepstore.xml import shapes

MAX_TAGS = 10
"""An object has no more. The header of a refused request can have thousands."""


@lru_cache(maxsize=16)
def _pairs(tags: str) -> frozenset[tuple[str, str]]:
    # The result is cached, because a thousand filters can ask for the tags of one object.
    first = islice(filter(None, tags.split("&")), MAX_TAGS)
    return frozenset(parse_qsl("&".join(first), keep_blank_values=True))


class ObjectFilter:
    """Matches objects that have the prefix and all tags. Without a filter, all objects match."""

    def __init__(self, filter: shapes.AnalyticsFilter | shapes.MetricsFilter | None) -> None:
        several = None if filter is None else filter.and_
        self.prefix = (several or filter or shapes.AnalyticsFilter()).prefix or ""
        tags = () if several is None else several.tags
        if filter is not None and filter.tag is not None:
            tags = (filter.tag,)
        self.tags = frozenset((tag.key or "", tag.value or "") for tag in tags)

    def has_tags(self, tags: str) -> bool:
        """Whether ``tags`` include those of the filter. They have the stored form of ``x-amz-tagging``."""
        return not self.tags or self.tags <= _pairs(tags)


class FilterIndex:
    """Finds the filters that match an object.

    The time depends on how many lengths their prefixes have, not on the number of filters.
    """

    def __init__(self, filters: Mapping[str, ObjectFilter]) -> None:
        self._by_prefix: dict[str, list[tuple[str, ObjectFilter]]] = {}
        for name, filter in filters.items():
            self._by_prefix.setdefault(filter.prefix, []).append((name, filter))
        self._lengths = sorted({len(prefix) for prefix in self._by_prefix})

    def matching(self, key: str, tags: str) -> Iterator[str]:
        """The names of the filters. ``tags``: as in :meth:`ObjectFilter.has_tags`."""
        for length in self._lengths:
            if length > len(key):
                return
            for name, filter in self._by_prefix.get(key[:length], ()):
                if filter.has_tags(tags):
                    yield name
