"""A server in the process of the test, with a clock that stands still and with seeded ids."""

from __future__ import annotations

import asyncio
import contextlib
import datetime
import functools
import random
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch

from bleepstore.app import application, create_app
from bleepstore.app.background import BackgroundRunner
from bleepstore.app.plugins.discovery import discover
from bleepstore.client import AsgiTransport, Client
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, MetadataSettings, Settings, StorageSettings

from tests.support.wire.sigv4_by_hand import Signer

ROOT = Signer("flips", "the secret of flips")
START = 1_767_225_600_000
DAY = 86_400_000
LAST_DAY = 30
INLINE_LIMIT = 1000
ABORTED = 0
"""The status of a reply that ended before its last byte."""

_plugins = functools.cache(lambda: discover(()))


class Request(NamedTuple):
    method: str
    target: str
    headers: tuple[tuple[str, str], ...] = ()
    signer: Signer | None = ROOT
    body: bytes = b""

    def __str__(self) -> str:
        caller = self.signer.access_key if self.signer else "anonymous"
        return f"{self.method} {self.target[:90]} {dict(self.headers) or ''} by {caller}"


class Answer(NamedTuple):
    status: int
    headers: dict[bytes, bytes]
    body: bytes

    def __str__(self) -> str:
        return f"{self.status} {self.body[:250]!r}"


class _Client(Client):
    def _signing_time(self) -> float:
        return application.clock() / 1000


class LocalServer:
    """The server's background tasks do not run, so that the test decides their order."""

    def __init__(self, data: Path) -> None:
        self.day = LAST_DAY
        secret = Secret(ROOT.secret_key)
        settings = Settings(
            auth=AuthSettings(access_key=ROOT.access_key, secret_key=secret, key_file=data.with_name("key")),
            metadata=MetadataSettings(durability="relaxed"),
            storage=StorageSettings(inline_limit=INLINE_LIMIT),
        )
        self.app = create_app(settings, _plugins(), data=data)
        self.client = _Client(AsgiTransport(self.app), ROOT.access_key, secret)

    @contextlib.contextmanager
    def _without_chance(self, seed: int) -> Iterator[None]:
        chance = random.Random(seed)
        with (
            patch.object(application, "clock", lambda: START + self.day * DAY),
            patch.object(application, "random_digits", lambda: chance.randbytes(10).hex()),
            patch("os.urandom", chance.randbytes),
            patch("random._urandom", chance.randbytes),  # for the module secrets
        ):
            yield

    @contextlib.asynccontextmanager
    async def running(self, seed: int) -> AsyncIterator[Any]:
        """Yields the services. Raises StartFailed."""
        with self._without_chance(seed):
            await self.app.start()
            try:
                await self.app.services.shared[BackgroundRunner].stop()
                yield self.app.services
            finally:
                await self.app.stop()

    async def send(self, request: Request) -> Answer:
        messages: list[dict[str, Any]] = []
        unread = [{"type": "http.request", "body": request.body}]

        async def receive() -> dict[str, Any]:
            return unread.pop() if unread else await asyncio.Future()

        async def send(message: dict[str, Any]) -> None:
            messages.append(message)

        with contextlib.suppress(Exception):  # an aborted reply
            await self.app(dict(_scope(request, self.day)), receive, send)
        if len(messages) < 2 or messages[-1].get("more_body"):
            return Answer(ABORTED, {}, b"")
        headers = {name.lower(): value for name, value in messages[0]["headers"]}
        body = b"".join(message.get("body", b"") for message in messages[1:])
        for name in (b"x-amz-request-id", b"x-amz-id-2"):
            body = body.replace(headers.pop(name, b""), b"")
        return Answer(messages[0]["status"], headers, body)


@functools.cache
def _scope(request: Request, day: int) -> dict[str, Any]:
    headers = {"host": "localhost", **dict(request.headers)}
    if request.method == "PUT":
        headers["content-length"] = str(len(request.body))
    if request.signer is not None:
        at = datetime.datetime.fromtimestamp((START + day * DAY) / 1000, datetime.UTC)
        headers = request.signer.sign(request.method, request.target, headers, at=at).headers
    path, _, query = request.target.partition("?")
    return {
        "type": "http",
        "method": request.method,
        "scheme": "http",
        "path": path,
        "raw_path": path.encode(),
        "query_string": query.encode(),
        "headers": [(name.lower().encode(), value.encode()) for name, value in headers.items()],
        "client": ("127.0.0.1", 1),
    }
