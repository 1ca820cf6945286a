"""Receives the body of a request in pieces, decodes aws-chunked, and verifies the declared digests.

A body is read once. A *document*, such as XML, is read into memory with ``read``. The data of an object are
iterated in *pieces* of about 1 MiB, or taken with ``whole`` or ``unverified``. Pieces are passed on before
they are verified: if a digest is wrong, the iteration raises an error instead of ending. A body is also
refused if it exceeds its limit, ends early, or is an object without a declared length.

The *budget* (``body_budget``) counts the memory of all bodies in the process. If it is used up, documents are
refused with SlowDown, and objects continue with small pieces.
"""

# Received bytes are joined to pieces of the size ``Body.piece``, so that storage writes are large. A thread
# hashes one piece while the next one is received. Small pieces are hashed on the event loop, because a switch
# to a thread would take longer than the hash. At most three pieces of a body are in memory, or one small one
# if the budget is used up. The only upload of a process may have larger pieces.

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
from bleepstore.http.bodies.aws_chunked import PLAIN, SCHEMES, ChunkDecoder, Piece
from bleepstore.http.bodies.body_budget import SMALL_PIECE, BodyBudget
from bleepstore.http.bodies.digests import UNCHECKED_CHUNKS, Digests, read_declared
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
"""``drain`` discards the unread rest of a body of at most this size, so that the connection stays open."""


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
        return self._final_digests().md5

    @property
    def checksum(self) -> Checksum | None:
        """The checksum of the whole body. ``None`` if the client sent none and none was required."""
        return self._final_digests().checksum

    def _final_digests(self) -> Digests:
        if self._digests is None or not self._ended:
            raise RuntimeError("the body has not been read completely")
        return self._digests


