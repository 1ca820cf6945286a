"""Receives the body of a request in pieces, decodes it, and verifies its digests.

If a digest is wrong, the iteration raises an error instead of ending. Received bytes are joined to pieces of
about 1 MiB (``piece``), so that storage writes are large. A thread hashes one piece while the next one is
received. Small pieces are hashed on the event loop, because switching to a thread would take longer than the
hash. At most three pieces of a body are in memory, or one small piece if the bodies of all requests use too
much memory (``body_budget``). The only upload of a process may have larger pieces. ``framing`` decodes
aws-chunked, and ``digests`` compares the digests.
"""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, MutableMapping
from contextlib import suppress
from functools import partial, wraps
from typing import Any

from bleepstore.access import Authentication, ChunkSigner
from bleepstore.errors import S3Error
from bleepstore.exchange import Body
from bleepstore.http.body_budget import SMALL_PIECE, BodyBudget
from bleepstore.http.digests import UNCHECKED_CHUNKS, Digests, read_declared
from bleepstore.http.framing import PLAIN, SCHEMES, ChunkDecoder, Piece
from bleepstore.http.headers import content_length
from bleepstore.metadata import Checksum
from bleepstore.objects.checksums import ALGORITHMS
from bleepstore.turns import next_turn

Receive = Callable[[], Awaitable[MutableMapping[str, Any]]]

MAX_HASHED_INLINE = 64 * 1024
"""Pieces up to this size are hashed on the event loop, larger ones in a thread."""
MAX_WHOLE = 4 * 1024 * 1024
"""Bodies up to this size are received, hashed and stored as one piece, if ``BodyBudget.ample``."""
LONE_PIECE = 4 * 1024 * 1024
"""Size of the pieces of a process's only upload. Hashing pauses at each switch of threads, so fewer switches
make it faster."""
MIN_LONE_BODY = 8 * LONE_PIECE
"""Smaller bodies, such as most parts, gain too little for the memory."""
FRAMING_SHARE = 64
"""In chunks of 8 KiB or more, the framing adds less than this fraction (1/64) to a piece."""
MAX_DRAINED = 64 * 1024
"""If at most this many bytes of a body are unread, they are discarded, and the connection stays open."""


class VerifiedBody(Body):
    """A body that computes the digests of its bytes while it is read."""

    __slots__ = ("_digests", "_ended", "_required", "received")

    def __init__(self) -> None:
        self._required: str | None = None
        self._digests: Digests | None = None
        self._ended = False
        self.received = 0

    def require_checksum(self, algorithm: str) -> None:
        """Compute a checksum with this algorithm if the client sends none."""
        if algorithm not in ALGORITHMS:
            raise ValueError(algorithm)
        self._required = algorithm

    @property
    def md5(self) -> str:
        """MD5 of the whole body, in hex."""
        return self._finished().md5

    @property
    def checksum(self) -> Checksum | None:
        """The checksum of the whole body. ``None`` if the client sent none and none was required."""
        return self._finished().checksum

    def _finished(self) -> Digests:
        if self._digests is None or not self._ended:
            raise RuntimeError("the body has not been read to its end")
        return self._digests


