"""Tells the plain bytes of a file without a label from ciphertext.

Ciphertext has no header and looks random. So it cannot be recognized, but most plain files can: they can be
compressed, or they begin like a compressed format.
Ciphertext passes these tests less than once in 10 million files.
"""

from __future__ import annotations

import re
import zlib

from bleepstore.metadata.encryption import BLOCK, TAG

MIN_SAVING = 5
"""Fewer than one in 2**39 of all byte strings can be compressed by this many bytes."""
_COMPRESSED = re.compile(
    rb"\x1f\x8b\x08[\x00-\x1f]|BZh[1-9]1AY|\xfd7zXZ|\x28\xb5\x2f\xfd|\x04\x22\x4d\x18|PK\x03\x04|7z\xbc\xaf|Rar!"
    rb"|\xff\xd8\xff[\xe0\xe1\xdb]|\x89PNG|GIF8|RIFF|....ftyp|\x1a\x45\xdf\xa3|OggS|fLaC|%PDF|PAR1",
    re.DOTALL,
)
"""gzip, bzip2, xz, zstd, LZ4, zip, 7z, RAR; JPEG, PNG, GIF, WebP, MP4, Matroska, Ogg, FLAC, PDF, Parquet."""


def plain_size(stored: int) -> int | None:
    """The size of the plain bytes of an encrypted blob; ``None`` if no encrypted blob has this size."""
    blocks, rest = divmod(stored, BLOCK + TAG)
    return None if 0 < rest <= TAG else blocks * BLOCK + max(rest - TAG, 0)


def is_surely_plain(beginning: bytes, size: int) -> bool:
    """Whether a blob of ``size`` bytes cannot have been encrypted by a server."""
    if plain_size(size) is None or _COMPRESSED.match(beginning):
        return True
    return len(zlib.compress(beginning, wbits=-15)) <= len(beginning) - MIN_SAVING
