"""Access to the body of a request and of its reply."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from dataclasses import replace

from bleepstore.exchange import Exchange, Reply
from bleepstore.http.bodies.forms import FormFile
from bleepstore.http.bodies.request_body import RequestBody
from bleepstore.http.connections.cycle import RequestCycle
from bleepstore.objects.body import BodyStream
from bleepstore.s3.entry import STATUSES_WITHOUT_BODY

Filter = Callable[[AsyncIterator[bytes]], AsyncIterator[bytes]]


def connection_body(x: Exchange) -> RequestBody:
    """The body of the request as it is read from the connection, even if it is a form."""
    body = x.body.raw if isinstance(x.body, FormFile) else x.body
    assert isinstance(body, RequestBody)
    return body


def has_hung_up(x: Exchange) -> bool:
    """Whether the client has closed its connection. Always false if another ASGI server runs this one."""
    cycle = x.sender or connection_body(x).source
    return isinstance(cycle, RequestCycle) and (cycle.disconnected or cycle.half_closed)


def body_length(x: Exchange, reply: Reply) -> int | None:
    """The number of bytes that the client gets; ``None`` if it is not known in advance."""
    if x.method == "HEAD" or reply.status in STATUSES_WITHOUT_BODY:
        return 0
    return len(reply.body) if isinstance(reply.body, bytes) else reply.length


def filtered(x: Exchange, reply: Reply, change: Filter) -> Reply:
    """The reply with the same headers and Content-Length. An empty piece sends the headers."""
    return replace(reply, body=_FilteredBody(reply.body, change), length=body_length(x, reply))


class _FilteredBody:
    def __init__(self, body: bytes | BodyStream, change: Filter) -> None:
        self._body = body
        self._change = change

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self._change(_one_piece(self._body) if isinstance(self._body, bytes) else aiter(self._body))

    async def aclose(self) -> None:
        if not isinstance(self._body, bytes):
            await self._body.aclose()


async def _one_piece(body: bytes) -> AsyncIterator[bytes]:
    yield body
