"""Tests the data keys that no checksum proves, by using them.

A wrapped key is intact if it can be unwrapped. A key that is stored unwrapped has no tag, so it must decrypt
the oldest of its blobs. Newer blobs prove nothing, because they may have been written with the damaged key.
"""

from __future__ import annotations

import contextlib
import zlib
from collections.abc import Callable, Sequence
from typing import Any

from bleepstore.kms import KeyProvider, KeyUnavailable
from bleepstore.metadata import DataKey
from bleepstore.metadata.encryption import encrypted_size
from bleepstore.objects.encryption.ciphers import KEY_BYTES, STORED_BLOCK, ObjectKey
from bleepstore.objects.encryption.keyring import context_of
from bleepstore.objects.encryption.root_keys import LOCAL, LocalProvider
from bleepstore.settings import EncryptionSettings
from bleepstore.sqlite.key_rows import KeyRow, Query
from bleepstore.sqlite.rows import load_attributes
from bleepstore.storage import Blob, Damaged, StorageBackend, StorageFault

SAMPLES = 20
"""Number of blobs that are tried until one can be read."""

_USES_KEY = "CASE WHEN json_valid(attributes) THEN json_extract(attributes, '$[4][2]') END = ?1"
_USERS = {
    "current": "size, blob, inline, segments FROM current WHERE",
    "history": "size, blob, inline, segments FROM history WHERE",
    "annotations": "size, blob, 1, NULL FROM annotations WHERE",
    "uploads": "0, NULL, 0, segments FROM uploads WHERE completed IS NULL AND",
}
_SAMPLES = f"""
    WITH users (attributes, size, blob, inline, segments) AS ({{users}})
    SELECT coalesce(u.blob, s.blob) AS name, u.size, s.blob_size, coalesce(s.inline, u.inline), attributes
    FROM users u LEFT JOIN segments s ON s.list = u.segments
    ORDER BY name {{order}} NULLS LAST LIMIT {SAMPLES}"""
"""The names of blobs begin with their time."""


class KeyTests:
    """The methods raise the errors of ``query``."""

    def __init__(
        self,
        query: Query,
        storages: Sequence[StorageBackend],
        settings: EncryptionSettings,
        provider: Callable[[str], KeyProvider] | None = None,
    ) -> None:
        """Prepare tests with the blobs in ``storages``. Without ``provider``, no key service is asked."""
        self._query = query
        self._storages = storages
        self._local = LocalProvider(settings)
        self._provider = provider

    async def tested(self, rows: Sequence[KeyRow]) -> list[KeyRow]:
        """The rows with the results of their tests. A row whose test is not possible keeps its state."""
        newest = {row.key.kms_key: row.key for row in rows if row.state != "missing"}.values()
        results = []
        for row in rows:
            result = row if row.state in ("intact", "missing") else await self.test(row)
            if result.is_broken:
                result = result._replace(is_needed=row.key in newest or await self.is_used(row.key))
            results.append(result)
        return results

    async def test(self, row: KeyRow) -> KeyRow:
        key = row.key
        if key.provider == LOCAL:
            is_intact = await self._local.is_intact(key.provider_key, key.wrapped, context_of(key))
        elif key.provider:
            is_intact = await self._service_unwraps(key)
        elif len(key.wrapped) != KEY_BYTES:
            is_intact = False
        else:
            is_intact = await self.decrypts(key, without_blobs=True if row.state == "unchecked" else None)
        if is_intact is None:
            return row
        return row._replace(state="intact" if is_intact else "damaged", is_needed=True)

    async def is_used(self, key: DataKey) -> bool:
        """Whether a version, an annotation or an upload names the key. It scans all of them."""
        return bool(await self._samples(key, "ASC"))

    async def decrypts(
        self, key: DataKey, *, newest: bool = False, without_blobs: bool | None = None
    ) -> bool | None:
        """Whether an unwrapped key decrypts its oldest or newest readable blob. ``None``: it has none."""
        samples = [row for row in await self._samples(key, "DESC" if newest else "ASC") if row[0] is not None]
        for name, size, blob_size, is_inline, attributes in samples:
            blob = Blob(name=name, size=blob_size or encrypted_size(size))
            block = await (self._inline_block(name) if is_inline else self._file_block(blob))
            if block and (encryption := load_attributes(attributes).encryption) is not None:
                cipher = ObjectKey(encryption, key.wrapped).cipher(name)
                try:
                    cipher.decrypt([block], 0, ends=blob.size <= STORED_BLOCK)
                except Damaged:
                    return False
                return True
        return None if samples else without_blobs

    async def _samples(self, key: DataKey, order: str) -> Sequence[Any]:
        tables = {name for (name,) in await self._query("SELECT name FROM sqlite_master", ())}
        users = (f"SELECT attributes, {rest} {_USES_KEY}" for name, rest in _USERS.items() if name in tables)
        return await self._query(_SAMPLES.format(users=" UNION ALL ".join(users), order=order), (key.id,))

    async def _inline_block(self, name: str) -> bytes:
        """The first block of a blob. Empty if it is missing or damaged."""
        rows = await self._query("SELECT crc, CAST(data AS BLOB) FROM inline WHERE blob = ?", (name,))
        return next((data[:STORED_BLOCK] for crc, data in rows if zlib.crc32(data) == crc), b"")

    async def _file_block(self, blob: Blob) -> bytes:
        for storage in self._storages:
            with contextlib.suppress(StorageFault):
                reader = await storage.open(blob, 0, min(blob.size, STORED_BLOCK))
                try:
                    return b"".join([bytes(piece) async for piece in reader])
                finally:
                    await reader.close()
        return b""

    async def _service_unwraps(self, key: DataKey) -> bool | None:
        """Whether the key service can unwrap a key; ``None`` if that cannot be tested.

        A refusal means damage only if the service can use the same KMS key for another secret.
        """
        if self._provider is None:
            return None
        arn = key.provider_key
        context = context_of(key)
        try:
            provider = self._provider(key.provider)
            with contextlib.suppress(KeyUnavailable):
                await provider.unwrap(arn, key.wrapped, context)
                return True
            await provider.unwrap(arn, await provider.wrap(arn, bytes(KEY_BYTES), context), context)
        except KeyUnavailable:
            return None
        try:
            await provider.unwrap(arn, key.wrapped, context)  # the first failure may have been an outage
        except KeyUnavailable:
            return False
        return True
