"""Tests of the watch with which a watched backend finds changed folders."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

from bleepstore.storage import StorageBackend
from bleepstore.storage.watched import FolderPart, FolderWatch, WatchedBackend

from bleepstore_testing.kits.native_storage.cloud import BUCKET, CloudKit


async def _changes(watch: FolderWatch, *again: FolderPart) -> list[FolderPart]:
    return [part async for page in watch.changes(again) for part in page if part.bucket == BUCKET]


def _tokens(parts: list[FolderPart]) -> dict[str, str]:
    return {seen.key: seen.token for part in parts for seen in part.objects}


class WatchTests(CloudKit):
    """A backend without a watch has nothing to show here."""

    async def test_watch_yields_all_folders_and_then_changed_ones(self, storage: StorageBackend) -> None:
        if not isinstance(storage, WatchedBackend) or (watch := storage.watch(limit=100)) is None:
            return
        blobs = {key: await self.put(storage, b"old", key=key) for key in ("a/kept", "a/removed", "top")}
        parts = await _changes(watch)
        assert _tokens(parts) == {key: blob.token for key, blob in blobs.items()}
        assert [part.prefix + name for part in parts for name in part.folders] == ["a/"]
        assert _tokens(await _changes(watch, *parts)) == _tokens(parts)

        new = await self.put(storage, b"new", key="b/c/new")
        await storage.delete(blobs["a/removed"].name, token=blobs["a/removed"].token)
        parts = await _changes(watch)
        assert _tokens(parts)["b/c/new"] == new.token
        assert "a/removed" not in _tokens(parts)
        assert any(part.prefix == "a/" and part.after < "removed" <= (part.last or "z") for part in parts)
