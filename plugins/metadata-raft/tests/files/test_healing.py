"""The copies of a dead member are replaced, and the substitutes are deleted after its return."""

import json
import math

import pytest
from bleepstore.sqlite.disk_reserve import nearly_full_below
from bleepstore.storage import OutOfSpace, Unavailable
from bleepstore_metadata_raft.files import free_space, peer_space
from bleepstore_metadata_raft.files.free_space import Space, healing_space
from bleepstore_metadata_raft.files.repair import healing_schedule
from bleepstore_metadata_raft.files.repair.healing_pass import HealingPass
from bleepstore_metadata_raft.files.repair.healing_schedule import Healing
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.membership.node_site import Site
from bleepstore_metadata_raft.membership.roster import Roster

from tests.support.waiting import async_wait_for

from .conftest import at_home
from .test_full_nodes import count_requests, full, held_by

pytestmark = pytest.mark.anyio
GIB = 1024**3


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(healing_schedule, "POLL_INTERVAL", 0.02)
    monkeypatch.setattr(healing_schedule, "PAUSES", (0.02, 0.02))
    monkeypatch.setattr(free_space, "MAX_AGE", 0)
    monkeypatch.setattr(peer_space, "MAX_AGE", 0)


@pytest.fixture
async def write(cluster, store, put):
    """Write objects whose files have these holders."""
    bucket = await store.make_bucket("placed")

    async def write(holders, count=4):
        blobs = []
        for name in held_by(cluster, *holders)[:count]:
            blobs.append(await put(cluster[holders[0]], bytes(10_000), name=name))
            await store.put(bucket, name, blob=name, size=10_000)
        assert len(blobs) == count
        return blobs

    return write


async def kill(cluster, ids):
    """These nodes are down, all others are in service, and all have a release that heals."""
    for id in ids:
        await cluster[id].kill()
    cluster.tell(out=tuple(ids))
    for node in cluster.nodes.values():
        node.membership.healed = dict.fromkeys(cluster.nodes, ())


async def wait_until_healed(cluster, dead):
    living = [node for id, node in cluster.nodes.items() if id not in dead]
    await async_wait_for(lambda: all(node.membership.healed_here == set(dead) for node in living))


async def run_pass(node, store, dead):
    work = HealingPass(node.files, store.engine, frozenset(dead), lambda: False)
    await work.count()
    await work.send()
    return work


async def test_files_survive_the_death_of_one_node_after_another(cluster, fill, rounds, read):
    await cluster.add("d", "e")
    blobs = await fill(24)
    rounds.start("abcde", heal_after=0)
    for dead in "a", "ab", "abc":
        await rounds.stop(dead[-1])
        await kill(cluster, dead)
        await wait_until_healed(cluster, dead)
        assert {len(cluster.having(blob) - set(dead)) for blob in blobs} == {2}
        await rounds.wait_for_problems()
    assert [len(await read(cluster["e"], blob)) for blob in blobs] == [blob.size for blob in blobs]

    for id in "abc":
        await cluster[id].listen()
    cluster.tell()
    rounds.start("abc", heal_after=0)
    await async_wait_for(lambda: at_home(cluster, blobs))
    assert not cluster["e"].membership.healed_here


@pytest.mark.parametrize("reason", ["too early", "off", "older release", "out of service", "no lease"])
async def test_node_does_not_heal(cluster, store, reason):
    await kill(cluster, "ac" if reason == "out of service" else "c")
    if reason == "older release":
        del cluster["a"].membership.healed["c"]
    store.engine.has_lease = reason != "no lease"
    heal_after = {"too early": 600, "off": math.inf}.get(reason, 0)
    assert not Healing(cluster["a"].files, store.engine, heal_after).replaced


async def test_restarted_node_believes_a_node_that_has_healed(cluster, store):
    await kill(cluster, "c")
    cluster["a"].membership.healed["b"] = ["c"]
    assert Healing(cluster["a"].files, store.engine, 600).replaced == {"c"}
    assert not Healing(cluster["a"].files, store.engine, math.inf).replaced


