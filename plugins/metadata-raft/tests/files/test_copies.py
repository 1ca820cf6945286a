"""After a write, a blob is on two nodes, and every node can read it."""

import asyncio

import pytest
from bleepstore.storage import Blob, BlobMissing, Capabilities, Damaged, Layout, StorageBackend, Unavailable
from bleepstore.testing.scrubbed_storage import ScrubbedStorageKit
from bleepstore.testing.storage import StorageFactory, damage_file, random_bytes
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http import client

from tests.support.waiting import async_wait_for

from .conftest import Cluster, Node, names_in

pytestmark = pytest.mark.anyio
MIB = 1024 * 1024


class TestSpreadBackend(ScrubbedStorageKit):
    """A node fulfils the contract of a storage backend. It is alone, because each node deletes only its own
    copies."""

    capabilities = Capabilities(layout=Layout.OPAQUE, inline=True, scrub=True)
    checks_ranges = True

    @pytest.fixture
    def make_backend(self, tmp_path) -> StorageFactory:
        return lambda: Node("a", tmp_path / "a").files

    def traces(self, storage: StorageBackend) -> set[str]:
        return names_in(storage.backend.path("0" * 32).parents[2])

    def damage(self, storage: StorageBackend, blob: Blob) -> bool:
        return damage_file(storage.backend.path(blob.name))


def is_first(node: Node, ending: int, other: str) -> bool:
    """Whether a node prefers one other node for blobs with this ending."""
    return node.files.copies.others(f"{ending:032x}")[0].id == other


async def test_write_is_answered_after_two_holders_have_it(cluster, put, read):
    for id, node in cluster.nodes.items():
        data = random_bytes(3 * MIB + 5)
        blob = await put(node, data, pieces=7)
        assert id in cluster.having(blob)
        assert cluster.having(blob) == set(node.files.copies.placement.holders(blob.name))
        for other in cluster.nodes.values():
            assert await read(other, blob) == data
            assert await read(other, blob, MIB + 3, 2 * MIB) == data[MIB + 3 : 3 * MIB + 3]
        assert not any([await node.disk.in_flight() for node in cluster.nodes.values() if node.id != id])


async def test_copy_is_sent_while_the_client_sends(cluster):
    """Nodes hold only one piece in memory, and both have the last byte at almost the same time."""
    node = cluster["a"]
    staged = await node.files.stage(node.files.new_name("0" * 32))
    (other,) = set(node.files.copies.placement.holders(staged.name)) - {"a"}
    for _ in range(8):
        await staged.write(random_bytes(MIB))
    temporary = cluster[other].disk.temporary(staged.name)
    await async_wait_for(lambda: temporary.exists() and temporary.stat().st_size >= 4 * MIB)
    await staged.discard()
    await async_wait_for(lambda: not cluster[other].names())


async def test_cancelled_write_leaves_nothing_on_any_node(cluster):
    for turns in range(0, 60, 3):
        staged = await cluster["a"].files.stage(cluster["a"].files.new_name(f"{turns:032x}"))
        await staged.write(random_bytes(MIB))
        publishing = asyncio.create_task(staged.publish())
        for _ in range(turns):
            await asyncio.sleep(0)
        publishing.cancel()
        await asyncio.wait((publishing,))
        await staged.discard()
    await async_wait_for(lambda: not any(node.names() for node in cluster.nodes.values()))


async def test_node_that_dies_during_a_write_is_replaced_by_the_next(cluster, put, read):
    node = cluster["a"]
    data = random_bytes(4 * MIB)
    staged = await node.files.stage(node.files.new_name("1" * 32))
    (other,) = set(node.files.copies.placement.holders(staged.name)) - {"a"}
    await staged.write(data[:MIB])
    await cluster[other].kill()
    for at in range(1, 4):
        await staged.write(data[at * MIB : (at + 1) * MIB])
    blob = await staged.publish()
    await staged.settle()
    (third,) = set("abc") - {"a", other}
    assert cluster.having(blob) == {"a", third}
    assert await read(cluster[third], blob) == data


