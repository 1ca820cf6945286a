"""A read returns the requested bytes as they are stored, or fails."""

import gzip

import pytest
from bleepstore.storage import BackendFailed, Blob, Damaged, Unsupported

from tests.support.emulators.aws_faults import faults, put, storage, timeout
from tests.support.emulators.wrong_ranges import BODY, LENGTH, START, wrong_replies

__all__ = ["faults", "storage", "timeout"]
pytestmark = pytest.mark.anyio

PACKED = gzip.compress(BODY, mtime=0)


@pytest.fixture
def packed(storage, endpoint) -> Blob:
    """A gzip-encoded object of another program."""
    place = storage.upstream.at("bucket/key")
    reply = endpoint.client().put_object(
        **place, Body=PACKED, ContentType="application/gzip", ContentEncoding="gzip"
    )
    return Blob(name="bucket/key", size=len(PACKED), token=reply["ETag"].strip('"'))


@wrong_replies
async def test_read_refuses_a_reply_that_is_not_the_range(storage, faults, read, wrong_reply):
    blob = await put(storage, BODY)
    faults.arm(wrong_reply, method="GET")
    with pytest.raises((BackendFailed, Damaged)):
        await read(blob, START, LENGTH)


async def test_gzip_object_is_read_as_stored(packed, read):
    assert await read(packed) == PACKED
    assert await read(packed, 100, 50) == PACKED[100:150]


@pytest.mark.parametrize("etag_prefix", ["", "W/"])
async def test_read_that_the_service_decompresses_names_the_remedy(packed, faults, read, etag_prefix):
    def decompress(request):
        head = f'HTTP/1.1 200 OK\r\nETag: {etag_prefix}"{packed.token}"\r\nConnection: close\r\n\r\n'
        request.handler.wfile.write(head.encode() + BODY)
        request.handler.close_connection = True

    faults.arm(decompress, times=2, method="GET")
    with pytest.raises(Unsupported, match="no-transform"):
        await read(packed)
