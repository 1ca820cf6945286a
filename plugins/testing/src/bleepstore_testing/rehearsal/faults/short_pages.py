"""Listings return fewer entries than the client asked for, as AWS may do.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html ("The response might contain
fewer keys but will never contain more.")
"""

from __future__ import annotations

import re
from typing import NamedTuple

from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.s3.arguments import integer
from bleepstore.s3.listing.list_buckets import LIST_PARAMETERS, MAX_BUCKETS
from bleepstore.s3.listing.paging import make_token, page_size, read_token

from bleepstore_testing.rehearsal.faults.active_faults import Match
from bleepstore_testing.rehearsal.faults.authorized_effects import TOKEN_MARK

TOKEN = "continuation-token"  # noqa: S105 - the name of a query parameter
_TRUNCATED = b"<IsTruncated>true</IsTruncated>"


class _Limit(NamedTuple):
    parameter: str
    element: bytes
    """The element of the reply that repeats the parameter."""


_LIMITS = {
    "ListObjects": _Limit("max-keys", b"MaxKeys"),
    "ListObjectsV2": _Limit("max-keys", b"MaxKeys"),
    "ListObjectVersions": _Limit("max-keys", b"MaxKeys"),
    "ListParts": _Limit("max-parts", b"MaxParts"),
    "ListMultipartUploads": _Limit("max-uploads", b"MaxUploads"),
}


async def short_page(match: Match, x: Exchange, handler: Handler) -> Reply:
    """Limit a listing to the page size of the fault.

    A request counts only if its page is cut off by the fault, so not for the last page.
    """
    size = match.fault.page_size
    assert size is not None
    if size >= _requested_size(x):
        return await handler(x)
    if x.operation.name == "ListBuckets":
        reply = await _page_of_buckets(x, handler, size)
        is_cut_off = b"<ContinuationToken>" in _document(reply)
    else:
        reply = await _page(x, handler, size)
        is_cut_off = _TRUNCATED in _document(reply)
    return await handler(x) if is_cut_off and not match.take() else reply


async def after_empty_page(x: Exchange, handler: Handler) -> Reply:
    """Answer a request with the token of an empty page. The fault may be removed by now."""
    token = x.query[TOKEN]
    plain, _, suffix = token.partition(TOKEN_MARK)
    if not (plain and suffix.isascii() and suffix.isalnum()):
        return await handler(x)
    reply = await _with_parameter(x, handler, TOKEN, plain)
    _substitute(reply, f"<ContinuationToken>{plain}<".encode(), f"<ContinuationToken>{token}<".encode())
    return reply


def _requested_size(x: Exchange) -> int:
    if x.operation.name == "ListBuckets":
        return integer(x.query.get("max-buckets") or str(MAX_BUCKETS), "max-buckets", 1, MAX_BUCKETS)
    return page_size(x.query, _LIMITS[x.operation.name].parameter)


async def _page(x: Exchange, handler: Handler, size: int) -> Reply:
    parameter, element = _LIMITS[x.operation.name]
    reply = await _with_parameter(x, handler, parameter, str(size))
    _substitute(reply, b"<%b>%d<" % (element, size), b"<%b>%d<" % (element, _requested_size(x)))
    if size == 0:
        after = read_token(x.query)
        token = make_token(x.query.get("start-after", "") if after is None else after)
        # Paginators stop if they get the same token twice, so it also has the request id.
        following = f"<NextContinuationToken>{token}{TOKEN_MARK}{x.request_id}</NextContinuationToken>"
        _substitute(reply, b"<IsTruncated>false</IsTruncated>", _TRUNCATED + following.encode())
    return reply


async def _page_of_buckets(x: Exchange, handler: Handler, size: int) -> Reply:
    reply = await _with_parameter(x, handler, "max-buckets", str(size))
    if not any(x.query.get(name) for name in LIST_PARAMETERS):  # the added parameter has added the regions
        reply.body = re.sub(rb"<BucketRegion>[^<]*</BucketRegion>", b"", _document(reply))
    return reply


async def _with_parameter(x: Exchange, handler: Handler, name: str, value: str) -> Reply:
    query = x.query
    x.query = {**query, name: value}
    try:
        return await handler(x)
    finally:
        x.query = query


def _document(reply: Reply) -> bytes:
    assert isinstance(reply.body, bytes)
    return reply.body


def _substitute(reply: Reply, old: bytes, new: bytes) -> None:
    # `old` begins with a tag, so it cannot occur in a key, where `<` is escaped.
    reply.body = _document(reply).replace(old, new, 1)
