"""Answers a listing of a served bucket from the cloud's own listing. It reads rows, and writes none.

``specs/storage/gateways.md`` has the rules.
"""

from __future__ import annotations

from bleepstore.metadata import BucketRecord, Listing, MetadataDamaged, MetadataEngine, ObjectEntry
from bleepstore.objects.gateway.engines import blob_of
from bleepstore.objects.gateway.same_bytes import has_same_bytes
from bleepstore.objects.gateway.served_values import served_date, served_etag
from bleepstore.storage._cloud_bucket import CloudBucket
from bleepstore.storage._cloud_walk import LAST_ASTRAL, CloudWalk, Found, common_prefix
from bleepstore.storage._key_aliases import odd_beginning
from bleepstore.storage._tree_order import check_next_folder, check_open_folders
from bleepstore.storage.backend import Unordered
from bleepstore.storage.native import UpstreamObject
from bleepstore.turns import in_turns

PAGE = 1000
"""The most names that S3 and Google list in one reply."""
LOOKAHEAD = 3
"""Further names for a page: the repeated start, the gateway's hidden folder, and the next page's first."""
CALLS_TO_FILL = 10
"""After this many list requests, a small page is returned although it is not full."""


async def list_cloud(
    metadata: MetadataEngine,
    cloud: CloudBucket,
    bucket: BucketRecord,
    *,
    prefix: str,
    delimiter: str,
    after: str,
    limit: int,
) -> Listing[ObjectEntry]:
    """Raises StorageFault."""
    if not await is_real_prefix(cloud, prefix):
        return Listing(entries=(), truncated=False)

    found: list[Found] = []
    group = common_prefix(after, prefix, delimiter)
    if group is not None and group != after:
        # The clouds disagree on a start within a common prefix. It is listed if it has a later key.
        if await is_real_prefix(cloud, group) and await _first(cloud, group, after) is not None:
            found.append((group, None))
        after = group

    walk = CloudWalk(cloud, prefix, delimiter, after)
    size = min(limit + LOOKAHEAD, PAGE)
    # A large page that lacks a few names is not worth a second request.
    enough_calls = 1 if size == PAGE else CALLS_TO_FILL
    while not walk.is_done and len(found) <= limit and not (found and walk.truncated_replies >= enough_calls):
        found += await walk.read(size)
        size = PAGE

    page = found[:limit]
    is_truncated = len(found) > limit or not walk.is_done
    if page and is_truncated and cloud.may_list_as_tree():
        last = page[-1][0]
        if not walk.is_done:
            await check_open_folders(cloud, prefix, after, last)
        if delimiter == "/":
            await check_next_folder(
                cloud, prefix, last, [name for name, listed in found[limit:] if not listed]
            )

    entries = [
        name if listed is None else await _entry(metadata, cloud, bucket, listed)
        async for name, listed in in_turns(page)
    ]
    return Listing(entries=entries, truncated=is_truncated)


async def is_real_prefix(cloud: CloudBucket, prefix: str) -> bool:
    """Whether keys can have a prefix, and the service will not take it for another. Raises StorageFault."""
    if not cloud.may_have_keys(prefix):
        return False
    odd = odd_beginning(prefix)
    if odd is None or not (cloud.read_only and cloud.may_be_alias(prefix)):
        return True
    # A read-only gateway cannot test the service, and SeaweedFS lists `a/b` as `a//b` if it is asked for that
    # prefix. A listing that names no odd slash shows whether such keys exist.
    plain = odd[:-1]
    just_before = plain + chr(ord(odd[-1]) - 1) + LAST_ASTRAL
    try:
        first = await _first(cloud, plain, just_before)
    except Unordered:  # the service lists a tree of files, which cannot have such names
        return False
    return first is not None and first.startswith(odd)


async def _first(cloud: CloudBucket, prefix: str, after: str) -> str | None:
    """The first key of a listing."""
    walk = CloudWalk(cloud, prefix, "", after)
    size = LOOKAHEAD
    while not walk.is_done:
        if found := await walk.read(size):
            return found[0][0]
        size = PAGE
    return None


async def _entry(
    metadata: MetadataEngine, cloud: CloudBucket, bucket: BucketRecord, listed: UpstreamObject
) -> ObjectEntry:
    """What HEAD will show for an object, after it has updated the row."""
    try:
        _, row = await metadata.object(bucket.name, listed.key)
    except MetadataDamaged:  # the engine has recorded the problem, and the object exists nevertheless
        row = None
    if row is None or not has_same_bytes(cloud, row, listed):
        etag = served_etag(cloud, listed)
        date = served_date(listed)
        return ObjectEntry(listed.key, listed.size, etag, date, bucket.owner, None, "STANDARD", None, None)

    attributes = row.properties.attributes
    checksum = attributes.checksum
    return ObjectEntry(
        key=listed.key,
        size=listed.size,
        etag=served_etag(cloud, listed, row),
        modified=row.modified if cloud.is_at(blob_of(row), listed) else served_date(listed),
        owner=row.properties.owner,
        version=None,
        storage_class=attributes.storage_class,
        checksum_algorithm=None if checksum is None else checksum.algorithm,
        checksum_type=None if checksum is None else checksum.type,
    )
