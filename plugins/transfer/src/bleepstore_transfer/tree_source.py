"""Imports from a local directory: ``DIRECTORY/BUCKET/KEY``, or the whole directory as one bucket.

If the directory has the index of an export, unchanged files get their metadata from it. They are imported
first, and then all other files, with a content type that is guessed from their names. Symbolic links are
skipped, so nothing outside the directory is read. In an export, system files not in the index are ignored.
"""

from __future__ import annotations

import asyncio
import errno
import hashlib
import os
import stat
import zlib
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Iterator
from functools import lru_cache
from itertools import islice
from pathlib import Path
from typing import BinaryIO

from bleepstore.config.minio_volumes import SYSTEM_FOLDERS, has_plain_files, is_object_folder
from bleepstore.http.object_headers import DEFAULT_CONTENT_TYPE
from bleepstore.metadata import Attributes
from bleepstore.objects.checksums import checksummer
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.sqlite.system_files import is_desktop_file, is_system_entry, is_system_folder
from bleepstore.storage.file_names import ESCAPED, OURS, escape_reason, escapes, key_of
from bleepstore.storage.guessed_types import guess_content_type
from bleepstore.terminal import CommandFailed, printable
from bleepstore.upkeep.findings import INTO_HINT, is_selected, is_usable

from bleepstore_transfer import tree_index
from bleepstore_transfer.batched_calls import BatchedCalls
from bleepstore_transfer.import_sources import PIECE, SMALL, Item, Opened, Outdated, Source
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.store_folders import is_data_directory
from bleepstore_transfer.tree_names import INDEX

LISTED = 256
"""How many files are listed by one call of a thread."""
CHANGED = "the file changed during the import"
EDITED = "the file was edited after the export, so it does not get the metadata, tags and lock of the index"
DRAFTS = tuple(f"{OURS}{name}" for name in ("tmp", "folder", "renamed-", "partial-", "get-"))
"""Exports, served folders and ``backups get`` create such files for themselves."""
MISSING = (errno.ENOENT, errno.ENOTDIR, errno.ENAMETOOLONG)


def has_only_objects(root: Path) -> bool:
    """Whether a file ``xl.meta`` in this directory is an object: in an export, or an older MinIO volume."""
    folders = (root, root.absolute().parent)
    return any(os.path.exists(folder / INDEX) or has_plain_files(folder) for folder in folders)  # noqa: PTH110


