"""The index of an exported directory, with the metadata that files cannot have.

Each line is a JSON object for one object: key, ETag, headers, user metadata, tags and others. If a path has
several lines, the last one is valid. Incomplete lines are ignored.
"""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TextIO

from bleepstore.errors import S3Error
from bleepstore.http.object_headers import with_lower_names
from bleepstore.metadata import Checksum, ObjectRecord
from bleepstore.objects.checksums import ALGORITHMS, FULL_OBJECT, parse_value
from bleepstore.s3.tags import tags_from_header
from bleepstore.storage.disk_files import lock
from bleepstore.terminal import CommandFailed

from bleepstore_transfer.import_sources import Opened, attributes_of
from bleepstore_transfer.verifying import verifiable_etag

FLUSH = 100
"""The file is flushed after this many lines. The next export writes lines again that a crash has lost."""
MAX_LINE = 4 * 1024 * 1024
"""Maximum number of characters in a line. The metadata of an object is far smaller."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Entry:
    bucket: str
    key: str
    path: str
    """Path of the file relative to the exported directory, with slashes."""
    size: int
    etag: str
    modified: int
    """Milliseconds since 1970."""
    opened: Opened


def line_of(bucket: str, path: str, row: ObjectRecord) -> str:
    attributes = row.properties.attributes
    fields: dict[str, Any] = {
        "bucket": bucket,
        "key": row.key,
        "path": path,
        "size": row.size,
        "etag": verifiable_etag(row),
        "modified": row.modified,
        "headers": dict(attributes.headers),
        "metadata": with_lower_names(attributes.metadata),
        "storage_class": attributes.storage_class,
    }
    if row.properties.tags is not None:
        fields["tags"] = row.properties.tags.decode()
    if attributes.checksum is not None and attributes.checksum.type == FULL_OBJECT:
        fields["checksum"] = {attributes.checksum.algorithm: attributes.checksum.value}
    return json.dumps(fields, sort_keys=True, separators=(",", ":"))


def entries(path: Path) -> Iterator[Entry]:
    """The valid lines of an index. Raises CommandFailed, OSError."""
    return filter(None, map(_entry, _lines(path)))


def _lines(path: Path) -> Iterator[str]:
    with path.open(encoding="utf-8", errors="replace") as file:
        while line := file.readline(MAX_LINE + 1):
            if len(line) > MAX_LINE:
                raise CommandFailed(
                    f"{path}: has a line of more than {MAX_LINE:,} characters: remove this line"
                )
            yield line


def _entry(line: str) -> Entry | None:
    try:
        fields = json.loads(line)
        tags = fields.get("tags")
        attributes = attributes_of(
            _texts(fields["headers"]),
            _texts(fields["metadata"]),
            fields.get("storage_class"),
            _checksum(_texts(fields.get("checksum", {}))),
        )
        return Entry(
            bucket=str(fields["bucket"]),
            key=str(fields["key"]),
            path=str(fields["path"]),
            size=int(fields["size"]),
            etag=str(fields["etag"]),
            modified=int(fields["modified"]),
            opened=Opened(attributes=attributes, tags=tags_from_header(tags), etag=str(fields["etag"])),
        )
    except (ValueError, KeyError, TypeError, AttributeError, OverflowError, RecursionError, S3Error):
        return None


def _texts(fields: Any) -> dict[str, str]:
    return {str(name): str(value) for name, value in fields.items()}


def _checksum(fields: dict[str, str]) -> Checksum | None:
    for name, value in fields.items():
        if name in ALGORITHMS:
            parse_value(name, value)
            return Checksum(algorithm=name, value=value)
    return None


class IndexWriter:
    """Appends lines to an index."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lines: dict[int, int] = {}
        """Hashes of lines by hashes of their paths. Each object takes about 150 bytes."""
        self._file: TextIO | None = None
        self._unwritten = 0

    def __enter__(self) -> IndexWriter:
        """Read the existing index. Raises CommandFailed, and OSError, as when another export uses it."""
        is_last_line_complete = True
        if os.path.lexists(self._path) and not stat.S_ISREG(self._path.lstat().st_mode):
            raise CommandFailed(f"{self._path}: is not a regular file: remove it")
        self._file = _open_alone(self._path)
        try:
            for line in _lines(self._path):
                is_last_line_complete = line.endswith("\n")
                entry = _entry(line)
                if entry is not None:
                    self._lines[hash(entry.path)] = hash(line.rstrip("\n"))
        except BaseException:
            self._file.close()
            raise
        if not is_last_line_complete:
            self._file.write("\n")  # so that the next entry starts on its own line
        return self

    def __exit__(self, *_: object) -> None:
        """Write all lines, and sync them and the exported files to disk."""
        if self._file is not None:
            self._file.close()
            os.sync()

    def has(self, path: str, line: str) -> bool:
        """Whether ``line`` is the current line of a path."""
        return self._lines.get(hash(path)) == hash(line)

    def add(self, path: str, line: str) -> None:
        assert self._file is not None
        self._lines[hash(path)] = hash(line)
        self._file.write(f"{line}\n")
        self._unwritten += 1
        if self._unwritten >= FLUSH:
            self._file.flush()
            self._unwritten = 0


def _open_alone(path: Path) -> TextIO:
    """Prevent two exports to the same directory: each would delete the partial files of the other.

    Raises OSError.
    """
    path.open("a").close()  # see ``disk_files`` for why the descriptor that creates a file gets no lock
    file = path.open("a", encoding="utf-8")
    if not lock(file.fileno()):
        file.close()
        raise OSError(None, "another export is writing to this directory")
    return file
