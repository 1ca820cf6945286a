"""Starts the rounds of ``repair``, and knows whether their count can be trusted.

The count is outdated, and a round starts at once or after a short delay,

- when the node starts, or returns to service,
- when the holders change, because a member was added, removed, replaced or drained,
- when another node says that this one lacks the copy of a write,
- when one of a few sample files has vanished from the disk,
- when one of its disks is missing, returns or is forgotten.

A round also starts after another node has left service or returned, as long as files are missing or wait for
other nodes, when another node waits for this one, and otherwise once a day. Rounds are rare while the node
can only wait for room or for a disk.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Sequence
from time import monotonic

from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import Measure, StorageFault, Unavailable
from bleepstore.turns import is_set_within

from bleepstore_metadata_raft.files.copy_count import Progress
from bleepstore_metadata_raft.files.healing import Healing
from bleepstore_metadata_raft.files.repair import Repair
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.internal_http.faults import OtherRelease

IDLE_INTERVAL = 24 * 60 * 60.0
"""Seconds between two rounds if there is nothing to repair."""
DELAYS = (2.0, 10.0)
"""Seconds before a round is repeated. The delay grows while rounds mend nothing."""
REST = 4
"""A delay is at least this many times as long as the last count took."""
MAX_REST = 60.0
"""Maximum seconds that :data:`REST` can require."""
WAITING_DELAY = 60.0
"""Minimum seconds between two rounds while the node waits for free space or a disk."""
WAITING_REST = 20
"""In that state, a delay is also at least this many times as long as the last count took."""
POLL_INTERVAL = 1.0
"""Seconds between two looks at the notes of the other processes."""


class RepairSchedule:
    """Decides when this node repairs missing copies."""

    def __init__(
        self, backend: SpreadBackend, metadata: SqliteEngine, *, heal_after: float = math.inf
    ) -> None:
        self.backend = backend
        self.repair = Repair(backend, metadata)
        self.healing = Healing(backend, metadata, heal_after)
        self.fetching = Progress()
        self.draining = Progress()
        self._membership = backend.membership
        self._requests = 0
        """Number of calls of :meth:`recount`."""
        self._counted: object = None
        """The value of :attr:`_causes` at the beginning of the last count."""
        self._wake = asyncio.Event()
        self.is_idle = self._is_due = False
        self.outdated_counts = 0
        """The number of counts in a row that were already outdated at their end."""
        self.began_empty: bool | None = None
        """Whether most files were missing at the first count. ``file_gate`` resets it after its wait."""
        self.stalled_since: float | None = None
        """The time since which rounds fail to fetch files, and the number of these files has not fallen."""
        self._shared: Sequence[Measure] | None = None
        self._disks: dict[str, bool] = {}
        """Whether each disk that may have files was missing at the last look, by path."""
        self._has_space = False
        """Whether there is room again for files that were passed over."""

    @property
    def missing_disks(self) -> list[str]:
        return [path for path, is_missing in self._disks.items() if is_missing]

    @property
    def _is_waiting(self) -> bool:
        """Whether another round would mend nothing before the node has room, or has its disks."""
        count = self.repair.count
        if count.surplus or self.is_draining:
            return False
        if self.missing_disks:
            return bool(count.missing)
        return bool(count.passed_over) and not (count.missing or count.fault or self._has_space)

    @property
    def _causes(self) -> object:
        return self._requests, self._membership.layout

    @property
    def is_current(self) -> bool:
        """Whether nothing has happened since the last count that could have changed it."""
        return self._counted == self._causes

    @property
    def is_draining(self) -> bool:
        return self._membership.me.id in self._membership.draining

    def recount(self) -> None:
        """This node may lack copies. Distrust the count until the next round."""
        self._requests += 1
        self._wake.set()
        self.healing.repeat()

    def repeat(self) -> None:
        """Start another round after the usual delay."""
        self._is_due = True
        self._wake.set()
        self.healing.repeat()

    async def settle(self, seconds: float) -> None:
        """Look for vanished files, and give a round that is needed or under way some time to end."""
        await self._look_at_disks()
        if await self.backend.has_lost_sample():
            self.recount()
            if self.healing.dead:  # only their senders can miss the substitutes that were on the disk
                for member in self._membership.others:
                    self.backend.copies.notes.remind(member.id)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while not (self.is_current and self.is_idle):  # noqa: ASYNC110
                    await asyncio.sleep(0.02)
        self._publish()

    async def _look_at_disks(self) -> None:
        """Count again if files may have vanished or returned with a disk, and go on if there is room."""
        try:
            disks = await self.backend.disks()
        except StorageFault:
            return
        before = self._disks
        missing_before = self.missing_disks
        self._disks = {disk.path: bool(disk.fault) for disk in disks if disk.state != "drained"}
        is_forgotten = not before.keys() <= {disk.path for disk in disks}
        if is_forgotten or missing_before != self.missing_disks:
            self.recount()
        if is_forgotten:  # the disk may have had substitutes, which only their holders miss
            for member in self._membership.others:
                self.backend.copies.notes.owe(member.id, has_too_few=False)
        count = self.repair.count
        free_space = self.backend.copies.free_space
        self._has_space = bool(count.passed_over) and await free_space.fits(
            count.smallest + free_space.kept // 8
        )
        if self._has_space:
            self._wake.set()

    async def run(self) -> None:
        """Repeat rounds until cancelled. Raises the errors of the engines."""
        self.recount()
        copies = self.backend.copies
        if copies.needed < copies.replicas:  # this node may have stopped while it sent copies
            for member in self._membership.others:
                copies.notes.owe(member.id, has_too_few=False)
        loops = self._rounds(), self._watch(), self._poll(), self.healing.run()
        tasks = [asyncio.create_task(loop) for loop in loops]
        try:
            for task in (await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED))[0]:
                task.result()
        finally:
            self.recount()
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def _rounds(self) -> None:
        repair = self.repair
        delay = DELAYS[0]
        layout = self._membership.layout
        while True:
            # Other processes learn about new holders a moment later. A second round finds their writes.
            self._is_due = is_first = layout != self._membership.layout
            layout, seconds = self._membership.layout, await self._round()
            ended = monotonic()
            rest = min(REST * seconds, MAX_REST)
            has_mended = self._is_due or repair.fetched or repair.deleted
            delay = DELAYS[0] if has_mended else min(2 * delay, DELAYS[1])
            while layout == self._membership.layout:
                self._wake.clear()
                if not self.is_current:
                    wait = max(rest, POLL_INTERVAL)
                elif self._is_waiting and not is_first:
                    wait = max(WAITING_REST * seconds, WAITING_DELAY)
                elif self._is_due or self._files_to_move or repair.count.passed_over or self.is_draining:
                    wait = max(rest, delay)
                else:
                    wait = IDLE_INTERVAL
                    delay = DELAYS[0]
                if (left := ended + wait - monotonic()) <= 0:
                    break
                await is_set_within(self._wake, left)

    @property
    def _files_to_move(self) -> int:
        return self.repair.count.missing + self.repair.count.surplus

    async def _round(self) -> float:
        """Returns the seconds that counting has taken."""
        causes = self._causes
        began = monotonic()
        seconds = 0.0

        def counted() -> None:
            nonlocal seconds
            self._counted, seconds = causes, monotonic() - began
            if self.began_empty is None:
                self.began_empty = self.repair.count.missing > self.repair.count.kept
            self.outdated_counts = 0 if self.is_current else self.outdated_counts + 1
            self._publish()

        self.is_idle, failed_before = False, self.repair.failed
        await self.repair.round(counted, dead=self.healing.replaced)
        self.is_idle = True
        self._has_space = False
        if self.stalled_since is None or self.repair.failed < failed_before or not self.repair.failed:
            self.stalled_since = monotonic() if self.repair.failed else None
        if self.repair.fetched:  # substitutes do not ask a full holder again
            for member in self._membership.others:
                self.backend.copies.notes.remind(member.id)
        self._publish()
        return seconds

    async def _watch(self) -> None:
        membership = self._membership
        while True:
            was_in_service = membership.in_service(membership.me.id)
            await membership.changed()
            has_returned = membership.in_service(membership.me.id) and not was_in_service
            if has_returned or self._is_waiting:
                self.recount()
            self.repeat()

    async def _poll(self) -> None:
        notes = self.backend.copies.notes
        while True:
            await self._look_at_disks()
            self._publish()
            members = notes.owed()
            answers = await asyncio.gather(*(self._tell(id, writes) for id, writes in members.items()))
            await asyncio.gather(*map(self._remind, notes.take_reminders()))
            # The notes stay a moment longer. Otherwise a status could miss them on both nodes.
            await asyncio.sleep(POLL_INTERVAL)
            for member, is_told in zip(members, answers, strict=True):
                if is_told:
                    notes.end_telling(member)

    async def _remind(self, id: str) -> None:
        """Ask a member for another round. A node that is out of service starts one when it returns."""
        if id == self._membership.me.id:
            self.repeat()
        for member in self._membership.others:
            if member.id == id and self._membership.in_service(id):
                try:
                    await self.backend.client.ask(member, "POST", "/recount?later=1")
                except Unavailable:
                    self.backend.copies.notes.remind(id)
                except StorageFault:
                    return  # an earlier release, which repeats its rounds without a request

    async def _tell(self, id: str, writes: int) -> bool:
        """Ask a holder to count its files again. Returns whether nothing more needs to be done."""
        self.backend.copies.notes.begin_telling(id)
        if id == self._membership.me.id:
            if writes or not self.repair.count.kept:
                self.recount()
            elif len(self._membership.members) >= self.backend.copies.replicas:
                self.repeat()
        try:
            for member in self._membership.others:
                if member.id == id:
                    await self.backend.client.ask(member, "POST", "/recount")
        except StorageFault as fault:
            return isinstance(fault, OtherRelease)  # it fetches the copies with its next round
        return True

    @property
    def too_few(self) -> int:
        """Files of which this node is a holder, and that have fewer copies than ``storage.replicas``."""
        count = self.repair.count
        has_few_members = len(self._membership.members) < self.backend.copies.replicas
        return count.too_few + (count.kept if has_few_members else 0)

    def _publish(self) -> None:
        """Update the progress, and share the gauges with the other processes."""
        count = self.repair.count
        now = monotonic()
        notes = self.backend.copies.notes
        self.fetching.update(count.missing, now)
        self.draining.update(count.surplus if self.is_draining else 0, now)
        seconds = (self.draining if self.is_draining else self.fetching).seconds_left(now)
        to_heal = self.healing.left or 0
        self.healing.progress.update(to_heal, now)
        if to_heal and not seconds:
            seconds = None if self.healing.obstacles else self.healing.progress.seconds_left(now)
        owed = notes.owed() - self.healing.healed_writes
        values = {
            "files_with_too_few_copies": (
                self.too_few + to_heal + owed.total(),
                "Files that this node should have or has written, with fewer copies than storage.replicas.",
            ),
            "files_without_copy": (
                count.lost + count.unreachable,
                "Files that this node should have, and that no node can return.",
            ),
            "files_to_move": (self._files_to_move, "Files that this node must fetch or hand over."),
            "files_passed_over": (count.passed_over, "Files that this node should have and has no room for."),
            "files_counted": (int(self.is_current), "1 if the counts of files are current, otherwise 0."),
            "repair_left_seconds": (seconds and round(seconds), "Estimated time until the files are moved."),
        }
        measures = [
            Measure(name=name, value=value, help=text)
            for name, (value, text) in values.items()
            if value is not None
        ]
        if measures != self._shared:
            notes.share(measures)
            self._shared = notes.measures()
