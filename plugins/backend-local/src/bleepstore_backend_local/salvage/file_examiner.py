"""Reads a blob without a row to its end, and decides whether clients would get its original bytes."""

from __future__ import annotations

import errno
import hashlib
import io
import os
import sqlite3
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import BinaryIO, NamedTuple

from bleepstore.metadata import DataKey, Encryption
from bleepstore.metadata.encryption import SSE_C, SSE_KMS, SSE_S3
from bleepstore.metadata.write_times import time_in_name
from bleepstore.objects.encryption.ciphers import CIPHER, STORED_BLOCK, ObjectKey
from bleepstore.objects.labels import UNKNOWN_CONTEXT
from bleepstore.storage import Damaged

from bleepstore_backend_local.blobs.format import FOOTER
from bleepstore_backend_local.salvage.found_files import FoundFile
from bleepstore_backend_local.salvage.plain_bytes import is_surely_plain, plain_size
from bleepstore_backend_local.salvage.source_files import SourceFiles

_CONTEXTS = " UNION ".join(
    f"SELECT json_extract(attributes, '$[4][5]') FROM {table} WHERE json_valid(attributes)"
    for table in ("current", "history", "uploads")
)
"""The encryption contexts of SSE-KMS that rows still have."""


class Unusable(Exception):
    """A blob cannot become an object. The message says why."""


class Examined(NamedTuple):
    """A blob that can become an object or a part."""

    file: FoundFile
    stored_size: int
    size: int
    """The number of plain bytes."""
    etag: str
    encryption: Encryption | None = None
    is_locked: bool = False
    """Whether the key is unavailable. ``etag`` is then the MD5 of the encrypted bytes."""


class _Opened(NamedTuple):
    file: FoundFile
    stream: BinaryIO
    size: int

    def blocks(self) -> Iterator[bytes]:
        """The bytes in pieces of an encrypted block."""
        for start in range(0, self.size, STORED_BLOCK):
            self.stream.seek(start)
            yield self.stream.read(min(STORED_BLOCK, self.size - start))


class FileExaminer:
    def __init__(
        self,
        database: sqlite3.Connection,
        files: SourceFiles,
        data_keys: Sequence[DataKey],
        secrets: Mapping[str, bytes],
        plain_until: float,
    ) -> None:
        """``secrets``: the unwrapped data keys. ``plain_until``: nothing was encrypted before this time."""
        self._database = database
        self._files = files
        self._secrets = secrets
        self._data_keys = {key.id: key for key in data_keys}
        self._contexts = [None, *(context for (context,) in database.execute(_CONTEXTS) if context)]
        self._plain_until = plain_until

    def examine(self, file: FoundFile) -> Examined:
        """A usable file is in the new store afterwards. Raises Unusable, OSError."""
        if not file.paths:
            query = "SELECT crc, data FROM inline WHERE blob = ?"
            crc, data = self._database.execute(query, (file.name,)).fetchone()
            if not data or zlib.crc32(data) != crc:
                raise Unusable("it is damaged")
            return self._examine(_Opened(file, io.BytesIO(data), len(data)))
        for size in filter(None, map(_size_in_trailer, file.paths)):
            if (path := self._files.bring(file.name, size)) is not None:
                try:
                    with path.open("rb") as stream:
                        return self._examine(_Opened(file, stream, size))
                except Unusable:
                    if not file.has_row:
                        path.unlink()
                    raise
        raise Unusable("it is damaged")

    def _examine(self, opened: _Opened) -> Examined:
        file, _, size = opened
        if file.label is not None and file.label.encryption is not None:
            return self._with_encryption(opened, file.label.encryption)
        if file.label is None:
            if examined := self._decrypted(opened, self._possible_encryptions()):
                return examined
            if not (self._is_before_encryption(file) or is_surely_plain(next(opened.blocks()), size)):
                raise Unusable(f"its {size} bytes look random, and may be encrypted with a missing key")
        return Examined(file, size, size, _md5(opened.blocks()))

    def _is_before_encryption(self, file: FoundFile) -> bool:
        """``rekey`` keeps the time in the name of a file, so the time of the file counts too."""
        times = [time_in_name(file.name) or 0, *(path.stat().st_mtime * 1000 for path in file.paths)]
        return max(times) < self._plain_until

    def _with_encryption(self, opened: _Opened, encryption: Encryption) -> Examined:
        size = plain_size(opened.size)
        id = encryption.data_key
        if size is None or encryption.cipher != CIPHER:
            raise Unusable("it is encrypted in an unknown format")
        if encryption.algorithm != SSE_C and id not in self._data_keys:
            raise Unusable(f"it is encrypted, and its data key {id} is lost")
        candidates = [encryption]
        if encryption.context == UNKNOWN_CONTEXT:
            candidates = [replace(encryption, context=context) for context in self._contexts]
        elif id not in self._secrets:  # with its row, a server decrypts it or refuses the read
            return Examined(opened.file, opened.size, size, _md5(opened.blocks()), encryption, is_locked=True)
        if examined := self._decrypted(opened, candidates):
            return examined
        raise Unusable(f"it is encrypted, and cannot be decrypted with the data key {id}")

    def _possible_encryptions(self) -> Iterator[Encryption]:
        for id, key in self._data_keys.items():
            if not key.kms_key:
                yield Encryption(SSE_S3, CIPHER, id)
                continue
            for context in self._contexts:
                yield Encryption(SSE_KMS, CIPHER, id, kms_key=key.kms_key, context=context)

    def _decrypted(self, opened: _Opened, candidates: Iterable[Encryption]) -> Examined | None:
        """Try each key. The tag of the first block shows a wrong one."""
        size = plain_size(opened.size)
        last = (opened.size - 1) // STORED_BLOCK
        for encryption in candidates:
            if size is None or (secret := self._secrets.get(encryption.data_key or "")) is None:
                continue
            key = ObjectKey(encryption, secret)
            cipher = key.cipher(opened.file.name)
            try:
                md5 = _md5(
                    cipher.decrypt([block], n, ends=n == last) for n, block in enumerate(opened.blocks())
                )
            except Damaged:
                continue
            return Examined(opened.file, opened.size, size, key.etag(md5), encryption)
        return None


def _size_in_trailer(path: Path) -> int:
    """0 if it cannot be read. Raises OSError unless the file is damaged."""
    try:
        with path.open("rb") as file:
            file.seek(max(file.seek(0, os.SEEK_END) - FOOTER.size, 0))
            return int(FOOTER.unpack(file.read().ljust(FOOTER.size, b"\0"))[0])
    except OSError as error:
        if error.errno not in (errno.EIO, errno.EBADMSG):
            raise
        return 0


def _md5(pieces: Iterable[bytes]) -> str:
    md5 = hashlib.md5(usedforsecurity=False)
    for piece in pieces:
        md5.update(piece)
    return md5.hexdigest()
