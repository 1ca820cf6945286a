"""The record that a target has lost copies and is being filled: a document of the source bucket.

    replication-refill.TARGET    {"since": 1767225600000, "needs_comparison": true, "error": ""}

So the work continues after a restart, and on another node.
"""

from __future__ import annotations

import json
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.replication import TargetState

PREFIX = "replication-refill."


class Refill(NamedTuple):
    since: int
    """When the loss was noticed, in milliseconds since 1970."""
    needs_comparison: bool
    """``False``: the missing versions are queued, or the walk queues them."""
    error: str = ""
    """Why the last comparison has failed."""


async def read_refill(services: Services, target: TargetState) -> Refill | None:
    bucket = await services.metadata.bucket(target.bucket_name)
    name = PREFIX + target.target
    if bucket is None or name not in bucket.documents:
        return None
    document = await services.metadata.bucket_document(target.bucket, name)
    if document is None:
        return None
    stored = json.loads(document)
    return Refill._make(stored.get(field) for field in Refill._fields)


async def write_refill(services: Services, target: TargetState, refill: Refill | None) -> None:
    """Store the record of a refill, or delete it for ``None``. Raises the errors of the engine."""
    await services.metadata.apply(
        PutBucketDocument(
            **services.stamp(),
            bucket=target.bucket,
            name=PREFIX + target.target,
            body=None if refill is None else json.dumps(refill._asdict()).encode(),
        )
    )
