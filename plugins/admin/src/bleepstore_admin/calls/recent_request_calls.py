"""The last requests, as a stream that clients poll.

Each reply ends within seconds, so that it does not delay the stop of the server. It contains the position for
the next call, which any worker can answer. :mod:`~bleepstore_admin.tracing.request_recorder` records the
requests.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from bleepstore.access import Decision
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json
from bleepstore.auth.policies.decision import decide_by_policies
from bleepstore.exchange import Access

from bleepstore_admin.processes import CAUSES, DETAILS, REFUSAL_DETAILS, Processes

WATCH = 15_000
"""Milliseconds for which all requests are recorded after a poll."""
MAX_WAIT = 5
"""Seconds for which a client can have a call wait for requests."""
INTERVAL = 0.2
"""Seconds between two checks for new requests."""
MAX_LIMIT = 1000
TRACE = "bleepstore:TraceRequests"
"""The action for details, which show the metadata of all accounts. ``bleepstore:List*`` must not match it."""
_POSITION = re.compile(r"(?:[0-9]{1,4}-[0-9]{1,18}(?:\.|$))*")


@dataclass(frozen=True, slots=True)
class Filter:
    """The requests that a client wants. ``None``: any."""

    bucket: str | None
    user: str | None
    errors: bool
    """Whether to select only failed and aborted requests, and DeleteObjects with a refused key. A reply with
    status 404 to the console is not a failure."""
    console: bool
    """Whether to include the requests of the console."""
    id: str | None

    def __call__(self, request: Json) -> bool:
        is_probe = request["console"] and request["status"] == 404
        has_failed = (request["status"] >= 400 and not is_probe) or not request["whole"] or request["cause"]
        return (
            self.bucket in (None, request["bucket"])
            and self.id in (None, request["id"])
            and self.user in (None, request["user"])
            and (not self.errors or bool(has_failed))
            and (self.console or not request["console"])
        )


async def list_requests(call: Call) -> Json:
    """ListRequests: requests that ended after the position ``after``.

    If ``after`` is empty, the reply has all recorded requests. If it is missing, the reply has only new ones.
    The call waits for the first one, at most ``wait`` seconds.
    """
    processes = call.services.shared[Processes]
    clock = call.services.clock
    query = call.query
    wait = call.number("wait", 0, minimum=0, maximum=MAX_WAIT)
    limit = call.number("limit", 0, maximum=MAX_LIMIT)
    errors = call.number("errors", 0, minimum=0, maximum=1)
    console = call.number("console", 1, minimum=0, maximum=1)
    wanted = Filter(query.get("bucket"), query.get("user"), errors == 1, console == 1, query.get("id"))
    details = call.number("details", 0, minimum=0, maximum=1) == 1
    may_trace = await can_trace(call)
    if details and not may_trace:
        raise AdminError("AccessDenied", f"Request details require the action {TRACE}.")
    since = _read(query["after"]) if "after" in query else processes.position()
    end = clock() + 1000 * wait
    requests = list[Json]()
    missed = False
    while True:
        processes.watch(clock() + WATCH)
        until = processes.position()
        if any(count > since.get(ring, 0) for ring, count in until.items()):
            read = partial(_requests, processes, since, until, wanted, may_trace=may_trace)
            requests, some_missed = await asyncio.to_thread(read)
            missed = missed or some_missed
        since = until
        if requests or clock() >= end:
            break
        await asyncio.sleep(INTERVAL)
    after = ".".join(f"{ring}-{count}" for ring, count in until.items())
    requests = requests[-limit:]
    if requests and details:
        await asyncio.to_thread(_add_details, processes, requests)
    node = call.services.metadata.node or None
    return {"requests": requests, "missed": missed, "after": after, "node": node}


async def can_trace(call: Call) -> bool:
    """Whether the caller may see the details of requests."""
    x = call.exchange
    access = Access(
        identity=call.identity, permission=replace(x.operation.permission, action=TRACE), exchange=x
    )
    return await decide_by_policies(access, "*") is Decision.ALLOW


def _add_details(processes: Processes, requests: Sequence[Json]) -> None:
    details = processes.by_request(DETAILS, REFUSAL_DETAILS)
    for request in requests:
        request["details"] = _parsed(details.get(request["id"].encode()))


def _parsed(line: bytes | None) -> Any:
    try:
        return line and json.loads(line)
    except ValueError:  # another worker has just overwritten a part of the line
        return None


def _read(position: str) -> Mapping[int, int]:
    if not _POSITION.fullmatch(position):
        raise AdminError("InvalidArgument", "after must be the value of after in the previous response.")
    pairs = (pair.split("-") for pair in position.split(".") if pair)
    return {int(ring): int(count) for ring, count in pairs}


def _requests(
    processes: Processes,
    since: Mapping[int, int],
    until: Mapping[int, int],
    wanted: Filter,
    *,
    may_trace: bool,
) -> tuple[list[Json], bool]:
    """The recorded requests in order of time, and whether some are missing."""
    lines, missed = processes.recorded(since, until)
    causes = processes.by_request(CAUSES)
    requests = []
    for line in lines:
        try:
            request = {"console": False, "session": None, **json.loads(line)}
            del request["level"], request["logger"]
        except (ValueError, KeyError):  # another worker has just overwritten a part of the line
            missed = True
        else:
            texts = _parsed(causes.get(request["id"].encode())) or [""]
            request["cause"] = texts[0 if may_trace else -1]
            if wanted(request):
                requests.append(request)
    return sorted(requests, key=lambda request: str(request["time"])), missed


CALLS = (
    CallSpec(
        name="ListRequests",
        method="GET",
        path="/requests",
        handler=list_requests,
        query=("after", "wait", "bucket", "user", "errors", "console", "limit", "details", "id"),
    ),
)
