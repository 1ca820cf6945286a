"""A node does not start if the answers of other nodes forbid it."""

import logging
from collections.abc import Iterable
from functools import partial
from typing import Any

import pytest
from bleepstore.metadata import MetadataFailed
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.membership.node_identity import Identity
from bleepstore_metadata_raft.network.internal_http.faults import OtherSecret, encrypted
from bleepstore_metadata_raft.startup.start_check import StartCheck

pytestmark = pytest.mark.anyio
ME = Identity("me", "disk")
REFUSES = OtherSecret("another secret")


class Others:
    """A client. ``answers``: the answer of each address."""

    def __init__(self, **answers: Any) -> None:
        self.membership = Membership(Member("me", "me:1"))
        self._answers = answers

    async def ask(self, member: Member, method: str, path: str) -> Any:
        answer = self._answers.get(member.address.partition(":")[0], Unavailable("no answer"))
        if isinstance(answer, Exception):
            raise answer
        return answer


def node(id: str, *members: str, disk: str = "") -> dict[str, Any]:
    known = [{"id": name, "address": f"{name}:1"} for name in members]
    return {"id": id, "disk": disk, "members": known, "catching_up": False}


def old_node(id: str) -> dict[str, Any]:
    return {"id": id, "version": "0.8.0", "members": []}


async def check(
    peers: str,
    *,
    refusing_logs: Iterable[str] = (),
    old_logs: Iterable[str] = (),
    is_starting: bool = True,
    **answers: Any,
) -> None:
    async def addresses() -> list[str]:
        return [f"{name}:1" for name in peers]

    async def refuses(address: str) -> OtherSecret | None:
        return REFUSES if address.partition(":")[0] in refusing_logs else None

    async def has_old_log(address: str) -> bool:
        return address.partition(":")[0] in old_logs

    start_check = StartCheck(Others(**answers), ME, addresses, refuses, has_old_log)  # type: ignore[arg-type]
    await start_check.check(asks_itself=True, is_starting=is_starting)


async def test_old_node_is_found_at_address_known_only_to_members() -> None:
    with pytest.raises(MetadataFailed, match=r"older than 0\.8 is running at old:1,"):
        await check("a", a=node("a", "a", "old"), old=old_node("old"))


async def test_silent_node_blocks_the_start_only_with_an_old_log_server() -> None:
    await check("ab")
    with pytest.raises(MetadataFailed, match=r"older than 0\.8 is running at b:1,"):
        await check("ab", old_logs="b")


async def test_serving_node_continues_next_to_old_nodes() -> None:
    await check("ab", a=old_node("a"), old_logs="b", is_starting=False)


async def test_node_refused_by_most_others_has_wrong_secret() -> None:
    with pytest.raises(MetadataFailed, match=r"cluster\.secret: differs from that of .* a:1, b:1"):
        await check("ab", a=REFUSES, refusing_logs="b")


async def test_node_with_wrong_secret_does_not_stop_others(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.ERROR):
        await check("ab", a=REFUSES, b=node("b"))
        await check("ab", a=REFUSES)  # b has not started yet
    assert "the node at a:1 has a different cluster.secret" in caplog.text


async def test_copied_disk_is_found_at_address_known_only_to_members() -> None:
    await check("a", a=node("a", "a", "old"), old=node("me", disk="another"))
    with pytest.raises(MetadataFailed, match=r"at old:1 .*a copy of"):
        await check("a", a=node("a", "a", "old"), old=node("me", disk="disk"))


async def test_copied_disk_is_found_at_the_same_address() -> None:
    with pytest.raises(MetadataFailed, match="is running at me:1 with a copy"):
        await check("", me=node("me", disk="disk"))


async def test_member_refused_by_most_members_has_wrong_secret_although_other_peers_are_silent() -> None:
    client = Others(a=REFUSES, b=REFUSES)
    client.membership.update([Member(name, f"{name}:1") for name in ("me", "a", "b")], 1, ())

    async def addresses() -> list[str]:
        return [f"{name}:1" for name in "abcde"]

    async def is_silent(address: str) -> None:
        return None

    with pytest.raises(MetadataFailed, match=r"cluster\.secret: differs"):
        await StartCheck(client, ME, addresses, is_silent, is_silent).check(asks_itself=False)


async def test_only_members_with_another_mode_of_encryption_stop_a_node() -> None:
    client = Others(a=encrypted("a"), b=encrypted("b"), c=encrypted("c"))

    async def addresses() -> list[str]:
        return [f"{name}:1" for name in "abcde"]

    async def is_silent(address: str) -> None:
        return None

    start_check = partial(StartCheck, client, ME, addresses, is_silent, is_silent)
    await start_check(stored_members=["d:1", "e:1"]).check(asks_itself=False)
    with pytest.raises(MetadataFailed, match=r"cluster\.encrypt: differs"):
        await start_check(stored_members=["a:1", "b:1"]).check(asks_itself=False)
