"""Starts the rounds of ``repair``, and knows whether their count can be trusted.

The *holders* of a file are the nodes that should keep it. A *round* first counts the files that this node
lacks or should not have, and then fetches or deletes them. This module only decides when. It also runs
``healing``, which replaces the copies of nodes that stay down, and publishes the counts as metrics.

The count is *outdated*, and a round starts at once or after a short delay,

- when the node starts, or returns to service,
- when the holders change, because a member was added, removed, replaced or drained,
- when another node says that this one lacks the copy of a write,
- when one of a few sample files has vanished from the disk,
- when one of its disks is missing, returns, or is forgotten by the operator.

A round also starts after another node has left service or returned, as long as files are missing or wait for
other nodes, when another node waits for this one, and otherwise once a day. Rounds are rare while the node
can only wait for free space or for a disk.

Any process of this node can leave a *note* for a member (``copy_notes``), which this module delivers. If a
copy is *owed* to the member, its count is outdated. A *reminder* only asks it for another round.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Sequence
from time import monotonic

from bleepstore.backoff import Backoff
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import Measure, StorageFault, Unavailable
from bleepstore.turns import is_set_within

from bleepstore_metadata_raft.files.repair.copy_count import Progress
from bleepstore_metadata_raft.files.repair.healing_schedule import Healing
from bleepstore_metadata_raft.files.repair.repair_round import Repair
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend

IDLE_INTERVAL = 24 * 60 * 60.0
"""Seconds between two rounds if there is nothing to repair."""
DELAYS = (2.0, 10.0)
"""Minimum and maximum seconds before a round is repeated. The delay doubles while rounds repair nothing."""
REST = 4
"""A delay is at least this many times as long as the last count took."""
MAX_REST = 60.0
"""Maximum seconds that :data:`REST` can require."""
WAITING_DELAY = 60.0
"""Minimum seconds between two rounds while the node waits for free space or a disk."""
WAITING_REST = 20
"""In that state, a delay is also at least this many times as long as the last count took."""
POLL_INTERVAL = 1.0
"""Seconds between two checks of the disks and the notes."""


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
        self._recount_requests = 0
        """Number of calls of :meth:`recount`."""
        self._counted: object = None
        """The value of :attr:`_causes` at the beginning of the last count."""
        self._wake = asyncio.Event()
        self.is_idle = False
        """Whether the last round has ended."""
        self._is_due = False
        """Whether another round is wanted, even if the count shows no work."""
        self.outdated_counts = 0
        """The number of counts in a row that were already outdated at their end."""
        self.began_empty: bool | None = None
        """Whether most files were missing at the first count. ``file_gate`` resets it after its wait."""
        self.stalled_since: float | None = None
        """The time since which rounds fail to fetch files, and the number of these files has not fallen."""
        self._shared_measures: Sequence[Measure] | None = None
        self._disks: dict[str, bool] = {}
        """Whether each disk that may have files was missing at the last look, by path."""
        self._has_space = False
        """Whether there is space again for files that were passed over because the node was full."""

    @property
    def missing_disks(self) -> list[str]:
        return [path for path, is_missing in self._disks.items() if is_missing]

    @property
    def _is_waiting(self) -> bool:
        """Whether another round would repair nothing before the node has free space, or has its disks."""
        count = self.repair.count
        if count.surplus or self.is_draining:
            return False
        if self.missing_disks:
            return count.missing > 0
        if count.missing or count.fault:
            return False
        return count.passed_over > 0 and not self._has_space

    @property
    def _causes(self) -> object:
        """A value that changes with each event that outdates the count."""
        return self._recount_requests, self._membership.layout

    @property
    def is_current(self) -> bool:
        """Whether nothing has happened since the last count that could have changed it."""
        return self._counted == self._causes

    @property
    def is_draining(self) -> bool:
        return self._membership.me.id in self._membership.draining

    def recount(self) -> None:
        """Mark the count as outdated and start a round, because this node may lack copies."""
        self._recount_requests += 1
        self._wake.set()
        self.healing.repeat()

    def repeat(self) -> None:
        """Start another round after the usual delay."""
        self._is_due = True
        self._wake.set()
        self.healing.repeat()

    async def settle(self, seconds: float) -> None:
        """Look for vanished files, and give a round that is needed or under way some time to end."""
        await self._check_disks()
        if await self.backend.has_lost_sample():
            self.recount()
            if self.healing.dead:
                # The disk may have had copies in place of a dead node's. Only their senders notice the loss.
                self._remind_others()

        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while not (self.is_current and self.is_idle):  # noqa: ASYNC110
                    await asyncio.sleep(0.02)
        self._publish()

    def _remind_others(self) -> None:
        for member in self._membership.others:
            self.backend.copies.notes.remind(member.id)

    def _have_others_recount(self) -> None:
        for member in self._membership.others:
            self.backend.copies.notes.owe(member.id, has_too_few=False)

    async def _check_disks(self) -> None:
        """Count again if files may have vanished or returned with a disk. Stop waiting if there is space."""
        try:
            disks = await self.backend.disks()
        except StorageFault:
            return

        forgotten = self._disks.keys() - {disk.path for disk in disks}
        missing_before = self.missing_disks
        self._disks = {disk.path: bool(disk.fault) for disk in disks if disk.state != "drained"}
        if forgotten or missing_before != self.missing_disks:
            self.recount()
        if forgotten:
            # The disk may have had copies in place of other holders'. Only these holders notice the loss.
            self._have_others_recount()

        count = self.repair.count
        free_space = self.backend.copies.free_space
        margin = free_space.kept // 8
        self._has_space = count.passed_over > 0 and await free_space.fits(count.smallest + margin)
        if self._has_space:
            self._wake.set()

    async def run(self) -> None:
        """Repeat rounds until cancelled. Raises the errors of the engines."""
        self.recount()
        copies = self.backend.copies
        if copies.needed < copies.replicas:
            # Writes are acknowledged before their last copies, and this node may have stopped in between.
            self._have_others_recount()

        loops = self._run_rounds(), self._watch_members(), self._poll(), self.healing.run()
        tasks = [asyncio.create_task(loop) for loop in loops]
        try:
            ended, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in ended:
                task.result()  # raises its error
        finally:
            self.recount()  # nothing keeps the count up to date from now on
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def _run_rounds(self) -> None:
        repair = self.repair
        backoff = Backoff(*DELAYS)
        backoff.next_delay()  # if the first round repairs nothing, its delay is already doubled
        layout = self._membership.layout
        while True:
            # Other processes learn about new holders a moment later. A second round finds their writes.
            has_new_holders = layout != self._membership.layout
            self._is_due = has_new_holders
            layout = self._membership.layout  # before the round, so that a change during it is noticed
            counting_seconds = await self._run_round()
            ended_at = monotonic()

            rest = min(REST * counting_seconds, MAX_REST)
            if self._is_due or repair.fetched or repair.deleted:
                backoff.reset()
            delay = backoff.next_delay()

            # Each event can change the length of the pause. New holders end it at once.
            while layout == self._membership.layout:
                self._wake.clear()
                if not self.is_current:
                    pause = max(rest, POLL_INTERVAL)
                elif self._is_waiting and not has_new_holders:
                    pause = max(WAITING_REST * counting_seconds, WAITING_DELAY)
                elif self._is_due or self._has_work:
                    pause = max(rest, delay)
                elif repair.has_unchecked_files:
                    pause = max(WAITING_REST * counting_seconds, WAITING_DELAY)
                else:
                    pause = IDLE_INTERVAL
                    backoff.reset()
                    delay = backoff.next_delay()

                seconds_left = ended_at + pause - monotonic()
                if seconds_left <= 0:
                    break
                await is_set_within(self._wake, seconds_left)

    @property
    def _has_work(self) -> bool:
        return self._files_to_move > 0 or self.repair.count.passed_over > 0 or self.is_draining

    @property
    def _files_to_move(self) -> int:
        return self.repair.count.missing + self.repair.count.surplus

    async def _run_round(self) -> float:
        """Run one round. Returns the seconds that counting has taken."""
        causes = self._causes  # before the count, which may miss the effects of later events
        began_at = monotonic()
        counting_seconds = 0.0

        def counted() -> None:
            nonlocal counting_seconds
            counting_seconds = monotonic() - began_at
            self._counted = causes
            if self.began_empty is None:
                self.began_empty = self.repair.count.missing > self.repair.count.kept
            if self.is_current:
                self.outdated_counts = 0
            else:
                self.outdated_counts += 1
            self._publish()

        failed_before = self.repair.failed
        self.is_idle = False
        await self.repair.round(counted, dead=self.healing.replaced)
        self.is_idle = True
        self._has_space = False

        if not self.repair.failed:
            self.stalled_since = None
        elif self.stalled_since is None or self.repair.failed < failed_before:
            self.stalled_since = monotonic()

        if self.repair.fetched:
            # Nodes that kept copies while this one was full can delete them now, but do not ask again.
            self._remind_others()
        self._publish()
        return counting_seconds

    async def _watch_members(self) -> None:
        """Request a round whenever the members change, or which of them are in service or drained."""
        membership = self._membership
        while True:
            was_in_service = membership.in_service(membership.me.id)
            await membership.changed()
            has_returned = membership.in_service(membership.me.id) and not was_in_service
            if has_returned or self._is_waiting:
                self.recount()
            self.repeat()

    async def _poll(self) -> None:
        """Regularly check the disks, publish the metrics, and deliver the notes."""
        notes = self.backend.copies.notes
        while True:
            await self._check_disks()
            self._publish()

            owed = notes.owed()
            requests = [self._request_recount(id, writes) for id, writes in owed.items()]
            results = await asyncio.gather(*requests)
            await asyncio.gather(*map(self._remind, notes.take_reminders()))

            # Delete the notes only after the pause. Otherwise a status could miss the lack on both nodes.
            await asyncio.sleep(POLL_INTERVAL)
            for member, is_delivered in zip(owed, results, strict=True):
                if is_delivered:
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
                    self.backend.copies.notes.remind(id)  # the next poll tries again
                except StorageFault:
                    return  # it refuses the request, and fetches the files with its next regular round

    async def _request_recount(self, id: str, writes: int) -> bool:
        """Ask a holder to count its files again. Returns whether its note can be deleted.

        ``writes`` is the number of writes that have too few copies because of this holder.
        """
        # Set the note aside first. Later writes need a new one, because the count may miss them.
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
        except StorageFault:
            return False
        return True

    @property
    def too_few(self) -> int:
        """Files of which this node is a holder, and that have fewer copies than ``storage.replicas``."""
        count = self.repair.count
        has_few_members = len(self._membership.members) < self.backend.copies.replicas
        if has_few_members:
            return count.too_few + count.kept
        return count.too_few

    def _seconds_left(self, to_heal: int, now: float) -> float | None:
        """Estimate the time for draining or fetching, or else for healing. ``None``: it is unknown."""
        progress = self.draining if self.is_draining else self.fetching
        seconds = progress.seconds_left(now)
        if to_heal and not seconds:
            if self.healing.obstacles:
                return None
            seconds = self.healing.progress.seconds_left(now)
        return round(seconds) if seconds else seconds

    def _publish(self) -> None:
        """Update the progress, and share the gauges with the other processes."""
        count = self.repair.count
        now = monotonic()
        notes = self.backend.copies.notes
        self.fetching.update(count.missing, now)
        self.draining.update(count.surplus if self.is_draining else 0, now)
        to_heal = self.healing.left or 0
        self.healing.progress.update(to_heal, now)
        seconds_left = self._seconds_left(to_heal, now)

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
            "files_passed_over": (
                count.passed_over,
                "Files that this node should have but has no space for.",
            ),
            "files_counted": (int(self.is_current), "1 if the file counts are current, otherwise 0."),
            "repair_left_seconds": (seconds_left, "Estimated time until the files are moved."),
        }
        measures = [
            Measure(name=name, value=value, help=text)
            for name, (value, text) in values.items()
            if value is not None
        ]
        if measures != self._shared_measures:
            notes.share(measures)
            self._shared_measures = notes.measures()  # if the write has failed, the next call repeats it
