"""The format of encrypted blobs, version 1.

::

    +-- 64 KiB ----------+-- 16 --+-- 64 KiB ----------+-- 16 --+     +-- 1 B to 64 KiB --+-- 16 --+
    | block 0, encrypted |  tag   | block 1, encrypted |  tag   | ... | last block        |  tag   |
    +--------------------+--------+--------------------+--------+     +-------------------+--------+

    key              HKDF-Expand (RFC 5869) with SHA-256 of the data key, info "blob NAME CONTEXT"
    nonce            the number of the block, 12 bytes, big-endian
    associated data  the byte 1 for the last block, otherwise 0

Names of blobs are never reused, so no nonce is used twice with a key. A block that was changed, moved, or
taken from another blob fails its tag, and so does the end of a truncated blob. Empty objects have no blob.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache
from typing import TYPE_CHECKING, NamedTuple

from bleepstore.metadata.encryption import BLOCK, TAG, Encryption
from bleepstore.storage import Buffer, Damaged
from bleepstore.storage.piece_memory import PieceMemory

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    from cryptography.hazmat.primitives.hmac import HMAC

CIPHER = 1
"""``Encryption.cipher`` of this format."""
KEY_BYTES = 32
STORED_BLOCK = BLOCK + TAG
_FIRST = bytes(12)
_MORE = b"\0"
_LAST = b"\1"


class Primitives(NamedTuple):
    """The parts of ``cryptography`` that the server uses."""

    aes_gcm: type[AESGCM]
    invalid_tag: type[Exception]
    hmac: Callable[[bytes], HMAC]
    """An HMAC-SHA256 with a key."""
    derive: Callable[[bytes, bytes, bytes], bytes]
    """Derives a key from a key that people chose, a salt and ``info``."""


@cache
def primitives() -> Primitives:
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.hmac import HMAC
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF

    sha256 = SHA256()
    return Primitives(
        AESGCM,
        InvalidTag,
        lambda key: HMAC(key, sha256),
        lambda key, salt, info: HKDF(sha256, KEY_BYTES, salt, info).derive(key),
    )


class ObjectKey:
    """The key of all blobs of a version or an upload."""

    __slots__ = ("_aes_gcm", "_hmac", "encryption")

    def __init__(self, encryption: Encryption, secret: bytes) -> None:
        self.encryption = encryption
        self._hmac = primitives().hmac(secret)
        self._aes_gcm = primitives().aes_gcm

    def cipher(self, blob: str) -> BlobCipher:
        # HKDF-Expand of 32 bytes is this one HMAC. A copy of it takes a third of the time of HKDFExpand.
        key = self._digest(f"blob {blob} {self.encryption.context or ''}\x01")
        return BlobCipher(self._aes_gcm(key), blob)

    def etag(self, md5: str) -> str:
        """The ETag of bytes with this MD5. A part that a client sends twice gets the same one."""
        if not self.encryption.hides_md5:
            return md5
        return self._digest(f"etag {md5}")[:16].hex()

    def _digest(self, text: str) -> bytes:
        hmac = self._hmac.copy()
        hmac.update(text.encode())
        return hmac.finalize()


class BlobCipher:
    """Encrypts and decrypts the blocks of one blob."""

    __slots__ = ("_aes", "_blob")

    def __init__(self, aes: AESGCM, blob: str) -> None:
        self._aes = aes
        self._blob = blob

    def encrypt(self, blocks: Sequence[Buffer], first: int, *, ends: bool) -> bytes:
        """Encrypt successive blocks. ``first``: the number of the first. ``ends``: the blob has no more."""
        return _each(self._aes.encrypt_into, blocks, first, TAG, ends=ends)

    def decrypt(self, blocks: Sequence[Buffer], first: int, *, ends: bool) -> bytes:
        """The inverse of :meth:`encrypt`. Raises Damaged."""
        if len(blocks[-1]) <= TAG:
            raise Damaged(f"blob {self._blob} is truncated")
        try:
            return _each(self._aes.decrypt_into, blocks, first, -TAG, ends=ends)
        except primitives().invalid_tag:
            pass
        # Inside of the clause, the error would keep the unfinished result until a garbage collection.
        raise self._damaged()

    def encrypt_all(self, data: bytes) -> bytes:
        """Encrypt a whole blob, which is not empty."""
        if len(data) <= BLOCK:
            return self._aes.encrypt(_FIRST, data, _LAST)
        return self.encrypt(split(data, BLOCK), 0, ends=True)

    def decrypt_all(self, data: bytes) -> bytes:
        """Decrypt a whole blob. Raises Damaged."""
        if len(data) > STORED_BLOCK:
            return self.decrypt(split(data, STORED_BLOCK), 0, ends=True)
        try:
            return self._aes.decrypt(_FIRST, data, _LAST)
        except primitives().invalid_tag:
            raise self._damaged() from None

    def _damaged(self) -> Damaged:
        return Damaged(f"blob {self._blob} does not match the data that was encrypted")


def split(data: Buffer, size: int) -> list[Buffer]:
    """Split data into blocks of ``size`` bytes, without a copy. The last one may be shorter."""
    view = memoryview(data)
    return [view[at : at + size] for at in range(0, len(view), size)]


def _each(
    convert: Callable[[bytes, Buffer, bytes, memoryview], int],
    blocks: Sequence[Buffer],
    first: int,
    growth: int,
    *,
    ends: bool,
) -> bytes:
    """Encrypt or decrypt blocks into one result. Joining them would take a third as long as AES."""
    last = first + len(blocks) - 1 if ends else None
    result = PieceMemory(sum(map(len, blocks)) + growth * len(blocks))
    with result.free() as output:
        end = 0
        for number, block in enumerate(blocks, first):
            start = end
            end += len(block) + growth
            convert(number.to_bytes(12), block, _LAST if number == last else _MORE, output[start:end])
    # The memory was not cleared. Each call has filled its part, or has raised an exception.
    result.filled = end
    return result.take()
