"""Which nodes are in service.

A write is answered after all nodes in service have applied it. So a read at a node in service returns every
write that was answered before.

The log decides which nodes are in service. Messages between nodes only make this faster:

- Every second each node proposes a heartbeat, here called *beat*, once it has read the last one from the log.
- The node considers itself in service for :data:`LEASE` after it *proposed* the last beat that it has read.
- If the log has no beat of a node for a little longer, another node proposes an entry that takes it out of
  service. After this entry, writes do not wait for it. The node itself has stopped serving reads by then,
  because its own time began earlier.

Each time that a node in service stalls, the writes of all nodes wait for some seconds. So a node returns only
after a *probation*, in which it must keep up with the log, and which grows with each stall. A probation must
never stop writes:

- The node accepts writes as soon as it has caught up. They wait for the nodes in service, like any others.
- It returns at once if fewer than half of the members are in service.

This module reads no clock and sends nothing. Callers pass times in milliseconds of a clock that also counts
while the machine sleeps. They are compared only with other times of the same node.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from typing import Any

from bleepstore.backoff import Backoff

from bleepstore_metadata_raft.membership.node_identity import REMOVED, IdTaken, Removed
from bleepstore_metadata_raft.membership.roster import WITNESS_BEATS, Roster

BEAT = 1000
LEASE = 3000
MARGIN = 300
"""Others wait for this time after :data:`LEASE` before they take a node out of service."""
LOST = 5000
"""A beat counts as lost if it was not read within this time."""
SILENCE = 15_000
"""A node refuses writes if it has not read any of its beats for this time."""
BEHIND = 1000
"""A node takes itself out of service if it lacks an entry that others have applied for this time."""
PROBATION = (1000, 30_000)
"""Minimum and maximum time for which a node must keep up before it returns. It doubles each time."""
BACKOFF_RESET = 600_000
"""After this time in service, the node's next probation has the minimum length again."""

COPIED_DISK_BEATS = 3
"""This many beats of an earlier run after the first beat of this one prove that the earlier run is alive."""
COPIED_DISK = (
    "another server is running with a copy of this node's disk; stop it, or start this node with an empty "
    "directory"
)

Note = dict[str, Any]

log = logging.getLogger("bleepstore.cluster")


