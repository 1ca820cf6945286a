"""Computes the digests of a body while it is received, and compares them with those that the client sent."""

# A client can *declare* up to three digests of a body. Each mismatch refuses the request:
#
#     x-amz-content-sha256    XAmzContentSHA256Mismatch
#     Content-MD5             BadDigest
#     x-amz-checksum-*        BadDigest. This is the *checksum*, such as a CRC32.
#
# The *scheme* is the encoding of the body: plain, or divided into *chunks* by the client. Chunks can be
# followed by *trailers*, which are headers after the body, and can carry the checksum. Chunks and trailers
# can have signatures. A *piece* is a part of the decoded body as the server reads it, regardless of chunks.
#
# The steps for one body:
#
# 1. `read_declared` parses the headers. It refuses malformed or conflicting ones before the body is read.
# 2. `Digests.absorb` gets each piece in order: on the event loop for small pieces, in a thread for large
#    ones. It never raises, because the exception of a thread could get lost if the request is cancelled.
#    It records the first wrong signature of a chunk, and `Digests.check` raises that error.
# 3. `Digests.verify` checks the trailers and compares the digests. Only then may the body be trusted.

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
from collections.abc import Mapping
from typing import NamedTuple

from bleepstore.access import ChunkSigner
from bleepstore.errors import S3Error
from bleepstore.http.bodies.aws_chunked import PLAIN, Piece, Scheme
from bleepstore.metadata import Checksum
from bleepstore.objects.checksums import ALGORITHMS, HEADERS, Checksummer, checksummer, parse_value

PREFIX = "x-amz-checksum-"
NO_CHECKSUMS = frozenset({"x-amz-checksum-algorithm", "x-amz-checksum-mode", "x-amz-checksum-type"})
"""Headers that begin like a checksum, but contain options."""


class Declared(NamedTuple):
    """The digests of the body according to the headers."""

    sha256: str | None = None
    """The digest in ``x-amz-content-sha256``, in hex."""
    md5: bytes | None = None
    """The digest in ``Content-MD5``."""
    algorithm: str | None = None
    """The algorithm of the only ``x-amz-checksum-*`` header or trailer."""
    value: bytes | None = None
    """The digest in this header. ``None`` if it follows in a trailer."""
    trailers: frozenset[str] = frozenset()
    """Names announced in ``x-amz-trailer``."""


def read_declared(headers: Mapping[str, str], scheme: Scheme, *, checksums: bool = True) -> Declared:
    """Parse the headers with digests of the body.

    ``checksums=False`` ignores ``x-amz-checksum-*``, which describe the object in CompleteMultipartUpload.
    Raises S3Error InvalidDigest, InvalidRequest, BadDigest, InvalidArgument.
    """
    sha256 = headers.get("x-amz-content-sha256")
    if sha256 is not None and (scheme is not PLAIN or len(sha256) != 64):
        sha256 = None  # UNSIGNED-PAYLOAD and STREAMING-*. The authenticator refuses invalid values.

    md5 = None
    if "content-md5" in headers:
        md5 = _content_md5(headers["content-md5"])

    algorithm = None
    value = None
    trailers = _announced_trailers(headers, scheme)
    if checksums:
        algorithm, value = _checksum(headers, trailers)
    return Declared(sha256, md5, algorithm, value, trailers)


def _content_md5(text: str) -> bytes:
    try:
        digest = base64.b64decode(text, validate=True)
    except (binascii.Error, ValueError):
        digest = b""  # refused below
    if len(digest) != 16:
        error = S3Error("InvalidDigest")
        error.elements["Content-MD5"] = text[:256]
        raise error
    return digest


def _announced_trailers(headers: Mapping[str, str], scheme: Scheme) -> frozenset[str]:
    text = headers.get("x-amz-trailer")
    if text is None:
        return frozenset()

    names = frozenset(name.strip().lower() for name in text.split(","))
    are_all_checksums = names <= HEADERS.keys()
    if not scheme.trailers or not are_all_checksums:
        raise S3Error("InvalidRequest", "The value specified in the x-amz-trailer header is not supported")
    return names


def _checksum(headers: Mapping[str, str], trailers: frozenset[str]) -> tuple[str | None, bytes | None]:
    """The declared algorithm, if any, and its digest unless that follows in a trailer."""
    # SDKs repeat the algorithm in this header. It is optional, but must agree with the checksum.
    sdk_algorithm = headers.get("x-amz-sdk-checksum-algorithm")
    if sdk_algorithm is None and not trailers and HEADERS.keys().isdisjoint(headers):
        # Refuse a sole checksum of an unknown algorithm, or the client would believe the body was verified.
        # One search in the joined names saves most requests a loop over their headers.
        if PREFIX in " ".join(headers):
            _refuse_unknown(headers)
        return None, None

    checksum_headers = [name for name in HEADERS if name in headers]
    if len(checksum_headers) + len(trailers) > 1:
        raise S3Error(
            "InvalidRequest",
            "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
        )

    if sdk_algorithm is not None:
        sdk_algorithm = sdk_algorithm.upper()
        if sdk_algorithm not in ALGORITHMS:
            raise S3Error("InvalidRequest", "Value for x-amz-sdk-checksum-algorithm header is invalid.")
        if not checksum_headers and not trailers:
            raise S3Error(
                "InvalidRequest",
                "x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* "
                "or x-amz-trailer headers were found.",
            )

    # Exactly one header or trailer has a checksum now.
    (checksum_name,) = checksum_headers or trailers
    algorithm = HEADERS[checksum_name]
    if sdk_algorithm is not None and sdk_algorithm != algorithm:
        raise S3Error("InvalidRequest", "Value for x-amz-sdk-checksum-algorithm header is invalid.")
    if trailers:
        return algorithm, None
    return algorithm, parse_value(algorithm, headers[checksum_name])


