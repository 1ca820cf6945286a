"""The file that protects the secret keys of users (``auth.key_file``).

A generated secret key is not stored. It is the HMAC-SHA256 of the access key id and a random salt, which are
both in the metadata. A chosen secret key is stored *sealed*: encrypted by AES-GCM, with the access key id as
associated data. Both need a key from this file, so the database, backups and the log of a cluster
contain no usable key pair. ``bleepstore serve`` keeps the file outside of the data directory. ``bleepstore
server`` keeps it inside by default, and a snapshot of that directory then reveals the secret keys.

Each line of the file is a key of at least 32 characters. New key pairs use the first line. The other lines
are for older key pairs. Comments and the encoding that an editor adds do not lock out a user, and a comment
is not used for new key pairs if the file has a key.
"""

from __future__ import annotations

import base64
import contextlib
import hmac
import os
import re
import secrets
from pathlib import Path
from typing import TYPE_CHECKING

from bleepstore.secret import Secret
from bleepstore.storage.disk_files import is_present, write_file
from bleepstore.user_input.byte_order_marks import decode_text

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

MIN_KEY_LENGTH = 32
"""Minimum length of a key, in characters."""
NONCE_BYTES = 12
INSIDE = "users.key"
"""Name of a key file in the data directory, for a server that has no other volume. Backups leave it out."""
_COMMENT = re.compile(rb"[\xef\xbb\xbf\xfe\xff\0\s]*#(.*\s|\W*$)")
"""A line of words or a rule after ``#``, also in UTF-16. A random key can begin with ``#`` too."""

MISSING_FILE = (
    "if users have keys, restore the file or copy it from another node. For the first user of a cluster, "
    "write the output of `openssl rand -hex 32` into it, and copy it to all nodes"
)


class KeyFileUnusable(Exception):
    """No key pair can be created. The message is one line for the operator."""


class KeyFile:
    """The key file of a server. It is read at each use, so that an operator can restore it at any time."""

    def __init__(self, path: Path | None, folder: Path | None = None) -> None:
        """``path``: ``auth.key_file``. By default the file is next to ``folder``, where the metadata is.

        If that file is missing and ``folder`` has :data:`INSIDE`, the default is the latter.
        """
        self._configured = path is not None
        self._folder = None if folder is None else folder.absolute()
        self._defaults: tuple[Path, ...] = ()
        if path is None and self._folder is not None and self._folder.name:
            path = self._folder.with_name(f"{self._folder.name}.key")
            self._defaults = (path, self._folder / INSIDE)
        self._path = path
        _ = self.path  # a file that exists now stays the default, also if it is lost later

    @property
    def path(self) -> Path | None:
        """The default is open until one of the files exists, because an import can create the inner one."""
        if self._defaults and (existing := next(filter(os.path.lexists, self._defaults), None)):
            self._path = existing
            self._defaults = ()
        return self._path

    def _keys(self) -> dict[str, bytes]:
        """The keys by name, in the order of the file, with comments last. Raises OSError."""
        if self.path is None:
            return {}
        content = self.path.read_bytes()
        # Key pairs can depend on the bytes of any line, including a byte order mark, or on its text.
        with contextlib.suppress(UnicodeDecodeError):
            content += b"\n" + decode_text(content).encode()
        lines = sorted(map(bytes.strip, content.splitlines()), key=lambda line: bool(_COMMENT.match(line)))
        return {_name(line): line for line in lines if len(line) >= MIN_KEY_LENGTH}

    def secret(self, access_key: str, salt: str, name: str) -> Secret | None:
        """The secret key of a key pair that was derived from the key ``name``; ``None`` without that key."""
        key = self._key(name)
        return None if key is None else _secret(key, access_key, salt)

    def unseal(self, access_key: str, sealed: str, name: str) -> Secret | None:
        """The secret key that was sealed with the key ``name``; ``None`` without that key, or if damaged."""
        from cryptography.exceptions import InvalidTag

        key = self._key(name)
        if key is None:
            return None
        try:
            data = base64.b64decode(sealed)
            plain = _cipher(key).decrypt(data[:NONCE_BYTES], data[NONCE_BYTES:], access_key.encode())
        except (InvalidTag, ValueError):
            return None
        return Secret(plain.decode())

    def _key(self, name: str) -> bytes | None:
        try:
            return self._keys().get(name)
        except OSError:
            return None

    def names(self) -> frozenset[str]:
        """The names of the keys in the file; empty if the file cannot be read."""
        try:
            return frozenset(self._keys())
        except OSError:
            return frozenset()

    def new_secret(self, access_key: str, salt: str, *, make: bool) -> tuple[Secret, str]:
        """The secret key of a new key pair, and the name of the key from which it was derived.

        ``make``: create the file if it is missing. Raises KeyFileUnusable.
        """
        name, key = self._first(make=make)
        return _secret(key, access_key, salt), name

    def seal(self, access_key: str, secret: Secret, *, make: bool) -> tuple[str, str]:
        """A chosen secret key in its stored form, and the name of the key with which it was sealed.

        ``make``: create the file if it is missing. Raises KeyFileUnusable.
        """
        name, key = self._first(make=make)
        nonce = secrets.token_bytes(NONCE_BYTES)
        data = nonce + _cipher(key).encrypt(nonce, secret.reveal().encode(), access_key.encode())
        return base64.b64encode(data).decode(), name

    def _first(self, *, make: bool) -> tuple[str, bytes]:
        """The name and the key for new key pairs. Raises KeyFileUnusable."""
        try:
            if make:
                self._make()
            for name, key in self._keys().items():
                return name, key
        except OSError as error:
            remedy = f"; {MISSING_FILE}" if isinstance(error, FileNotFoundError) and not make else ""
            raise KeyFileUnusable(f"auth.key_file: {self.path}: {error.strerror}{remedy}") from error
        raise KeyFileUnusable(
            f"auth.key_file: {self.path}: has no line of at least {MIN_KEY_LENGTH} characters"
        )

    def _make(self) -> None:
        """Create the file if it is missing. Raises KeyFileUnusable, OSError."""
        if self.path is None:
            raise KeyFileUnusable("auth.key_file: must be set")
        if is_present(self.path):
            return
        folder = self._folder
        if (
            not self._configured
            and folder is not None
            and folder.stat().st_dev != folder.parent.stat().st_dev
        ):
            # In a container, files outside of the volume are lost with the container.
            raise KeyFileUnusable(
                f"auth.key_file: must be set, because {folder} is a separate volume: "
                "choose a file outside of it that is kept as long as the data"
            )
        with contextlib.suppress(FileExistsError):  # another process was faster
            write_key_file(self.path, f"{secrets.token_hex(32)}\n", replace=False)


def write_key_file(file: Path, text: str, *, replace: bool) -> None:
    """Write a file that only its owner can read. After a power cut it is complete or unchanged."""
    like = file.stat() if replace else None  # root may run the command for the user of the server
    write_file(file, text.encode(), replace=replace, like=like)


def _name(key: bytes) -> str:
    return hmac.digest(key, b"name", "sha256").hex()[:16]


def _secret(key: bytes, access_key: str, salt: str) -> Secret:
    return Secret(hmac.digest(key, f"{access_key} {salt}".encode(), "sha256").hex()[:40])


def _cipher(key: bytes) -> AESGCM:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # most servers never need the library

    # The text has no space, so this is never the secret key of a generated pair.
    return AESGCM(hmac.digest(key, b"seal", "sha256"))
