"""The last requests to the server, live, with the reason of each refusal."""

from __future__ import annotations

from datetime import datetime
from typing import Any

from starlette.responses import JSONResponse, Response

from bleepstore_console.rendering import render
from bleepstore_console.visitor import Visitor, screen

MAX_REQUESTS = 200
"""Requests on a page when it is opened."""
WAIT = 5
"""Seconds that a script of the page waits for new requests."""
FILTERS = {"in": "bucket", "by": "user", "errors": "errors", "console": "console"}
"""Parameters of the server by those of the page. The frame of every page has a parameter ``bucket``."""


def filters(visitor: Visitor) -> dict[str, str]:
    """The filters in the URL that have a value."""
    return {name: text for name in FILTERS if (text := visitor.query.get(name, "").strip())}


async def recorded(visitor: Visitor, after: str, **query: Any) -> dict[str, Any]:
    """The requests after a position, the newest first."""
    query |= {"console": 0} | {FILTERS[name]: text for name, text in filters(visitor).items()}
    answer = await visitor.client.admin("GET", "requests", after=after, limit=MAX_REQUESTS, **query)
    requests = [
        {**request, "time": datetime.fromisoformat(request["time"])} for request in answer["requests"]
    ]
    return {**answer, "requests": requests[::-1]}


async def show(visitor: Visitor) -> Response:
    """The page with the last requests. ``request`` in the URL opens one of them."""
    page = await recorded(visitor, "")
    opened = visitor.query.get("request")
    return await visitor.page(
        "server/activity.html",
        **page,
        filters=filters(visitor),
        opened=opened,
        is_gone=opened is not None and all(request["id"] != opened for request in page["requests"]),
    )


async def follow(visitor: Visitor) -> Response:
    """Rows for the requests that ended since ``after``."""
    page = await recorded(visitor, visitor.query.get("after", ""), wait=WAIT)
    rows = render("server/activity_rows.html", **page, filters=filters(visitor), opened=None)
    return JSONResponse({"rows": rows, "after": page["after"], "missed": page["missed"]})


routes = [
    screen("/activity", show),
    screen("/activity/new", follow),
]
