"""ListTagsForResource, TagResource and UntagResource of S3 Control, for the tags of buckets.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_TagResource.html and its neighbours.
PutBucketTagging replaces all tags of a bucket, but these operations change single tags. If two requests
change them at the same time, the later one wins, as with PutBucketTagging.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Annotated
from urllib.parse import parse_qsl

from bleepstore import xml
from bleepstore.access import AclRight, Decision, Permission, Scope
from bleepstore.auth.policies.decision import decide
from bleepstore.auth.policy_terms import RESOURCE_TAG, request_tag_facts
from bleepstore.exchange import Access, Exchange, Handler, Operation, Reply
from bleepstore.s3.authorization import authorize, authorize_bucket
from bleepstore.s3.bucket.bucket_tagging import BUCKET_TAGGING
from bleepstore.s3.bucket.configuration import put_bucket_document
from bleepstore.s3.documents import XML_TYPE, read_document
from bleepstore.s3.endpoints import ControlRow
from bleepstore.s3.tags import bucket_tags, tag_pairs
from bleepstore.xml.elements import CONTROL_NAMESPACE, Element, Shape
from bleepstore.xml.shapes import Tag

_PATH = re.compile(r"tags/arn:[^:]+:s3:::(?P<bucket>[^/]+)")
_READ_TAGGING = Permission(action="s3:GetBucketTagging", right=AclRight.OWNER, on=Scope.BUCKET)


class TagResourceRequest(Shape):
    tags: Annotated[tuple[Tag, ...] | None, Element(wrapped="Tag", required=True)] = None


class ListTagsForResourceResult(Shape):
    """SDKs expect the element ``Tags`` even if the bucket has no tags."""

    tags: Annotated[tuple[Tag, ...], Element(wrapped="Tag")] = ()


async def list_tags(x: Exchange) -> Reply:
    tags = _shapes(await _stored(x))
    body = xml.write(ListTagsForResourceResult(tags=tags), namespace=CONTROL_NAMESPACE)
    return Reply(headers={"content-type": XML_TYPE}, body=body)


async def tag(x: Exchange) -> Reply:
    """TagResource: add tags. Tags with the same keys are overwritten."""
    given = (await read_document(x, TagResourceRequest)).tags or ()
    bucket_tags(given)  # refuses duplicate keys
    tags = {tag.key or "": tag.value or "" for tag in given}
    await authorize_bucket(x, x.operation.permission, request_tag_facts(tags, RESOURCE_TAG))
    await _store(x, await _stored(x) | tags)
    return Reply(status=204)


async def untag(x: Exchange) -> Reply:
    """UntagResource: remove the tags with the keys in the query. Unknown keys are ignored."""
    keys = {value for name, value in parse_qsl(x.raw_query) if name == "tagKeys"}
    await authorize_bucket(x, x.operation.permission, request_tag_facts(dict.fromkeys(keys), RESOURCE_TAG))
    stored = await _stored(x)
    if not keys.isdisjoint(stored):
        await _store(x, {key: value for key, value in stored.items() if key not in keys})
    return Reply(status=204)


async def _stored(x: Exchange) -> dict[str, str]:
    return dict(tag_pairs(await BUCKET_TAGGING.stored(x)))


async def _store(x: Exchange, tags: Mapping[str, str]) -> None:
    await put_bucket_document(x, BUCKET_TAGGING.name, bucket_tags(_shapes(tags)))


def _shapes(tags: Mapping[str, str]) -> tuple[Tag, ...]:
    return tuple(Tag(key=key, value=value) for key, value in tags.items())


async def _authorize(x: Exchange) -> None:
    """Authorize the request.

    The permission to read the tags through S3 is also valid here. Raises S3Error AccessDenied.
    """
    if x.operation.name == "ListTagsForResource":
        access = Access(identity=x.identity, permission=x.operation.permission, bucket=x.bucket, exchange=x)
        if await decide(access) is Decision.ABSTAIN:
            x.operation = replace(x.operation, permission=_READ_TAGGING)
    await authorize(x)


def _row(name: str, method: str, handler: Handler) -> ControlRow:
    permission = Permission(action=f"s3:{name}", right=AclRight.OWNER, on=Scope.BUCKET)
    operation = Operation(
        name=name, method=method, scope=Scope.BUCKET, permission=permission, handler=handler
    )
    return ControlRow(_PATH, operation, _authorize)


ROWS = (
    _row("ListTagsForResource", "GET", list_tags),
    _row("TagResource", "POST", tag),
    _row("UntagResource", "DELETE", untag),
)
