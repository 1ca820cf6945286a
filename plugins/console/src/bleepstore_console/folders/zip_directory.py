"""The directory at the end of a ZIP archive, made entry by entry.

:mod:`zipfile` writes all of it at once, which stops the event loop for seconds if there are many files.
Authority: https://pkware.cachefly.net/webdocs/casestudies/APPNOTE.TXT, 4.3.12 to 4.3.16 and 4.5.3
"""

from __future__ import annotations

import struct
from zipfile import ZipInfo

MAX_SIZE = 2**31 - 1
"""Larger sizes and offsets need ZIP64, because some programs read the fields with a sign."""
MAX_COUNT = 0xFFFE
IN_ZIP64 = 0xFFFFFFFF
ZIP64_VERSION = 45
UNIX = 3
UTF8_NAME = 0x800


def directory_record(entry: ZipInfo) -> bytes:
    """The record for a file or folder that is written."""
    name = entry.filename.encode()
    extra = entry.extra
    version = entry.extract_version
    size = entry.file_size
    packed = entry.compress_size
    offset = entry.header_offset
    if max(size, packed, offset) > MAX_SIZE:
        extra = struct.pack("<HHQQQ", 1, 24, size, packed, offset) + extra
        size = packed = offset = IN_ZIP64
        version = ZIP64_VERSION
    year, month, day, hour, minute, second = entry.date_time
    flags = entry.flag_bits | (0 if name.isascii() else UTF8_NAME)
    head = struct.pack(
        "<4s2B5H3L5H2L",
        *(b"PK\1\2", version, UNIX, version, flags, entry.compress_type),
        *(hour << 11 | minute << 5 | second // 2, (year - 1980) << 9 | month << 5 | day),
        *(entry.CRC, packed, size, len(name), len(extra), 0, 0, 0, entry.external_attr, offset),
    )
    return head + name + extra


def directory_end(count: int, size: int, offset: int) -> bytes:
    """The last bytes of an archive whose ``count`` records have ``size`` bytes and begin at ``offset``."""
    zip64 = b""
    if count > MAX_COUNT or max(size, offset) > MAX_SIZE:
        versions = (ZIP64_VERSION, ZIP64_VERSION)
        zip64 = struct.pack("<4sQ2H2L4Q", b"PK\6\6", 44, *versions, 0, 0, count, count, size, offset)
        zip64 += struct.pack("<4sLQL", b"PK\6\7", 0, offset + size, 1)
        count, size, offset = min(count, 0xFFFF), min(size, IN_ZIP64), min(offset, IN_ZIP64)
    return zip64 + struct.pack("<4s4H2LH", b"PK\5\6", 0, 0, count, count, size, offset, 0)