class RequestBody(VerifiedBody):
    """The body of an HTTP request."""

    __slots__ = (
        "_account",
        "_begun",
        "_budget",
        "_checksums",
        "_counted",
        "_headers",
        "_limit",
        "_method",
        "_receive",
        "_received",
        "_scheme",
        "_sha256",
        "_signer",
        "held",
        "length",
        "reserve",
    )

    def __init__(
        self,
        receive: Receive,
        method: str,
        headers: Mapping[str, str],
        limit: int,
        budget: BodyBudget | None = None,
    ) -> None:
        """``limit``: maximum size in bytes if the body is iterated (``limits.put_bytes``)."""
        self._required = self._digests = None  # as ``super().__init__()``, which takes as long as the rest
        self._ended = False
        self.received = 0
        self._budget = budget
        self._account: str | None = None
        """Canonical id; ``""`` for an unsigned request, ``None`` before the authentication."""
        self._counted = False
        self.held = 0
        """Number of bytes of this body in the budget: of a document, or of pieces that are not stored yet."""
        self._receive = receive
        self.reserve: Callable[[int], int] | None = None
        """:meth:`~bleepstore.http.cycle.RequestCycle.reserve`. ``None`` if another ASGI server runs this
        one."""
        self._method = method
        self._limit = limit
        self._take(headers)
        self._signer: ChunkSigner | None = None
        self._checksums = True
        self._begun = False
        self._received = False

    def _take(self, headers: Mapping[str, str]) -> None:
        self._headers = headers
        self._sha256 = headers.get("x-amz-content-sha256", "")
        self._scheme = PLAIN
        name = "content-length"
        if self._sha256.startswith("STREAMING-"):
            self._scheme = SCHEMES.get(self._sha256, PLAIN)
            name = "x-amz-decoded-content-length"
        self.length = content_length(headers[name]) if name in headers else None

    # called by the pipeline and by handlers before the body is read

    def authenticated(self, authentication: Authentication) -> None:
        """Use the result of the authentication. Raises S3Error for an invalid ``x-amz-content-sha256``."""
        self._signer = authentication.chunk_signer
        account = authentication.identity.account
        self._account = "" if account is None else account.id
        if authentication.query_headers:
            self._take({**self._headers, **authentication.query_headers})
        if authentication.payload and not self._sha256:
            self._take({**self._headers, "x-amz-content-sha256": authentication.payload})
        if self._sha256.startswith("STREAMING-"):
            self._check_framing()

    def ignore_checksums(self) -> None:
        """Ignore ``x-amz-checksum-*``, which describe the object and not the body of
        CompleteMultipartUpload."""
        self._checksums = False

    @property
    def source(self) -> object:
        """The object that receives the bytes: the ``RequestCycle``, unless another ASGI server is used."""
        return getattr(inspect.unwrap(self._receive), "__self__", None)

    def slow_down(self, pause: Callable[[int], Awaitable[None]]) -> None:
        """Wait for ``pause`` after each read from the connection. It gets the number of bytes."""
        receive = self._receive

        @wraps(receive)
        async def slowly() -> MutableMapping[str, Any]:
            message = await receive()
            await pause(len(message.get("body", b"")))
            return message

        self._receive = slowly
        self.reserve = None

    # reading

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self._pieces(self._limit, strict=True)

    async def read(self, limit: int) -> bytes:
        """Read and verify a document of at most ``limit`` bytes. It may lack a Content-Length.

        Also raises S3Error SlowDown if the documents of all requests use too much memory.
        """
        self._counted = self._budget is not None
        pieces = [piece async for piece in self._pieces(limit, strict=False)]
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    def release(self) -> None:
        """Subtract this body from the budget, after the request is answered."""
        if self._counted and self._budget is not None:
            self._budget.give_back(self.held, self._account or "")
            self.held = 0
        self._keep(0)
        self._budget = None

    async def wait_for_disconnect(self) -> None:
        """Discard the body, and return when the connection is closed or the reply is complete."""
        with suppress(S3Error):
            while (await self._receive())["type"] != "http.disconnect":
                pass

    async def drain(self) -> bool:
        """Discard the unread rest if it is small. Returns False if the connection must be closed."""
        if self._ended or (not self._begun and self._empty()):
            return True
        left = content_length(self._headers.get("content-length"))
        if left is None or left > MAX_DRAINED or (not self._begun and "expect" in self._headers):
            return False
        try:
            while (await self._pull())[1]:
                pass
        except S3Error:
            return False
        self._ended = True
        return True

    def _empty(self) -> bool:
        """Whether the request has no body."""
        return "transfer-encoding" not in self._headers and self._headers.get("content-length", "0") == "0"

    async def whole(self) -> tuple[bytes, Callable[[], None]] | None:
        """Receive the body as one piece, if it has a suitable size. Otherwise, iterate it.

        Returns the data, and a function that verifies it. Call the function in a thread.
        """
        largest = MAX_WHOLE if self._budget is None or self._budget.ample else self._piece_size()
        if self.length is None or not MAX_HASHED_INLINE < self.length <= largest:
            return None
        self.piece = self.length
        digests = self._begin(self._limit, strict=True)
        decoder = self._decoder()
        pieces = []
        more = True
        while more:
            piece, more = await self._gather(decoder)
            pieces.append(piece)
            self.received += len(piece.data)

        def verify() -> None:
            for piece in pieces:
                digests.absorb(piece)
            self._end(digests, decoder)

        return pieces[0].data if len(pieces) == 1 else b"".join(piece.data for piece in pieces), verify

    def unverified(self) -> AsyncIterator[tuple[bytes, Callable[[], None]]] | None:
        """The pieces of a body that is too large to hash it on the event loop."""
        return None if self.length is None or self.length <= MAX_HASHED_INLINE else self._unverified()

    async def _unverified(self) -> AsyncIterator[tuple[bytes, Callable[[], None]]]:
        digests = self._begin(self._limit, strict=True)
        decoder = self._decoder()

        def verify(piece: Piece, *, last: bool) -> None:
            digests.absorb(piece)
            digests.check()
            if last:
                self._end(digests, decoder)

        more = True
        usual = self.piece
        may_grow = usual == Body.piece and (self.length or 0) >= MIN_LONE_BODY  # a backend's own size stays
        while more:
            piece, more = await self._gather(decoder)
            size = len(piece.data)
            self.received += size
            if self.received > self._limit:
                raise _too_large(self.received, self._limit)
            yield piece.data, partial(verify, piece, last=not more)
            del piece  # otherwise it would stay in memory while the next one is received
            self._keep(0 if self._is_scarce() else size)  # the backend limits what it has not written yet
            if may_grow and self._budget is not None:
                self.piece = LONE_PIECE if self._budget.pieces == self.held else usual

    def _decoder(self) -> ChunkDecoder | None:
        if self._scheme is PLAIN:
            return None
        assert self.length is not None
        return ChunkDecoder(self._scheme, self.length)

    async def _pieces(self, limit: int, *, strict: bool) -> AsyncIterator[bytes]:
        digests = self._begin(limit, strict=strict)
        if self._scheme is PLAIN and self._empty() and "expect" not in self._headers:
            digests.absorb(Piece(b"", []))
            self._end(digests, None)
            return
        decoder = self._decoder()
        running: asyncio.Future[None] | None = None
        total = 0
        more = True
        while more:
            piece, more = await self._gather(decoder)
            self.received = total = total + len(piece.data)
            if total > limit:
                raise _too_large(total, limit)
            if running is not None:
                await running
                running = None
                digests.check()
            if len(piece.data) <= MAX_HASHED_INLINE:
                digests.absorb(piece)
            else:
                running = asyncio.get_running_loop().run_in_executor(None, digests.absorb, piece)
            if not more and running is None:
                self._end(digests, decoder)
            size = len(piece.data)
            if size:
                yield piece.data
            del piece  # otherwise it would stay in memory while the next one is received
            if self.held and not self._counted:
                # This piece may still be hashed and written while the next one is received.
                if running is not None and self._is_scarce():
                    await running
                    size = 0
                self._keep(size)
        if running is not None:
            await running
            self._end(digests, decoder)

    def _begin(self, limit: int, *, strict: bool) -> Digests:
        if self._begun:
            raise RuntimeError("a body is read once")
        headers = self._headers
        if self._sha256.startswith("STREAMING-"):
            self._check_framing()
        elif strict and self.length is None:
            if "transfer-encoding" in headers:
                raise S3Error("NotImplemented", Header="Transfer-Encoding")
            if self._method == "PUT":
                raise S3Error("MissingContentLength")
        if self.length is not None and self.length > limit:
            raise _too_large(self.length, limit)
        declared = read_declared(headers, self._scheme, checksums=self._checksums)
        signer = self._signer if self._scheme.signed and self._signer is not UNCHECKED_CHUNKS else None
        self._digests = Digests(declared, required=self._required, signer=signer)
        self._begun = True
        return self._digests

    def _check_framing(self) -> None:
        if self._sha256 not in SCHEMES:
            if "ECDSA" in self._sha256:
                raise S3Error("NotImplemented", Header="x-amz-content-sha256")
            raise S3Error(
                "InvalidArgument",
                "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, "
                "STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a "
                "valid sha256 value.",
                ArgumentName="x-amz-content-sha256",
                ArgumentValue=self._sha256,
            )
        if self._scheme.signed and self._signer is None:
            raise S3Error("InvalidRequest", f"{self._sha256} needs a request signed in its headers.")
        if self.length is None:
            text = self._headers.get("x-amz-decoded-content-length")
            if text is None:
                raise S3Error("MissingContentLength")
            raise S3Error(
                "InvalidArgument",
                "x-amz-decoded-content-length must be a number of bytes.",
                ArgumentName="x-amz-decoded-content-length",
                ArgumentValue=text,
            )

    def _end(self, digests: Digests, decoder: ChunkDecoder | None) -> None:
        if decoder is None:
            digests.verify({}, None)
        else:
            digests.verify(decoder.trailers, decoder.trailer_signature)
        self._ended = True

    async def _gather(self, decoder: ChunkDecoder | None) -> tuple[Piece, bool]:
        """Receive about ``piece`` decoded bytes. Also returns whether more follow."""
        if decoder is not None:
            return await self._gather_chunks(decoder)
        data, more = await self._pull()
        if not more:
            return Piece(data, []), False
        parts = [data]
        size = len(data)
        while more and size < self._piece_size():
            data, more = await self._pull()
            parts.append(data)
            size += len(data)
        return Piece(b"".join(parts), []), more

    async def _gather_chunks(self, decoder: ChunkDecoder) -> tuple[Piece, bool]:
        while decoder.decode():
            if self._received:
                decoder.finish()
                return decoder.take(), False
            if decoder.size >= self._piece_size():
                return decoder.take(), True
            data, more = await self._pull()
            self._received = not more
            decoder.feed(data)
        # There were many small chunks. Let other requests continue, and check the signatures until here.
        await next_turn()
        return decoder.take(), True

    async def _pull(self) -> tuple[bytes, bool]:
        reserved = 0
        if self.reserve is not None and self._budget is not None and not self._counted:
            size = self._piece_size()
            reserved = self.reserve(size if self._scheme is PLAIN else size + size // FRAMING_SHARE)
            self._budget.pieces += reserved
            self.held += reserved
        message = await self._receive()
        if message["type"] != "http.request":
            raise S3Error("IncompleteBody")
        data = message.get("body", b"")
        more = message.get("more_body", False)
        if self._budget is not None:
            if self._counted:
                # Calls to IAM are read before their signature is checked. Unsigned clients cannot block them.
                if more or self._account is not None or len(data) > SMALL_PIECE:
                    self._budget.take(len(data), self._account or "")
                    self.held += len(data)
            elif more and not reserved:
                self._budget.pieces += len(data)
                self.held += len(data)
        return data, more

    def _keep(self, size: int) -> None:
        """Count only ``size`` bytes of this body in the budget, and release the rest."""
        if self._budget is not None and self.held > size:
            self._budget.pieces -= self.held - size
            self.held = size

    def _is_scarce(self) -> bool:
        return self._budget is not None and self._budget.scarce

    def _piece_size(self) -> int:
        return min(self.piece, SMALL_PIECE) if self._is_scarce() else self.piece


def _too_large(size: int, limit: int) -> S3Error:
    return S3Error("EntityTooLarge", ProposedSize=str(size), MaxSizeAllowed=str(limit))
