"""The index of an exported directory, with the metadata that files cannot have.

Each line is a JSON object for one object: key, ETag, headers, user metadata, tags, lock and others. If a path
has several lines, the last one is valid. Incomplete lines are ignored.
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
from bleepstore.metadata import Checksum, Lock, ObjectRecord
from bleepstore.metadata.default_retention import MODES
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
OPTIONAL = {"headers": "its headers", "metadata": "its user metadata", "tags": "its tags"}
"""Fields that can have values which an import refuses, because another program wrote them to a cloud."""
OF_BYTES = ("size", "modified", "etag", "opaque_etag", "checksum")
"""The fields that identify the bytes of a file."""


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


def line_of(bucket: str, path: str, row: ObjectRecord, lock: Lock | None) -> tuple[str, list[str]]:
    """The line of an object, and the properties that an import will not get from it."""
    fields = _fields(bucket, path, row)
    if lock is not None:
        fields["lock"] = {"mode": lock.mode, "until": lock.until, "hold": bool(lock.hold)}
    if _entry(line := _line(fields)) is not None:
        return line, []

    # Set the invalid fields aside. Otherwise the import would ignore the whole line.
    bare: dict[str, Any] = {**fields, "headers": {}, "metadata": {}, "tags": None}
    refused = [name for name in OPTIONAL if _entry(_line({**bare, name: fields.get(name)})) is None]
    fields["refused"] = {name: fields.get(name) for name in refused}
    fields |= {name: bare[name] for name in refused}
    return _line(fields), [OPTIONAL[name] for name in refused]


def _fields(bucket: str, path: str, row: ObjectRecord) -> dict[str, Any]:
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
    if not fields["etag"]:
        fields["opaque_etag"] = row.etag  # it is not a digest, but changes with the bytes
    if row.properties.tags is not None:
        fields["tags"] = row.properties.tags.decode()
    if attributes.checksum is not None and attributes.checksum.type == FULL_OBJECT:
        fields["checksum"] = {attributes.checksum.algorithm: attributes.checksum.value}
    return fields


def _line(fields: dict[str, Any]) -> str:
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
        opened = Opened(
            attributes=attributes,
            tags=tags_from_header(tags),
            etag=str(fields["etag"]),
            lock=_lock(fields["lock"]) if "lock" in fields else None,
        )
        return Entry(
            bucket=str(fields["bucket"]),
            key=str(fields["key"]),
            path=str(fields["path"]),
            size=int(fields["size"]),
            etag=str(fields["etag"]),
            modified=int(fields["modified"]),
            opened=opened,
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


def _lock(fields: dict[str, Any]) -> Lock:
    hold = True if fields["hold"] else None
    if fields["mode"] is None:
        return Lock(hold=hold)
    if fields["mode"] not in MODES:
        raise ValueError("unknown retention mode")
    return Lock(mode=fields["mode"], until=int(fields["until"]), hold=hold)


def _hash_of_bytes(fields: dict[str, Any]) -> int:
    return hash(repr([fields.get(name) for name in OF_BYTES]))


class Index:
    """The current line of each path."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lines: dict[int, tuple[int, int]] = {}
        """Hashes of a line and of its fields OF_BYTES, by the hash of its path. About 250 bytes each."""

    def load(self) -> bool:
        """Read the index, if it exists. Returns whether its last line is complete.

        Raises CommandFailed, OSError.
        """
        is_last_line_complete = True
        if self._exists():
            for line in _lines(self._path):
                is_last_line_complete = line.endswith("\n")
                if _entry(line) is not None:
                    self._remember(line.rstrip("\n"))
        return is_last_line_complete

    def _exists(self) -> bool:
        exists = os.path.lexists(self._path)
        if exists and not stat.S_ISREG(self._path.lstat().st_mode):
            raise CommandFailed(f"{self._path}: is not a regular file: remove it")
        return exists

    def _remember(self, line: str) -> None:
        fields = json.loads(line)
        self._lines[hash(str(fields["path"]))] = hash(line), _hash_of_bytes(fields)

    def has(self, path: str, line: str) -> bool:
        """Whether ``line`` is the current line of a path."""
        known = self._lines.get(hash(path))
        return known is not None and known[0] == hash(line)

    def has_bytes_of(self, path: str, row: ObjectRecord) -> bool:
        """Whether the current line of a path was written for the bytes of ``row``."""
        known = self._lines.get(hash(path))
        return known is not None and known[1] == _hash_of_bytes(_fields("", path, row))


class IndexWriter(Index):
    """Appends lines to an index."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self._file: TextIO | None = None
        self._unwritten = 0

    def __enter__(self) -> IndexWriter:
        """Read the existing index. Raises CommandFailed, and OSError, as when another export uses it."""
        self._exists()  # it refuses a link, which opening would follow
        self._file = _open_alone(self._path)
        try:
            is_last_line_complete = self.load()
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

    def add(self, line: str) -> None:
        assert self._file is not None
        self._remember(line)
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