class TreeSource(Source):
    at_once = 128
    is_folder = True

    def __init__(self, root: Path, into: str | None, report: Report) -> None:
        """Read from ``root``.

        With ``into``, the whole directory becomes that bucket. Raises CommandFailed.
        """
        self._root = root
        self._real_root = root.resolve()
        self._mount_above = lru_cache(_mount_above)
        self._into = into
        self._report = report
        self._small = BatchedCalls(_read)
        self._seen: set[int] = set()
        """Hashes of the paths that were imported by the index. Each takes about 60 bytes."""
        self._is_export = False
        self._indexed_system_paths: set[int] = set()
        """Hashes of the paths in the index that look like system files, and of the folders above them."""
        self._has_only_objects = has_only_objects(root)
        if not root.is_dir():
            raise CommandFailed(f"{root} is not a directory")
        if into is not None and (root / INDEX).exists():
            raise CommandFailed(
                f"{root} is an export of several buckets: with --into, specify the subdirectory of one bucket"
            )

    async def buckets(self, only: Collection[str]) -> AsyncIterator[str]:
        folders = [entry.name for entry in self._scan(self._root) if entry.is_dir(follow_symlinks=False)]
        names = folders if self._into is None else [self._into]
        for name in names:
            if not is_bucket_name(name) or (only and name not in only):
                continue
            if self._into is not None or not is_data_directory(self._root / name):
                yield name

    async def items(self, only: Collection[str], prefix: str) -> AsyncIterator[Item]:
        self._seen.clear()
        # The index comes first, because the walk skips the files that were found in it.
        for listing in (self._indexed(only, prefix), self._walked(only, prefix)):
            while items := await asyncio.to_thread(list, islice(listing, LISTED)):
                for item in items:
                    yield item

    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        try:
            if item.size > SMALL:
                pieces = _pieces(await asyncio.to_thread(_open, item), item.place)
            else:
                pieces = _whole(await self._small(item))
        except OSError as error:
            fault = Outdated if error.errno in MISSING else ObjectFault
            raise fault(f"{item.place}: {error.strerror or error}") from error
        return item.described or Opened(attributes=_guessed(item.key), has_class=False), pieces

    async def describe(self, item: Item) -> Opened | None:
        return item.described

    def origin_of(self, bucket: str) -> str:
        return str(self._folder_of(bucket)) if self._into in (None, bucket) else ""

    def _folder_of(self, bucket: str) -> Path:
        return self._real_root if self._into is not None else self._real_root / bucket

    def mount_of(self, bucket: str, key: str) -> str:
        return self._mount_above(f"{self._folder_of(bucket)}/{key}".rpartition("/")[0])

    async def find(self, bucket: str, key: str) -> Item | None:
        return await asyncio.to_thread(self._find, bucket, key)

    def _find(self, bucket: str, key: str) -> Item | None:
        folder = self._folder_of(bucket)
        is_path = {"", ".", ".."}.isdisjoint(key.split("/")) and "\0" not in key
        for name in (*([key] if is_path else []), *escapes(key)):
            place = folder / name
            try:
                status = place.lstat()
                # Some file systems find a file under another case.
                if stat.S_ISDIR(status.st_mode) or place.name not in os.listdir(place.parent):  # noqa: PTH208
                    continue
            except OSError as error:
                if error.errno in MISSING:
                    continue
                raise ObjectFault(f"{place}: {error.strerror or error}") from error
            if not stat.S_ISREG(status.st_mode) or _leads_outside(self._real_root, place):
                raise ObjectFault(f"{place}: is not a regular file in {self._root}")
            return _plain_item(bucket, key, str(place), status)
        return None

    # --- the index --------------------------------------------------------------------------------------

    def _indexed(self, only: Collection[str], prefix: str) -> Iterator[Item]:
        base = self._root
        exported_bucket = None  # with --into, the root is the folder of one bucket in the export
        if self._into is not None:
            base = self._root.absolute().parent
            exported_bucket = self._root.absolute().name
        if not (base / INDEX).is_file():
            return
        self._is_export = True

        # Only the last line for a path is valid, so the index is read twice.
        last_line_of_path: dict[int, int] = {}
        last_line_of_key: dict[int, int] = {}
        for number, entry in enumerate(tree_index.entries(base / INDEX)):
            last_line_of_path[hash(entry.path)] = number
            last_line_of_key[hash((entry.bucket, entry.key))] = number
            if _has_system_name(entry.path):
                place = base / entry.path
                self._indexed_system_paths.update(map(hash, (place, *place.parents)))

        for number, entry in enumerate(tree_index.entries(base / INDEX)):
            if last_line_of_path[hash(entry.path)] != number:
                continue
            if exported_bucket is not None and entry.bucket != exported_bucket:
                continue
            if last_line_of_key[hash((entry.bucket, entry.key))] != number:
                self._seen.add(hash(str(base / entry.path)))  # a later export saved this key in another file
                continue
            bucket = self._into or entry.bucket
            is_requested = (not only or bucket in only) and entry.key.startswith(prefix)
            if not _has_path(entry) or not is_requested:
                continue
            place = base / entry.path
            try:
                status = place.lstat()
            except OSError:
                continue  # the user deleted the file
            if not stat.S_ISREG(status.st_mode) or _leads_outside(base, place):
                continue
            if not _is_as_written(place, status, entry):
                opened = entry.opened
                if opened.attributes.metadata or opened.tags or opened.lock:
                    self._report.add_finding("incomplete", bucket, entry.key, EDITED)
                continue  # it is imported as a plain file
            self._seen.add(hash(str(place)))
            if is_usable(bucket, entry.key, self._report):
                yield Item(
                    bucket=bucket,
                    key=entry.key,
                    size=entry.size,
                    modified=entry.modified,
                    etag=entry.etag,
                    place=str(place),
                    token=f"{_token(status)} {_digest_of(entry.opened)}",
                    described=entry.opened,
                )

    # --- other files ------------------------------------------------------------------------------------

    def _walked(self, only: Collection[str], prefix: str) -> Iterator[Item]:
        if self._into is not None:
            yield from self._folder(self._into, self._root.absolute(), prefix)
            return
        for entry in self._scan(self._root):
            # In a plain directory, system files are ignored only here. In a bucket they are objects.
            if entry.name.startswith(OURS) or is_system_entry(entry):
                continue
            if entry.is_dir(follow_symlinks=False):
                if is_data_directory(Path(entry.path)):
                    self._report.add_finding(
                        "unusable", entry.name, "", "skipped because this is a BleepStore data directory"
                    )
                elif is_selected(entry.name, list(only), self._report, INTO_HINT):
                    yield from self._folder(entry.name, Path(entry.path), prefix)
            elif not only:
                self._report.add_finding(
                    "unusable", entry.name, "", "skipped because it is outside the bucket subdirectories"
                )

    def _folder(self, bucket: str, folder: Path, prefix: str) -> Iterator[Item]:
        """Yield all files in the folder of a bucket and below."""
        unscanned = [folder]
        while unscanned:
            for entry in self._scan(unscanned.pop()):
                relative = entry.path.removeprefix(f"{folder}/")
                if not _may_have_prefix(relative, prefix):
                    continue
                if self._is_added_by_system(relative, entry):
                    self._report.count("ignored")
                elif entry.is_dir(follow_symlinks=False):
                    if self._is_of_minio(entry):
                        text = "skipped because only MinIO can read this folder: import from a running MinIO"
                        self._report.add_finding("unusable", bucket, relative, text)
                    else:
                        unscanned.append(Path(entry.path))
                elif not entry.is_file(follow_symlinks=False):
                    self._report.add_finding(
                        "unusable", bucket, relative, "skipped because it is not a regular file"
                    )
                else:
                    item = self._item(bucket, relative, entry)
                    if item is not None and item.key.startswith(prefix):
                        yield item

    def _is_added_by_system(self, relative: str, entry: os.DirEntry[str]) -> bool:
        """Whether this is a system file that has appeared in an export."""
        if not self._is_export:
            return False
        parents = relative.split("/")[:-1]
        is_of_system = is_system_entry(entry) or any(map(is_system_folder, parents))
        return is_of_system and hash(Path(entry.path)) not in self._indexed_system_paths

    def _is_of_minio(self, folder: os.DirEntry[str]) -> bool:
        if self._has_only_objects:
            return folder.name in SYSTEM_FOLDERS and has_plain_files(Path(folder.path).parent)
        return folder.name in SYSTEM_FOLDERS or is_object_folder(Path(folder.path))

    def _item(self, bucket: str, relative: str, entry: os.DirEntry[str]) -> Item | None:
        key = key_of(relative.split("/"))
        if key is None and not relative.startswith((*DRAFTS, INDEX)):
            text = f"skipped because names that begin with {OURS} are reserved: rename it"
            self._report.add_finding("unusable", bucket, relative, text)
        if key is None or hash(entry.path) in self._seen:
            return None
        if not is_usable(bucket, key, self._report):
            return None
        try:
            status = entry.stat(follow_symlinks=False)
        except FileNotFoundError:
            return None  # it was just deleted
        except OSError as error:
            self._report.add_finding("unreadable", bucket, key, error.strerror or str(error))
            return None
        return _plain_item(bucket, key, entry.path, status)

    def _scan(self, folder: Path) -> list[os.DirEntry[str]]:
        try:
            with os.scandir(folder) as entries:
                return sorted(entries, key=lambda entry: entry.name)
        except FileNotFoundError:
            return []  # it was just deleted
        except OSError as error:
            self._report.add_finding("unreadable", str(folder), "", error.strerror or str(error))
            return []


