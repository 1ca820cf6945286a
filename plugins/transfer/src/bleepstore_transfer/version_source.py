"""Lists all versions and delete markers of another S3 server, for ``import --replica``."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Collection, Iterator
from dataclasses import replace
from typing import Any

from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.s3.other_servers.replica_protocol import SOURCE_VERSION
from bleepstore.upkeep.findings import is_usable

from bleepstore_transfer.endpoint_source import INCOMPLETE, EndpointSource
from bleepstore_transfer.import_sources import Item, Opened
from bleepstore_transfer.run_report import ObjectFault
from bleepstore_transfer.s3_endpoint import Failed

_ELEMENT = re.compile(rb"<(Version|DeleteMarker)[\s>]")
_MARKERS = ("KeyMarker", "VersionIdMarker")
_ORDER = "BleepStoreOrder"
"""A parsed listing gets this member, which says for each entry whether it is a delete marker."""


class VersionSource(EndpointSource):
    """A source whose items are versions. The versions of a key are adjacent, the oldest first."""

    async def histories(self, only: Collection[str], prefix: str) -> AsyncIterator[list[Item]]:
        """The items, in a list for each key. Raises CommandFailed."""
        history: list[Item] = []
        async for item in self.items(only, prefix):
            if history and (history[0].bucket, history[0].key) != (item.bucket, item.key):
                yield history
                history = []
            history.append(item)
        if history:
            yield history

    async def history_of(self, item: Item) -> list[Item]:
        """List the versions of an item's key again. Raises ObjectFault."""
        name = self._place.prefix + item.key
        async for listed, entries in self._keys(item.place, name):
            if listed == name:
                return _items(item.bucket, item.key, item.place, entries)
        return []

    async def original(self, item: Item) -> str | None:
        """The version id that replication has put into the metadata of a copy. Raises ObjectFault."""
        answer = await self._request(self._endpoint.client.head_object, item)
        metadata: dict[str, str] = answer.get("Metadata", {})
        return next((value for name, value in metadata.items() if name.lower() == SOURCE_VERSION), None)

    async def _describe(self, item: Item, at: dict[str, str], answer: dict[str, Any]) -> Opened:
        # The id of an original is omitted, because the import makes a new version of it.
        opened = await super()._describe(item, at, answer)
        metadata = {name: text for name, text in opened.attributes.metadata.items() if name != SOURCE_VERSION}
        return replace(opened, attributes=replace(opened.attributes, metadata=metadata))

    async def _objects(self, source_bucket: str, bucket: str, prefix: str) -> AsyncIterator[Item]:
        above = self._place.prefix
        async for listed, entries in self._keys(source_bucket, above + prefix):
            key = listed.removeprefix(above)
            if not key or not is_usable(bucket, key, self._report):  # no key: it is the prefix itself
                continue
            try:
                items = _items(bucket, key, source_bucket, entries)
            except ObjectFault as error:
                self._report.add_finding("unreadable", bucket, key, str(error))
                continue
            for item in items:
                yield item

    async def _keys(self, source_bucket: str, prefix: str) -> AsyncIterator[tuple[str, list[dict[str, Any]]]]:
        """Each key with its entries in the order of the listing, even if they are on several pages."""
        client = self._endpoint.client
        client.meta.events.register("after-call.s3.ListObjectVersions", _add_order, unique_id=_ORDER)
        by_key: dict[str, list[dict[str, Any]]] = {}
        after: dict[str, str] = {}
        while True:
            page = await self._endpoint.call(
                client.list_object_versions, Bucket=source_bucket, Prefix=prefix, **after
            )
            for entry in _entries(page):
                by_key.setdefault(entry["Key"], []).append(entry)
            # The last key of each list may continue on the next page.
            lists = (page.get("Versions"), page.get("DeleteMarkers")) if page.get("IsTruncated") else ()
            unfinished = {entries[-1]["Key"] for entries in lists if entries}
            for key in [key for key in by_key if key not in unfinished]:
                yield key, by_key.pop(key)
            if not page.get("IsTruncated"):
                return
            previous = after
            after = {name: page[f"Next{name}"] for name in _MARKERS if page.get(f"Next{name}")}
            if after in ({}, previous):
                raise Failed("the version listing is truncated but has no continuation marker", "Listing")


def _items(bucket: str, key: str, source_bucket: str, entries: list[dict[str, Any]]) -> list[Item]:
    """Convert the entries of a key to items, the oldest first. Raises ObjectFault."""
    if not all("LastModified" in entry and ("Size" in entry or entry["IsMarker"]) for entry in entries):
        raise ObjectFault(INCOMPLETE)
    # Some servers list delete markers apart. For equal dates, the order of the listing is kept.
    entries.reverse()
    entries.sort(key=lambda entry: (entry.get("IsLatest", False), entry["LastModified"]))
    return [
        Item(
            bucket=bucket,
            key=key,
            size=entry.get("Size", 0),
            modified=max(round(entry["LastModified"].timestamp() * 1000), 0),
            etag=entry.get("ETag", "").strip('"'),
            place=source_bucket,
            version=entry.get("VersionId") or NULL_VERSION,
            marker=entry["IsMarker"],
        )
        for entry in entries
    ]


def _add_order(http_response: Any, parsed: dict[str, Any], **_: object) -> None:
    """Add the order of the entries to a parsed listing.

    boto3 returns versions and delete markers in two lists, which loses their order.
    """
    parsed[_ORDER] = [name == b"DeleteMarker" for name in _ELEMENT.findall(http_response.content)]


def _entries(page: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """The versions and delete markers of a page, in the order of the reply."""
    versions = page.get("Versions", ())
    markers = page.get("DeleteMarkers", ())
    order = [False] * len(versions) + [True] * len(markers)
    if sorted(page[_ORDER]) == order:  # not so if the elements have a namespace prefix
        order = page[_ORDER]
    remaining = {False: iter(versions), True: iter(markers)}
    for is_marker in order:
        yield {**next(remaining[is_marker]), "IsMarker": is_marker}
