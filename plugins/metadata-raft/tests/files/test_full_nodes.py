"""Writes and repair pass over nodes that have no space."""

import asyncio
import contextlib
import fcntl
from collections import Counter

import pytest
from bleepstore.storage import OutOfSpace, Unavailable
from bleepstore.testing.storage import random_bytes
from bleepstore_backend_local.blobs.staging import LocalStaged
from bleepstore_metadata_raft.files import free_space, peer_space
from bleepstore_metadata_raft.files.free_space import Space, kept_for_metadata, least_for_metadata
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.files.write_marks import WriteMarks
from bleepstore_metadata_raft.membership.node_site import Site

from tests.support.waiting import async_wait_for

from .conftest import Cluster, Node, at_home

pytestmark = pytest.mark.anyio
MIB = 1024**2
GIB = 1024**3
NAMES = [f"{ending:032x}" for ending in range(256)]


@pytest.fixture(autouse=True)
def fresh_measurements(monkeypatch):
    monkeypatch.setattr(free_space, "MAX_AGE", 0)
    monkeypatch.setattr(peer_space, "MAX_AGE", 0)


@contextlib.contextmanager
def full(cluster: Cluster, ids: str, space: int = 0, last: int = 0):
    """These nodes have ``space`` bytes for further files, and ``last`` bytes of emergency space."""

    def limit(node: Node) -> None:
        def used() -> int:
            return sum(path.stat().st_size for path in node.root.glob("blobs/*/*"))

        async def spaces():
            free = MIB + last + capacity - used() - sum(sizes_of_unfinished(node))
            return [Space(free, kept=MIB + last, least=MIB)]

        capacity = used() + space
        patch.setattr(node.files.copies.free_space, "_spaces", spaces)
        patch.setattr(node.files.copies.free_space, "_measured", 0)

    with pytest.MonkeyPatch.context() as patch:
        for id in ids:
            limit(cluster[id])
        yield


def sizes_of_unfinished(node: Node):
    for path in node.root.glob("tmp/*"):
        with contextlib.suppress(FileNotFoundError):
            yield path.stat().st_size


def held_by(cluster: Cluster, *holders: str) -> list[str]:
    placement = cluster["a"].files.copies.placement
    return [name for name in NAMES if set(placement.holders(name)) == set(holders)]


def count_requests(node: Node) -> Counter[tuple[str, str]]:
    requests = Counter[tuple[str, str]]()

    def counting(route, handler):
        def handle(incoming):
            requests[route] += 1
            return handler(incoming)

        return handle

    node.routes |= {route: counting(route, handler) for route, handler in node.routes.items()}
    return requests


@pytest.mark.parametrize("ids", ["a", "b", "ab", "abc"])
async def test_write_goes_to_the_next_nodes_with_space(cluster, put, read, ids):
    await cluster.add("d", "e")
    data = random_bytes(2 * MIB)
    with full(cluster, ids):
        for name in held_by(cluster, "a", "b")[:3]:
            blob = await put(cluster["a"], data, name=name, pieces=3)
            order = cluster["a"].files.copies.placement.order(name)
            assert cluster.having(blob) == set([id for id in order if id not in ids][:2])
            assert await read(cluster["a"], blob) == data
    assert not cluster["a"].files.copies.marks.all()


@pytest.mark.parametrize("others", ["", "b"], ids=["holder has space", "holder is full"])
async def test_write_continues_elsewhere_if_the_space_ends_in_its_middle(cluster, put, read, others):
    await cluster.add("d")
    data = random_bytes(8 * MIB)
    with full(cluster, "a", space=3 * MIB), full(cluster, others):
        blob = await put(cluster["a"], data, name=held_by(cluster, "a", "b")[0], pieces=16)
    assert len(cluster.having(blob) - {"a", *others}) == 2
    assert not cluster["a"].names()
    for id in cluster.having(blob):
        assert await read(cluster[id], blob) == data


@pytest.mark.parametrize("step", ["_write", "_publish"])
async def test_write_continues_elsewhere_if_the_disk_refuses_it(cluster, put, read, monkeypatch, step):
    original = getattr(LocalStaged, step)

    def refuse(staged, *arguments):
        original(staged, *arguments)
        if staged._backend is cluster["a"].disk:
            raise OutOfSpace("quota")

    monkeypatch.setattr(LocalStaged, step, refuse)
    blob = await put(cluster["a"], data := random_bytes(MIB), pieces=4)
    assert cluster.having(blob) == {"b", "c"}
    assert cluster["a"].names() == set()
    assert await read(cluster["a"], blob) == data


async def test_write_that_waits_for_one_copy_gets_two_despite_a_full_holder(tmp_path, put):
    cluster = Cluster(tmp_path)
    await cluster.add("a", "b", "c", sync=1)
    with full(cluster, "b"):
        blob = await put(cluster["a"], b"data", name=held_by(cluster, "a", "b")[0])
        await async_wait_for(lambda: cluster.having(blob) == {"a", "c"})
    await cluster.stop()


