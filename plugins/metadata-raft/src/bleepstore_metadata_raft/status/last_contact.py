"""The last time at which this node had all writes of the other nodes.

When this node reads one of its own heartbeats from the log, it has all entries that were written before this
heartbeat was proposed. While the log does not answer, as during an election, the other nodes are asked by
HTTP. If none is in service, none has applied more entries than this node, and the silent ones are too few to
have a working log of their own, then no node accepts writes, and this node lacks nothing.

A node that is still catching up after its start does not count among these answers, because a power cut may
have taken entries that it had applied. Its own contact only shows that the network works: the engine refuses
answers until the node has caught up.
"""

from __future__ import annotations

import asyncio
from typing import NamedTuple

from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.in_service import LEASE, SILENCE, Service
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.old_nodes import is_too_old
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.replication.log_role import LogRole
from bleepstore_metadata_raft.status.cluster_status import ask_status

ALONE = (1 << 64) - 1
"""This value replaces a time if there are no other nodes."""


def is_recent(current_at: int) -> bool:
    """Whether a node that had everything at that time may answer that something does not exist.

    Each call reads the clock: a process that was suspended for a while has an old ``current_at``.
    """
    if current_at == 0:  # unknown. The clock also begins at 0, when the machine boots
        return False
    return current_at == ALONE or 0 <= clock() - current_at <= SILENCE


def _harmless_silences(members: int, role: LogRole | None) -> int:
    """The number of members that cannot write without the others."""
    if role is not LogRole.CLUSTERED:
        return 0  # a single node is enough to write to PostgreSQL, or to the only copy of the log
    copies = 5 if members >= 5 else 3
    return copies // 2


class _State(NamedTuple):
    """The answer of another node."""

    in_service: bool
    applied: int
    is_catching_up: bool


class Contact:
    """The contact of this node with the others."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._agreed = 0
        """The last time at which most nodes agreed that no node accepts writes."""

    async def current_at(self, service: Service, role: LogRole | None) -> int:
        """The last time at which this node had everything, in milliseconds of :func:`clock`. 0: unknown.

        ``role`` is that of this node, or ``None`` with PostgreSQL.
        """
        others = self._client.membership.others
        if not others:
            return ALONE
        now = clock()
        if now - service.read_back > LEASE and await self._nobody_writes(service, others, role):
            self._agreed = now
        return max(service.read_back, self._agreed)

    async def _nobody_writes(self, service: Service, others: list[Member], role: LogRole | None) -> bool:
        answers = await asyncio.gather(*map(self._state, others))
        known = [state for state in answers if state is not None]
        if len(others) - len(known) > _harmless_silences(1 + len(others), role):
            return False
        witnesses = known
        if service.read_back:  # otherwise this node is catching up as well
            witnesses = [state for state in known if not state.is_catching_up]
        if 2 * (1 + len(witnesses)) <= 1 + len(others):
            return False
        return not any(state.in_service or state.applied > service.applied for state in known)

    async def _state(self, member: Member) -> _State | None:
        """The state of a node. ``None``: it does not answer."""
        try:
            answer = await ask_status(self._client, member)
        except StorageFault:
            return None
        # A node that is too old does not say whether it is catching up, so it is not a witness.
        is_catching_up = is_too_old(answer) or answer["catching_up"]
        return _State(answer["in_service"], answer["applied"], is_catching_up)
