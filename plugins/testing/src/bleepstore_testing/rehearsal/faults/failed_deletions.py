"""Single keys of a DeleteObjects fail.

The handler gets an object store that refuses these keys. So it validates and authorizes each key as usual,
and DeleteObjects has no code for faults.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any, cast

from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.metadata import BucketRecord, Deleted
from bleepstore.metadata.commands import DeleteObject
from bleepstore.objects.store import ObjectStore

from bleepstore_testing.rehearsal.faults.active_faults import Match
from bleepstore_testing.rehearsal.faults.fault_errors import error_of


async def fail_keys(match: Match, x: Exchange, handler: Handler) -> Reply:
    """Make the deletion of matching keys fail.

    The request counts once, and only if it would delete a matching key.
    """
    services = x.services
    x.services = replace(services, objects=cast(ObjectStore, _RefusingStore(services.objects, match)))
    try:
        return await handler(x)
    finally:
        x.services = services


class _RefusingStore:
    def __init__(self, store: ObjectStore, match: Match) -> None:
        self._store = store
        self._match = match

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    async def remove(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        match = self._match
        if match.active.matches_key(command.key) and match.take():
            raise error_of(match.fault, match.x)
        return await self._store.remove(bucket, command)
