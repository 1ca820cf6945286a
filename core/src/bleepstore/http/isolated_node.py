"""Replies of a cluster node that has lost contact with the other nodes.

The node continues to serve the objects that it has. It must not reply that something does not exist, because
other nodes may have written it. It sends a 503 instead. SDKs then repeat the request, possibly to another
node.

Writes have a stricter rule, because a client gives up a whole upload after one 404. Other nodes stop waiting
for this one when its lease ends, which is long before it counts as cut off.
"""

from __future__ import annotations

import asyncio

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.metadata import MetadataBusy, MetadataEngine, MetadataUnavailable

CUT_OFF = "This node has lost contact with the other nodes and may lack recent writes. Try again later."
_STATUSES = frozenset((404, 412, 416))
"""The requested data does not exist, is another version, or is shorter. Another node may have newer data."""
_CODES = frozenset(("AccessDenied", "InvalidAccessKeyId", "InvalidPart"))
"""Another node may have added the permission, the user or the part."""
SHORT_WAIT = 3.0
"""Seconds of a lease. A node out of service that needs longer to catch up accepts no writes."""


async def catch_up(metadata: MetadataEngine, seconds: float | None = None) -> bool:
    """Wait for all writes that other nodes have acknowledged. Returns ``False`` if that fails.

    ``seconds``: a shorter limit than the timeout of the engine.
    """
    try:
        async with asyncio.timeout(seconds):
            await metadata.current()
    except (MetadataBusy, MetadataUnavailable, TimeoutError):
        return False
    return True


def is_doubtful(x: Exchange, error: Exception | None = None, *, is_stale_write: bool = False) -> bool:
    """Whether a reply may be wrong because this node lacks writes of other nodes.

    ``error``: the error of a failed request. ``None``: the request succeeded, but a listing may lack entries.
    ``is_stale_write``: the request is a write that began without a lease, and the node has not caught up.
    """
    if error is None:
        claims_absence = x.operation.name.startswith("List")
    else:
        claims_absence = isinstance(error, S3Error) and (error.status in _STATUSES or error.code in _CODES)
    return claims_absence and (is_stale_write or x.services.metadata.is_cut_off)
