"""The bytes of a version, verified against its ETag.

Part files and inline data are blocks of at most 1 MiB, each preceded by a hash of 32 bytes.
"""

import hashlib
import io
from collections.abc import Generator, Iterator
from contextlib import AbstractContextManager, closing
from pathlib import Path
from typing import BinaryIO
from uuid import UUID

from bleepstore_minio_compat.volume.format.reasons import Reason, UnreadableError, damaged
from bleepstore_minio_compat.volume.format.records import Part, Version
from bleepstore_minio_compat.volume.format.volume_files import folder_exists, open_file

BLOCK_SIZE = 1 << 20
_HASH_SIZE = 32


def stored_size(size: int) -> int:
    return size + _HASH_SIZE * -(-size // BLOCK_SIZE)


def read(root: Path, version: Version) -> Generator[bytes, None, None]:
    if version.problem:
        raise UnreadableError(version.problem.reason, version.problem.detail)
    if version.delete_marker:
        return
    digests = []
    remaining = version.size
    last_block = b""
    for part in version.parts:
        md5 = hashlib.md5(usedforsecurity=False)
        with closing(_blocks(root, version, part)) as blocks:
            for block in blocks:
                md5.update(block)
                remaining -= len(block)
                if remaining:
                    yield block
                else:
                    last_block = block
        digests.append(md5.digest())
    actual = _etag(digests, multipart=version.multipart)
    if actual != version.etag:
        raise _mismatch(version, actual)
    if last_block:
        yield last_block


def _mismatch(version: Version, actual: str) -> UnreadableError:
    """The error for data that does not match its ETag.

    With `--no-compat`, MinIO uses a random UUID instead of the MD5 of an object or a part.
    """
    detail = f"the data has the ETag {actual} instead of {version.etag}"
    if version.multipart:
        return damaged(f"{detail}, which also happens if MinIO ran with --no-compat")
    if UUID(version.etag).version == 4:
        return UnreadableError(
            Reason.NOT_VERIFIABLE, f"{detail}: MinIO ran with --no-compat, or it is damaged"
        )
    return damaged(detail)


def _etag(digests: list[bytes], *, multipart: bool) -> str:
    if not multipart:
        return digests[0].hex()
    return f"{hashlib.md5(b''.join(digests), usedforsecurity=False).hexdigest()}-{len(digests)}"


def _blocks(root: Path, version: Version, part: Part) -> Generator[bytes, None, None]:
    if not part.size:
        return
    with _open_part(root, version, part) as file:
        actual = file.seek(0, io.SEEK_END)
        expected = stored_size(part.size)
        if actual != expected:
            raise damaged(f"part.{part.number} has {actual} bytes instead of {expected}")
        file.seek(0)
        yield from _without_hashes(file, part)


def _without_hashes(file: BinaryIO, part: Part) -> Iterator[bytes]:
    for offset in range(0, part.size, BLOCK_SIZE):
        size = min(BLOCK_SIZE, part.size - offset)
        file.seek(_HASH_SIZE, io.SEEK_CUR)
        block = file.read(size)
        if len(block) != size:
            raise damaged(f"part.{part.number} was truncated while being read")
        yield block


def _open_part(root: Path, version: Version, part: Part) -> AbstractContextManager[BinaryIO]:
    folder = version.location.folder
    inline = version.location.inline
    if inline is not None and not (folder and folder_exists(root, folder)):
        return io.BytesIO(inline)
    return open_file(root, (*folder, f"part.{part.number}"))
