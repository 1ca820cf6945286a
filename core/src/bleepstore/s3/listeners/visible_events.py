"""Decides what a listener may know of an event.

The right to listen gives key, size, ETag, version and the writer's user agent. But policies that were written
before this right existed include it through ``s3:*`` and ``s3:List*``, so their other statements also count:

- An explicit deny of ``s3:ListBucket`` for a key hides its events.
- The headers of an object need the right to read it.
- Access key and address of the writer need the right to configure notifications, which contain them.
"""

from __future__ import annotations

from dataclasses import replace

from bleepstore.access import AclRight, Decision, Permission, Scope
from bleepstore.auth.decision import decide, refusal
from bleepstore.events import Event, Origin
from bleepstore.exchange import Access, Exchange
from bleepstore.metadata.encryption import SSE_C
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.s3.authorization import MAY_LIST, may

_READ = Permission(action="s3:GetObject", right=AclRight.READ, on=Scope.OBJECT)
_NOTIFY = Permission(action="s3:PutBucketNotification", right=AclRight.OWNER, on=Scope.BUCKET)
_REMOVALS = ("s3:ObjectRemoved:", "s3:LifecycleExpiration:")


async def is_hidden(x: Exchange, prefix: str) -> bool:
    """Whether a policy denies the listing of this prefix. ``x.refusal`` then has the reason."""
    access = Access(identity=x.identity, permission=MAY_LIST, bucket=x.bucket, exchange=x)
    access.facts = {"s3:prefix": prefix}
    if await decide(access) is not Decision.DENY:
        return False
    x.refusal = refusal(access)
    return True


async def may_know_writers(x: Exchange) -> bool:
    access = Access(identity=x.identity, permission=_NOTIFY, bucket=x.bucket, exchange=x)
    return await decide(access) is Decision.ALLOW


async def visible_event(x: Exchange, event: Event, *, with_writer: bool) -> Event | None:
    """The event as the caller of ``x`` may see it. ``None`` if it is hidden."""
    if await is_hidden(x, event.key):
        return None
    origin = event.origin
    if origin is not None and not with_writer:
        request_id, agent = origin.request_id, origin.user_agent
        origin = Origin(requester="", address="", request_id=request_id, access_key="", user_agent=agent)
    headers = None if event.name.startswith(_REMOVALS) else await _readable_headers(x, event)
    return replace(event, origin=origin, headers=headers)


async def _readable_headers(x: Exchange, event: Event) -> tuple[tuple[str, str], ...] | None:
    """``None`` also if the version is gone: the right to read may depend on its ACL and tags."""
    metadata, version = x.services.metadata, None
    bucket, record = await metadata.object(event.bucket, event.key, None)
    if (record is None or record.seq > event.seq) and VERSIONING in x.loaded_bucket.documents:
        version = event.version or NULL_VERSION
        bucket, record = await metadata.object(event.bucket, event.key, version)
    if bucket is None or bucket.id != x.loaded_bucket.id or record is None:
        return None
    if record.seq > event.seq or (record.version or NULL_VERSION) != (event.version or NULL_VERSION):
        return None
    attributes = record.attributes
    if attributes.encryption is not None and attributes.encryption.algorithm == SSE_C:
        return None  # HeadObject would need the customer's key
    if not await may(x, _READ, event.key, record, version):
        return None
    user_metadata = {f"x-amz-meta-{name}": value for name, value in attributes.metadata.items()}
    return tuple(sorted({**user_metadata, **attributes.headers}.items()))