class RequestBody(VerifiedBody):
    """The body of an HTTP request."""

    __slots__ = (
        "_account",
        "_begun",
        "_budget",
        "_has_all_chunks",
        "_headers",
        "_is_document",
        "_limit",
        "_method",
        "_receive",
        "_scheme",
        "_sha256",
        "_signer",
        "_verifies_checksums",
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
        """Create a body whose iteration accepts at most ``limit`` bytes (``limits.put_bytes``)."""
        # This repeats ``super().__init__()``, whose call would take as long as the rest of this method.
        self._required = None
        self._digests = None
        self._ended = False
        self.received = 0

        self._budget = budget
        self._account: str | None = None
        """Canonical id; ``""`` for an unsigned request, ``None`` before the authentication."""
        self._is_document = False
        """Whether the budget counts this body as a document, and not as pieces of an object."""
        self.held = 0
        """Number of bytes of this body in the budget: of a document, or of pieces that are not stored yet."""

        self._receive = receive
        self.reserve: Callable[[int], int] | None = None
        """``RequestCycle.reserve``. ``None`` if another ASGI server runs this
        one."""
        self._method = method
        self._limit = limit
        self._use_headers(headers)
        self._signer: ChunkSigner | None = None
        self._verifies_checksums = True
        self._begun = False
        self._has_all_chunks = False
        """Whether the decoder was given the last bytes of an aws-chunked body."""

    def _use_headers(self, headers: Mapping[str, str]) -> None:
        self._headers = headers
        # This header has the hash of the body, or names a *scheme*: a variant of aws-chunked, which frames
        # the data in chunks, with or without signatures and trailers.
        self._sha256 = headers.get("x-amz-content-sha256", "")
        if self._sha256.startswith("STREAMING-"):
            self._scheme = SCHEMES.get(self._sha256, PLAIN)  # _check_framing refuses an unknown scheme
            length_header = "x-amz-decoded-content-length"
        else:
            self._scheme = PLAIN
            length_header = "content-length"
        self.length = content_length(headers[length_header]) if length_header in headers else None

    # --- called by the pipeline and by handlers before the body is read -------------------------------

    def authenticated(self, authentication: Authentication) -> None:
        """Use the result of the authentication. Raises S3Error for an invalid ``x-amz-content-sha256``."""
        self._signer = authentication.chunk_signer
        account = authentication.identity.account
        self._account = "" if account is None else account.id

        if authentication.query_headers:  # a presigned URL can have headers in its query
            self._use_headers({**self._headers, **authentication.query_headers})
        if authentication.payload and not self._sha256:
            self._use_headers({**self._headers, "x-amz-content-sha256": authentication.payload})
        if self._sha256.startswith("STREAMING-"):
            self._check_framing()

    def ignore_checksums(self) -> None:
        """Ignore ``x-amz-checksum-*``, which describe the object and not the body of
        CompleteMultipartUpload."""
        self._verifies_checksums = False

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

    # --- reading --------------------------------------------------------------------------------------

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self._pieces(self._limit, needs_length=True)

    async def read(self, limit: int) -> bytes:
        """Read and verify a document of at most ``limit`` bytes. It may lack a Content-Length.

        Also raises S3Error SlowDown if the documents of all requests use too much memory.
        """
        self._is_document = self._budget is not None
        pieces = [piece async for piece in self._pieces(limit, needs_length=False)]
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    def release(self) -> None:
        """Subtract this body from the budget, after the request is answered."""
        if self._is_document and self._budget is not None:
            self._budget.give_back(self.held, self._account or "")
            self.held = 0
        self._hold_only(0)
        self._budget = None

    async def wait_for_disconnect(self) -> None:
        """Discard the body, and return when the connection is closed or the reply is complete."""
        with suppress(S3Error):
            while (await self._receive())["type"] != "http.disconnect":
                pass

    async def drain(self) -> bool:
        """Discard the unread rest of a small body. Returns False if the connection must be closed."""
        if self._ended or (not self._begun and self._is_empty()):
            return True
        length = content_length(self._headers.get("content-length"))
        if length is None or length > MAX_DRAINED:
            return False
        if not self._begun and "expect" in self._headers:
            return False  # reading would send 100 Continue, and so ask for the unwanted body

        try:
            more = True
            while more:
                _, more = await self._receive_bytes()
        except S3Error:
            return False
        self._ended = True
        return True

    def _is_empty(self) -> bool:
        """Whether the request has no body."""
        return "transfer-encoding" not in self._headers and self._headers.get("content-length", "0") == "0"

    async def whole(self) -> tuple[bytes, Callable[[], None]] | None:
        """Receive the body as one piece. Returns ``None`` if its size is unsuitable: iterate it then.

        The result is the data, and a function that verifies it. Call the function in a thread.
        """
        has_ample_memory = self._budget is None or self._budget.ample
        largest = MAX_WHOLE if has_ample_memory else self._piece_size()
        if self.length is None or not MAX_HASHED_INLINE < self.length <= largest:
            return None

        self.piece = self.length
        digests = self._begin(self._limit, needs_length=True)
        decoder = self._decoder()
        pieces = []
        more = True
        while more:
            piece, more = await self._receive_piece(decoder)
            pieces.append(piece)
            self.received += len(piece.data)

        def verify() -> None:
            for piece in pieces:
                digests.absorb(piece)
            self._verify_end(digests, decoder)

        if len(pieces) == 1:
            return pieces[0].data, verify
        return b"".join(piece.data for piece in pieces), verify

    def unverified(self) -> AsyncIterator[tuple[bytes, Callable[[], None]]] | None:
        """The pieces, each with a function that verifies it. Call these in order, in a thread.

        Returns ``None`` if the body is small or of unknown length: iterate it then.
        """
        if self.length is None or self.length <= MAX_HASHED_INLINE:
            return None
        return self._unverified()

    async def _unverified(self) -> AsyncIterator[tuple[bytes, Callable[[], None]]]:
        digests = self._begin(self._limit, needs_length=True)
        decoder = self._decoder()

        def verify(piece: Piece, *, last: bool) -> None:
            digests.absorb(piece)
            digests.check()
            if last:
                self._verify_end(digests, decoder)

        usual_size = self.piece
        is_default_size = usual_size == Body.piece  # a size that the backend has chosen must stay
        may_grow = is_default_size and (self.length or 0) >= MIN_LONE_BODY
        more = True
        while more:
            piece, more = await self._receive_piece(decoder)
            size = len(piece.data)
            self.received += size
            if self.received > self._limit:
                raise _too_large(self.received, self._limit)

            yield piece.data, partial(verify, piece, last=not more)
            del piece  # otherwise it would stay in memory while the next one is received

            # Earlier pieces no longer count, because the backend has its own limit for unwritten data.
            self._hold_only(0 if self._is_scarce() else size)
            if may_grow and self._budget is not None:
                is_only_upload = self._budget.pieces == self.held
                self.piece = LONE_PIECE if is_only_upload else usual_size

    def _decoder(self) -> ChunkDecoder | None:
        if self._scheme is PLAIN:
            return None
        assert self.length is not None
        return ChunkDecoder(self._scheme, self.length)

    async def _pieces(self, limit: int, *, needs_length: bool) -> AsyncIterator[bytes]:
        digests = self._begin(limit, needs_length=needs_length)
        if self._scheme is PLAIN and self._is_empty() and "expect" not in self._headers:
            digests.absorb(Piece(b"", []))
            self._verify_end(digests, None)
            return

        decoder = self._decoder()
        hashing: asyncio.Future[None] | None = None
        total = 0
        more = True
        while more:
            piece, more = await self._receive_piece(decoder)
            size = len(piece.data)
            total += size
            self.received = total
            if total > limit:
                raise _too_large(total, limit)

            # The digests need the pieces in order, so the thread must finish the previous one first.
            if hashing is not None:
                await hashing
                hashing = None
                digests.check()  # the signatures of the chunks so far
            if size <= MAX_HASHED_INLINE:
                digests.absorb(piece)
            else:
                hashing = asyncio.get_running_loop().run_in_executor(None, digests.absorb, piece)
            if not more and hashing is None:
                self._verify_end(digests, decoder)

            if size:
                yield piece.data
            del piece  # otherwise it would stay in memory while the next one is received

            if self.held and not self._is_document:
                if hashing is not None and self._is_scarce():
                    await hashing
                    self._hold_only(0)
                else:
                    # This piece may still be hashed and written while the next one is received.
                    self._hold_only(size)

        if hashing is not None:  # a thread has the last piece, so the loop could not verify the body
            await hashing
            self._verify_end(digests, decoder)

    def _begin(self, limit: int, *, needs_length: bool) -> Digests:
        """Check the headers before the first byte is read, and create the digests."""
        if self._begun:
            raise RuntimeError("a body can be read only once")

        headers = self._headers
        if self._sha256.startswith("STREAMING-"):
            self._check_framing()
        elif needs_length and self.length is None:
            if "transfer-encoding" in headers:
                raise S3Error("NotImplemented", Header="Transfer-Encoding")
            if self._method == "PUT":
                raise S3Error("MissingContentLength")
        if self.length is not None and self.length > limit:
            raise _too_large(self.length, limit)

        declared = read_declared(headers, self._scheme, checksums=self._verifies_checksums)
        checks_signatures = self._scheme.signed and self._signer is not UNCHECKED_CHUNKS
        signer = self._signer if checks_signatures else None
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

    def _verify_end(self, digests: Digests, decoder: ChunkDecoder | None) -> None:
        if decoder is None:
            digests.verify({}, None)
        else:
            digests.verify(decoder.trailers, decoder.trailer_signature)
        self._ended = True

    async def _receive_piece(self, decoder: ChunkDecoder | None) -> tuple[Piece, bool]:
        """Receive about ``piece`` decoded bytes. Also returns whether more follow."""
        if decoder is not None:
            return await self._receive_chunks(decoder)
        data, more = await self._receive_bytes()
        if not more:
            return Piece(data, []), False

        parts = [data]
        size = len(data)
        while more and size < self._piece_size():
            data, more = await self._receive_bytes()
            parts.append(data)
            size += len(data)
        return Piece(b"".join(parts), []), more

    async def _receive_chunks(self, decoder: ChunkDecoder) -> tuple[Piece, bool]:
        while decoder.decode():  # False if it has stopped early, to keep the event loop responsive
            if self._has_all_chunks:
                decoder.finish()
                return decoder.take(), False
            if decoder.size >= self._piece_size():
                return decoder.take(), True
            data, more = await self._receive_bytes()
            self._has_all_chunks = not more
            decoder.feed(data)

        # There were many small chunks. Let other requests continue, and check the signatures until here.
        await next_turn()
        return decoder.take(), True

    async def _receive_bytes(self) -> tuple[bytes, bool]:
        """Receive raw bytes, and count them in the budget. Also returns whether more follow."""
        # The connection can read a large piece directly into its final memory. That memory is allocated
        # now, so it counts before the bytes arrive.
        reserved = 0
        if self.reserve is not None and self._budget is not None and not self._is_document:
            size = self._piece_size()
            if self._scheme is not PLAIN:
                size += size // FRAMING_SHARE
            reserved = self.reserve(size)
            self._budget.pieces += reserved
            self.held += reserved

        message = await self._receive()
        if message["type"] != "http.request":
            raise S3Error("IncompleteBody")
        data = message.get("body", b"")
        more = message.get("more_body", False)

        if self._budget is None:
            return data, more
        if self._is_document:
            # A call to IAM is read before its signature is checked. If a small one counted as unsigned,
            # unsigned clients could block it by using up their part of the budget.
            is_exempt = not more and self._account is None and len(data) <= SMALL_PIECE
            if not is_exempt:
                self._budget.take(len(data), self._account or "")
                self.held += len(data)
        elif more and not reserved:
            self._budget.pieces += len(data)
            self.held += len(data)
        return data, more

    def _hold_only(self, size: int) -> None:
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
