"""A whole folder in one reply, for clients that sort it.

With ListObjects, a client would parse ten pages of XML only to learn that a folder is too large. This reply
has columns, because writing and parsing a JSON object for each entry takes several times as long.
"""

from __future__ import annotations

from bleepstore.admin.bucket_permissions import LIST_BUCKET
from bleepstore.admin.readiness import Scans
from bleepstore.admin_calls import Call, CallSpec, Json
from bleepstore.metadata.columns import ObjectColumns

MAX_ENTRIES = 10_000


async def list_folder(call: Call) -> Json:
    """ListFolder: all objects and folders that are directly in a folder, or none if there are too many."""
    bucket, prefix = await call.bucket(), call.query.get("prefix", "")
    limit = call.number("limit", MAX_ENTRIES, maximum=MAX_ENTRIES)
    if scans := Scans.of(call.services.shared):
        await scans.require_complete(bucket)
    # An object with the key of the prefix, such as the marker of the folder, does not count.
    page = await call.services.metadata.list_objects(
        bucket.id, prefix=prefix, delimiter=call.query.get("delimiter", ""), after="", limit=limit + 1
    )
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
