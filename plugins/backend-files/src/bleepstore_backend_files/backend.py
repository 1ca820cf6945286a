"""The storage contract for a folder. Calls that can wait for a drive run in threads, as it may hang."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from time import monotonic

from bleepstore.storage import (
    Blob,
    BlobMissing,
    BlobReader,
    Capabilities,
    Layout,
    Measure,
    NotMounted,
    ReadOnly,
    StorageFault,
    Target,
    Unsupported,
    disk_measures,
)
from bleepstore.storage.native import NativePart, NativeStaged, NativeUpload, UpstreamObject
from bleepstore.storage.threads import Calls
from bleepstore.storage.watched import FolderWatch, Seen, Skipped, WatchedBackend

from bleepstore_backend_files.changes import buckets, uploads
from bleepstore_backend_files.changes.small_writes import MAX_SMALL, SmallWrite
from bleepstore_backend_files.changes.writing import Copy, ObjectWrite, pieces_of
from bleepstore_backend_files.faults import faults
from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.grouped_calls import GroupedCalls
from bleepstore_backend_files.lookups.batches import stat_many
from bleepstore_backend_files.lookups.cached_files import CachedFiles
from bleepstore_backend_files.lookups.scanning import Scan, top_entries
from bleepstore_backend_files.names import bucket_folder, path_of
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access import made_folders
from bleepstore_backend_files.safe_access.drafts import remove_abandoned, remove_stray
from bleepstore_backend_files.settings import FilesSettings, FolderSettings
from bleepstore_backend_files.single_files.reading import FileReader
from bleepstore_backend_files.single_files.states import (
    ANY,
    fingerprint_in,
    has_same_bytes,
    is_copy_of,
    is_state,
    size_and_date_in,
)

THREADS = 16
THREADS_FOR_COPIES = 8
NOTE_CLEANUP_INTERVAL = 24 * 3600
"""Seconds between two searches for the notes of folders that no longer exist."""


class FilesBackend(WatchedBackend):
    """A bucket is the served folder or a folder in it, and each file in a bucket is an object."""

    capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
    renames = True
    any_token = ANY

    def __init__(self, section: FolderSettings, directory: Path | None = None) -> None:
        """Create a backend, which records the folders that it has seen in the data ``directory``."""
        served = section if isinstance(section, FilesSettings) else FilesSettings(path=section.path)
        root = Root(section.path.absolute(), served.as_bucket, served.exclude, directory)
        self.folder = Folder(root, directory, read_only=section.read_only)
        self.place = str(root)
        self.only_bucket = root.bucket
        self.read_only = section.read_only
        self.calls = Calls("files", THREADS, faults, long=THREADS_FOR_COPIES)
        self.groups = GroupedCalls(self.calls)
        self.cached = CachedFiles(self.folder.root)
        self.drafts: set[str] = set()
        self._near_misses: asyncio.Task[None] | None = None
        self._next_note_cleanup = monotonic()

    # --- the store --------------------------------------------------------------------------------------

    async def start(self, store_id: str, *, fresh: bool) -> None:
        await self.calls.run(self.place, self.folder.mounts.start, store_id, fresh=fresh)

    async def read_owner(self) -> str | None:
        return await self.calls.run(self.place, self.folder.mounts.owner)

    async def claim(self, store_id: str) -> None:
        await self.calls.run(self.place, self.folder.mounts.claim, store_id)

    def check_excluded_names(self) -> None:
        """Warn of misspelled names. This runs in the background, because it may list the whole folder."""
        if self.folder.root.exclude:
            from bleepstore_backend_files.lookups.near_misses import log_near_misses

            self._near_misses = asyncio.create_task(log_near_misses(self.calls, self.folder.root))

    async def stop(self) -> None:
        if self._near_misses is not None:
            self._near_misses.cancel()
            await asyncio.wait([self._near_misses])
        await self.calls.stop()
        self.folder.mounts.stop()

    async def check(self) -> None:
        await self.calls.run(self.place, self.folder.mounts.require)

    async def accept_losses(self, buckets: Collection[str] = ()) -> None:
        await self.calls.run(self.place, self.folder.mounts.forget_losses, buckets)

    async def measures(self) -> Sequence[Measure]:
        try:
            return await self.calls.run(self.place, disk_measures, self.folder.root.path)
        except BlobMissing:  # ``check`` reports that the folder is missing
            return ()

    async def abandoned(self) -> Iterable[str]:
        """Remove abandoned drafts. It returns no names, because no metadata refers to a draft."""
        if not self.read_only:
            await self.calls.run(self.place, self._remove_abandoned)
        return ()

    def _remove_abandoned(self) -> None:
        folder = self.folder
        with contextlib.suppress(NotMounted, ReadOnly):
            folder.allow_change(())
            for name in folder.draft_places():
                with contextlib.suppress(OSError, StorageFault):
                    folder.mounts.require_inner(name.split("/"))
                    remove_abandoned(folder.root, name.split("/"), self.drafts)

            while folder.mounts.strays:  # if a stray is not removed, the next scan finds it again
                path = folder.mounts.strays.pop()
                with contextlib.suppress(OSError), folder.changing(path[0]):
                    remove_stray(folder.root, path, self.drafts)

            if monotonic() >= self._next_note_cleanup:
                self._next_note_cleanup = monotonic() + NOTE_CLEANUP_INTERVAL
                with contextlib.suppress(OSError, StorageFault):  # scans report a broken mount
                    # The folders of a missing mount would seem to be removed.
                    for name in folder.mounts.mounts_and_buckets():
                        folder.mounts.require_inner(name.split("/"))
                    made_folders.forget_missing(folder.root)

    # --- buckets ----------------------------------------------------------------------------------------

    async def has_bucket(self, bucket: str) -> bool:
        return await self.calls.run(bucket, buckets.exists, self.folder, bucket)

    async def create_bucket(self, bucket: str) -> None:
        await self.calls.run(bucket, buckets.create, self.folder, bucket)

    async def delete_bucket(self, bucket: str) -> None:
        await self.calls.run(bucket, buckets.remove, self.folder, bucket)

    # --- objects ----------------------------------------------------------------------------------------

    def name_of(self, bucket: str, key: str) -> str:
        bucket_folder(bucket)
        return f"{bucket}/{key}"

    def is_excluded(self, name: str) -> bool:
        is_bucket = name.find("/") == len(name) - 1  # "BUCKET/"
        path = bucket_folder(name[:-1]) if is_bucket else path_of(name)
        return self.folder.root.hides_any(path)

    async def stat(self, name: str) -> UpstreamObject | None:
        return await self.calls.run(name, self.folder.stat, name)

    async def stat_many(self, names: Sequence[str], *, hashed: int) -> Mapping[str, UpstreamObject | None]:
        return await self.calls.run_long(self.place, stat_many, self.folder, names, hashed)

    async def is_current(self, blob: Blob) -> bool:
        return self.cached.is_current(blob) or await self.calls.run(blob.name, self.folder.is_current, blob)

    def may_be_same(self, blob: Blob, found: UpstreamObject) -> bool:
        return is_copy_of(size_and_date_in(blob.token or ""), size_and_date_in(found.token))

    def is_at(self, blob: Blob, found: UpstreamObject) -> bool:
        return is_state(blob.token, found.token) and blob.size == found.size

    def is_harmless(self, blob: Blob, found: UpstreamObject) -> bool:
        return has_same_bytes(blob.token, found.token)

    async def reject_headers(self, blob: Blob, found: UpstreamObject, *, are_of_blob: bool) -> bool:
        reject = self.folder.reject_attribute
        return await self.calls.run(blob.name, reject, blob, found.token, is_proven=are_of_blob)

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        if (data := self.cached.read(blob, start, length)) is not None:
            return FileReader(self.calls, blob.name, None, data)
        file, first = await self.calls.run(blob.name, self.folder.open, blob, start, length)
        return FileReader(self.calls, blob.name, file, first)

    async def open_part(self, blob: Blob, start: int, length: int) -> BlobReader:
        file, first = await self.calls.run(blob.name, uploads.open_part, self.folder, blob, start, length)
        return FileReader(self.calls, blob.name, file, first)

    async def delete(self, name: str, *, token: str | None = None) -> None:
        await self.calls.run(name, self.delete_at, name, token)

    def delete_at(self, name: str, token: str | None) -> None:
        """Delete an object or a part, in a thread."""
        if name.startswith(uploads.PARTS):
            uploads.delete_part(self.folder, name)
        else:
            self.folder.delete(name, token)

    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        if target is None:
            raise Unsupported(f"{name}: a file needs its bucket and key")
        if size is not None and size <= MAX_SMALL and not self.read_only:
            # A group makes its calls one after the other, which is slow on a network drive.
            return SmallWrite(self, name, target, self.groups if self.cached.is_usable() else None)
        return await ObjectWrite(self, name, target).open()

    async def stage_copy(self, name: str, source: Blob, target: Target) -> NativeStaged:
        return await Copy(self, name, target, source).open()

    # --- renames: most servers get none, so their modules are imported at the first use -------------------

    async def rename(self, source: Blob, name: str, *, expect: str) -> Blob | None:
        from bleepstore_backend_files.changes import renaming

        return await self.calls.run(name, renaming.rename, self.folder, source, name, expect)

    async def stage_rename(self, source: Blob, name: str) -> NativeStaged:
        from bleepstore_backend_files.changes.moved_copies import MovedCopy

        return await MovedCopy(self, source, name).open()

    async def recover_rename(self, source: str, name: str) -> None:
        from bleepstore_backend_files.changes import renaming

        await self.calls.run(name, renaming.unpark, self.folder, source, name)

    async def remove_empty_folders(
        self, name: str, allows: Callable[[str], Awaitable[bool]], moved_to: str | None = None
    ) -> Sequence[str]:
        from bleepstore_backend_files.changes.moved_folders import remove_empty

        return await remove_empty(self.calls, self.folder, name, allows, moved_to)

    # --- multipart uploads ------------------------------------------------------------------------------

    async def begin_upload(self, name: str, target: Target) -> str:
        """Refuses a key that cannot be a file before the client sends its parts."""
        write = ObjectWrite(self, name, target)
        await self.calls.run(write.blob_name, write.place)
        return ""

    async def stage_part(
        self, upload: NativeUpload, number: int, name: str, *, size: int | None = None
    ) -> NativeStaged:
        return await uploads.PartWrite(self, upload, name).open()

    async def stage_part_copy(
        self, upload: NativeUpload, number: int, name: str, source: Blob, start: int, length: int
    ) -> NativeStaged:
        pieces = partial(pieces_of, self.folder, source, start, length)
        return await uploads.PartWrite(self, upload, name, pieces).open()

    async def stage_upload(self, upload: NativeUpload, parts: Sequence[NativePart]) -> NativeStaged:
        return await uploads.Completion(self, upload, parts).open()

    async def abort_upload(self, upload: NativeUpload) -> None:
        await self.calls.run(upload.name, uploads.delete_upload, self.folder, upload)

    # --- listings ---------------------------------------------------------------------------------------

    async def scan_buckets(self) -> Sequence[str | Skipped]:
        await self.check()
        entries = await self.calls.run(self.place, top_entries, self.folder.root)
        names = [entry for entry in entries if isinstance(entry, str)]
        await self.calls.run(self.place, self.folder.mounts.observe_new, names)
        return entries

    async def scan(self, bucket: str, prefix: str = "") -> AsyncIterator[Sequence[Seen | Skipped]]:
        bucket_folder(bucket)
        scan = Scan(self.folder.root, self.folder.mounts, bucket, prefix)
        while (page := await self.calls.run(bucket, scan.next_page)) is not None:
            yield page

    def watch(self, *, limit: int) -> FolderWatch:
        from bleepstore_backend_files.lookups.watching import Watch

        return Watch(self.calls, self.folder.root, self.folder.mounts, limit)

    async def buckets(self) -> AsyncIterator[str]:
        entries = await self.scan_buckets()
        for name in entries:
            if isinstance(name, str) and not name.startswith("."):
                with contextlib.suppress(StorageFault):
                    if await anext(self.objects(name), None) is None:
                        continue
                yield name
        if not all(isinstance(name, str) for name in entries):
            yield ""

    async def objects(
        self, bucket: str, *, prefix: str = "", after: str = ""
    ) -> AsyncIterator[UpstreamObject]:
        async for page in self.scan(bucket, prefix):
            for seen in page:
                if not isinstance(seen, Seen):
                    continue
                name = f"{bucket}/{seen.key}"
                if seen.key.startswith(prefix) and name > after:
                    yield UpstreamObject(
                        name=name,
                        bucket=bucket,
                        key=seen.key,
                        size=seen.size,
                        token=seen.token,
                        fingerprint=fingerprint_in(seen.token),
                        etag=None,
                        modified=seen.changed,
                    )
