"""Decides what a listener may know of an event.

The right to listen gives key, size, ETag, version and the writer's user agent. But policies that were written
before this right existed include it through ``s3:*`` and ``s3:List*``, so their other statements also count:

- An explicit deny of ``s3:ListBucket`` for a key hides its events.
- The headers of an object need the right to read it.
- Access key and address of the writer need the right to configure notifications, which contain them.
- A listener of all buckets gets the events of those to which its right applies. An explicit deny of
  ``s3:ListAllMyBuckets`` refuses it, because the events name the buckets.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from copy import copy
from dataclasses import replace
from itertools import chain
from typing import TypeAlias

from bleepstore.access import AclRight, Decision, Permission, Scope
from bleepstore.auth.policies.actions import LISTEN
from bleepstore.auth.policies.decision import decide, refusal
from bleepstore.events import Event, Origin
from bleepstore.exchange import Access, Exchange
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.s3.authorization import MAY_LIST, may_read_headers
from bleepstore.turns import in_turns

WatchedEvent: TypeAlias = tuple[BucketRecord, Event]

_NOTIFY = Permission(action="s3:PutBucketNotification", right=AclRight.OWNER, on=Scope.BUCKET)
_LIST_BUCKETS = Permission(action="s3:ListAllMyBuckets", right=AclRight.SIGNED, on=Scope.SERVICE)
_WITHOUT_OBJECT = ("s3:ObjectRemoved:", "s3:LifecycleExpiration:", "s3:Bucket")
_MESSAGE_BYTES = 1000
"""Estimated size of a message, without the texts that clients choose."""
_HEADER_BYTES = 50
"""Estimated size of a header in a message, without these texts."""


class Batch:
    """The visible ones among the first ``examined`` events, and their :func:`event_size` together."""

    def __init__(self) -> None:
        self.events: list[WatchedEvent] = []
        self.examined = self.size = 0


async def is_hidden(x: Exchange, prefix: str) -> bool:
    """Whether a policy denies the listing of this prefix. ``x.refusal`` then has the reason."""
    access = Access(identity=x.identity, permission=MAY_LIST, bucket=x.bucket, exchange=x)
    access.facts = {"s3:prefix": prefix}
    return await _is_denied(access)


async def are_buckets_hidden(x: Exchange) -> bool:
    """Whether a policy denies the list of buckets. ``x.refusal`` then has the reason."""
    return await _is_denied(Access(identity=x.identity, permission=_LIST_BUCKETS, exchange=x))


async def _is_denied(access: Access) -> bool:
    if await decide(access) is not Decision.DENY:
        return False
    access.exchange.refusal = refusal(access)
    return True


def event_size(event: Event) -> int:
    """The estimated bytes of the message about an event."""
    headers = event.headers or ()
    origin = event.origin
    texts = [event.key, origin.user_agent if origin else "", *chain.from_iterable(headers)]
    texts += [value for name, value in headers if name == "content-type"]  # messages have it twice
    return _MESSAGE_BYTES + _HEADER_BYTES * len(headers) + len(json.dumps("".join(texts)))


async def visible_events(x: Exchange, events: Sequence[Event], capacity: int) -> Batch:
    """The first events as the caller of ``x`` may see them. Without ``x.bucket``, they are of any bucket.

    The batch ends with the event that exceeds ``capacity`` bytes.
    """
    batch = Batch()
    of_bucket = copy(x)
    with_writer = False
    is_allowed: bool | None = None
    async for event in in_turns(events):
        if batch.size > capacity:
            break
        batch.examined += 1
        bucket = x.bucket or await _bucket_of(x, event)
        if bucket is None:
            continue
        if is_allowed is None or bucket is not of_bucket.bucket:
            of_bucket.bucket = bucket
            of_bucket.bucket_name = bucket.name
            is_allowed = x.bucket is not None or await _applies_to_bucket(of_bucket)
            with_writer = await _decide(of_bucket, _NOTIFY) is Decision.ALLOW
        if is_allowed and not (event.key and await is_hidden(of_bucket, event.key)):
            reduced = await _reduced(of_bucket, event, with_writer=with_writer)
            batch.events.append((bucket, reduced))
            batch.size += event_size(reduced)
    return batch


async def _bucket_of(x: Exchange, event: Event) -> BucketRecord | None:
    """The bucket of an event; ``None`` for an object of a deleted bucket, whose policy is unknown."""
    bucket = await x.services.metadata.bucket(event.bucket)
    if bucket is not None and bucket.id <= event.seq:  # the id is the seq of its creation
        return bucket
    if event.key:
        return None
    owner = x.services.accounts.first.id
    return BucketRecord(
        id=0, name=event.bucket, owner=owner, region="", created=event.at, acl=None, documents=frozenset()
    )


async def _applies_to_bucket(x: Exchange) -> bool:
    """Whether the right to listen to all buckets includes ``x.bucket``."""
    decisions = [
        await _decide(x, Permission(action=action, right=AclRight.OWNER, on=Scope.BUCKET))
        for action in (x.operation.permission.action, LISTEN)
    ]
    return Decision.ALLOW in decisions and Decision.DENY not in decisions


async def _decide(x: Exchange, permission: Permission) -> Decision:
    return await decide(Access(identity=x.identity, permission=permission, bucket=x.bucket, exchange=x))


async def _reduced(x: Exchange, event: Event, *, with_writer: bool) -> Event:
    origin = event.origin
    if origin is not None and not with_writer:
        request_id = origin.request_id
        agent = origin.user_agent
        origin = Origin(requester="", address="", request_id=request_id, access_key="", user_agent=agent)
    headers = None if event.name.startswith(_WITHOUT_OBJECT) else await _readable_headers(x, event)
    return replace(event, origin=origin, headers=headers)


async def _readable_headers(x: Exchange, event: Event) -> tuple[tuple[str, str], ...] | None:
    """The headers of the event's version, or ``None`` if the client may not read them.

    A deleted version counts as unreadable, because the permission may depend on its ACL and tags.
    """
    metadata = x.services.metadata
    version = None
    bucket, record = await metadata.object(event.bucket, event.key, None)
    if (record is None or record.seq > event.seq) and VERSIONING in x.loaded_bucket.documents:
        version = event.version or NULL_VERSION
        bucket, record = await metadata.object(event.bucket, event.key, version)
    if bucket is None or bucket.id != x.loaded_bucket.id or record is None:
        return None
    if record.seq > event.seq or (record.version or NULL_VERSION) != (event.version or NULL_VERSION):
        return None
    if not await may_read_headers(x, record, version):
        return None
    attributes = record.attributes
    user_metadata = {f"x-amz-meta-{name.lower()}": value for name, value in attributes.metadata.items()}
    return tuple(sorted({**user_metadata, **attributes.headers}.items()))
