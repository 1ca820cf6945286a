"""The queue in which the commands of all processes wait for the writer, in the order of their submission.

A *job* is a queued command. It is *pending* until it joins a *group*, which a subclass applies as a batch.
It is then *under way* until its caller gets the answer. A new command is refused if the queue is full or
stopped, if the writer has set a ``refusal``, or if it arrives too late (``OVERTAKEN``).
"""

# The order is that of submission, not of arrival. So the later of two writes of a key wins, even if this
# process was paused and then received them from other processes in the wrong order.
#
# If more commands wait than a group takes, accounts take turns, so that a busy account cannot starve the
# others. The commands of each account keep their order.

from __future__ import annotations

import asyncio
import collections
import math
import time
from collections.abc import Iterable
from dataclasses import dataclass
from operator import attrgetter
from typing import Any

from bleepstore.metadata import MetadataBusy, MetadataOutage, MetadataUnavailable
from bleepstore.metadata.commands import Barrier, Command, CommitObject, CommitPart, RekeyVersion
from bleepstore.metadata.job_commands import AddJobTasks
from bleepstore.metadata.job_records import task_size
from bleepstore.metadata.object_annotations import PutAnnotation, RekeyAnnotation
from bleepstore.shares import ACCOUNT

QUEUE_BYTES = 64 * 1024 * 1024
"""Maximum size of the waiting commands, by :func:`weight`."""
SPARE_SHARE = 16
"""A full queue still accepts a command if its account then has at most 1/SPARE_SHARE of the maximum size. So
one account cannot lock out the others. At twice the maximum size, the queue refuses all commands."""
MIN_FOR_TURNS = 64
"""Number of pending commands from which accounts take turns."""
GROUP = 512
"""Maximum number of commands in a group."""
OVERTAKEN = 0.5
"""Seconds after which a command is too old to be applied after a newer one: its client may have given up on
it and have sent the newer one."""
_COMMAND_BYTES = 2048
"""Estimated size of a command without its data."""
_BLOB_BYTES = 64
"""Estimated size of the entry for one blob in a command."""
_SUBMITTED = attrgetter("submitted")


class CommandOutdated(MetadataBusy):
    """The command was not applied, because its client may have given up since it was submitted."""


@dataclass(slots=True, eq=False)
class QueuedCommand:
    command: Command
    future: asyncio.Future[Any]
    weight: int
    submitted: float
    """The time of its submission, by ``time.monotonic``, which all processes of a machine share."""
    account: str = ""
    """Empty if the command belongs to no account."""
    result: Any = None
    fault: Exception | None = None
    """If it is set, the caller gets this exception instead of the result."""


def weight(command: Command) -> int:
    """Approximate size of a waiting command in bytes."""
    if isinstance(command, (CommitObject, CommitPart)):
        return _COMMAND_BYTES + len(command.content.data or b"")
    if isinstance(command, (PutAnnotation, RekeyAnnotation)):
        return _COMMAND_BYTES + len(command.data)
    if isinstance(command, RekeyVersion):
        return _COMMAND_BYTES + _BLOB_BYTES * len(command.blobs) + len(command.data or b"")
    if isinstance(command, AddJobTasks):
        task_bytes = sum(task_size(bucket, key, version) for bucket, key, version, _ in command.tasks)
        return _COMMAND_BYTES + task_bytes
    return _COMMAND_BYTES


def _in_turns(jobs: Iterable[QueuedCommand]) -> collections.deque[QueuedCommand]:
    """Reorder jobs: the first job of each account, then the second job of each, and so on."""
    last_turn_by_account: dict[str, int] = {}
    highest_turn = 0

    def assign_turn(job: QueuedCommand) -> int:
        nonlocal highest_turn
        turn = last_turn_by_account.get(job.account, 0) + 1
        highest_turn = max(highest_turn, turn)
        if not job.account or isinstance(job.command, Barrier):
            # These overtake no earlier job, because the server may rely on their order.
            turn = highest_turn
        last_turn_by_account[job.account] = turn
        return turn

    # `sorted` calls the key once for each job, in order. Jobs with the same turn keep their order.
    return collections.deque(sorted(jobs, key=assign_turn))


