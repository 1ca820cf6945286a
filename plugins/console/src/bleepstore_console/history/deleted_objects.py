"""Finds deleted objects in listings of versions, restores them, and deletes them permanently.

An object counts as deleted if its latest version is a delete marker, and the bucket still has content of it.
Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/ManagingDelMarkers.html
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from itertools import groupby, takewhile

from bleepstore.client import Client, ClientError, FailedDeletion, Object

PAGE = 1000
PAGE_OF_ONE_KEY = 20
MAX_VERSIONS = 50_000
"""Maximum number of versions of one deleted object."""
EXACT_TIMES = {"x-bleepstore-exact-times": "true"}
"""BleepStore then lists times with their milliseconds. Other servers ignore the header."""


@dataclass(frozen=True, slots=True)
class Deleted:
    markers: Sequence[Object]
    """The delete markers above its content, the latest one first. Each deletion has added one."""
    versions: Sequence[Object]
    """All that is below them. The first one is restored."""

    @property
    def key(self) -> str:
        return self.markers[0].key

    @property
    def size(self) -> int:
        """Bytes of all its versions."""
        return sum(version.size for version in self.versions)


def position_after(key: str) -> str:
    """The ``after`` of a listing that begins behind all versions of a key."""
    return f"/{key}"


async def next_deleted(
    client: Client, bucket: str, prefix: str, after: str = "", limit: int = PAGE
) -> tuple[list[Deleted], str]:
    """The deleted objects in a page of versions, and the ``after`` of the next page, if there is one."""
    page = await client.list_versions(bucket, prefix=prefix, after=after, limit=limit, headers=EXACT_TIMES)
    entries = list(page.objects)
    while page.following and entries and entries[0].is_delete_marker and entries[0].key == entries[-1].key:
        if len(entries) > MAX_VERSIONS:
            message = (
                f"{entries[0].key} has more than {MAX_VERSIONS:,} versions. Use a lifecycle rule for it."
            )
            raise ClientError(400, "TooManyVersions", message)
        page = await client.list_versions(bucket, prefix=prefix, after=page.following, headers=EXACT_TIMES)
        entries += page.objects
    histories = [list(versions) for _, versions in groupby(entries, lambda entry: entry.key)]
    if page.following and len(histories) > 1:
        histories.pop()  # it may continue on the next page
    deleted = []
    for history in histories:
        markers = list(takewhile(lambda entry: entry.is_delete_marker, history))
        if history[0].is_latest and 0 < len(markers) < len(history):
            deleted.append(Deleted(markers, history[len(markers) :]))
    return deleted, position_after(histories[-1][0].key) if page.following and histories else page.following


async def deleted_among(
    client: Client, bucket: str, folders: Sequence[str], keys: Sequence[str]
) -> AsyncIterator[list[Deleted]]:
    """The deleted objects in these folders and with these keys, in batches."""
    for folder in folders:
        after = ""
        while True:
            deleted, after = await next_deleted(client, bucket, folder, after)
            yield deleted
            if not after:
                break
    for key in keys:
        deleted, _ = await next_deleted(client, bucket, key, limit=PAGE_OF_ONE_KEY)
        yield [each for each in deleted if each.key == key]


async def restore(client: Client, bucket: str, deleted: Sequence[Deleted]) -> list[FailedDeletion]:
    """Restore deleted objects. Returns a failure for each object that is still deleted."""
    return await _remove(client, bucket, [marker for each in deleted for marker in each.markers])


async def purge(client: Client, bucket: str, deleted: Sequence[Deleted]) -> list[FailedDeletion]:
    """Delete all versions. Returns a failure for each object of which some remain, such as a locked one."""
    failed = await _remove(client, bucket, [version for each in deleted for version in each.versions])
    # Without its markers, a remaining version would appear in the folder again.
    remaining = {failure.key for failure in failed}
    markers = [marker for each in deleted if each.key not in remaining for marker in each.markers]
    # While versioning is suspended, an upload replaces the marker "null" and gets its id.
    await _remove(client, bucket, [marker for marker in markers if marker.version != "null"])
    return failed


async def _remove(client: Client, bucket: str, versions: Sequence[Object]) -> list[FailedDeletion]:
    failed = await client.delete_objects(bucket, [(each.key, each.version or "null") for each in versions])
    return list({failure.key: failure for failure in failed}.values())
