"""The file `xl.meta` of a MinIO volume, as it is and with a checksum that fits it."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from pathlib import Path

from bleepstore_minio_compat.volume.format import UnreadableError, Volume
from bleepstore_minio_compat.volume.format.version_bodies import parse_versions
from bleepstore_minio_compat.volume.format.xl_meta import checksum

WORDS = (b"\xc0", b"\x90", b"\x80", b"\xc4\x00", b"\xdd\xff\xff\xff\xff", b"PartIdx", b"x-minio-internal-crc")
VERSIONS_START = 13
WITHOUT_PART_FILES = Volume(Path(__file__).parent)


def check(data: bytes) -> None:
    """Inline data is returned only with the recorded size and ETag."""
    end = VERSIONS_START + int.from_bytes(data[VERSIONS_START - 4 : VERSIONS_START])
    valid = b"\xce" + checksum(data[VERSIONS_START:end]).to_bytes(4)
    for candidate in (data, data[:end] + valid + data[end + len(valid) :]):
        with suppress(UnreadableError):
            for version in parse_versions(candidate, ("bucket", "key")):
                content = b"".join(WITHOUT_PART_FILES.read(version))
                assert len(content) == version.size
                if not version.delete_marker and not version.multipart:
                    assert hashlib.md5(content).hexdigest() == version.etag
