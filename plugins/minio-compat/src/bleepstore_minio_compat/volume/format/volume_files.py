"""Opens the files of a volume without following a symbolic link or waiting for a FIFO or a device."""

import os
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

from bleepstore_minio_compat.volume.format.reasons import Reason, UnreadableError, damaged

_FLAGS = os.O_RDONLY | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_NONBLOCK", 0)
"""Windows imports this module, but reads no volumes."""


class MissingFileError(UnreadableError):
    pass


@contextmanager
def open_file(root: Path, names: Sequence[str]) -> Iterator[BinaryIO]:
    """Opens a regular file. An `OSError`, also while reading, becomes `UnreadableError`."""
    with _reported(names[-1]), _open_folder(root, names[:-1]) as folder:
        _require(names[-1], folder, stat.S_IFREG)
        with os.fdopen(os.open(names[-1], _FLAGS, dir_fd=folder), "rb") as file:
            yield file


def read_file(root: Path, names: Sequence[str], limit: int) -> bytes:
    with open_file(root, names) as file:
        return file.read(checked_size(file, names[-1], limit))


def checked_size(file: BinaryIO, name: str, limit: int) -> int:
    size = os.fstat(file.fileno()).st_size
    if size > limit:
        raise damaged(f"{name} has {size} bytes, more than the limit of {limit}")
    return size


def folder_exists(root: Path, names: Sequence[str]) -> bool:
    try:
        with _reported(names[-1]), _open_folder(root, names):
            return True
    except MissingFileError:
        return False


def file_status(root: Path, names: Sequence[str]) -> os.stat_result | None:
    """The status of a file; `None` if it is missing, or if one of its folders is a regular file."""
    with _reported(names[-1]), suppress(FileNotFoundError, NotADirectoryError):
        return os.lstat("/".join((str(root), *names)))
    return None


def entries(root: Path, names: Sequence[str]) -> Iterator[tuple[str, int]]:
    """The names in a folder with their types (`stat.S_IFDIR` and so on), unsorted. Holds one descriptor."""
    with _reported(names[-1] if names else str(root)):
        with _open_folder(root, names):
            # Not a `Path`, which would intern every name.
            scan = os.scandir("/".join((str(root), *names)))
        with scan:
            for entry in scan:
                yield entry.name, _type_of(entry)


def wrong_type(name: str, actual: int) -> UnreadableError:
    known = {
        stat.S_IFLNK: "a symbolic link",
        stat.S_IFDIR: "a folder",
        stat.S_IFREG: "a file",
        stat.S_IFIFO: "a FIFO",
    }
    return UnreadableError(Reason.INACCESSIBLE, f"{name} is {known.get(actual, 'a device or socket')}")


def _type_of(entry: os.DirEntry[str]) -> int:
    if entry.is_dir(follow_symlinks=False):
        return stat.S_IFDIR
    if entry.is_file(follow_symlinks=False):
        return stat.S_IFREG
    return stat.S_IFMT(entry.stat(follow_symlinks=False).st_mode)


@contextmanager
def _open_folder(root: Path, names: Sequence[str]) -> Iterator[int]:
    folder = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
    try:
        for name in names:
            with _reported(name):
                _require(name, folder, stat.S_IFDIR)
                parent, folder = folder, os.open(name, _FLAGS | os.O_DIRECTORY, dir_fd=folder)
            os.close(parent)
        yield folder
    finally:
        os.close(folder)


def _require(name: str, folder: int, expected: int) -> None:
    if name in ("", ".", "..") or "/" in name or "\0" in name:
        raise UnreadableError(Reason.INACCESSIBLE, f"{name!r} is not a valid file name")
    actual = stat.S_IFMT(os.lstat(name, dir_fd=folder).st_mode)
    if actual != expected:
        raise wrong_type(name, actual)


@contextmanager
def _reported(name: str) -> Iterator[None]:
    try:
        yield
    except FileNotFoundError:
        raise MissingFileError(Reason.DAMAGED, f"{name} is missing") from None
    except OSError as error:
        raise UnreadableError(Reason.INACCESSIBLE, f"{name}: {error.strerror}") from error