async def test_member_with_an_older_release_is_reported(cluster, rounds):
    await kill(cluster, "c")
    del cluster["a"].membership.healed["b"]
    rounds.start("a", heal_after=0)
    problems = await rounds.wait_for_problems("healing-stopped")
    assert "node b last ran release 0.6" in problems["healing-stopped"]


def test_roster_remembers_the_last_release_of_each_member():
    note = {"node": "a", "address": "a:9100", "disk": "disk"}
    roster = Roster()
    roster.apply(1, {**note, "kind": "in", "healed": []})
    restarted = Roster()
    restarted.load(json.loads(json.dumps(roster.dump())))
    assert restarted.healed == {"a": []}
    restarted.apply(2, {**note, "kind": "beat"})
    assert restarted.healed == {}


async def test_only_the_first_live_holder_sends(cluster, store, write):
    await cluster.add("d")
    for node in cluster.nodes.values():
        node.files.copies.replicas = 3
    (blob,) = await write("abc", 1)
    await async_wait_for(lambda: at_home(cluster, [blob]))
    dead, first, second = cluster["a"].files.copies.placement.holders(blob.name)
    await kill(cluster, dead)
    waiting = await run_pass(cluster[second], store, dead)
    assert waiting.created == 0
    assert waiting.other_senders == {first}
    assert (await run_pass(cluster[first], store, dead)).created == 1


async def test_substitute_goes_to_a_zone_without_a_copy(cluster, store, write):
    cluster.sites = {id: Site(zone="left" if id in "ab" else "right") for id in "abcd"}
    await cluster.add("d")
    blobs = await write("ac", 8)
    await kill(cluster, "c")
    await run_pass(cluster["a"], store, "c")
    assert all(cluster.having(blob) == set("acd") for blob in blobs)


@pytest.mark.parametrize("request_before", [("GET", "/room"), ("PUT", "/blobs")])
async def test_receiver_that_crashes_during_a_pass_keeps_its_place(cluster, store, write, request_before):
    await cluster.add("d")
    (blob,) = await write("ab", 1)
    receiver = cluster[cluster["a"].files.copies.placement.order(blob.name)[2]]

    async def crash(incoming):
        receiver.routes["GET", "/room"] = crash
        raise Unavailable("the node has crashed")

    receiver.routes[request_before] = crash
    work = await run_pass(cluster["a"], store, "b")
    assert work.created == 0
    assert work.obstacles.awaited == {receiver.id}


async def test_copies_in_one_zone_get_a_substitute_in_another(cluster, store, write):
    cluster.sites = {id: Site(zone="left" if id in "ab" else "right") for id in "abcd"}
    await cluster.add("d")
    (blob,) = await write("ac", 1)
    await cluster["a"].files.copies.send(blob, cluster["b"].membership.me)
    await run_pass(cluster["a"], store, "c")
    assert "d" in cluster.having(blob)


async def test_restart_of_a_substitute_causes_no_copies(cluster, store, write):
    await cluster.add("d")
    (blob,) = await write("ab", 1)
    await kill(cluster, "b")
    await run_pass(cluster["a"], store, "b")
    (substitute,) = cluster.having(blob) - set("ab")
    await kill(cluster, "b" + substitute)
    work = await run_pass(cluster["a"], store, "b")
    assert work.created == 0
    assert work.left == 1
    assert work.obstacles.awaited == {substitute}


async def test_full_holder_replaces_its_dead_substitute(cluster, store, write):
    await cluster.add("d")
    with full(cluster, "b"):
        (blob,) = await write("ab", 1)
        (substitute,) = cluster.having(blob) - {"a"}
        await kill(cluster, substitute)
        await Repair(cluster["b"].files, store.engine).round(dead={substitute})
    assert cluster.having(blob) == set("acd")


async def test_substitute_stays_until_the_holder_is_in_service_and_has_its_copy(cluster, store, write):
    (blob,) = await write("ab", 1)
    cluster.tell(out=("b",))
    await run_pass(cluster["a"], store, "b")
    repair = Repair(cluster["c"].files, store.engine)
    await repair.round()
    assert cluster.having(blob) == set("abc")
    assert repair.count.surplus == 0  # otherwise rounds would be repeated during the whole outage

    cluster["b"].path(blob).unlink()
    cluster.tell()
    await repair.round()
    assert cluster.having(blob) == set("ac")


