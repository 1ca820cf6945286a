import asyncio

from bleepstore_metadata_raft.membership.members import Member, Membership


def test_peers_may_name_the_node_itself():
    membership = Membership.from_peers("b:1", ["c:1", "b:1", "a:1"])
    assert [member.id for member in membership.members] == ["a:1", "b:1", "c:1"]
    assert membership.me == Member("b:1", "b:1")
    assert membership.in_service("c:1")
    assert not membership.in_service("d:1")


async def _after_change(membership, *change):
    waiting = asyncio.ensure_future(membership.changed())
    await asyncio.sleep(0)
    membership.update(*change)
    return await asyncio.wait([waiting], timeout=0.05)


def test_member_out_of_service_stays_a_member():
    async def run():
        membership = Membership(Member("a", "a:1"), [Member("b", "b:1")])
        done, _ = await _after_change(membership, membership.members, 7, {"b"})
        assert done
        assert not membership.in_service("b")
        assert len(membership.members) == 2
        assert membership.number == 7
        done, pending = await _after_change(membership, membership.members, 7, {"b"})
        assert not done  # nothing has changed
        pending.pop().cancel()

    asyncio.run(run())
