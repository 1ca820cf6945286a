"""Replies of a cluster node that has lost contact with the other nodes, or has not caught up since its start.

The node continues to serve the objects that it has, to the clients that ``revocations`` admits. It must not
reply that something does not exist, because other nodes may have written it. It sends a 503 instead. SDKs
then repeat the request, possibly to another node.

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
_CODES = frozenset(("AccessDenied", "AccessForbidden", "InvalidAccessKeyId", "InvalidPart", "InvalidToken"))
"""Another node may have added the permission, the CORS rule, the user, the part or the key of the session."""
_ENUMERATIONS = (
    "List",
    "GetBucket",
    "GetPublicAccessBlock",
    "GetKeepDeleted",
    "GetObjectAcl",
    "GetObjectLegalHold",
    "GetObjectLockConfiguration",
    "GetObjectRetention",
    "GetObjectTagging",
    "GetJobTagging",
    "GetAccount",
    "GetGroup",
    "GetPolicy",
    "GetUser",
    "Info",
)
"""Operations whose names begin like this return entries, rules, tags or permissions. What their reply omits
counts as missing."""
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


def is_doubtful(x: Exchange, error: Exception | None = None, *, was_stale: bool) -> bool:
    """Whether a reply may be wrong because this node lacks writes of other nodes.

    ``error``: the error of a failed request. ``None``: the request succeeded, but a listing may lack entries.
    ``was_stale``: the node was cut off before the request read anything, or could not catch up for a write.
    It may have caught up since, but the reply is still from the old state.
    """
    if not (was_stale or x.services.metadata.is_cut_off):
        return False
    if error is None:
        return _enumerates(x)
    if not isinstance(error, S3Error):
        return False
    if error.code == "InvalidRequest":  # such as "Bucket is missing Object Lock Configuration"
        return _enumerates(x)
    return error.status in _STATUSES or error.code in _CODES


def _enumerates(x: Exchange) -> bool:
    operation = getattr(x, "operation", None)  # a request can fail before it has one
    if operation is None or operation.name == "GetBucketLocation":  # SDKs need it before they read an object
        return False
    return bool(operation.name.startswith(_ENUMERATIONS))
