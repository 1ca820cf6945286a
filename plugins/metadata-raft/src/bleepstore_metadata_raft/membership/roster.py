"""The members of the cluster as the log has them: equal on all nodes at one index of the log."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

from bleepstore_metadata_raft.membership.node_site import (
    DEFAULT_SITE,
    SITE_LEVEL,
    Site,
    Sites,
    dump_sites,
    load_sites,
)

WITNESS_BEATS = 3
"""A node needs this many heartbeats since another node's last one to take it out of service.

So many heartbeats of another node also make a command outdated. A different number needs a new feature level.
"""
BASIS_LEVEL = 25
"""The feature level from which all nodes skip outdated commands. New clusters start with it."""


@dataclass(slots=True)
class MemberState:
    """The state of a member. All nodes have the same state at the same index."""

    address: str
    disk: str
    """A node with another disk is another node, even if it has the same id."""
    in_service: bool
    beats: list[int]
    """Indexes of its last heartbeats, newest first."""
    reading: int = 0
    """The oldest state (``seq``) that its readers use."""
    removed: int = 0
    """It has deleted all copies that became garbage up to this state."""
    durable: int = 0
    """It does not need the log up to this index again, nor does a node with a hold: see ``log_holds``."""
    level: int = 0
    """Feature level that it agrees to. 0: it has not sent a heartbeat yet. See ``level_agreement``."""


class Roster:
    """The members by id. Only entries of the log change it."""

    def __init__(self) -> None:
        self.members: dict[str, MemberState] = {}
        self.number = 0
        """Index of the last entry that added or removed a member, or changed its weight or zone."""
        self.sites: Sites = {}
        """Weights and zones. The mapping is replaced and never changed."""
        self.serving: frozenset[str] = frozenset()
        """The nodes in service."""
        self.draining: frozenset[str] = frozenset()
        """The members whose last heartbeat says that they are drained."""
        self.healed: dict[str, list[str]] = {}
        """For each member, the dead members whose copies it has replaced, from its last heartbeat.

        A member is missing if that heartbeat has no such list, as in logs of releases up to 0.6.
        """
        self._kept: dict[str, tuple[int, list[int]]] = {}
        """``beyond`` and ``kept`` of each member's last heartbeat, if it has them: see ``reader_report``.

        They are not dumped. Without them, garbage only waits until the next heartbeat.
        """
        self._taken_out: dict[str, int] = {}
        """Index of the entry that last took each member out of service."""
        self.chosen = ""
        """The node that runs the tasks for the whole store: the first one in service by name."""
        self.choice = 0
        """Index of the entry that chose this node."""

    def load(self, dumped: Mapping[str, Any]) -> None:
        """Restore the state from a value of :meth:`dump`."""
        self.members = {name: MemberState(**member) for name, member in dumped["members"].items()}
        self.number = dumped["number"]
        self._kept = {}
        self.draining = frozenset(dumped.get("draining", ()))
        self.healed = dict(dumped.get("healed", {}))
        self.sites = load_sites(dumped.get("sites", {}))
        self._taken_out = dict(dumped.get("taken_out", {}))
        self.chosen, self.choice = dumped.get("choice", ("", 0))
        self._count()

    def _count(self) -> None:
        self.serving = frozenset(name for name, member in self.members.items() if member.in_service)

    def dump(self) -> dict[str, Any]:
        """The state for :meth:`load`."""
        return {
            "members": {name: asdict(member) for name, member in self.members.items()},
            "number": self.number,
            "choice": (self.chosen, self.choice),
            "draining": sorted(self.draining),
            "healed": dict(sorted(self.healed.items())),
            "sites": dump_sites(self.sites),
            **({"taken_out": dict(sorted(self._taken_out.items()))} if self._taken_out else {}),
        }

    def apply(self, index: int, note: Mapping[str, Any], *, level: int = 0) -> bool:
        """Apply the note of an entry. Returns whether the note was valid.

        ``level``: the feature level, which says what all nodes record.
        """
        done = self._apply(index, note)
        if done and level >= BASIS_LEVEL and note["kind"] == "out":
            self._taken_out[note["of"]] = index
        if done and level >= SITE_LEVEL and note["kind"] in ("in", "beat"):
            self._set_site(index, note["node"], Site.from_note(note))
        if done and note["kind"] in ("in", "beat"):
            self._set_healed(note)
        if (first := min(self.serving, default="")) != self.chosen:
            self.chosen = first
            self.choice = index
        return done

    def _apply(self, index: int, note: Mapping[str, Any]) -> bool:
        node = note["node"]
        kind = note["kind"]
        if kind == "in":
            return self._add(index, node, note["address"], note["disk"])
        if kind == "remove":
            # A node in service may answer reads until its lease ends. It must be taken out of service first.
            return note["of"] not in self.serving and self._remove(index, note["of"])
        member = self.members.get(node)
        if member is None or member.disk != note["disk"]:
            return False
        if kind == "out":
            return self._take_out(node, note["of"], note["seen"])
        member.beats = [index, *member.beats[: WITNESS_BEATS - 1]]
        member.reading = note.get("reading", 0)
        if "kept" in note:
            self._kept[node] = note["beyond"], note["kept"]
        else:
            self._kept.pop(node, None)
        member.removed = note.get("removed", 0)
        member.durable = note.get("durable", 0)
        member.level = note.get("level", 1)
        self.draining = self.draining | {node} if note.get("draining") else self.draining - {node}
        return True

    def is_outdated(self, node: str, applied: int) -> bool:
        """Whether the cluster has gone on without a node since the entry at the index ``applied``.

        It has if the node was taken out of service, because writes then no longer wait for it. They do not
        wait for a node that was already out either, so the heartbeats of the others also count, as a clock.
        """
        if node not in self.members or self._taken_out.get(node, 0) > applied:
            return True
        return any(
            len(member.beats) == WITNESS_BEATS and member.beats[-1] > applied
            for name, member in self.members.items()
            if name != node
        )

    def _set_healed(self, note: Mapping[str, Any]) -> None:
        if "healed" in note:
            self.healed[note["node"]] = list(note["healed"])
        else:
            self.healed.pop(note["node"], None)

    def _set_site(self, index: int, node: str, site: Site) -> None:
        if site != self.sites.get(node, DEFAULT_SITE):
            self.sites = {id: one for id, one in {**self.sites, node: site}.items() if one != DEFAULT_SITE}
            self.number = index

    def take_all_out(self) -> None:
        """Take all nodes out of service, because a new log begins."""
        for member in self.members.values():
            member.in_service = False
        self._count()

    def unread_garbage(self, besides: str) -> tuple[int, set[int]]:
        """The garbage that no node in service needs, except the node ``besides``.

        Returns the seq up to which this holds, and the seqs that are exempt.
        """
        oldest = 1 << 62
        exempt: set[int] = set()
        for name in self.serving - {besides}:
            beyond, kept = self._kept.get(name, (self.members[name].reading, []))
            oldest = min(oldest, beyond)
            exempt.update(kept)
        return oldest, exempt

    @property
    def removed(self) -> int:
        """All members have deleted the copies that became garbage up to this state.

        This includes members that are down: without the records they could not recognize their copies as
        garbage.
        """
        return min((member.removed for member in self.members.values()), default=0)

    @property
    def durable(self) -> int:
        """The index up to which no node in service, and no node with a hold, needs the log again."""
        return min((self.members[name].durable for name in self.serving), default=0)

    @property
    def level(self) -> int:
        """The highest feature level that all members agree to."""
        return min((member.level for member in self.members.values()), default=0)

    def _add(self, index: int, node: str, address: str, disk: str) -> bool:
        """Put a node in service: a new one, or a member that returns, maybe with another address.

        A new node replaces the member with the same address, as the machine has a new disk. It is refused if
        a node with another disk and another address has its id.
        """
        member = self.members.get(node)
        if member is None or member.disk != disk:
            if member is not None and member.address != address:
                return False
            for name in [name for name, other in self.members.items() if other.address == address != ""]:
                self._remove(index, name)
            member = self.members[node] = MemberState(address, disk, True, [])
            self.number = index
        self._kept.pop(node, None)
        member.address = address
        member.in_service = True
        member.beats = [index, *member.beats[: WITNESS_BEATS - 1]]
        self._count()
        return True

    def _remove(self, index: int, node: str) -> bool:
        if self.members.pop(node, None) is None:
            return False
        self.number = index
        self.draining -= {node}
        self.healed.pop(node, None)
        self._taken_out.pop(node, None)
        self._set_site(index, node, DEFAULT_SITE)
        self._count()
        return True

    def _take_out(self, proposer: str, node: str, seen: int) -> bool:
        """Take a node out of service.

        This is refused if the node has sent a heartbeat since then, or if the proposer itself is out of
        service or has not sent enough heartbeats.
        """
        member = self.members.get(node)
        witness = self.members[proposer]
        if member is None or not member.in_service or not witness.in_service or member.beats[0] != seen:
            return False
        if node != proposer and (len(witness.beats) < WITNESS_BEATS or witness.beats[-1] <= seen):
            return False
        member.in_service = False
        self._count()
        return True