async def test_substitute_of_a_full_holder_is_in_its_zone(cluster, put):
    await cluster.add("d")
    cluster.sites = {id: Site(1, zone) for id, zone in zip("abcd", "xxyy", strict=True)}
    cluster.tell()
    for id, expected in ("c", {"a", "d"}), ("a", {"b", "c"}):
        with full(cluster, id):
            for name in held_by(cluster, "a", "c")[:8] if id == "c" else held_by(cluster, "a", "c")[8:16]:
                assert cluster.having(await put(cluster["a"], b"data", name=name)) == expected


@pytest.mark.parametrize("ids", ["ab", "bc", "abc"])
async def test_write_is_out_of_space_only_while_too_few_nodes_have_space(cluster, put, ids):
    with full(cluster, ids):
        for _ in range(2):
            with pytest.raises(OutOfSpace, match="these nodes are full"):
                await put(cluster["a"], b"data")
    assert not any(node.names() for node in cluster.nodes.values())
    assert not await cluster["a"].files.in_flight()
    assert len(cluster.having(await put(cluster["a"], b"data"))) == 2


@pytest.mark.full
@pytest.mark.parametrize("space", [0, 2 * MIB], ids=["from the start", "in the middle"])
@pytest.mark.parametrize("ids", ["ab", "bc", "abc"])
async def test_write_uses_the_emergency_space_before_it_is_refused(cluster, put, read, ids, space):
    data = random_bytes(4 * MIB)
    names = held_by(cluster, "a", "b")
    with full(cluster, ids, space=space, last=6 * MIB):
        blob = await put(cluster["a"], data, name=names[0], pieces=8)
        assert len(cluster.having(blob)) == 2
        assert cluster.having(blob) >= set("abc") - set(ids)
        for id in cluster.having(blob):
            assert await read(cluster[id], blob) == data
        with pytest.raises(OutOfSpace):
            await put(cluster["a"], data * 3, name=names[1], pieces=24)


@pytest.mark.parametrize("id", "ab")
async def test_emergency_space_stays_free_while_other_nodes_have_space(cluster, fill, store, id):
    with full(cluster, id, last=6 * MIB):
        await fill()
        await Repair(cluster[id].files, store.engine).round()
    assert not cluster[id].names()


def test_mark_of_a_running_write_never_seems_dead(tmp_path, monkeypatch):
    writing = WriteMarks(tmp_path / "writing")
    cleaning = WriteMarks(tmp_path / "writing")
    flock = fcntl.flock

    def look_before_locking(file, operation):
        assert operation != fcntl.LOCK_EX or not cleaning.dead()
        flock(file, operation | fcntl.LOCK_NB)

    monkeypatch.setattr(fcntl, "flock", look_before_locking)
    for _ in range(2):
        writing.enter(NAMES[0])
    assert cleaning.all() == {NAMES[0]}
    assert cleaning.dead() == set()
    writing.close()


async def test_full_holder_moves_one_of_two_copies_in_a_zone_to_its_own_zone(cluster, put, store, rounds):
    bucket = await store.make_bucket()
    blobs = []
    for name in held_by(cluster, "a", "b")[:16]:
        blobs.append(await put(cluster["a"], b"data", name=name))
        await store.put(bucket, name, blob=name, size=4)
    await cluster.add("d")
    cluster.sites = {id: Site(1, zone) for id, zone in zip("abcd", "xxyy", strict=True)}
    cluster.tell()
    with full(cluster, "c"):
        rounds.start("abcd")
        await async_wait_for(lambda: all(cluster.having(blob) in ({"a", "d"}, {"b", "d"}) for blob in blobs))


async def test_substitute_asks_again_if_a_better_one_was_in_its_own_round(cluster, put, store):
    await cluster.add("d")
    name = held_by(cluster, "a", "b")[0]
    better, worse = (cluster[id] for id in cluster["a"].files.copies.placement.order(name)[2:])
    with full(cluster, "b"):
        blob = await put(cluster["a"], b"data", name=name)
        await store.put(await store.make_bucket(), "key", blob=name, size=blob.size)
        await cluster["a"].files.copies.send(blob, worse.membership.me)
        better.files.being_deleted.add(name)
        await (repair := Repair(worse.files, store.engine)).round()
        assert repair.count.surplus == 1
        assert len(cluster.having(blob)) == 3
        better.files.being_deleted.clear()
        await repair.round()
    assert cluster.having(blob) == {"a", better.id}


async def test_write_is_unavailable_if_a_node_that_may_have_space_is_down(cluster, put):
    await cluster["c"].kill()
    with full(cluster, "a"), pytest.raises(Unavailable, match="too few durable copies"):
        await put(cluster["a"], b"data")
    assert not cluster["b"].names()


