"""The bodies that the object store receives and returns."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable
from typing import Protocol

from bleepstore.metadata import Checksum


class IncomingBody(ABC):
    """The bytes of an object or a part, which are verified at their end.

    The body of a request compares them with the digests that the client declared, and an import with those of
    the source. So the bytes are correct if they can be read to the end.
    """

    length: int | None
    """The length in bytes, or ``None`` if it is not known in advance."""
    piece: int = 1024 * 1024
    """The approximate size of a piece. Up to three pieces of each body are in memory, so a storage backend
    with its own buffers sets a smaller number before it reads the first piece."""

    @abstractmethod
    def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield pieces of any size. Raises S3Error: IncompleteBody, BadDigest, ..."""

    async def whole(self) -> tuple[bytes, Callable[[], None]] | None:
        """Return a body of one piece, and a function that verifies it; ``None`` if the body must be iterated.

        Call the function once, in any thread. It raises the errors that iterating would have raised.
        """
        return None

    def unverified(self) -> AsyncIterator[tuple[bytes, Callable[[], None]]] | None:
        """Return the pieces, each with a function that hashes it; ``None`` if the body must be iterated.

        Call each function once, in any thread, after the one before it has returned. They raise the errors
        about digests that iterating would have raised.
        """
        return None

    @property
    @abstractmethod
    def md5(self) -> str:
        """The MD5 of all bytes in hex. Valid after the last piece."""

    @property
    @abstractmethod
    def checksum(self) -> Checksum | None:
        """The checksum of all bytes. Valid after the last piece."""

    @abstractmethod
    def require_checksum(self, algorithm: str) -> None:
        """Compute this checksum if the client declared none. Call it before reading the first piece."""


class Sender(Protocol):
    """The client that waits for the reply to a request."""

    @property
    def may_be_gone(self) -> bool:
        """Whether the client may have disconnected, so that :meth:`check_client` is worth its time."""

    @property
    def tls(self) -> tuple[str, str] | None:
        """The TLS version, such as ``1.3``, and the address of the peer. ``None`` without TLS."""

    async def check_client(self) -> None:
        """Raise OSError if the client disconnected. A write that is not applied yet is then abandoned."""


class BodyStream(Protocol):
    """Bytes that are read from the storage while they are sent. Always close it, also after an error."""

    def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the pieces."""

    async def aclose(self) -> None:
        """Release files and connections."""
