"""Warns if a bucket policy makes objects public at the place to which they are moved or copied."""

from __future__ import annotations

from collections.abc import AsyncIterable

from bleepstore.client import Client
from bleepstore.client.pages import in_turns

from bleepstore_console.sections.access_settings import read_settings
from bleepstore_console.sections.bucket_access import public_extent
from bleepstore_console.sections.policy_grants import Extent

GET_OBJECT = "s3:getobject"


async def check_public_access(
    client: Client, bucket: str, target_bucket: str, pages: AsyncIterable[list[tuple[str, str]]]
) -> list[str]:
    """A warning about the first object that can become public. There is none for an unreadable policy.

    ``pages``: old and new keys. They are read only if the destination has a public policy.
    """
    target = await read_settings(client, target_bucket)
    if public_extent(target, {GET_OBJECT}) is Extent.NONE:
        return []
    is_in_bucket = bucket == target_bucket
    source = target if is_in_bucket else await read_settings(client, bucket)
    # The conditions of another bucket can admit fewer clients than those of the destination.
    is_comparable = is_in_bucket or public_extent(source, {GET_OBJECT}) > Extent.CONDITIONAL

    async for page in pages:
        async for old, new in in_turns(page):
            was_public = is_comparable and source.policy.may_be_public(GET_OBJECT, bucket, old)
            if not was_public and target.policy.may_be_public(GET_OBJECT, target_bucket, new):
                return [f"The policy of {target_bucket} can let anyone read objects there, such as {new}."]
    return []
