"""Decides when this node replaces the copies of files that are on dead members. It deletes nothing."""

# A *member* is a node of the cluster. The others take it *out of service* when its heartbeats stop, and it is
# *dead* after it has been out of service for `cluster.heal_after`. Each file has its own order of the
# members. The first members in it are the file's *holders*, and each should have a copy.
#
# If a holder is dead, the first node in the order that is in service and has a copy sends a *substitute*, an
# additional copy, to the next node. The holders do not change. So `repair` deletes the substitute like any
# surplus copy, after the dead member has returned and confirmed its own copy. If the member is removed
# instead, the next node becomes the holder.
#
# A *pass* (`healing_pass`) counts the files that this node must send, and then sends them. Passes repeat,
# with a pause, until one finds nothing to do. After that, a pass runs when a write lacks a copy because of a
# dead member, when `Healing.repeat` is called, and once a day. If the dead members or the holders change,
# the pass ends early and healing starts again.
#
# This node does not heal while it is out of service itself, or while the last heartbeat of any member has
# no list `healed`: see `older_members`.

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Callable
from time import monotonic

from bleepstore.sqlite.engine import SqliteEngine

from bleepstore_metadata_raft.files.repair.copy_count import Progress
from bleepstore_metadata_raft.files.repair.dead_members import dead_members, older_members
from bleepstore_metadata_raft.files.repair.healing_pass import HealingPass, Obstacles
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend

POLL_INTERVAL = 1.0
"""Seconds between two checks of the members."""
REST = 10
"""The pause before a pass is repeated is this many times as long as its count took, within ``PAUSES``."""
PAUSES = (3.0, 3600.0)
"""The shortest and the longest pause, in seconds."""
IDLE_INTERVAL = 24 * 60 * 60.0
"""Seconds between two passes if none is due."""

log = logging.getLogger("bleepstore.raft")


class Healing:
    """Runs the passes of this node, and keeps their results for status reports."""

    def __init__(self, backend: SpreadBackend, metadata: SqliteEngine, heal_after: float) -> None:
        """Heal members that are out of service for ``heal_after`` seconds. Infinity turns healing off."""
        self._backend = backend
        self._membership = backend.membership
        self._metadata = metadata
        self._heal_after = heal_after
        self._is_due = False
        self._pass: HealingPass | None = None
        """The last pass that has finished its count, for the present dead members."""
        self.progress = Progress()
        self._stopped: HealingPass | None = None
        """The last complete pass, if it has left files that this node must send."""
        self.healed_writes = Counter[str]()
        """For each dead member, the number of writes that missed it and have substitutes by now."""

    @property
    def dead(self) -> frozenset[str]:
        """The dead members. A node that is out of service knows none, because its view may be old."""
        is_serving = self._metadata.has_lease and self._membership.in_service(self._membership.me.id)
        if not is_serving:
            return frozenset()
        return dead_members(self._membership, self._heal_after)

    @property
    def replaced(self) -> frozenset[str]:
        """The members whose copies this node may replace now."""
        if older_members(self._membership):
            return frozenset()
        return self.dead

    @property
    def left(self) -> int | None:
        """The number of files that this node must still send. ``None``: no count has finished."""
        return None if self._pass is None else self._pass.left

    @property
    def obstacles(self) -> Obstacles | None:
        """The reasons why healing has stopped, until a later pass makes progress."""
        if self._stopped is None or self._pass is None:
            return None
        has_resumed = self._pass is not self._stopped and self._pass.created > 0
        if has_resumed:
            return None
        return self._stopped.obstacles

    def repeat(self) -> None:
        """Start another pass after the usual pause, because substitutes may be missing."""
        self._is_due = True

    async def run(self) -> None:
        """Heal until cancelled. Raises the errors of the engines."""
        while True:
            dead = self.replaced
            if dead:
                await self._heal(dead)
            await asyncio.sleep(POLL_INTERVAL)

    async def _heal(self, dead: frozenset[str]) -> None:
        """Repeat passes as long as the dead members and the holders stay the same."""
        layout = self._membership.layout
        has_ended = False

        def must_end() -> bool:
            # The result stays true even if the change is undone, because a pass that has skipped files must
            # not count as complete.
            nonlocal has_ended
            if not has_ended:
                has_ended = self.replaced != dead or self._membership.layout != layout
            return has_ended

        log.info("healing: replacing the copies on %s, which is out of service", " and ".join(sorted(dead)))
        try:
            while not must_end():
                # Read this before the pass, which can miss writes that happen while it runs.
                owed_before = self._owed_to(dead)
                pause = await self._run_pass(dead, must_end)

                ended_at = monotonic()
                while not must_end():
                    is_due = self._is_due or self._owed_to(dead) != owed_before
                    delay = pause if is_due else IDLE_INTERVAL
                    if monotonic() - ended_at >= delay:
                        break
                    await asyncio.sleep(POLL_INTERVAL)
        finally:
            self._pass = None
            self._stopped = None
            self.healed_writes = Counter()
            self.progress = Progress()

    def _owed_to(self, dead: frozenset[str]) -> Counter[str]:
        """For each dead member, the number of this node's writes that have too few copies because of it."""
        owed = self._backend.copies.notes.owed()
        return Counter({id: owed[id] for id in dead})

    async def _run_pass(self, dead: frozenset[str], must_end: Callable[[], bool]) -> float:
        """Run one pass. Returns the seconds after which the pass may be repeated."""
        # Reset this first, so that a call of `repeat` during the pass is not lost.
        self._is_due = False
        owed = self._owed_to(dead)

        began = monotonic()
        current = HealingPass(self._backend, self._metadata, dead, must_end)
        await current.count()
        counting_seconds = monotonic() - began
        min_pause, max_pause = PAUSES
        pause = min(max(REST * counting_seconds, min_pause), max_pause)

        self._pass = current
        self.progress.update(current.left, monotonic())
        await current.send()
        self._remind_others(current)
        if must_end():
            return pause  # the pass may have skipped files, so its result is not recorded

        if current.created:
            log.info("healing: sent %d copies to other nodes", current.created)
        if current.left and self._stopped is None:
            log.warning("healing: %d files still have too few copies; see `bleepstore status`", current.left)
        self._stopped = current if current.left else None

        is_healed = not current.left and not current.other_senders
        # A scan of the metadata can miss a file whose reference moves to another row. So even a successful
        # pass is repeated, until one has nothing to send.
        if not is_healed or current.created:
            self.repeat()
        if is_healed:
            self._membership.healed_here = dead  # the heartbeats announce this to the other nodes
            self.healed_writes = owed
        return pause

    def _remind_others(self, ended: HealingPass) -> None:
        """Ask the members that may have copies to send or to delete to check their files soon."""
        members = set(ended.other_senders)
        if ended.created:
            # If the dead member has just returned, the receivers may have counted their surplus too early.
            members.update(member.id for member in self._membership.others)
        for id in members:
            self._backend.copies.notes.remind(id)
