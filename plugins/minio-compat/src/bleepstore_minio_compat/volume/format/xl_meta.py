"""The frame of the file `xl.meta`.

"XL2 "  major, minor (16 bits each, little endian)
bin     header version, body version, number of versions, then for each version, newest first:
          bin  header: [id, time, signature, type, flags] and, from header version 3, [parity, data drives]
          bin  body: a map
uint32  the low 32 bits of the XXH64 of the bin above
0x01    and a map from version id to inline data; both can be absent
"""

import struct
from dataclasses import dataclass
from typing import Any, BinaryIO

from awscrt.checksums import XXHash  # type: ignore[import-untyped]

from bleepstore_minio_compat.volume.format.reasons import damaged, unknown_format
from bleepstore_minio_compat.volume.format.unpacking import Values, typed, unpack

NAME = "xl.meta"
MAX_SIZE = 256 << 20
"""The limit allows 10,000 versions with 16 KiB of inline data each."""
_MAX_VERSIONS = 1_000_000

_SMALL = 1 << 20
_BIN_LENGTHS = {0xC4: 1, 0xC5: 2, 0xC6: 4}
"""The number of bytes with the length of a bin, by its first byte."""
_MAGIC = b"XL2 "
_FILE_VERSION = (1, 3)
_HEADER_LENGTHS = {(2, 2): 5, (3, 2): 7, (3, 3): 7}
"""The lengths by header version and body version."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One version: the fields of its header, and its body."""

    id: bytes
    time_ns: int
    type: int
    flags: int
    drives: tuple[int, ...]
    """The numbers of parity and data drives. Empty in header version 2."""
    body: bytes


@dataclass(frozen=True, slots=True)
class XlMeta:
    entries: list[Entry]
    """The entries, newest first."""
    inline: dict[str, bytes]


def read(file: BinaryIO, size: int) -> bytes:
    """The content of an open file. A large one is read only if it starts like an `xl.meta`."""
    if size > _SMALL:
        start = file.read(_SMALL)
        _require_version(start)
        length = _BIN_LENGTHS.get(start[8])
        if length is None or not 0 < int.from_bytes(start[9 : 9 + length]) < size:
            raise damaged("xl.meta has no list of versions")
        file.seek(0)
    return file.read(size)


def _require_version(data: bytes) -> None:
    if len(data) < 8 or not data.startswith(_MAGIC):
        raise damaged("xl.meta does not start with XL2 and a version")
    major, minor = struct.unpack_from("<HH", data, 4)
    if (major, minor) != _FILE_VERSION:
        raise unknown_format(f"xl.meta has version {major}.{minor}")


def parse(data: bytes) -> XlMeta:
    _require_version(data)
    values = Values(data, NAME, 8)
    versions = values.take(bytes)
    if values.take(int) != checksum(versions):
        raise damaged("the checksum of xl.meta does not match")
    return XlMeta(_entries(versions), _inline(data, values.offset))


def checksum(versions: bytes) -> int:
    return int.from_bytes(XXHash.compute_xxhash64(versions)[4:], "big")


def _entries(data: bytes) -> list[Entry]:
    values = Values(data, "the list of versions")
    header_version = values.take(int)
    body_version = values.take(int)
    length = _HEADER_LENGTHS.get((header_version, body_version))
    if length is None:
        raise unknown_format(f"xl.meta has header version {header_version} and body version {body_version}")
    count = _bounded(values.take(int))
    entries = [_entry(values.take(bytes), values.take(bytes), length) for _ in range(count)]
    values.end()
    if not entries:
        raise damaged("xl.meta has no versions")
    if len({entry.id for entry in entries}) != len(entries):
        raise damaged("two versions have the same id")
    times = [entry.time_ns for entry in entries]
    if times != sorted(times, reverse=True):
        raise damaged("the versions are not in chronological order")
    return entries


def _entry(packed_header: bytes, body: bytes, length: int) -> Entry:
    header: list[Any] = unpack(packed_header, list, "the header of a version")
    if len(header) != length or len(typed(header[0], bytes, "the id of a version")) != 16:
        raise damaged("the header of a version has the wrong length")
    time_ns, kind, flags, *drives = (
        typed(item, int, "a field of a header") for item in (header[1], *header[3:])
    )
    return Entry(header[0], time_ns, kind, flags, tuple(drives), body)


def _inline(data: bytes, start: int) -> dict[str, bytes]:
    if start == len(data):
        return {}
    if data[start] != 1:
        raise unknown_format(f"the inline data of xl.meta has version {data[start]}")
    values = Values(data, "the inline data of xl.meta", start + 1)
    count = _bounded(values.take_map_length())
    inline = {values.take(str): values.take(bytes) for _ in range(count)}
    values.end()
    if len(inline) != count:
        raise damaged("a version has inline data twice")
    return inline


def _bounded(count: int) -> int:
    if count > _MAX_VERSIONS:
        raise damaged(f"xl.meta has {count} versions, more than the limit of {_MAX_VERSIONS}")
    return count
