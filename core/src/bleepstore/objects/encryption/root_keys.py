"""The root keys in ``encryption.root_key_file`` and ``encryption.root_key``, and the key provider ``local``.

A key is 32 bytes as base64 or hex, optionally after ``NAME:`` as in ``MINIO_KMS_SECRET_KEY``. The file has
one key on each line, and lines that begin with ``#`` are comments. The first key wraps new data keys. The
others unwrap older ones. A wrapped data key is::

    fingerprint of the root key (8) | random nonce (12) | the data key, encrypted with AES-256-GCM (32 + 16)
"""

from __future__ import annotations

import base64
import json
import re
import secrets
import stat
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from bleepstore.interprocess import system
from bleepstore.kms import KeyProvider, KeyUnavailable, UnknownKey, key_arn, key_name
from bleepstore.metadata.encryption import TAG
from bleepstore.objects.encryption.ciphers import KEY_BYTES, primitives
from bleepstore.settings import EncryptionSettings

LOCAL = "local"
MANAGED_KEY = "alias/aws/s3"
"""The KMS key of requests that name none, unless ``encryption.kms_key`` is set."""
ANY_KEY = "*"
"""This entry of ``encryption.kms_keys`` allows all names."""
MAX_FILE_BYTES = 64 * 1024
_KEY = re.compile(r"(?:[^:\s]+:)?(?:([0-9a-fA-F]{64})|([A-Za-z0-9+/]{43})=?)", re.ASCII)
_NAME = re.compile(r"^\s*([^:\s#]+):", re.MULTILINE)
_HEX = re.compile(r"[0-9a-f]+|[0-9A-F]+")
_FINGERPRINT = 8
_NONCE = 12


def new_key() -> str:
    """A new root key, as a line of the file."""
    return base64.b64encode(secrets.token_bytes(KEY_BYTES)).decode()


def parse_key(text: str) -> bytes:
    """Decode a key in hex or base64. Raises ValueError, whose message does not contain the text."""
    match = _KEY.fullmatch(text)
    if match is None or _HEX.fullmatch(match[2] or ""):  # truncated hex can have the length of base64
        raise ValueError(f"expected {KEY_BYTES} bytes as base64 (44 characters) or hex (64 characters)")
    return bytes.fromhex(match[1]) if match[1] else base64.b64decode(f"{match[2]}=")


def read_key_file(path: Path) -> Sequence[bytes]:
    """The keys in a file, at least one. Raises KeyUnavailable with a message that begins with the path."""
    keys = []
    for number, line in enumerate(key_file_text(path).splitlines(), 1):
        if line.strip() and not line.lstrip().startswith("#"):
            try:
                keys.append(parse_key(line.strip()))
            except ValueError as error:
                raise KeyUnavailable(f"{path}: line {number} is not a key: {error}") from None
    if not keys:
        raise KeyUnavailable(f"{path}: contains no key")
    return keys


def key_file_text(path: Path) -> str:
    """The text of a key file that only this user can read. Raises KeyUnavailable."""
    try:
        status = path.stat()
        if not stat.S_ISREG(status.st_mode) or status.st_size > MAX_FILE_BYTES:
            raise KeyUnavailable(f"{path}: is not a key file")
        if why := system.why_not_private(path, status):
            raise KeyUnavailable(f"{path}: {why}")
        content = path.read_bytes()
    except OSError as error:
        raise KeyUnavailable(f"{path}: {error.strerror}") from None
    return decode_key_file(content)


