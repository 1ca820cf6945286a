"""Search for objects by a part of their keys, and for the newest and the biggest ones.

These calls are for everybody who may list the objects. Each reply comes after a fraction of a second, even if
nothing was found yet. So a search ends when its client has left, or its user types on.
"""

from __future__ import annotations

from functools import partial

from bleepstore.admin.bucket_permissions import LIST_BUCKET
from bleepstore.admin.readiness import Scans
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.metadata import Search
from bleepstore.metadata.listing_search import search_listing
from bleepstore.metadata.search import SearchOrder
from bleepstore.objects.name_rules import MAX_KEY_BYTES

LIMIT = 100
"""The default number of objects in a reply."""
MAX_LIMIT = 1000
"""The maximum number of objects in a reply."""
MAX_WORDS = 32
ORDERS: dict[str, SearchOrder] = {"newest": "newest", "biggest": "biggest"}


async def list_matching_objects(call: Call) -> Json:
    """ListMatchingObjects: objects whose keys contain a text, by key."""
    return await _search(call, "key")


async def list_sorted_objects(call: Call) -> Json:
    """ListSortedObjects: the newest or the biggest of the objects that were searched for this reply."""
    order = ORDERS.get(call.query.get("by", ""))
    if order is None:
        raise AdminError("InvalidArgument", f"by must be {' or '.join(ORDERS)}.")
    return await _search(call, order)


async def _search(call: Call, order: SearchOrder) -> Json:
    bucket, text, words = await call.bucket(), call.query.get("text", ""), call.query.get("words", "")
    for name, value in (("text", text), ("words", words)):
        if len(value.encode()) > MAX_KEY_BYTES:
            raise AdminError(
                "InvalidArgument", f"{name} must be at most {MAX_KEY_BYTES} bytes, like an object key."
            )
    if words:
        from bleepstore.metadata.word_search import read_words  # here, because Unicode's tables take memory

        if len(read_words(words)) > MAX_WORDS:
            raise AdminError("InvalidArgument", f"A search can have at most {MAX_WORDS} different words.")
    search = Search(
        text=text,
        prefix=call.query.get("prefix", ""),
        order=order,
        limit=call.number("limit", LIMIT, maximum=MAX_LIMIT),
    )
    if scans := Scans.of(call.services.shared):
        await scans.require_complete(bucket)
    metadata = call.services.metadata
    after = call.query.get("after", "")
    store = call.services.objects
    if store._lists_cloud:
        found = await search_listing(partial(store.list_objects, bucket), search, words, after=after)
    elif words:
        found = await metadata.search_words(bucket.id, search, words, after=after)
    else:
        found = await metadata.search(bucket.id, search, after=after)
    objects = [{"key": key, "size": size, "modified": iso(at)} for key, size, at in found.objects]
    return {"objects": objects, "after": found.after}


CALLS = (
    CallSpec(
        name="ListMatchingObjects",
        method="GET",
        path="/buckets/{bucket}/find",
        handler=list_matching_objects,
        query=("text", "words", "prefix", "after", "limit"),
        permission=LIST_BUCKET,
    ),
    CallSpec(
        name="ListSortedObjects",
        method="GET",
        path="/buckets/{bucket}/sorted",
        handler=list_sorted_objects,
        query=("by", "text", "words", "prefix", "after", "limit"),
        permission=LIST_BUCKET,
    ),
)
