"""The file `format.json` of a MinIO volume, the settings of a bucket in it, and an `fs.json`."""

from __future__ import annotations

from contextlib import suppress
from datetime import UTC, datetime

from bleepstore_minio_compat.volume.format import UnreadableError, Version
from bleepstore_minio_compat.volume.format.bucket_metadata import parse_bucket
from bleepstore_minio_compat.volume.format.plain_objects import parse_fs_json
from bleepstore_minio_compat.volume.format.reader import require_single_drive

WORDS = (
    *(b"\xc0", b"\xc3", b"\x90", b"\x80", b"\xc4\x00", b"\xc7\x0c\x05", b"\xd6\xff", b"\xdd\xff\xff\xff\xff"),
    *(b"\xb0PolicyConfigJSON", b'"format":"xl"', b'"format":"fs"', b'"sets":[[]]', b"[" * 500),
    *(b'{"version":"1.0.2","meta":{"etag":"', b'"parts":[{"size":1}]'),
)


def check(data: bytes) -> None:
    """The input is taken for each of the three."""
    with suppress(UnreadableError):
        parse_fs_json(Version(None, datetime.fromtimestamp(0, UTC)), data)
    with suppress(UnreadableError):
        require_single_drive(data)
    with suppress(UnreadableError):
        bucket = parse_bucket("bucket", data)
        assert all(type(document) is bytes for document in bucket.settings.values())
