"""The numbers of S3 requests, errors and bytes of the last hour and day."""

from __future__ import annotations

from bleepstore._time_units import MINUTE
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.interprocess.shared_memory import SharedMemory

from bleepstore_admin.metrics.counters import RequestCounters
from bleepstore_admin.metrics.request_history import COUNTS, RequestHistory
from bleepstore_admin.processes import Processes
from bleepstore_admin.request_log.reply_batches import ReplyBatches

SPANS = {"hour": (1, 60), "day": (15, 96)}
"""Minutes of a step, and the number of steps."""


async def get_request_history(call: Call) -> Json:
    """GetRequestHistory: in a cluster, of the node that gets the request."""
    services = call.services
    span = SPANS.get(call.query.get("span", "hour"))
    if span is None:
        raise AdminError("InvalidArgument", f"span must be {' or '.join(SPANS)}.")
    counters = services.shared.get(RequestCounters)
    if counters is None:
        raise AdminError(
            "NotImplemented", "The server does not count requests, because metrics are disabled."
        )
    services.shared[ReplyBatches].flush()
    steps = RequestHistory(SharedMemory.of(services), counters).steps(services.clock() // MINUTE, *span)
    return {
        "node": services.metadata.node or None,
        "since": iso(services.shared[Processes].started),
        "step_seconds": 60 * span[0],
        "steps": [
            {"time": iso(minute * MINUTE), **dict(zip(COUNTS, counts, strict=True))}
            for minute, counts in steps.items()
        ],
    }


CALLS = (
    CallSpec(
        name="GetRequestHistory", method="GET", path="/history", handler=get_request_history, query=("span",)
    ),
)