def decode_key_file(content: bytes) -> str:
    return content.decode("utf-16" if content[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "replace")


class LocalProvider(KeyProvider):
    """Wraps all data keys with the root key. Its KMS keys are the names that the configuration has.

    The file is read at each use, so that an operator can restore it or add a key while the server runs.
    """

    def __init__(self, settings: EncryptionSettings) -> None:
        self._settings = settings

    def keys(self) -> Sequence[bytes]:
        """All root keys, at least one. Raises KeyUnavailable."""
        file = self._settings.root_key_file
        text = self._settings.root_key
        if file is None and not text:
            raise KeyUnavailable("the store was encrypted with a root key: set encryption.root_key_file")
        try:
            keys = [] if file is None else list(read_key_file(file))
        except KeyUnavailable as fault:
            raise KeyUnavailable(f"encryption.root_key_file: {fault}") from None
        try:  # the configuration allows one line, and a command that reads a backup gives all its keys
            return [*keys, *map(parse_key, text.reveal().strip().split("\n"))] if text else keys
        except ValueError as error:
            raise KeyUnavailable(f"encryption.root_key: {error}") from None

    async def describe(self, key: str) -> str:
        name = key_name(key)
        settings = self._settings
        if ANY_KEY not in settings.kms_keys and name not in self._names():
            raise UnknownKey(f"Key {key!r} does not exist: the setting encryption.kms_keys lists the keys.")
        return key_arn(key)

    def _names(self) -> Iterator[str]:
        """The names of the KMS keys that exist."""
        settings = self._settings
        yield from map(key_name, filter(None, (MANAGED_KEY, settings.kms_key, *settings.kms_keys)))
        text = settings.root_key.reveal() if settings.root_key else ""
        yield from _NAME.findall(text)
        if settings.root_key_file is not None:
            self.keys()
            yield from _NAME.findall(key_file_text(settings.root_key_file))

    async def wrap(self, arn: str, secret: bytes, context: Mapping[str, str]) -> bytes:
        root = self.keys()[0]
        nonce = secrets.token_bytes(_NONCE)
        cipher = primitives().aes_gcm(primitives().derive(root, b"", b"wrap"))
        return _fingerprint(root) + nonce + cipher.encrypt(nonce, secret, _associated(arn, context))

    async def unwrap(self, arn: str, wrapped: bytes, context: Mapping[str, str]) -> bytes:
        root = next((key for key in self.keys() if _fingerprint(key) == wrapped[:_FINGERPRINT]), None)
        if root is None:
            file = self._settings.root_key_file
            source = "encryption.root_key" if file is None else f"encryption.root_key_file: {file}"
            raise KeyUnavailable(f"{source}: is not this store's root key: restore the correct key")
        cipher = primitives().aes_gcm(primitives().derive(root, b"", b"wrap"))
        nonce = wrapped[_FINGERPRINT:][:_NONCE]
        encrypted = wrapped[_FINGERPRINT + _NONCE :]
        try:
            return cipher.decrypt(nonce, encrypted, _associated(arn, context))
        except (primitives().invalid_tag, ValueError):
            raise KeyUnavailable("a data key in the metadata is damaged: restore a backup") from None

    async def is_intact(self, arn: str, wrapped: bytes, context: Mapping[str, str]) -> bool | None:
        """Whether a wrapped key is intact. ``None`` if its root key is not here."""
        if len(wrapped) != _FINGERPRINT + _NONCE + KEY_BYTES + TAG:
            return False
        try:
            fingerprints = [*map(_fingerprint, self.keys())]
        except KeyUnavailable:
            return None
        for fingerprint in fingerprints:  # the damage may be in the fingerprint
            with suppress(KeyUnavailable):
                await self.unwrap(arn, fingerprint + wrapped[_FINGERPRINT:], context)
                return wrapped.startswith(fingerprint)
        return False if wrapped[:_FINGERPRINT] in fingerprints else None


def fingerprint_in(wrapped: bytes) -> str:
    """The fingerprint of the root key that has wrapped a data key, as hex digits. It is not secret."""
    return wrapped[:_FINGERPRINT].hex()


def fingerprint_of(root: bytes) -> str:
    """The fingerprint that :func:`fingerprint_in` returns for the data keys that a root key wraps."""
    return _fingerprint(root).hex()


def _fingerprint(root: bytes) -> bytes:
    return primitives().derive(root, b"", b"fingerprint")[:_FINGERPRINT]


def _associated(arn: str, context: Mapping[str, str]) -> bytes:
    return json.dumps([arn, dict(context)], sort_keys=True).encode()