def _plain_item(bucket: str, key: str, place: str, status: os.stat_result) -> Item:
    size, modified = _state(status)
    return Item(
        bucket=bucket, key=key, size=size, modified=modified, etag="", place=place, token=_token(status)
    )


def _token(status: os.stat_result) -> str:
    # Tools can set the time of modification, but not that of the last change.
    return f"{_size_and_time(status)}{status.st_ctime_ns}"


def _size_and_time(status: os.stat_result) -> str:
    return f"{status.st_size} {status.st_mtime_ns} "


def _digest_of(opened: Opened) -> int:
    """A later export can change the line of a file, and leave the file alone."""
    attributes = opened.attributes
    properties = (sorted(attributes.headers.items()), sorted(attributes.metadata.items()), opened.tags)
    return zlib.crc32(repr(properties).encode())


def _may_have_prefix(relative: str, prefix: str) -> bool:
    """Whether a file, or a file in a folder, can have a key with this prefix."""
    return relative.startswith((prefix, ESCAPED)) or prefix.startswith(f"{relative}/")


def _mount_above(folder: str) -> str:
    if "\0" in folder:
        return ""
    path = Path(os.path.normpath(folder))
    mount = next(place for place in (path, *path.parents) if os.path.ismount(place))
    try:
        return f"{printable(str(mount))} {os.statvfs(mount).f_fsid}"
    except OSError:
        return ""


