"""Sends signed requests to a server: the contract of transports, the reply, and the error of all calls."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass
from types import TracebackType
from typing import Self

MAX_DOCUMENT = 32 * 1024 * 1024
"""Default of the maximum size of a reply that is read as a whole, in bytes."""
UNREACHABLE = "Unreachable"
"""Code of the error if the server cannot be reached or does not answer."""
REPLY_ABORTED = "ReplyAborted"
"""Code of the error if the server ends a reply before it is complete."""


class ClientError(Exception):
    """The server refused the request or did not answer it."""

    def __init__(self, status: int, code: str, message: str, content: bytes = b"") -> None:
        super().__init__(f"{code}: {message}" if message else code)
        self.status = status
        """Status of the reply. 502 without a complete reply, and 400 for a request that cannot be sent."""
        self.code = code
        """Code of the server's error, such as ``NoSuchKey``. Without an error document, for example after
        HEAD, it is the phrase of the status: ``NotFound``."""
        self.message = message
        self.content = content
        """The body of the server's reply, if it was an error."""


@dataclass(slots=True, kw_only=True)
class Request:
    """A signed request."""

    method: str
    target: str
    """Path and query, encoded."""
    headers: Mapping[str, str]
    """Lower-case names; each character of a value stands for one byte (latin-1). With ``content-length`` if
    the request can have a body."""
    body: bytes | AsyncIterable[bytes] = b""
    is_idempotent: bool = False
    """Whether the request may be sent twice although it is a POST."""


class Reply:
    """A reply whose body is read in pieces, once. Close it, or read it to the end.

    Example::

        async with await client.request("GET", "/bucket/key") as reply:
            async for piece in reply:
                ...
    """

    def __init__(
        self,
        status: int,
        headers: Mapping[str, str],
        pieces: AsyncIterator[bytes],
        close: Callable[[], Awaitable[None]],
        reason: str = "",
    ) -> None:
        self.status = status
        self.reason = reason
        """The phrase after the status, if there is one."""
        self.headers = headers
        """Names are lower-case."""
        self._pieces = pieces
        self._close = close

    def __aiter__(self) -> AsyncIterator[bytes]:
        """The pieces of the body. Raises ClientError REPLY_ABORTED if the body is incomplete."""
        return self._pieces

    async def read(self, limit: int = MAX_DOCUMENT) -> bytes:
        """The whole body. Raises ClientError if it has more than ``limit`` bytes, or is incomplete."""
        pieces = []
        size = 0
        async with self:
            async for piece in self:
                pieces.append(piece)
                size += len(piece)
                if size > limit:
                    raise ClientError(
                        self.status, "ReplyTooLarge", f"The response is larger than {limit} bytes."
                    )
        return b"".join(pieces)

    async def aclose(self) -> None:
        """End the reply. If it is incomplete, the server notices that the client has left."""
        await self._close()

    async def __aenter__(self) -> Self:
        """Return the reply itself."""
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Call :meth:`aclose`."""
        await self.aclose()


class Transport(ABC):
    """Sends requests to one server."""

    host: str
    """The Host header of all requests."""
    root: str = ""
    """The path of the server, encoded, before that of each request."""

    @abstractmethod
    async def send(self, request: Request) -> Reply:
        """Send a request, and return the reply as soon as its headers are known.

        The body is iterated only during this call. If it raises an error, the request is aborted and the
        error is raised here. Raises ClientError UNREACHABLE.
        """

    async def aclose(self) -> None:
        """Close idle connections. By default there are none."""
        return


def header_text(value: bytes) -> str:
    """The value of a header in a reply. It is UTF-8, as metadata is; other bytes are read as latin-1."""
    try:
        return value.decode()
    except UnicodeDecodeError:
        return value.decode("latin-1")