async def test_hanging_node_is_replaced_in_a_write_after_it_left_service(cluster, put, monkeypatch):
    """The machine accepts connections and data, but does not answer."""
    monkeypatch.setattr(client, "PROGRESS_TIMEOUT", 3600)
    monkeypatch.setattr(client, "LOOK_INTERVAL", 0.05)
    monkeypatch.setattr(client, "LEFT_TIMEOUT", 0.05)
    silent = cluster["b"]
    asked = asyncio.Event()
    gone = asyncio.Event()

    async def take(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        asked.set()
        await reader.read()
        writer.close()
        gone.set()

    async with await asyncio.start_server(take, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        silent.membership.me = Member("b", f"127.0.0.1:{port}")
        cluster.tell()
        name = f"{'3' * 30}{next(at for at in range(256) if is_first(cluster['a'], at, 'b')):02x}"
        writing = asyncio.create_task(put(cluster["a"], random_bytes(MIB), name=name))
        await asked.wait()
        cluster.tell(out=("b",))
        async with asyncio.timeout(60):
            assert cluster.having(await writing) == {"a", "c"}
            await gone.wait()


async def test_write_uses_a_node_out_of_service_only_if_the_others_are_too_few(cluster, put):
    cluster.tell(out=("b",))
    for _ in range(8):
        assert cluster.having(await put(cluster["a"], b"two are enough")) == {"a", "c"}
    await cluster["c"].kill()
    assert cluster.having(await put(cluster["a"], b"c is still in service")) == {"a", "b"}
    cluster.tell(out=("b", "c"))
    assert cluster.having(await put(cluster["a"], b"c has left service")) == {"a", "b"}


async def test_write_is_refused_if_too_few_nodes_are_in_service_or_answer(cluster):
    for id in "bc":
        await cluster[id].kill()
    cluster.tell(out=("b", "c"))
    with pytest.raises(Unavailable, match=r"storage\.sync"):
        await cluster["a"].files.stage("2" * 32)


async def test_write_with_too_few_copies_fails_and_leaves_nothing(cluster, put):
    for id in "bc":
        await cluster[id].kill()
    with pytest.raises(Unavailable, match="too few durable copies"):
        await put(cluster["a"], b"x" * 1000)
    assert cluster["a"].names() == set()


async def test_write_in_cluster_of_one_node_needs_one_copy(tmp_path, put):
    cluster = Cluster(tmp_path)
    await cluster.add("only")
    blob = await put(cluster["only"], b"alone")
    assert cluster.having(blob) == {"only"}
    await cluster.stop()


async def test_one_copy_is_enough_if_sync_is_one(tmp_path, put):
    cluster = Cluster(tmp_path)
    await cluster.add("a", "b", sync=1)
    blob = await put(cluster["a"], b"on both, if possible")
    await async_wait_for(lambda: len(cluster.having(blob)) >= 2)
    await cluster["b"].kill()
    assert cluster.having(await put(cluster["a"], b"alone")) == {"a"}
    await cluster.stop()


async def test_blob_is_missing_only_if_every_node_confirms_it(cluster):
    blob = Blob(name="3" * 32, size=5)
    with pytest.raises(BlobMissing):
        await cluster["a"].files.open(blob)
    await cluster["b"].kill()
    with pytest.raises(Unavailable):
        await cluster["a"].files.open(blob)


async def test_damaged_copy_proves_no_loss_while_the_other_holder_is_silent(cluster, put):
    blob = await put(cluster["a"], b"data")
    (other,) = cluster.having(blob) - {"a"}
    cluster["a"].path(blob).write_bytes(b"")
    await cluster[other].kill()
    for name in set("abc") - {other}:
        with pytest.raises(Unavailable):
            await cluster[name].files.open(blob)
    with pytest.raises(Damaged):  # the scrub still reports this copy
        await cluster["a"].files.verify(blob)


@pytest.mark.full
async def test_read_continues_at_another_node_if_one_dies(cluster, put, read):
    data = random_bytes(24 * MIB)
    blob = await put(cluster["a"], data, pieces=24)
    (third,) = set("abc") - cluster.having(blob)
    reader = await cluster[third].files.open(blob)
    source = reader._reader.member.id
    received = b""
    async for piece in reader:
        if not received:
            await cluster[source].kill()
        received += piece
    await reader.close()
    assert received == data
    assert reader._reader.member.id != source


@pytest.mark.parametrize("place", [10, 2 * MIB])
async def test_read_of_damaged_copy_uses_another_copy_and_replaces_it(cluster, put, read, place):
    """Damage in the first piece is found when the blob is opened, other damage while it is read."""
    data = random_bytes(3 * MIB)
    blob = await put(cluster["a"], data)
    path = cluster["a"].path(blob)
    with path.open("r+b") as file:
        file.seek(place)
        file.write(bytes([data[place] ^ 1]))
    assert await read(cluster["a"], blob) == data
    await async_wait_for((cluster["a"].root / "quarantine" / blob.name).exists)  # the path is vacated first
    await async_wait_for(lambda: path.exists() and path.read_bytes()[: len(data)] == data)
    assert [path.name for path in (cluster["a"].root / "quarantine").iterdir()] == [blob.name]


async def test_copy_received_by_dead_process_is_kept_while_its_writer_lives(cluster):
    staged = await cluster["a"].files.stage(f"{'0' * 30}00")
    await staged.write(b"x" * 100)
    blob = await staged.publish()
    (other,) = cluster.having(blob) - {"a"}
    node = cluster[other]
    (node.root / "journal" / "dead").write_text(blob.name + "\n")
    assert list(await node.files.abandoned()) == []
    assert blob.name in await node.files.in_flight()
    await staged.settle()  # the journal is updated in a thread

    async def is_abandoned() -> bool:
        return list(await node.files.abandoned()) == [blob.name]

    await async_wait_for(is_abandoned)


async def test_interrupted_write_of_dead_processes_is_resolved_by_any_node(cluster, put):
    """The nodes must not wait for each other forever."""
    blob = await put(cluster["a"], b"x" * 100)
    nodes = [cluster[id] for id in cluster.having(blob)]
    for node in nodes:
        (node.root / "journal" / "dead").write_text(blob.name + "\n")
    assert [list(await node.files.abandoned()) for node in nodes] == [[blob.name], [blob.name]]
    await nodes[0].files.delete(blob.name)
    assert cluster.having(blob) == set()


async def test_interrupted_writes_are_kept_while_a_node_does_not_answer(cluster, put):
    """The silent node may be writing a blob whose copy a dead process has left here."""
    blob = await put(cluster["a"], b"x" * 100)
    (cluster["a"].root / "journal" / "dead").write_text(blob.name + "\n")
    await cluster["b"].kill()
    assert list(await cluster["a"].files.abandoned()) == []
    await cluster["b"].listen()
    assert list(await cluster["a"].files.abandoned()) == [blob.name]


@pytest.mark.parametrize("anyio_backend", [("asyncio", {"use_uvloop": True})], ids=["uvloop"])
async def test_request_on_closed_connection_raises_unavailable(cluster):
    """Another error would fail the write with status 500, without an attempt on another node."""
    call = await cluster["a"].files.client.call(
        cluster["b"].membership.me, "PUT", f"/blobs/{0:032x}", body=True
    )
    call._connection.transport.abort()
    await asyncio.sleep(0.01)
    with pytest.raises(Unavailable):
        await call.answer()
