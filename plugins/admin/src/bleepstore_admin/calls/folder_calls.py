"""A whole folder in one reply, for clients that sort it.

With ListObjects, a client would parse ten pages of XML only to learn that a folder is too large. This reply
has columns, because writing and parsing a JSON object for each entry takes several times as long.
"""

from __future__ import annotations

from functools import partial

from bleepstore.admin.bucket_permissions import LIST_BUCKET
from bleepstore.admin.readiness import Scans
from bleepstore.admin_calls import Call, CallSpec, Json
from bleepstore.metadata import BucketRecord, Listing, ObjectEntry
from bleepstore.metadata.columns import ObjectColumns

MAX_ENTRIES = 10_000


async def list_folder(call: Call) -> Json:
    """ListFolder: all objects and folders that are directly in a folder, or none if there are too many."""
    bucket, prefix = await call.bucket(), call.query.get("prefix", "")
    limit = call.number("limit", MAX_ENTRIES, maximum=MAX_ENTRIES)
    if scans := Scans.of(call.services.shared):
        await scans.require_complete(bucket)
    # An object with the key of the prefix, such as the marker of the folder, does not count.
    page = await _first_entries(call, bucket, prefix, limit + 1)
    first = page.entries[0] if page.entries else ""
    has_marker = not isinstance(first, str) and first.key == prefix
    is_complete = not page.truncated and len(page.entries) - has_marker <= limit
    entries = page.entries if is_complete else ()
    folders: list[str] = []
    if isinstance(entries, ObjectColumns):
        columns = entries.columns
    else:
        folders = [entry for entry in entries if isinstance(entry, str)]
        columns = list(zip(*(entry for entry in entries if not isinstance(entry, str)), strict=True))
    keys, sizes, etags, times = columns[:4] or ((), (), (), ())
    objects = {"key": keys, "size": sizes, "etag": etags, "modified_ms": times}
    return {"complete": is_complete, "folders": folders, "objects": objects}


async def _first_entries(call: Call, bucket: BucketRecord, prefix: str, limit: int) -> Listing[ObjectEntry]:
    """One full page. The pages of a served cloud bucket are shorter than ``limit``, so they are joined."""
    delimiter = call.query.get("delimiter", "")
    list_page = partial(call.services.objects.list_objects, bucket, prefix=prefix, delimiter=delimiter)
    page = await list_page(after="", limit=limit)
    while page.truncated and len(page.entries) < limit:
        last = page.entries[-1]
        after = last if isinstance(last, str) else last.key
        following = await list_page(after=after, limit=limit - len(page.entries))
        page = Listing(entries=[*page.entries, *following.entries], truncated=following.truncated)
    return page


CALLS = (
    CallSpec(
        name="ListFolder",
        method="GET",
        path="/buckets/{bucket}/folder",
        handler=list_folder,
        query=("prefix", "delimiter", "limit"),
        permission=LIST_BUCKET,
    ),
)