def _has_system_name(path: str) -> bool:
    return any(is_desktop_file(name) or is_system_folder(name) for name in path.split("/"))


def _has_path(entry: tree_index.Entry) -> bool:
    """Whether an export would use this path for this key. A manipulated index cannot select other files."""
    plain = None if escape_reason(entry.key) else f"{entry.bucket}/{entry.key}"
    names = (plain, *(f"{entry.bucket}/{name}" for name in escapes(entry.key)))
    return is_bucket_name(entry.bucket) and entry.path in names


def _leads_outside(base: Path, place: Path) -> bool:
    """Whether one of the parent folders is a symbolic link."""
    return any((base / parent).is_symlink() for parent in place.relative_to(base).parents)


def _is_as_written(place: Path, status: os.stat_result, entry: tree_index.Entry) -> bool:
    size, modified = _state(status)
    if size != entry.size or modified == entry.modified:
        return size == entry.size

    # `cp -r`, archives and some file systems change the times.
    checksum = entry.opened.attributes.checksum
    try:
        with place.open("rb") as file:
            if checksum is None:
                md5 = hashlib.file_digest(file, lambda: hashlib.md5(usedforsecurity=False))
                return md5.hexdigest() == entry.etag
            running = checksummer(checksum.algorithm)
            while piece := file.read(PIECE):
                running.update(piece)
            return running.base64() == checksum.value
    except OSError:
        return False  # the import of the plain file reports it


def _open(item: Item) -> BinaryIO:
    """Open a regular file that has not changed since it was listed. Raises OSError, ObjectFault."""
    file = os.fdopen(os.open(item.place, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb", buffering=0)
    status = os.fstat(file.fileno())
    if not stat.S_ISREG(status.st_mode) or not item.token.startswith(_size_and_time(status)):
        file.close()
        raise Outdated(CHANGED)
    return file


def _state(status: os.stat_result) -> tuple[int, int]:
    return status.st_size, status.st_mtime_ns // 1_000_000


def _read(item: Item) -> bytes:
    """Read a small file completely. Raises OSError, ObjectFault."""
    with _open(item) as file:
        before = os.fstat(file.fileno())
        data = file.read(PIECE)
        after = os.fstat(file.fileno())
    if len(data) != item.size or after.st_mtime_ns != before.st_mtime_ns:
        raise Outdated(CHANGED)
    return data


async def _whole(data: bytes) -> AsyncGenerator[bytes, None]:
    if data:
        yield data


async def _pieces(file: BinaryIO, path: str) -> AsyncGenerator[bytes, None]:
    before = os.fstat(file.fileno())
    try:
        while piece := await asyncio.to_thread(file.read, PIECE):
            yield piece
        after = os.fstat(file.fileno())
        if (after.st_size, after.st_mtime_ns) != (before.st_size, before.st_mtime_ns):
            raise Outdated(CHANGED)
    except OSError as error:
        raise ObjectFault(f"{path}: {error.strerror or error}") from error
    finally:
        file.close()


def _guessed(key: str) -> Attributes:
    return Attributes(headers={"content-type": guess_content_type(key) or DEFAULT_CONTENT_TYPE})
