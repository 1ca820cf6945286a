"""The members of the cluster as this process knows them, and which of them are in service."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from time import monotonic

from bleepstore_metadata_raft.membership.node_site import Sites


@dataclass(frozen=True, slots=True, order=True)
class Member:
    """A node with its disk. A node with a new disk is a new member."""

    id: str
    address: str
    """``host:port`` of its internal HTTP."""

    def __str__(self) -> str:
        # The commands of operators know only addresses at first.
        return f"node {self.id} at {self.address}" if self.id else f"the node at {self.address}"


class Membership:
    """The known members. Read and changed on one event loop."""

    def __init__(self, me: Member, others: Iterable[Member] = ()) -> None:
        self.me = me
        self.members: tuple[Member, ...] = tuple(sorted({me, *others}))
        """All members by id, including those that are out of service."""
        self.number = 0
        """Index of the log entry that last changed :attr:`members` or :attr:`sites`. 0: there was none."""
        self.sites: Sites = {}
        """The weights and zones."""
        self.draining: frozenset[str] = frozenset()
        """The members that move their files to the others."""
        self.healed: Mapping[str, Collection[str]] = {}
        """See :attr:`Roster.healed`."""
        self.healed_here: frozenset[str] = frozenset()
        """The dead members whose copies this node has replaced. Its heartbeats announce them."""
        self._out: frozenset[str] = frozenset()
        self._out_since: dict[str, float] = {}
        self._news = asyncio.Event()

    @classmethod
    def from_peers(cls, bind_addr: str, peers: Iterable[str]) -> Membership:
        """Configured members, with their addresses as ids. ``peers`` may contain this node."""
        return cls(Member(bind_addr, bind_addr), (Member(peer, peer) for peer in peers))

    @property
    def others(self) -> list[Member]:
        """All members except this node."""
        return [member for member in self.members if member.id != self.me.id]

    @property
    def layout(self) -> tuple[int, frozenset[str]]:
        """A value that changes whenever files get other holders."""
        return self.number, self.draining

    def in_service(self, member: str) -> bool:
        """Whether a node is a member and was not taken out of service."""
        return member not in self._out and any(known.id == member for known in self.members)

    def has_left(self, member: str) -> bool:
        return member in self._out

    def seconds_away(self, member: str) -> float:
        """The time since this process has learned that a member is out of service."""
        return monotonic() - self._out_since[member]

    def introduce(self, me: Member) -> None:
        """Set the id and the address that other nodes use for this one."""
        self.members = tuple(sorted({me, *(known for known in self.members if known.id != self.me.id)}))
        self.me = me

    def update(
        self,
        members: Iterable[Member],
        number: int,
        out: Collection[str],
        draining: Collection[str] = (),
        sites: Sites | None = None,
    ) -> None:
        """Apply the state of the log. ``out``: ids of the members that are out of service."""
        after = tuple(sorted(members)), number, frozenset(out), frozenset(draining)
        if after != (self.members, self.number, self._out, self.draining):
            self.members, self.number, self._out, self.draining = after
            self.sites = sites or {}
            self._out_since = {id: self._out_since.get(id, monotonic()) for id in out}
            self.healed_here &= self._out
            self._news.set()
            self._news = asyncio.Event()

    async def changed(self) -> None:
        """Wait until the members change, or which of them are in service or drained."""
        await self._news.wait()
