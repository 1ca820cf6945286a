"""The format of a blob file: the data, and a trailer with checksums.

::

    +--------------------------- size bytes ---------------------------+
    | block 0 (64 KiB) | block 1 | ...                   | last block  |
    +------------------------------------------------------------------+
    | CRC32C of block 0 (u32) | CRC32C of block 1 | ...                |
    +------------------------------------------------------------------+
    | size (u64) | block size (u32) | CRC32C of all above the size in  |
    |            | version (u32)    | the trailer, of this, and of the |
    |            |                  | blob's name (u32)                |
    | magic "BLEEPBLB"                                                 |
    +------------------------------------------------------------------+

Because the last checksum covers the name, a blob in the place of another one is reported as damaged.
Version 1 does not include the name. All numbers are little-endian. The data comes first, so that a position
in the data is also the position in the file.
"""

from __future__ import annotations

import struct
import sys
from array import array
from collections.abc import Callable
from functools import cache

from bleepstore.storage import Buffer, Damaged

BLOCK = 64 * 1024
"""Number of bytes that a checksum covers."""
VERSION = 2
MAGIC = b"BLEEPBLB"
FOOTER = struct.Struct("<QIII8s")
_HEAD = struct.Struct("<QII")


def crc32c(data: Buffer, before: int = 0) -> int:
    """The CRC32C of some bytes, after that of the bytes in front of them.

    It keeps the interpreter's lock: to get that back takes longer than the 3 us for a block.
    """
    return _crc32c_function()(data, before)


@cache
def _crc32c_function() -> Callable[[Buffer, int], int]:
    # Imported here, because an idle server does not need these 0.4 MB.
    from anycrc import Model  # type: ignore[import-untyped]

    function: Callable[[Buffer, int], int] = Model("CRC32-ISCSI").calc
    return function


class BlockSums:
    """The checksums of a blob that is being written in pieces of any size."""

    __slots__ = ("_crc", "_filled", "_sums", "size")

    def __init__(self) -> None:
        self._sums = array("I")
        self._crc = 0
        self._filled = 0
        self.size = 0

    def update(self, data: Buffer) -> None:
        view = memoryview(data)
        at = 0
        end = len(view)
        self.size += end
        while at < end:
            take = min(BLOCK - self._filled, end - at)
            self._crc = crc32c(view[at : at + take], self._crc)
            self._filled += take
            at += take
            if self._filled == BLOCK:
                self._sums.append(self._crc)
                self._crc = self._filled = 0

    def trailer(self, blob: str) -> bytes:
        """The trailer for all bytes until now. ``blob``: the name of the blob."""
        sums = self._sums[:]
        if self._filled:
            sums.append(self._crc)
        table = _little(sums).tobytes()
        proof = _proof(table, self.size, VERSION, blob)
        return table + FOOTER.pack(self.size, BLOCK, VERSION, proof, MAGIC)


def trailer_size(size: int) -> int:
    """Size of the trailer of a blob with ``size`` bytes."""
    return 4 * -(-size // BLOCK) + FOOTER.size


def data_size(length: int) -> int:
    """Size of the blob in an intact file with ``length`` bytes."""
    rest = max(length - FOOTER.size, 0)
    return max(rest - 4 * -(-rest // (BLOCK + 4)), 0)


def read_trailer(trailer: bytes, size: int, blob: str) -> array[int]:
    """The block checksums in a trailer. Raises Damaged if the trailer is not valid for this blob."""
    if len(trailer) != trailer_size(size):
        raise Damaged(f"blob {blob} is truncated")
    table = trailer[: -FOOTER.size]
    footer = trailer[-FOOTER.size :]
    stored, block, version, proof, magic = FOOTER.unpack(footer)
    if magic != MAGIC or (stored, block) != (size, BLOCK) or not 0 < version <= VERSION:
        raise Damaged(f"blob {blob} has no trailer of this format")
    if proof != _proof(table, size, version, blob):
        raise Damaged(f"the trailer of blob {blob} does not match its checksum")
    sums = array("I")
    sums.frombytes(table)
    return _little(sums)


def check_blocks(data: Buffer, first: int, sums: array[int], blob: str) -> None:
    """Compare whole blocks with their checksums. ``first``: number of the first block. Raises Damaged."""
    view = memoryview(data)
    for n, at in enumerate(range(0, len(view), BLOCK), first):
        if crc32c(view[at : at + BLOCK], 0) != sums[n]:
            raise Damaged(f"block {n} of blob {blob} does not match its checksum")


def _proof(table: bytes, size: int, version: int, blob: str) -> int:
    return crc32c(table + _HEAD.pack(size, BLOCK, version) + (blob.encode() if version > 1 else b""), 0)


def _little(sums: array[int]) -> array[int]:
    if sys.byteorder == "big":
        sums.byteswap()
    return sums
