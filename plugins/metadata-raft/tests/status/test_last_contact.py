"""The time since which a node may lack writes of others."""

from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.in_service import LEASE
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.replication.log_role import LogRole
from bleepstore_metadata_raft.status import last_contact
from bleepstore_metadata_raft.status.last_contact import ALONE, Contact, is_recent

pytestmark = pytest.mark.anyio
CLUSTERED = LogRole.CLUSTERED


class Others:
    """A client. ``answers``: whether a node is in service, and its index, by id of the nodes that answer."""

    def __init__(self, *names: str, **answers: tuple[bool, int]) -> None:
        self.membership = Membership(Member("me", "me:1"), [Member(name, f"{name}:1") for name in names])
        self._answers = answers

    async def ask(self, member: Member, method: str, path: str) -> Any:
        if member.id not in self._answers:
            raise Unavailable("no answer")
        in_service, applied = self._answers[member.id]
        return {"in_service": in_service, "applied": applied, "catching_up": False}


def service(read_back: int) -> Any:
    return SimpleNamespace(read_back=read_back, applied=7)


async def test_recent_heartbeat_proves_contact_without_requests() -> None:
    now = clock()
    assert await Contact(Others("a", "b")).current_at(service(now), CLUSTERED) == now


@pytest.mark.parametrize(
    ("answers", "knows"),
    [
        ({}, False),
        ({"a": (False, 7)}, True),
        ({"a": (False, 7), "b": (False, 5)}, True),
        ({"a": (False, 7), "b": (True, 7)}, False),
        ({"a": (False, 8)}, False),
    ],
)
async def test_contact_without_log_needs_answers_of_most_nodes(
    answers: dict[str, tuple[bool, int]], knows: bool
) -> None:
    current_at = await Contact(Others("a", "b", **answers)).current_at(service(0), CLUSTERED)
    assert is_recent(current_at) == knows


@pytest.mark.parametrize(
    ("role", "members", "harmless"),
    [(None, 3, 0), (LogRole.CLIENT, 3, 0), (CLUSTERED, 4, 1), (CLUSTERED, 7, 2)],
)
async def test_silent_nodes_that_could_have_a_working_log_end_the_contact(
    role: LogRole | None, members: int, harmless: int
) -> None:
    """They may delete keys, although they are a minority."""
    names = "abcdef"[: members - 1]
    for silent in (harmless, harmless + 1):
        contact = Contact(Others(*names, **dict.fromkeys(names[silent:], (False, 7))))
        assert is_recent(await contact.current_at(service(0), role)) == (silent == harmless)


async def test_node_that_is_catching_up_does_not_prove_contact() -> None:
    class Restarted(Others):
        async def ask(self, member: Member, method: str, path: str) -> Any:
            return {"in_service": False, "applied": 7, "catching_up": True}

    long_ago = clock() - 2 * LEASE
    contact = Contact(Restarted("a", "b"))
    assert await contact.current_at(service(long_ago), CLUSTERED) == long_ago


def test_unknown_contact_is_not_recent_just_after_a_boot(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(last_contact, "clock", lambda: 8000)
    assert not is_recent(0)


async def test_single_node_always_has_contact() -> None:
    assert await Contact(Others()).current_at(service(0), CLUSTERED) == ALONE
