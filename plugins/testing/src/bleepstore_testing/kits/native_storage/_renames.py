"""Tests of the renames of a watched backend."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import pytest
from bleepstore.storage import StorageBackend, TokenMismatch
from bleepstore.storage.watched import WatchedBackend

from bleepstore_testing.kits.native_storage.cloud import BUCKET, CloudKit


class RenameTests(CloudKit):
    """A backend without ``renames`` has nothing to show here."""

    async def test_rename_changes_only_the_expected_states(self, storage: StorageBackend) -> None:
        if not (isinstance(storage, WatchedBackend) and storage.renames):
            return
        stale = await self.put(storage, b"first", key="old")
        source = await self.put(storage, b"second", key="old")
        other = await self.put(storage, b"other", key="new")
        for blob, expect in ((stale, other.token), (source, ""), (source, stale.token)):
            with pytest.raises(TokenMismatch):
                await storage.rename(blob, other.name, expect=expect or "")
        assert [await self.read(storage, blob) for blob in (source, other)] == [b"second", b"other"]
        for name, expect in ((other.name, other.token), (storage.name_of(BUCKET, "folder/last"), "")):
            renamed = await storage.rename(source, name, expect=expect or "")
            assert renamed is not None
            await storage.recover_rename(source.name, name)
            assert renamed.name == name
            assert await self.read(storage, renamed) == b"second"
            assert await storage.stat(source.name) is None
            source = renamed
