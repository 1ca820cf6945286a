"""The body of a request that a script of the console sends."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable

from bleepstore.client import ClientError
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response


async def receive(
    request: Request, store: Callable[[AsyncIterator[bytes], int], Awaitable[Response | None]]
) -> Response:
    """Call ``store`` with the body and its length. Without a response from it, the reply is 204.

    Raises its ClientError.
    """
    length = request.headers.get("content-length", "")
    if not length.isdecimal() or len(length) > 20:
        raise ClientError(411, "MissingContentLength", "The request has no Content-Length.")
    try:
        response = await store(request.stream(), int(length))
    except ClientDisconnect:
        return Response(status_code=400)  # nobody reads it, because the upload was cancelled
    except ClientError:
        await _skip_rest(request)
        raise
    await _skip_rest(request)
    return response or Response(status_code=204)


async def _skip_rest(request: Request) -> None:
    """Read and discard the rest of the body.

    Browsers report a lost connection, and not the reply, if a part of their request is not read.
    """
    with contextlib.suppress(ClientDisconnect, RuntimeError):  # RuntimeError: nothing is left
        async for _ in request.stream():
            pass