async def test_full_holder_gets_one_file_until_it_has_space(cluster, put):
    requests = count_requests(cluster["b"])
    names = iter(held_by(cluster, "a", "b"))
    with full(cluster, "b"):
        for _ in range(6):
            assert cluster.having(await put(cluster["a"], b"data", name=next(names))) == {"a", "c"}
    assert requests["PUT", "/blobs"] == 1

    async def b_gets_a_copy() -> bool:
        return "b" in cluster.having(await put(cluster["a"], b"data", name=next(names)))

    await async_wait_for(b_gets_a_copy)


async def test_copies_of_a_write_through_a_full_node_are_kept_until_its_process_dies(cluster, store):
    with full(cluster, "a"):
        staged = await cluster["a"].files.stage(NAMES[0])
        await staged.write(b"data")
        blob = await staged.publish()
    for id in "bc":
        await Repair(cluster[id].files, store.engine).round()
    assert cluster.having(blob) == {"b", "c"}
    assert await cluster["b"].files.client.ask(cluster["a"].membership.me, "GET", "/at-work") == [blob.name]
    assert not await cluster["a"].files.abandoned()
    cluster["a"].files.copies.marks.close()
    assert await cluster["a"].files.abandoned() == {blob.name}
    await cluster["a"].files.delete(blob.name)
    await cluster["a"].files.resolve([blob.name])
    assert not cluster.having(blob)
    assert not await cluster["a"].files.in_flight_here()


async def test_repair_keeps_substitutes_quietly_and_moves_them_home(cluster, fill, rounds):
    rounds.start("abc")
    with full(cluster, "b"):
        blobs = await fill(48)
        await async_wait_for(lambda: rounds.schedules["b"].repair.count.passed_over > 0)
        for schedule in rounds.schedules.values():
            schedule.recount()
        assert "stored on other nodes" in (await rounds.wait_for_problems("node-full"))["node-full"]
        await async_wait_for(lambda: not any(one.repair.count.surplus for one in rounds.schedules.values()))
        requests = count_requests(cluster["b"])
        await asyncio.sleep(0.5)
        assert requests["POST", "/held"] <= 2  # of rounds that were under way
        assert all(cluster.having(blob) == {"a", "c"} for blob in blobs)
        assert await rounds.gauge("files_with_too_few_copies") == 0
    await rounds.wait_for_problems()
    await async_wait_for(lambda: at_home(cluster, blobs))


async def test_full_holder_creates_substitutes_for_the_copies_of_a_removed_node(cluster, fill, rounds):
    await cluster.add("d")
    blobs = await fill(48)
    rounds.start("abc")
    with full(cluster, "b"):
        await (gone := cluster.remove("d")).kill()
        await async_wait_for(lambda: all(len(cluster.having(blob)) == 2 for blob in blobs))
        await rounds.wait_for_problems("node-full")
    await gone.files.stop()


async def test_files_have_too_few_copies_while_no_node_has_space(cluster, fill, rounds):
    blobs = await fill()
    rounds.start("ab")
    with full(cluster, "ab"):
        await (gone := cluster.remove("c")).kill()
        problems = await rounds.wait_for_problems("node-full", "too-few-copies")
        assert "because the node is full" in problems["too-few-copies"]
    await rounds.wait_for_problems()
    assert at_home(cluster, blobs)
    await gone.files.stop()


async def test_drain_ends_although_a_new_holder_is_full(cluster, fill, rounds):
    await cluster.add("d")
    blobs = await fill(48)
    rounds.start("abcd")
    with full(cluster, "b"):
        cluster.tell(draining=("d",))
        await async_wait_for(lambda: not cluster["d"].names())
        await rounds.wait_for_problems("node-full")
        assert all(len(cluster.having(blob)) == 2 for blob in blobs)


async def test_damaged_copy_on_a_full_node_is_replaced_on_another(cluster, fill, rounds):
    (blob,) = await fill(1)
    rounds.start("abc")
    await rounds.wait_for_problems()
    cluster["a"].path(blob).write_bytes(bytes(cluster["a"].path(blob).stat().st_size))
    with full(cluster, "a", space=-MIB):
        await cluster["a"].files.verify(blob)
        await async_wait_for(lambda: cluster.having(blob) == {"b", "c"})


@pytest.mark.parametrize(
    ("disk", "kept", "least"),
    [(200 * MIB, 37.5, 34), (GIB, 192, 48), (10 * GIB, 768, 192), (4000 * GIB, 1280, 256)],
)
def test_space_for_metadata_depends_on_the_disk(disk, kept, least):
    assert kept_for_metadata(disk, log_bytes=GIB) == kept * MIB
    assert least_for_metadata(disk, log_bytes=GIB) == least * MIB


@pytest.mark.parametrize("without_space", ["a", "b"])
async def test_node_out_of_service_takes_the_copy_of_a_full_node(cluster, put, without_space):
    cluster.tell(out=("c",))
    with full(cluster, without_space):
        for _ in range(2):  # the second write knows which node is full
            blob = await put(cluster["a"], random_bytes(MIB))
            assert cluster.having(blob) == set("abc") - {without_space}
