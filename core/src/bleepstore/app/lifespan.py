"""Starts and stops the application, for an ASGI server or inside another application.

Servers send lifespan events to the outermost application, which does not pass them on to mounted ones
(https://www.starlette.io/lifespan/). So the outer application uses :meth:`Lifespan.running` as its lifespan.
If it does not, the first request starts this application, and the end of the event loop stops it.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.exchange import AsgiApplication
from bleepstore.http.bodies.request_body import Receive
from bleepstore.http.reply_writer import Message, Send
from bleepstore.s3.error_replies import error_document
from bleepstore.terminal import CommandFailed

log = logging.getLogger("bleepstore")


class Lifespan:
    """Starts an application once, and stops it."""

    def __init__(self, start: Callable[[], Awaitable[None]], stop: Callable[[], Awaitable[None]]) -> None:
        self._start = start
        self._stop = stop
        self._starting = asyncio.Lock()
        self._until_the_loop_ends: AsyncGenerator[None, None] | None = None

    async def events(self, receive: Receive, send: Send) -> None:
        """Answer the lifespan events of a server."""
        await receive()
        try:
            await self._start()
        except Exception as error:
            if not isinstance(error, CommandFailed):  # the server logs the message
                log.exception("the application cannot start")
            await send({"type": "lifespan.startup.failed", "message": str(error)})
            return
        await send({"type": "lifespan.startup.complete"})
        await receive()
        await self._stop()
        await send({"type": "lifespan.shutdown.complete"})

    def running(self) -> contextlib.AbstractAsyncContextManager[None]:
        """Run the application during the block. Raises the errors of its start."""
        return contextlib.asynccontextmanager(self._run)()

    async def started_by_request(self, send: Send) -> bool:
        """Start the application unless another request has done so. If it fails, answer 503."""
        async with self._starting:
            if self._until_the_loop_ends is not None:
                return True
            running = self._run()
            try:
                await anext(running)
            except Exception as error:
                unexpected = not isinstance(error, CommandFailed)
                log.log(logging.ERROR, "the application cannot start: %s", error, exc_info=unexpected)
                await _refuse(send)
                return False
            self._until_the_loop_ends = running
            return True

    async def _run(self) -> AsyncGenerator[None, None]:
        """Start the application, and stop it when the event loop ends.

        ``loop.shutdown_asyncgens`` closes all asynchronous generators at once. So this one must not wrap
        another one, which could be closed first.
        """
        await self._start()
        try:
            yield
        finally:
            await self._stop()


async def _refuse(send: Send) -> None:
    error = S3Error("ServiceUnavailable")
    body = error_document(error, "/", "", "")
    headers = [(b"content-type", b"application/xml"), (b"content-length", b"%d" % len(body))]
    headers += [(name.encode(), value.encode()) for name, value in error.headers.items()]
    await send({"type": "http.response.start", "status": error.status, "headers": headers})
    await send({"type": "http.response.body", "body": body})


def answer_without_slash(outer: Any, application: AsgiApplication) -> None:
    """Let a mounted application answer requests for ``/s3`` as well as ``/s3/``, if it is mounted there.

    Starlette redirects the first to the second. botocore sends ListBuckets to the first and does not follow
    the redirect.
    """
    from starlette.routing import Mount, Route

    routes = getattr(outer, "routes", [])
    mounts = [
        route for route in routes if isinstance(route, Mount) and route.app is application and route.path
    ]
    routes += [Route(mount.path, _Below(mount.path, application)) for mount in mounts]


class _Below:
    """An ASGI application. It is a class, because Starlette calls functions with a Request."""

    def __init__(self, path: str, application: AsgiApplication) -> None:
        self._path = path
        self._application = application

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        root = scope.get("root_path", "") + self._path
        await self._application({**scope, "root_path": root}, receive, send)