class Service:
    """The rules above for one node."""

    def __init__(
        self, me: str, address: str, roster: Roster, now: int, *, disk: str = "", run: str = ""
    ) -> None:
        """Track the service of the node ``me``. ``run``: id of this run of the node."""
        self.me = me
        self.address = address
        self.disk = disk
        self.roster = roster
        self.run = run
        self.earlier_runs: set[str] = set()
        """Earlier runs of this node, and maybe runs of other nodes."""
        self._earlier_run_beats = 0
        """Beats of earlier runs of this node since the start of this run."""
        self.is_removed = False
        """Whether this node was a member and the log has removed it."""
        self._was_member = self._is_member
        self.applied = 0
        """Index of the last entry that this node has applied."""
        self._applied_by_others: dict[str, int] = {}
        """Index up to which other nodes have applied the log, from their messages."""
        self._last_beats = dict.fromkeys(roster.members, now)
        """Time at which the last beat of each member was applied on this node."""
        self._lease_start = now - LEASE
        """Time at which the last beat that was read from the log was proposed."""
        self.read_back = 0
        """The time at which the last beat that was read from the log was proposed, or 0 before the first."""
        self._beat_proposed_at = self._lease_start
        """Time at which the last beat was proposed."""
        self._missing_entry: tuple[int, int] | None = None
        """An index that others have applied and this node has not, and the time at which it learned this."""
        self._leaving = False
        """The node does not serve reads any more, and is about to take itself out of service."""
        self.must_stay_out = False
        """The node must stay out of service, because its clock is wrong or it has stopped."""
        self._out_proposed_at = -LOST
        """Time at which this node last proposed to take a node out of service."""
        self._is_stopping = False
        self._backoff = Backoff(*PROBATION)
        self._probation = 0
        """Time for which the node must keep up with the log before it returns to service."""
        self._lagged_at = now
        """The last time at which the node was seen to lag, or was taken out of service."""
        self._in_service_since = now
        """Time since which the node is in service."""
        self._others_serving_at = -LOST
        """Time of the last message from another node that is in service."""
        self._last_messages: dict[str, int] = {}
        """Time of the last message from each other node."""
        self._log_resumed_at = self._log_answered_at = now
        """Time of the first answer of the log after the last election, and of its last answer."""

    def is_serving(self, now: int) -> bool:
        """Whether a read on this node returns every write that was answered before."""
        return now < self.lease_end

    @property
    def lease_end(self) -> int:
        """The time until which :meth:`is_serving` is true, unless the node leaves service."""
        return 0 if self.is_out or self._leaving else self._lease_start + LEASE

    @property
    def is_out(self) -> bool:
        """Whether the log has taken this node out of service, or has never put it in service."""
        member = self.roster.members.get(self.me)
        return member is None or not member.in_service or member.disk != self.disk

    @property
    def _is_member(self) -> bool:
        member = self.roster.members.get(self.me)
        return member is not None and member.disk == self.disk

    def accepts_writes(self, now: int) -> bool:
        """Whether the node may propose commands. Out of service, it must keep up with the log."""
        if not self.is_out:
            return True
        return self._is_member and self._keeps_up(now) and not self.must_stay_out

    def _keeps_up(self, now: int) -> bool:
        """Whether the node follows the log as closely as a node in service must."""
        return now < self._lease_start + LEASE and not self._is_behind(now)

    def _is_behind(self, now: int) -> bool:
        if self._missing_entry is None:
            return False
        index, since = self._missing_entry
        return index > self.applied and now - since > BEHIND

    def is_apart(self, now: int) -> bool:
        """Whether other nodes are in service and this one is not, so that clients should use those."""
        if self.is_serving(now) or now - self._others_serving_at >= 2 * BEAT:
            return False
        has_lease_expired = self.read_back > 0 and self.lease_end > 0
        if has_lease_expired:
            # In an election all leases expire, one shortly after the other. If each node deferred to the
            # others then, a load balancer would have none left.
            return self._others_serving_at > self.lease_end + 2 * BEAT
        return True

    def is_cut_off(self, now: int) -> bool:
        """Whether the log has not answered for longer than an election lasts."""
        return now - self._lease_start > SILENCE

    @property
    def lag(self) -> int:
        """Entries that others have applied and this node has not."""
        return max(0, max(self._applied_by_others.values(), default=0) - self.applied)

    def leave(self) -> None:
        """Take the node out of service, because it is about to stop."""
        self._leaving = True
        self._is_stopping = True

    # --- events ---------------------------------------------------------------------------------------------

    def process_note(
        self,
        index: int,
        note: Mapping[str, Any],
        now: int,
        *,
        mine: bool,
        valid: bool,
        serving: frozenset[str] | None = None,
    ) -> None:
        """Process the note of an entry that was applied.

        ``mine``: this run of the node has proposed the entry. ``valid``: see :meth:`Roster.apply`.
        ``serving``: the nodes in service after this entry, if the roster already has later entries.

        Raises Removed, and IdTaken if an earlier run of this node is still alive elsewhere.
        """
        node = note["node"]
        if note["kind"] == "out":
            if not valid:
                return
            if note["of"] == node:
                # The node had stopped serving reads, so no write waits for it.
                self._last_beats.pop(node, None)
            if note["of"] == self.me:
                self._leaving = False
                self._begin_probation(now)
            if self._are_too_few(len(self.roster.serving if serving is None else serving)):
                # Most nodes have stalled together, so this one is no worse than the others.
                self._probation = 0
            return
        if note["kind"] == "remove":
            if valid and note["of"] == self.me:
                self._removed()
            return
        if mine:
            if now - self._log_answered_at > 2 * BEAT:
                self._log_resumed_at = now
            self._log_answered_at = now
            self._lease_start = self.read_back = max(self._lease_start, note["at"])
        if valid:  # otherwise it comes from a node that is not a member, or has the id of a member
            self._applied_by_others[node] = max(self._applied_by_others.get(node, 0), note["applied"])
            self._last_beats[node] = now
            if node == self.me:
                # A node that joins again may still apply heartbeats from before its removal.
                self._was_member |= note["disk"] == self.disk
                if not mine:
                    self._check_for_copied_disk(note.get("run", ""))
        if note["kind"] == "in" and node == self.me:
            self._in_service_since = now

    def _begin_probation(self, now: int) -> None:
        if now - self._in_service_since > BACKOFF_RESET:
            self._backoff.reset()
        self._probation = int(self._backoff.next_delay())
        self._lagged_at = now

    def _are_too_few(self, serving: int) -> bool:
        """Whether so few nodes should not get all requests. One of two is enough."""
        return 2 * serving < len(self.roster.members)

    def _removed(self) -> None:
        """Handle the removal of a node with this node's id. Raises Removed if it was this node."""
        if self._was_member:
            self.is_removed = True
            raise Removed(REMOVED)

    def _check_for_copied_disk(self, run: str) -> None:
        """Check that no other server runs as this node.

        Raises IdTaken if an earlier run is alive: then this disk is a copy, which lacks later writes.
        """
        if not self.read_back:
            self.earlier_runs.add(run)
        elif run in self.earlier_runs:
            self._earlier_run_beats += 1
            if self._earlier_run_beats == COPIED_DISK_BEATS:
                raise IdTaken(COPIED_DISK)

    def process_message(self, node: str, applied: int, now: int, *, serving: bool = True) -> None:
        """Process a message of another node: its last applied entry, and whether it is in service."""
        self._last_messages[node] = now
        if serving:
            self._others_serving_at = now
        self._applied_by_others[node] = max(self._applied_by_others.get(node, 0), applied)
        if applied > self.applied and self._missing_entry is None:
            self._missing_entry = applied, now

    def database_replaced(self, applied: int, now: int) -> None:
        """Note that the database was replaced by a copy of another node's.

        The roster now contains beats that were never applied on this node.
        """
        self.applied = applied
        self._last_beats = dict.fromkeys(self.roster.members, now)
        self.beat_lost()
        if self.is_out:  # the entry that took the node out is one of those
            self._leaving = False
        if not self._is_member:
            self._removed()

    def beat_lost(self) -> None:
        """Note that the last beat will never be applied."""
        self._beat_proposed_at = self._lease_start

    def has_all(self, index: int, nodes: Iterable[str], now: int) -> bool:
        """Whether each of ``nodes`` has applied an entry, or does not serve reads any more.

        ``nodes``: those that were in service at this entry.
        """
        return all(
            node == self.me
            or self._applied_by_others.get(node, 0) >= index
            or (node not in self.roster.serving and now > self._last_beats.get(node, -LOST) + LEASE + MARGIN)
            for node in nodes
        )

    # --- proposals ------------------------------------------------------------------------------------------

    def next_note(self, now: int) -> Note | None:
        """The note that the node must propose now, if there is one."""
        self._check_delay(now)
        if self._leaving:
            if self.is_out or now - self._out_proposed_at < BEAT:
                return None
            self._out_proposed_at = now
            return self._new_note("out", of=self.me, seen=self.roster.members[self.me].beats[0])
        # A node that has just read a recent beat has applied the log up to this beat.
        is_current = self._missing_entry is None and now < self._lease_start + LEASE
        is_away = self.is_out or self.roster.members[self.me].address != self.address
        comes = is_away and is_current and self._may_return(now)
        read_back = self._lease_start >= self._beat_proposed_at
        if now - self._beat_proposed_at < (LOST if not read_back else 0 if comes else BEAT):
            return self._take_out_silent(now)
        self._beat_proposed_at = now
        facts = {"at": now, "applied": self.applied}
        return (
            self._new_note("in", address=self.address, **facts) if comes else self._new_note("beat", **facts)
        )

    def _check_delay(self, now: int) -> None:
        if self.must_stay_out and not self.is_out:
            self._leaving = True
        if self._missing_entry is not None and self._missing_entry[0] <= self.applied:
            self._missing_entry = None
        if self._is_behind(now) and not self.is_out:
            self._leaving = True
        if not self._keeps_up(now):
            self._lagged_at = now

    def _may_return(self, now: int) -> bool:
        """Whether a node that has caught up may enter service."""
        if self.must_stay_out or self._is_stopping:
            return False
        if now - self._lagged_at >= self._probation:
            return True
        # Only a node in service can take out a silent one, for which all writes wait until then.
        active = [node for node in self.roster.serving if not self._is_silent(node, now)]
        return self._are_too_few(len(active))

    def _is_silent(self, node: str, now: int) -> bool:
        """Whether the log has had no beat of a node for longer than its lease."""
        last = self._last_beats.get(node, now)
        if now - self._last_messages.get(node, -LOST) < 2 * BEAT:
            # After an election the log answers some nodes later than others.
            last = max(last, self._log_resumed_at)
        return now - last > LEASE + MARGIN

    def _take_out_silent(self, now: int) -> Note | None:
        """The note that takes a node out of service, if the log lacks the beats of one."""
        if self.is_out or now - self._out_proposed_at < BEAT:
            return None
        witness = self.roster.members[self.me].beats
        for node in sorted(self.roster.serving - {self.me}):
            seen = self.roster.members[node].beats[0]
            if self._is_silent(node, now) and len(witness) == WITNESS_BEATS and witness[-1] > seen:
                self._out_proposed_at = now
                return self._new_note("out", of=node, seen=seen)
        return None

    def _new_note(self, kind: str, **facts: Any) -> Note:
        return {"kind": kind, "node": self.me, "disk": self.disk, "run": self.run, **facts}


def log_change(note: Mapping[str, Any]) -> None:
    """Write a line to the server's log if a node enters or leaves service."""
    if note["kind"] == "in":
        log.info("node %s is in service", note["node"])
    elif note["kind"] == "out" and note["of"] == note["node"]:
        log.info("node %s has left service", note["node"])
    elif note["kind"] == "out":
        log.warning("node %s is out of service: the log has received no heartbeat from it", note["of"])
