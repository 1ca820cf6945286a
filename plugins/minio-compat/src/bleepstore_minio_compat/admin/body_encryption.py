"""Bodies with secrets, which are encrypted with the caller's secret key.

::

    salt (32 bytes) | algorithm (1) | nonce (8) | piece | piece ...

A piece has up to 16 KiB and a tag of 16 bytes. Its nonce ends with its number, from 1. Its associated data is
a byte that marks the last piece, and the tag of an empty piece number 0.

Authority: ``EncryptData`` in https://pkg.go.dev/github.com/minio/madmin-go/v3, and ``minio.crypto``.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
from dataclasses import dataclass, field

from bleepstore.secret import Secret
from bleepstore.shares import Slots
from bleepstore.turns import shielded
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

from bleepstore_minio_compat.admin.minio_errors import MinioError

ARGON2_AES, ARGON2_CHACHA, PBKDF2_AES = range(3)
"""The algorithms. Clients in FIPS mode use the last one."""
SALT = 32
"""Bytes of the salt."""
NONCE = 8
"""Bytes of the nonce in the header."""
TAG = 16
"""Bytes of the authentication tag of a piece."""
PIECE = 16 * 1024
"""Bytes of plain data in a full piece."""
HEADER = SALT + 1 + NONCE
MAX_WAITING = 32
"""If this many requests of a process wait for a key, only users without one of them can add another."""


@dataclass(frozen=True, slots=True)
class BodyKey:
    """The key for a salt and an algorithm."""

    salt: bytes
    algorithm: int
    key: bytes = field(repr=False)

    def encrypt(self, plain: bytes) -> bytes:
        """A whole body, with a new nonce."""
        nonce = os.urandom(NONCE)
        pieces = self._pieces(nonce, plain, PIECE)
        cipher = self._cipher()
        return self.salt + bytes([self.algorithm]) + nonce + b"".join(cipher.encrypt(*p) for p in pieces)

    def decrypt(self, body: bytes) -> bytes:
        """Decrypt a whole body. Raises MinioError if the body has another key, or was changed or cut."""
        pieces = self._pieces(body[SALT + 1 : HEADER], body[HEADER:], PIECE + TAG)
        cipher = self._cipher()
        try:
            return b"".join(cipher.decrypt(*piece) for piece in pieces)
        except InvalidTag:
            raise _not_encrypted() from None

    def _cipher(self) -> AESGCM | ChaCha20Poly1305:
        return ChaCha20Poly1305(self.key) if self.algorithm == ARGON2_CHACHA else AESGCM(self.key)

    def _pieces(self, nonce: bytes, data: bytes, size: int) -> list[tuple[bytes, bytes, bytes]]:
        """Nonce, data and associated data of each piece."""
        tag = self._cipher().encrypt(nonce + bytes(4), b"", None)
        starts = range(0, len(data) or 1, size)
        return [
            (
                nonce + number.to_bytes(4, "little"),
                data[start : start + size],
                (b"\x80" if number == len(starts) else b"\x00") + tag,
            )
            for number, start in enumerate(starts, 1)
        ]


class KeyDerivation:
    """Derives keys in a thread, one at a time, because each takes 64 MiB. Users take turns."""

    def __init__(self) -> None:
        self._turn = Slots(1)
        self._tasks: dict[asyncio.Task[BodyKey], str] = {}
        """The user of each task."""

    async def key_of(self, body: bytes, secret: Secret, user: str = "") -> BodyKey:
        """The key of an encrypted body. Raises MinioError."""
        if len(body) < HEADER + TAG or body[SALT] > PBKDF2_AES:
            raise _not_encrypted()
        return await self._key(secret, body[:SALT], body[SALT], user)

    async def new_key(self, secret: Secret, user: str = "") -> BodyKey:
        """A key with a new salt. Raises MinioError SlowDown."""
        return await self._key(secret, os.urandom(SALT), ARGON2_AES, user)

    async def _key(self, secret: Secret, salt: bytes, algorithm: int, user: str) -> BodyKey:
        if len(self._tasks) > MAX_WAITING and user in self._tasks.values():
            raise MinioError("SlowDown", "Too many encrypted admin calls are waiting. Try again.")
        task = asyncio.create_task(self._in_turn(secret, salt, algorithm, user))
        self._tasks[task] = user
        task.add_done_callback(self._tasks.pop)
        # The thread continues if the request is cancelled, so its turn must not end.
        return await shielded(task)

    async def _in_turn(self, secret: Secret, salt: bytes, algorithm: int, user: str) -> BodyKey:
        await self._turn.acquire(user)
        try:
            return await asyncio.to_thread(derive, secret, salt, algorithm)
        finally:
            self._turn.release(user)


def derive(secret: Secret, salt: bytes, algorithm: int) -> BodyKey:
    """Compute a key. It blocks for about a tenth of a second."""
    password = secret.reveal().encode()
    if algorithm == PBKDF2_AES:
        key = hashlib.pbkdf2_hmac("sha256", password, salt, 8192)
    else:
        key = Argon2id(salt=salt, length=32, iterations=1, lanes=4, memory_cost=64 * 1024).derive(password)
    return BodyKey(salt, algorithm, key)


def _not_encrypted() -> MinioError:
    return MinioError("XMinioAdminConfigBadJSON", "The body is not encrypted with the caller's secret key.")