async def test_file_deleted_after_the_scan_gets_no_substitute(cluster, store, write, monkeypatch):
    (blob,) = await write("ab", 1)
    await store.delete(await store.engine.bucket("placed"), blob.name)

    async def earlier_scan(endings):
        yield blob

    monkeypatch.setattr(store.engine, "blobs", earlier_scan)
    await run_pass(cluster["a"], store, "b")
    assert cluster.having(blob) == set("ab")


async def test_damaged_copy_is_reported_and_not_spread(cluster, write, rounds):
    damaged, intact = await write("ab", 2)
    with cluster["a"].path(damaged).open("r+b") as file:
        file.write(b"damage")
    await kill(cluster, "b")
    rounds.start("a", heal_after=0)
    problems = await rounds.wait_for_problems("healing-stopped")
    assert " 1 file." in problems["healing-stopped"]
    assert "last attempt" in problems["healing-stopped"]
    assert cluster["c"].names() == {intact.name}
    assert not cluster["a"].membership.healed_here


async def test_later_write_with_too_few_copies_is_healed(cluster, write, rounds):
    await kill(cluster, "b")
    rounds.start("ac", heal_after=0)
    await wait_until_healed(cluster, "b")
    (blob,) = await write("ab", 1)
    cluster["c"].path(blob).unlink()
    cluster["a"].files.copies.notes.owe("b", has_too_few=True)
    await rounds.wait_for_problems()
    assert cluster.having(blob) == set("ac")


async def test_healing_stops_before_a_disk_is_nearly_full_and_resumes(cluster, write, rounds, monkeypatch):
    blobs = await write("ab", 12)
    free = nearly_full_below(GIB) * 9 // 8 + 55_000

    async def spaces():
        used = sum(path.stat().st_size for path in cluster["c"].root.glob("blobs/*/*"))
        return [Space(free - used, size=GIB, has_metadata=True)]

    monkeypatch.setattr(cluster["c"].files.copies.free_space, "_spaces", spaces)
    monkeypatch.setattr(free_space, "MAX_AGE", 600)
    await kill(cluster, "b")
    rounds.start("a", heal_after=0)
    problems = await rounds.wait_for_problems("healing-stopped")
    assert " 7 files." in problems["healing-stopped"]
    assert "disks of node c" in problems["healing-stopped"]
    assert await rounds.gauge("files_with_too_few_copies") == 7

    # The receiver enforces the limit, and only for healing.
    unsent = next(blob for blob in blobs if "c" not in cluster.having(blob))
    copies = cluster["a"].files.copies
    refused = await copies.send(unsent, cluster["c"].membership.me, is_healing=True)
    assert isinstance(refused.fault, OutOfSpace)
    assert (await copies.send(unsent, cluster["c"].membership.me)).is_durable

    free = GIB
    cluster["c"].files.copies.free_space._expires = 0
    await rounds.wait_for_problems()
    assert all("c" in cluster.having(blob) for blob in blobs)


def test_healing_space_respects_the_sum_of_the_disks_and_the_disk_of_the_metadata():
    small = Space(nearly_full_below(10 * GIB), size=10 * GIB, has_metadata=True)
    # After 400 GiB the small disk would be the emptier one, and get the next file.
    assert 100 * GIB < healing_space([small, Space(500 * GIB, size=1000 * GIB)]) < 400 * GIB
    assert healing_space([small, Space(50 * GIB, size=1000 * GIB)]) <= 0
    assert healing_space([Space(20 * GIB, size=1000 * GIB)] * 2) < 0


async def test_status_shows_the_progress(cluster, write, rounds):
    blobs = await write("ab", 3)
    await kill(cluster, "b")
    requests = count_requests(cluster["c"])
    async with cluster["c"].files.locked(blobs[0].name):
        rounds.start("a", heal_after=0)
        await async_wait_for(lambda: rounds.schedules["a"].healing.left == 1)
        problems = await rounds.wait_for_problems("files-healing")
        assert "2 of 3 are done" in problems["files-healing"]
    await rounds.wait_for_problems()
    assert requests["PUT", "/blobs"] == 3
