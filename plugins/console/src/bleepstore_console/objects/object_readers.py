"""Says who can read one object.

If the object may be public, an anonymous request finds out whether it is. A refusal proves less than a
success, because a condition of the policy can let other clients pass.
"""

from __future__ import annotations

from urllib.parse import quote

from bleepstore.client import Client, Object, Request

from bleepstore_console.allowance import gather
from bleepstore_console.client_calls import suppress_error
from bleepstore_console.objects.object_properties import read_grants
from bleepstore_console.sections.access_settings import ALL_ACCOUNTS, AccessSettings, AclGrant, read_settings
from bleepstore_console.sections.bucket_access import CHANGE_PERMISSIONS, NAMED, READ, public_extent
from bleepstore_console.sections.documents import EVERYONE
from bleepstore_console.sections.policy_grants import Extent

PUBLIC = "Anyone who has its address can read it"
PRIVATE = "Users with permission, and anyone with a share link."
NOT_ANONYMOUS = "Anonymous clients cannot read it, because it is encrypted with SSE-KMS."
UNKNOWN = "Unknown: its ACL or the bucket's policy could not be read."
REFUSED = "Unknown: you need permission to read its ACL and the bucket's policy."


async def who_can_read(client: Client, bucket: str, head: Object, version: str | None) -> str:
    """A few sentences for the panel of the object."""
    key = head.key
    (owner, acl), settings = await gather(
        _read_acl(client, bucket, key, version), read_settings(client, bucket)
    )
    is_known = acl is not None and "policy" not in settings.unread
    grants = acl or []

    sources = []
    if EVERYONE in _grantees(grants, "READ") and not settings.ignores_public_acls:
        sources.append("its ACL")
    is_in_policy = any(settings.policy.may_be_public(action, bucket, key) for action in READ.actions)
    if is_in_policy and not settings.is_policy_blocked:
        sources.append("the bucket's policy")

    if sources:
        source = " and ".join(sources)
        if await _is_public(client, bucket, key, version):
            return f"{PUBLIC}: {source} {'allow' if len(sources) > 1 else 'allows'} that."
        if head.headers.get("x-amz-server-side-encryption", "").startswith("aws:kms"):
            return f"{NOT_ANONYMOUS} Through {source}, anyone with a key for this server may be able to."
        return f"It may be public through {source}, although an anonymous test request was refused."
    if not is_known:
        if await _is_public(client, bucket, key, version):
            return f"{PUBLIC}."
        return UNKNOWN if settings.has_failed_read else REFUSED

    sentences = [_without_anonymous_readers(grants, settings)]
    if owner and settings.owner and owner != settings.owner:
        sentences.append("Its owner, who is not the bucket's owner, also has access.")
    if any(settings.policy.allows_named(action, bucket, key) for action in READ.actions):
        sentences.append(NAMED)
    if head.version and not settings.ignores_public_acls:
        sentences.append("Other versions have their own ACLs, and can be public.")
    return " ".join(sentences)


def _without_anonymous_readers(grants: list[AclGrant], settings: AccessSettings) -> str:
    groups = {EVERYONE, ALL_ACCOUNTS}
    readers = _grantees(grants, "READ")
    if not settings.ignores_public_acls:
        if ALL_ACCOUNTS in readers:
            return "Everyone with a key for this server can read it: its ACL allows that."
        if groups & _grantees(grants, "WRITE_ACP"):
            return "Its ACL is open to public changes, so others can make it readable."
    if public_extent(settings, CHANGE_PERMISSIONS.actions) is not Extent.NONE:
        return "The bucket's policy lets anyone change permissions, so others may make it readable."

    if groups & readers:
        return f"{PRIVATE} Its ACL would allow more, but the bucket blocks public access."
    if readers:
        return f"{PRIVATE} Its ACL lets other accounts read it."
    if settings.is_policy_blocked:
        return f"{PRIVATE} The bucket has a public policy, but blocks public access."
    return PRIVATE


def _grantees(grants: list[AclGrant], permission: str) -> set[str]:
    return {grant.grantee for grant in grants if grant.permission in (permission, "FULL_CONTROL")}


async def _read_acl(
    client: Client, bucket: str, key: str, version: str | None
) -> tuple[str, list[AclGrant] | None]:
    """The owner's id, and the grants to others, which are ``None`` if they could not be read."""
    with suppress_error(403, 404):
        owner, grants = await read_grants(client, bucket, key, version)
        return owner, [AclGrant(name, permission) for _, name, permission in grants if name != owner]
    return "", None


async def _is_public(client: Client, bucket: str, key: str, version: str | None) -> bool:
    transport = client.transport
    target = transport.root + quote(f"/{bucket}/{key}", safe="/-._~")
    if version:
        target += f"?versionId={quote(version, safe='')}"
    headers = {"host": transport.host, "user-agent": client.user_agent}
    reply = await transport.send(Request(method="HEAD", target=target, headers=headers))
    async with reply:
        return reply.status < 300
