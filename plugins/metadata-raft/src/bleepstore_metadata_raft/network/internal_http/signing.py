"""Authentication between nodes: every request and reply is signed with ``cluster.secret``.

The key of a request is an HMAC over its method, path, time, a nonce and the ids of both nodes. It signs the
head, and each frame of the bodies of request and reply. So data is verified before it is stored or returned::

    +----------------+--------------------------------------+-------------+
    | length (u32)   | MAC of number, length and bytes      | the bytes   |   an empty frame ends the body
    +----------------+--------------------------------------+-------------+

The MAC of frames is HMAC-SHA256, or the much faster keyed BLAKE3 if the query of the request names it.
A node offers BLAKE3 in a signed header of each reply, so the first request to it uses HMAC. Heads always use
HMAC.

Replay attacks: a repeated request is refused, because its nonce is remembered for as long as its time is
valid. After a restart the nonces are lost, and a repeated request is accepted once more. This does not change
stored data, as names of blobs are never reused. The signatures do not encrypt anything: use TLS for that.
"""

from __future__ import annotations

import hmac
import secrets
import struct
from collections.abc import Callable, Iterator
from enum import StrEnum

from blake3 import blake3
from bleepstore.storage import Buffer

WINDOW = 15.0
"""Maximum difference in seconds between the time of a request and the clock of the receiver."""
FRAME = 256 * 1024
"""Maximum size of a frame in bytes."""
OFFER = "x-bleepstore-blake3"
"""The header with which a reply offers BLAKE3."""
ALGORITHM = "frames"
"""The query parameter that names the algorithm of the frames."""
_HEAD = struct.Struct(">I32s")
_NUMBERED = struct.Struct(">QI")


class Algorithm(StrEnum):
    """The MAC of frames."""

    HMAC = "hmac"
    BLAKE3 = "blake3"


class Forged(Exception):
    """Data was not signed by a member of the cluster, or was changed in transit."""


def _mac(key: bytes, data: bytes) -> bytes:
    return hmac.digest(key, data, "sha256")


class Signature:
    """The key of one request. Sender and receiver can both compute it."""

    def __init__(self, secret: bytes, method: str, path: str, sender: str, receiver: str, stamp: str) -> None:
        """Derive the key of one request. ``stamp``: time and nonce from :func:`new_stamp`."""
        self._key = _mac(secret, "\n".join((method, path, sender, receiver, stamp)).encode())

    def of_request(self) -> str:
        """The signature for the head of the request."""
        return _mac(self._key, b"request").hex()

    def of_reply(self, status: int) -> str:
        """The signature for the head of the reply."""
        return _mac(self._key, b"reply %d" % status).hex()

    def of_offer(self) -> str:
        """The value of the header :data:`OFFER` in the reply."""
        return _mac(self._key, b"offer blake3").hex()

    def request_body(self, algorithm: Algorithm) -> Frames:
        """Frames for writing or reading the body of the request."""
        return self._frames(b"request body", algorithm)

    def reply_body(self, algorithm: Algorithm) -> Frames:
        """Frames for writing or reading the body of the reply."""
        return self._frames(b"reply body", algorithm)

    def _frames(self, purpose: bytes, algorithm: Algorithm) -> Frames:
        if algorithm is Algorithm.BLAKE3:
            purpose += b" blake3"  # no key is used with two algorithms
        return Frames(_mac(self._key, purpose), algorithm)


def matches(received: bytes, signature: str) -> bool:
    """Compare the value of a header with a signature in constant time."""
    return hmac.compare_digest(received, signature.encode())


def new_stamp(now: float) -> str:
    """The time (seconds since 1970) and a nonce for a request."""
    return f"{now:.3f}-{secrets.token_hex(16)}"


class Stamps:
    """Refuses requests that are old, from the future, or repeated."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._seen: tuple[set[str], set[str]] = set(), set()
        """Stamps of the present period and of the previous one."""
        self._turned = clock()

    def take(self, stamp: str) -> None:
        """Check the stamp of a request with a valid signature, and remember it. Raises Forged."""
        now = self._clock()
        try:
            at = float(stamp.partition("-")[0])
        except ValueError:
            raise Forged("a request has no timestamp") from None
        if not abs(now - at) <= WINDOW:
            raise Forged(f"a request is {now - at:.0f} s old; a node was paused, or the clocks differ")
        if abs(now - self._turned) > 2 * WINDOW:  # longer than any stamp is valid
            self._seen, self._turned = (set(), self._seen[0]), now
        if stamp in self._seen[0] or stamp in self._seen[1]:
            raise Forged("a request was sent twice")
        self._seen[0].add(stamp)


class Frames:
    """A body as signed frames. The sender uses :meth:`sign`, the receiver :meth:`open`."""

    def __init__(self, key: bytes, algorithm: Algorithm) -> None:
        """Begin a body that is signed with a key of 32 bytes."""
        self._key = key
        self._algorithm = algorithm
        self._number = 0
        self._signature: bytes | None = None
        """The signature of the frame whose data is arriving. ``None`` while a head is arriving."""
        self._parts: list[Buffer] = []
        """The received parts of that head or data. They are joined when none is missing."""
        self._missing = _HEAD.size
        self.ended = False
        """Whether the last frame was received."""

    def _sign(self, data: Buffer) -> bytes:
        position = _NUMBERED.pack(self._number, len(data))
        self._number += 1
        if self._algorithm is Algorithm.BLAKE3:
            # The data comes first, because the vector code of BLAKE3 is fastest with aligned input.
            return blake3(data, key=self._key).update(position).digest()
        mac = hmac.new(self._key, position, "sha256")
        mac.update(data)
        return mac.digest()

    def sign(self, data: bytes) -> Iterator[tuple[bytes, memoryview]]:
        """The frames for some data, each as its head and its part of the data."""
        view = memoryview(data)
        for at in range(0, len(view), FRAME):
            piece = view[at : at + FRAME]
            yield _HEAD.pack(len(piece), self._sign(piece)), piece

    def end(self) -> bytes:
        """The last frame of the body."""
        return _HEAD.pack(0, self._sign(b""))

    def open(self, data: bytes) -> Iterator[bytes]:
        """The data of all frames that are complete so far. Raises Forged."""
        rest = memoryview(data)
        while rest:
            if self.ended:
                raise Forged("a body continues after its last frame")
            part = rest[: self._missing]
            rest = rest[self._missing :]
            # ``join`` returns a single bytes object without a copy, but it would copy a view.
            self._parts.append(data if len(part) == len(data) else part)
            self._missing -= len(part)
            if self._missing:
                return
            received = b"".join(self._parts)
            self._parts.clear()
            if self._signature is None:
                self._begin_frame(received)
            else:
                self._verify(received, self._signature)
                self._signature = None
                self._missing = _HEAD.size
                yield received

    def _begin_frame(self, head: bytes) -> None:
        length, signature = _HEAD.unpack(head)
        if length > FRAME:
            raise Forged("a body has an unexpected format")
        if length == 0:
            self._verify(b"", signature)
            self.ended = True
        self._signature = signature
        self._missing = length

    def _verify(self, data: bytes, signature: bytes) -> None:
        if not hmac.compare_digest(signature, self._sign(data)):
            raise Forged("a body was changed in transit")
