"""Who can read an object, as a sentence."""

from __future__ import annotations

from urllib.parse import quote

from bleepstore.client import Client, ClientError, Request

from bleepstore_console.allowance import gather
from bleepstore_console.client_calls import suppress_error
from bleepstore_console.objects.object_properties import read_grants
from bleepstore_console.sections.documents import (
    EVERYONE,
    POLICY_STATUS,
    PUBLIC_ACCESS_BLOCK,
    is_true,
    read_element,
    read_if_allowed,
)

WITH_KEYS = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
READS = ("READ", "FULL_CONTROL")
PRIVATE = "Only people with a key that has the right to read it."


async def who_can_read(client: Client, bucket: str, key: str, version: str | None = None) -> str:
    """The answer for people.

    If the ACL or the policy seem to make the object public, a request without signature finds out whether
    it is: a policy can be about other objects, and Block Public Access can override both.
    """
    try:
        (_, grants), policy = await gather(
            read_grants(client, bucket, key, version), _has_public_policy(client, bucket)
        )
    except ClientError as error:
        if error.status in (403, 404):
            return "You may not see who can read it."
        raise
    groups = {name for _, name, permission in grants if permission in READS}
    reasons = [
        text for text, holds in (("its ACL", EVERYONE in groups), ("the bucket's policy", policy)) if holds
    ]
    if reasons and await _is_public(client, bucket, key, version):
        allow = "allow" if len(reasons) > 1 else "allows"
        return f"Anyone who has its address can read it: {' and '.join(reasons)} {allow} that."
    if EVERYONE in groups or WITH_KEYS in groups:
        if await _blocks(client, bucket, "IgnorePublicAcls"):
            return f"{PRIVATE} Its ACL would allow more, but the bucket blocks public access."
        if WITH_KEYS in groups:
            return "Everyone with a key for this server can read it: its ACL allows that."
    if policy and await _blocks(client, bucket, "RestrictPublicBuckets"):
        return f"{PRIVATE} The bucket has a public policy, but blocks public access."
    return PRIVATE


async def _has_public_policy(client: Client, bucket: str) -> bool:
    with suppress_error(404, 501):
        return is_true(await read_element(client, bucket, POLICY_STATUS), "IsPublic")
    return False


async def _blocks(client: Client, bucket: str, setting: str) -> bool:
    return is_true(await read_if_allowed(client, bucket, PUBLIC_ACCESS_BLOCK), setting)


async def _is_public(client: Client, bucket: str, key: str, version: str | None) -> bool:
    transport = client.transport
    target = transport.root + quote(f"/{bucket}/{key}", safe="/-._~")
    if version:
        target += f"?versionId={quote(version, safe='')}"
    headers = {"host": transport.host, "user-agent": client.user_agent}
    reply = await transport.send(Request(method="HEAD", target=target, headers=headers))
    async with reply:
        return reply.status < 300
