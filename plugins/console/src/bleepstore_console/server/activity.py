"""The last requests to the server, live, with their details and the cause of each refusal."""

from __future__ import annotations

from typing import Any

from bleepstore.client import ClientError
from bleepstore.client.pages import in_turns
from bleepstore.terminal import format_time, printable
from starlette.responses import JSONResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.rendering import render
from bleepstore_console.visitor import Visitor, screen

MAX_REQUESTS = 200
"""Requests on a page when it is opened."""
WAIT = 5
"""Seconds that a script of the page waits for new requests."""
FILTERS = {"in": "bucket", "by": "user", "errors": "errors", "console": "console"}
"""Parameters of the server by those of the page. The frame of every page has a parameter ``bucket``."""
DENIED = "AccessDenied"
WITHOUT_DETAILS = "Query and headers need the action bleepstore:TraceRequests."
"""The sentence that replaces the details of requests."""


def filters(visitor: Visitor) -> dict[str, str]:
    """The filters in the URL that have a value."""
    return {name: text for name in FILTERS if (text := visitor.query.get(name, "").strip())}


async def recorded(visitor: Visitor, after: str, **query: Any) -> dict[str, Any]:
    """The requests after a position, the newest first."""
    query |= {"console": 0} | {FILTERS[name]: text for name, text in filters(visitor).items()}
    answer = await _listed(visitor, after=after, limit=MAX_REQUESTS, **query)
    requests = [_row(_as_text(request)) async for request in in_turns(answer["requests"])]
    without_details = WITHOUT_DETAILS if answer["refusal"] else None
    return {**answer, "requests": requests[::-1], "without_details": without_details}


async def _listed(visitor: Visitor, **query: Any) -> dict[str, Any]:
    """The reply of ListRequests, with details if the visitor may see them.

    Otherwise ``refusal`` is the error code. The script repeats it, so that its polls are not refused again.
    """
    if visitor.query.get("refusal") != DENIED:
        try:
            return {**await visitor.client.admin("GET", "requests", details=1, **query), "refusal": ""}
        except ClientError as error:
            if error.code != DENIED:
                raise
    return {**await visitor.client.admin("GET", "requests", **query), "refusal": DENIED}


def _row(request: dict[str, Any]) -> dict[str, Any]:
    error_code = _error_code(request)
    # The console asks for settings that a bucket may not have.
    is_probe = request["status"] == 404 and request["console"]
    is_not_modified = request["status"] == 304
    is_error = request["status"] >= 400 or bool(error_code)
    return {
        **request,
        "clock": format_time(request["time"], milliseconds=True),
        "error_code": error_code,
        "has_failed": is_error and not (is_probe or is_not_modified),
    }


def _error_code(request: dict[str, Any]) -> str:
    if request["error"]:
        return str(request["error"])
    if not request["whole"]:
        return "(aborted)"
    # DeleteObjects has the status 200 even if keys are refused.
    keys = (request.get("details") or {}).get("keys") or ()
    return ", ".join(sorted({key["error"] for key in keys if key["error"]}))


def _as_text(value: Any) -> Any:
    """A JSON value whose texts cannot hide characters or change the direction of a line."""
    if isinstance(value, dict):
        return {printable(name): _as_text(member) for name, member in value.items()}
    if isinstance(value, list):
        return [*map(_as_text, value)]
    return printable(value) if isinstance(value, str) else value


async def show(visitor: Visitor) -> Response:
    """The page with the last requests. ``request`` in the URL opens one of them."""
    page = await recorded(visitor, "")
    opened = visitor.query.get("request")
    return await visitor.page(
        "server/activity.html",
        **page,
        filters=filters(visitor),
        scope=await _scope(visitor),
        opened=opened,
        is_gone=opened is not None and all(request["id"] != opened for request in page["requests"]),
    )


async def _scope(visitor: Visitor) -> str:
    """The sentence that says whose requests these are. A single server needs none."""
    with suppress_error(403, 503):
        node = await visitor.client.admin("GET", "server")
        return f"This page shows only the requests to the node {node['node']}." if node["nodes"] else ""
    return "In a cluster, this page shows only the requests to one node."


async def follow(visitor: Visitor) -> Response:
    """Rows for the requests that ended since ``after``."""
    page = await recorded(visitor, visitor.query.get("after", ""), wait=WAIT)
    rows = render("server/activity_rows.html", **page, filters=filters(visitor), opened=None)
    return JSONResponse({"rows": rows, "after": page["after"], "missed": page["missed"]})


routes = [
    screen("/activity", show),
    screen("/activity/new", follow),
]
