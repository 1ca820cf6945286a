"""A small file needs one thread call on each of its nodes."""

from unittest.mock import Mock

import pytest
from bleepstore.storage import Unavailable
from bleepstore_backend_local.blobs.staging import LocalStaged

from .test_surplus_copies import BLOB

pytestmark = pytest.mark.anyio


async def test_small_file_is_written_and_published_in_one_call(cluster, read, monkeypatch):
    monkeypatch.delattr(LocalStaged, "_start")  # only separate writes need it
    staged = await cluster["a"].files.stage(BLOB.name, size=4)
    buffer = bytearray(b"data")
    await staged.write(buffer)
    buffer[:] = b"next"
    blob = await staged.publish()
    assert blob.name in await cluster["a"].files.in_flight_here()
    await staged.settle()
    assert [await read(cluster[id], blob) for id in cluster.having(blob)] == [b"data", b"data"]


@pytest.mark.parametrize("pieces", [[b"da", b"ta"], [b"data", b"more", b"!"], [b"a", b"data"], [b"d"]])
async def test_other_pieces_are_stored_in_order(cluster, read, pieces):
    staged = await cluster["a"].files.stage(BLOB.name, size=4)
    for piece in pieces:
        await staged.write(piece)
    blob = await staged.publish()
    await staged.settle()
    assert [await read(cluster[id], blob) for id in cluster.having(blob)] == [b"".join(pieces)] * 2


async def test_small_file_goes_to_other_nodes_if_the_disk_refuses_it(cluster, monkeypatch):
    monkeypatch.setattr(cluster["a"].disk, "create", Mock(side_effect=Unavailable("the disk is missing")))
    staged = await cluster["a"].files.stage(BLOB.name, size=4)
    await staged.write(b"data")
    assert cluster.having(await staged.publish()) == {"b", "c"}
    await staged.settle()


async def test_complete_copy_without_its_last_frame_is_not_stored(cluster):
    async def cut_off():
        yield b"data"
        raise Unavailable("the request was cut off")

    node = cluster["a"]
    with pytest.raises(Unavailable):
        await node.files.store_copy(BLOB.name, cut_off(), size=4)
    assert not node.names()
    assert not await node.disk.in_flight()