class CommandQueue:
    """Passes groups of commands to :meth:`run`, which ends each with :meth:`done`. Used on one event loop.

    To let the next group begin before a group has its answer, call :meth:`landed` and later :meth:`answer`.
    """

    refusal: str | None = None
    """Why commands are refused at the moment; ``None``: they are accepted."""
    standstill = "the disk does not answer"
    """The error message of commands that time out."""

    def __init__(self, queue_bytes: int = QUEUE_BYTES, *, concurrency: int = 1) -> None:
        """Create a queue that runs at most ``concurrency`` groups at once."""
        self._loop: asyncio.AbstractEventLoop
        self._max_bytes = queue_bytes
        self._free_slots = concurrency
        """How many more groups may begin now."""
        self._pending: collections.deque[QueuedCommand] = collections.deque()
        self._under_way: list[list[QueuedCommand]] = []
        """Groups that have begun and have no answer."""
        self._queued_bytes = 0
        """Bytes of all commands without an answer."""
        self._bytes_by_account: dict[str, int] = {}
        """These bytes by account. An account without such commands has no entry."""
        self._newest_submitted = 0.0
        """Submission time of the newest command."""
        self._in_order = True
        """Whether the pending commands are in the order of their submission."""
        self._newest_begun = 0.0
        """Submission time of the newest command that was passed to :meth:`run`."""
        self._holds: set[asyncio.Future[Any]] = set()
        """The next group begins when all of these are done."""
        self._called = False
        """Whether :meth:`_next` is scheduled."""
        self._drained: asyncio.Event
        """It is set after :meth:`finish`, when no command is pending or under way any more."""
        self._ended = False
        """Whether :meth:`finish` was called."""

    def start(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._drained = asyncio.Event()

    @property
    def seq(self) -> int:
        """The last committed sequence number at the start."""
        raise NotImplementedError

    @property
    def has_failed(self) -> bool:
        """Whether it applies no more commands, and must be replaced by a new one."""
        raise NotImplementedError

    @property
    def length(self) -> int:
        """Number of commands without an answer."""
        return len(self._pending) + sum(map(len, self._under_way))

    async def stop(self) -> None:
        """Answer the waiting commands, and end. Idempotent."""
        raise NotImplementedError

    async def finish(self) -> None:
        """Take no more commands, and wait until all have their answers."""
        self._ended = True
        for hold in list(self._holds):  # the commands for which they wait would be refused now
            hold.cancel()
        self._signal_if_drained()
        await self._drained.wait()

    def submit(self, command: Command, submitted: float | None = None) -> asyncio.Future[Any]:
        """Queue a command; the future gets its result. Raises MetadataBusy, MetadataUnavailable.

        ``submitted``: when another process submitted it, by ``time.monotonic``; default: now.
        """
        if submitted is None:
            submitted = time.monotonic()
        elif submitted < self._newest_begun and time.monotonic() - submitted > OVERTAKEN:
            raise CommandOutdated("the command arrived after newer commands were applied")
        if self.refusal is not None:
            raise MetadataBusy(self.refusal)
        if self._ended:
            raise MetadataUnavailable("the metadata engine has been stopped")

        size = weight(command)
        account = ACCOUNT.get()
        total_bytes = self._queued_bytes + size
        account_bytes = self._bytes_by_account.get(account, 0) + size
        if total_bytes > self._max_bytes:
            exceeds_share = account_bytes > self._max_bytes // SPARE_SHARE
            exceeds_hard_limit = total_bytes > 2 * self._max_bytes
            if exceeds_share or exceeds_hard_limit:
                raise MetadataBusy("the command queue is full")
        self._queued_bytes = total_bytes
        self._bytes_by_account[account] = account_bytes

        job = QueuedCommand(command, self._loop.create_future(), size, submitted, account)
        self._pending.append(job)
        if submitted < self._newest_submitted:
            self._in_order = False
        else:
            self._newest_submitted = submitted

        if not self._called and self._free_slots:
            # Not at once: all commands that arrive in this iteration of the loop then share one group.
            self._called = True
            self._loop.call_soon(self._next)
        return job.future

    def hold(self, until: asyncio.Future[Any]) -> None:
        """Begin no group until ``until`` is done: commands older than the pending ones may still arrive."""
        self._holds.add(until)
        until.add_done_callback(self._end_hold)

    def give_up(self, before: float) -> None:
        """Time out the commands that were submitted before that time."""
        # A pending command is removed, so its caller knows that nothing was changed.
        self._refuse_pending(before, MetadataBusy)

        # A command that is under way may still be committed, so its outcome is unknown.
        for jobs in self._under_way:
            for job in jobs:
                if job.submitted < before and not job.future.done():
                    job.future.set_exception(MetadataOutage(self.standstill))

    def run(self, jobs: list[QueuedCommand]) -> None:
        """Begin to apply a group."""
        raise NotImplementedError

    def done(self, jobs: list[QueuedCommand]) -> None:
        """Answer a group, and let another one begin."""
        self.answer(jobs)
        self.landed()

    def landed(self) -> None:
        """Let another group begin."""
        self._free_slots += 1
        if not self._called:
            self._next()

    def answer(self, jobs: list[QueuedCommand]) -> None:
        """Give each caller the result or the fault of its job."""
        self._under_way.remove(jobs)
        for job in jobs:
            self._release_bytes(job)
            if job.future.done():
                continue  # the caller was cancelled or has timed out, which does not stop the command
            if job.fault is not None:
                job.future.set_exception(job.fault)
            else:
                job.future.set_result(job.result)
        self._signal_if_drained()

    def outdated_before(self) -> float:
        """Pending commands that were submitted before this time get :class:`CommandOutdated`."""
        return -math.inf

    def is_worth_it(self) -> bool:
        """Whether to begin a group now, instead of waiting for more commands until a running group ends."""
        return True

    def take(self) -> list[QueuedCommand]:
        """Remove the next group from the queue."""
        pending = self._pending
        if len(pending) > GROUP:
            return [pending.popleft() for _ in range(GROUP)]
        jobs = list(pending)
        pending.clear()
        return jobs

    def _end_hold(self, until: asyncio.Future[Any]) -> None:
        self._holds.discard(until)
        if not self._called:
            self._next()

    def _next(self) -> None:
        """Begin all groups that may begin."""
        self._called = False
        while self._pending and not self._holds and self._free_slots and self.is_worth_it():
            self._sort_pending()
            if self._drop_outdated():
                continue
            accounts_compete = len(self._pending) >= MIN_FOR_TURNS and len(self._bytes_by_account) > 1
            if accounts_compete:
                # The turns only select the jobs of the group. It is applied in the order of submission.
                self._pending = _in_turns(self._pending)
                self._in_order = False
                jobs = sorted(self.take(), key=_SUBMITTED)
            else:
                jobs = self.take()

            # Record the group first, because `run` may answer it before it returns.
            self._newest_begun = max(self._newest_begun, jobs[-1].submitted)
            self._under_way.append(jobs)
            self._free_slots -= 1
            self.run(jobs)
        self._signal_if_drained()

    def _drop_outdated(self) -> bool:
        """Refuse the pending commands that are too old to begin. Returns whether there were any."""
        before = self.outdated_before()
        had_outdated = self._pending[0].submitted < before
        self._refuse_pending(before, CommandOutdated)
        return had_outdated

    def _refuse_pending(self, before: float, kind: type[MetadataBusy]) -> None:
        """Remove the commands that were submitted before that time, and tell their callers."""
        self._sort_pending()
        while self._pending and self._pending[0].submitted < before:
            job = self._pending.popleft()
            self._release_bytes(job)
            if not job.future.done():
                job.future.set_exception(kind(self.standstill))

    def _sort_pending(self) -> None:
        if not self._in_order:
            self._pending = collections.deque(sorted(self._pending, key=_SUBMITTED))
            self._in_order = True

    def _release_bytes(self, job: QueuedCommand) -> None:
        self._queued_bytes -= job.weight
        account_bytes = self._bytes_by_account.pop(job.account) - job.weight
        if account_bytes:
            self._bytes_by_account[job.account] = account_bytes

    def _signal_if_drained(self) -> None:
        if self._ended and not self._pending and not self._under_way:
            self._drained.set()
