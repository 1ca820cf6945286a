"""Remembers which other nodes have little space, so that writes pass them over without sending the file."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from time import monotonic

from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.files.free_space import SMALL_FILE, UNLIMITED
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Client

MAX_AGE = 1.0
"""Seconds after which a node is asked again."""
PLENTY = 16 * 1024**3
"""A node with this many available bytes is not asked again before it refuses a copy."""
ANSWER_WAIT = 2.0
"""Seconds for which a write waits for the answers."""


class PeerSpace:
    """The available bytes of other nodes, as one process knows them. A node that is not listed has space."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._available: dict[str, int] = {}
        self._with_emergency: dict[str, int] = {}
        """The available bytes of each node, including its emergency space. See ``free_space``."""
        self._expires: dict[str, float] = {}
        self._answering: set[str] = set()
        """The nodes that have answered the last question."""
        self._asking: dict[str, asyncio.Task[None]] = {}

    def fits(self, member: Member, size: int | None, *, is_emergency: bool = False) -> bool:
        """Whether a node had space for a file when it was last asked. An old answer is renewed for later."""
        if member.id not in self._available:
            return True
        self._renew(member)
        available = self._with_emergency if is_emergency else self._available
        return available[member.id] > (SMALL_FILE if size is None else size)

    def note_refusal(self, member: Member) -> None:
        """Record that a node has refused a copy for lack of space."""
        self._available[member.id] = self._with_emergency[member.id] = 0
        self._expires[member.id] = 0.0

    async def ask(self, members: Iterable[Member]) -> None:
        """Renew the old answers of these nodes now."""
        if tasks := [task for member in members if (task := self._renew(member))]:
            await asyncio.wait(tasks, timeout=ANSWER_WAIT)

    async def answering(self, members: Sequence[Member], wanted: int) -> list[Member]:
        """Those of these nodes that answer. Waits for new answers only if fewer than ``wanted`` are known."""
        for member in members:
            self._renew(member)
        if sum(member.id in self._answering for member in members) < wanted:
            await self.ask(members)
        return [member for member in members if member.id in self._answering]

    def _renew(self, member: Member) -> asyncio.Task[None] | None:
        if member.id not in self._asking and monotonic() >= self._expires.get(member.id, 0):
            self._asking[member.id] = asyncio.create_task(self._ask(member), name=f"ask {member} for room")
        return self._asking.get(member.id)

    async def _ask(self, member: Member) -> None:
        try:
            answer = await self._client.ask(member, "GET", "/room")
            available = int(answer["bytes"])
            with_emergency = int(answer["last"])
            self._answering.add(member.id)
        except StorageFault:
            available = with_emergency = UNLIMITED  # a write will find that it does not answer
            self._answering.discard(member.id)
        finally:
            del self._asking[member.id]
        self._expires[member.id] = monotonic() + MAX_AGE
        if available < PLENTY:
            self._available[member.id] = available
            self._with_emergency[member.id] = with_emergency
        else:
            self._available.pop(member.id, None)

    async def stop(self) -> None:
        if tasks := list(self._asking.values()):
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
