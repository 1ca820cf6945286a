"""Finds the metrics configurations of a bucket that match a request."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from bleepstore.turns import in_turns
from bleepstore.xml import read, shapes
from bleepstore.xml.configuration_set import load
from bleepstore.xml.object_filter import FilterIndex, ObjectFilter


class Filters:
    """The metrics configurations of one bucket."""

    def __init__(self, filters: Mapping[str, ObjectFilter], digest: int = 0) -> None:
        self.digest = digest
        """The hash of their document."""
        self.ids = [*filters]
        self._index = FilterIndex(filters)
        self._of_bucket = [id for id, filter in filters.items() if not (filter.prefix or filter.tags)]

    def matching(self, key: str | None, tags: str) -> Iterable[str]:
        """The ids for a request. As on AWS, filters match only requests for single objects."""
        return self._of_bucket if key is None else self._index.matching(key, tags)


async def read_filters(document: bytes | None) -> Filters:
    filters = {}
    async for id, text in in_turns(load(document).items()):
        filters[id] = ObjectFilter(read(shapes.MetricsConfiguration, text.encode()).filter)
    return Filters(filters, hash(document))
