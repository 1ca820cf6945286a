"""Spans of the blobs at a target, as an export reads them for copied parts."""

import random

import pytest
from bleepstore.storage import Blob, Damaged
from bleepstore_backup.targets.files import TargetFiles, blob_file, whole
from bleepstore_backup.targets.saved_blobs import FAR, SavedBlobs
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend

pytestmark = pytest.mark.anyio

DATA = random.Random(1).randbytes(FAR + 2 * 65536 - 7)
LABEL = b"label"
BLOB = Blob(name="ab" * 16, size=len(DATA))


async def saved(data):
    files = TargetFiles("test://", NativeMemoryBackend(), [bytes(32)])
    await files.backend.start("backups", fresh=True)
    content = len(LABEL).to_bytes(2) + LABEL + data
    await files.write(blob_file(BLOB.name), whole(content), len(content))
    return SavedBlobs(files)


async def read(blobs, start, length):
    reader = await blobs.open(BLOB, start, length)
    try:
        return b"".join([piece async for piece in reader]), reader.skipped
    finally:
        await reader.close()


async def test_late_span_is_read_from_its_own_block():
    blobs = await saved(DATA)
    for start in (0, FAR - 1, FAR, FAR + 65536 - 8, FAR + 65536 - 7, len(DATA) - 1):
        for length in (1, 70_000, None):
            data, skipped = await read(blobs, start, length)
            assert data == DATA[start:][:length]
            assert start < FAR or start - skipped < 65536


async def test_span_behind_the_end_of_a_short_file_is_damage():
    with pytest.raises(Damaged, match="truncated"):
        await read(await saved(DATA[:1000]), FAR, 1)
