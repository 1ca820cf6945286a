"""GetObjectTagging, PutObjectTagging and DeleteObjectTagging.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectTagging.html
"""

from __future__ import annotations

from bleepstore.auth.policy_terms import request_tag_facts
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.s3.authorization import may_read_tags
from bleepstore.s3.documents import document, read_document
from bleepstore.s3.headers.version_headers import read_version
from bleepstore.s3.object.object_changes import authorize_facts, put_object_document
from bleepstore.s3.tags import ADD_TAGS_HEADER, object_tags, tag_pairs, tagging, with_tags
from bleepstore.xml.shapes import Tagging


async def get_object_tagging(x: Exchange) -> Reply:
    """Return the tags. An object without tags gets status 200 and an empty set."""
    return _versioned(x, document(tagging(x.loaded_object.properties.tags)))


async def put_object_tagging(x: Exchange) -> Reply:
    requested = await read_document(x, Tagging)
    tags = object_tags(requested.tag_set or ())
    if x.services.task and ADD_TAGS_HEADER in x.headers:
        return await _add_tags(x, tags)
    facts = request_tag_facts(dict(tag_pairs(tags)))

    async def allowed_tags() -> bytes | None:
        await authorize_facts(x, facts)
        return tags

    await put_object_document(x, "tags", allowed_tags)
    return _versioned(x, Reply())


async def _add_tags(x: Exchange, added: bytes | None) -> Reply:
    """Add tags. The client needs the permissions to read the tags, and to write the combined set."""

    async def all_tags() -> bytes | None:
        if not await may_read_tags(x, x.loaded_object, x.bucket, x.query.get("versionId")):
            raise S3Error("AccessDenied", "Adding tags also requires permission to read them.")
        tags = with_tags(x.loaded_object.properties.tags, added)
        await authorize_facts(x, request_tag_facts(dict(tag_pairs(tags))))
        return tags

    await put_object_document(x, "tags", all_tags, extends_tags=True)
    return _versioned(x, Reply())


async def delete_object_tagging(x: Exchange) -> Reply:
    async def no_tags() -> None:
        return None

    await put_object_document(x, "tags", no_tags)
    return _versioned(x, Reply(status=204))


def _versioned(x: Exchange, reply: Reply) -> Reply:
    reply.headers |= read_version(x, x.loaded_object)
    return reply