def _refuse_unknown(headers: Mapping[str, str]) -> None:
    if any(name.startswith(PREFIX) and name not in NO_CHECKSUMS for name in headers):
        message = f"The algorithm type you specified in {PREFIX} header is invalid."
        raise S3Error("InvalidRequest", message)


class _UncheckedChunks:
    def chunk(self, sha256: bytes) -> str:
        return ""

    trailer = chunk


UNCHECKED_CHUNKS: ChunkSigner = _UncheckedChunks()
"""Marks a body whose signatures a lenient server for tests cannot check, because it lacks the secret key.

The caller then passes no signer to :class:`Digests`.
"""


class Digests:
    """The running digests of one body."""

    def __init__(self, declared: Declared, *, required: str | None, signer: ChunkSigner | None) -> None:
        self._declared = declared
        self._md5 = hashlib.md5(usedforsecurity=False)  # always computed, for the ETag
        self._sha256 = hashlib.sha256() if declared.sha256 else None

        # The caller can require a checksum even if the client declares none. It is then only computed.
        algorithm = declared.algorithm or required
        self._checksummer: Checksummer | None = checksummer(algorithm) if algorithm else None

        # The signer computes the signatures that the chunks and the trailers must have.
        self._signer = signer
        self._chunk_hash = hashlib.sha256() if signer is not None else None
        self._fault: S3Error | None = None
        self.checksum: Checksum | None = None
        """The checksum of all bytes. Set by :meth:`verify`."""

    @property
    def md5(self) -> str:
        """MD5 of all pieces until now, in hex."""
        return self._md5.hexdigest()

    def absorb(self, piece: Piece) -> None:
        """Add the next piece to the digests, and check the signatures of the chunks that end in it."""
        data = piece.data
        self._md5.update(data)
        if self._sha256 is not None:
            self._sha256.update(data)
        if self._checksummer is not None:
            self._checksummer.update(data)
        if self._signer is not None and self._fault is None:
            self._absorb_chunks(self._signer, data, piece.marks)

    def _absorb_chunks(self, signer: ChunkSigner, data: bytes, marks: list[tuple[int, str]]) -> None:
        chunk_hash = self._chunk_hash
        assert chunk_hash is not None
        view = memoryview(data)
        start = 0
        # Each signature depends on the previous one, so the signer must get each chunk once, and in order.
        for end, signature in marks:
            chunk_hash.update(view[start:end])
            expected = signer.chunk(chunk_hash.digest())
            if not hmac.compare_digest(expected, signature):
                self._fault = S3Error("SignatureDoesNotMatch")
                return
            chunk_hash = hashlib.sha256()
            self._chunk_hash = chunk_hash
            start = end

        # The remaining bytes belong to a chunk that ends in a later piece.
        chunk_hash.update(view[start:])

    def check(self) -> None:
        """Raise the first error that :meth:`absorb` found."""
        if self._fault is not None:
            raise self._fault

    def verify(self, trailers: Mapping[str, str], trailer_signature: str | None) -> None:
        """Compare the digests with the declared ones, after the last piece. Raises S3Error."""
        self.check()

        # The trailers are verified before the checksum in them is used. An announced trailer must be present,
        # or `_verify_checksum` would have nothing to compare and would accept the body.
        declared = self._declared
        if declared.trailers or trailers:
            self._verify_trailers(trailers, trailer_signature)

        if declared.sha256 is not None and self._sha256 is not None:
            computed = self._sha256.hexdigest()
            if computed != declared.sha256.lower():
                raise S3Error(
                    "XAmzContentSHA256Mismatch",
                    ClientComputedContentSHA256=declared.sha256,
                    S3ComputedContentSHA256=computed,
                )

        if declared.md5 is not None and declared.md5 != self._md5.digest():
            raise S3Error(
                "BadDigest",
                ExpectedDigest=base64.b64encode(declared.md5).decode(),
                CalculatedDigest=base64.b64encode(self._md5.digest()).decode(),
            )

        if self._checksummer is not None:
            self._verify_checksum(self._checksummer, trailers)

    def _verify_checksum(self, running: Checksummer, trailers: Mapping[str, str]) -> None:
        digest = running.digest()
        algorithm = running.algorithm
        self.checksum = Checksum(algorithm=algorithm, value=base64.b64encode(digest).decode())

        expected = self._declared.value
        if expected is None and trailers:
            value = trailers.get(ALGORITHMS[algorithm].header)
            if value is not None:
                expected = parse_value(algorithm, value, place="trailing header")

        if expected is not None and expected != digest:
            raise S3Error(
                "BadDigest", f"The {algorithm} you specified did not match the calculated checksum."
            )

    def _verify_trailers(self, trailers: Mapping[str, str], signature: str | None) -> None:
        if trailers.keys() != self._declared.trailers:
            raise S3Error("MalformedTrailerError")
        if self._signer is None:
            return

        lines = "".join(f"{name}:{value}\n" for name, value in trailers.items())
        expected = self._signer.trailer(hashlib.sha256(lines.encode("latin-1")).digest())
        if signature is None or not hmac.compare_digest(expected.encode(), signature.encode("latin-1")):
            raise S3Error("SignatureDoesNotMatch")
