"""The call ListRecordedRequests."""

from __future__ import annotations

import json
from collections.abc import Callable

from bleepstore.admin_calls import AdminError, Call, Json, iso
from bleepstore.http.wildcards import wildcard
from bleepstore_admin.calls.recent_request_calls import can_trace

from bleepstore_testing.rehearsal.operation_names import recorded_operations
from bleepstore_testing.rehearsal.request_log import RequestLog
from bleepstore_testing.rehearsal.request_log_entry import MAX_TEXT

MAX_LIMIT = 10_000
"""Requests in one reply. It is also the default."""
MAX_POSITION = 10**18


async def list_recorded_requests(call: Call) -> Json:
    """List the recorded requests. With ``limit=0``, the reply only has the present position."""
    log = RequestLog.of(call.services)
    after = call.number("after", 0, minimum=0, maximum=MAX_POSITION)
    limit = call.number("limit", MAX_LIMIT, minimum=0, maximum=MAX_LIMIT)
    with_details = await can_trace(call)
    requests: list[Json] = []
    truncated = False
    for request in filter(_selection(call), log.after(after) if limit else ()):
        if truncated := len(requests) == limit:
            break
        requests.append(_listed(request, with_details=with_details))
    return {
        "requests": requests,
        "position": requests[-1]["number"] if truncated else log.position,
        "truncated": truncated,
        "dropped": log.dropped_after(after),
    }


def _listed(request: Json, *, with_details: bool) -> Json:
    time = request["time"]
    cause = request["cause"]
    details = request["details"]
    return {
        **request,
        "time": f"{iso(time)[:-1]}.{time % 1000:03}Z",
        "cause": cause and (cause.text if with_details else cause.without_metadata),
        "details": json.loads(details) if details and with_details else None,
    }


def _selection(call: Call) -> Callable[[Json], bool]:
    """Whether a request matches all filters in the query. Raises AdminError InvalidArgument."""
    names = call.query["operation"].split(",") if "operation" in call.query else []
    operations = recorded_operations(call.services, names)
    status = call.number("status", 0, minimum=100, maximum=599)
    user = call.query.get("user")
    is_bucket = _pattern(call, "bucket")
    is_key = _pattern(call, "key")

    def matches(request: Json) -> bool:
        return (
            (not operations or request["operation"] in operations)
            and status in (0, request["status"])
            and user in (None, request["user"])
            and is_bucket(request["bucket"])
            and any(map(is_key, request["keys"] or (request["key"] or request["prefix"],)))
        )

    return matches


def _pattern(call: Call, name: str) -> Callable[[str | None], bool]:
    if name not in call.query:
        return lambda _: True
    if len(call.query[name]) > MAX_TEXT:
        raise AdminError("InvalidArgument", f"{name} must have at most {MAX_TEXT} characters.")
    pattern = wildcard(call.query[name])
    return lambda text: text is not None and pattern.matches(text)
