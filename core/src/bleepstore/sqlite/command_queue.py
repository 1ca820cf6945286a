"""The queue of commands, in the order in which all processes submitted them.

The later of two writes of a key wins, even if this process was paused and then read them in the wrong
order. A command that arrives after newer ones were passed on is refused. The size of the queue is limited.

If more commands wait than a group takes, accounts take turns. The commands of each account keep their order.
"""

from __future__ import annotations

import asyncio
import collections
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
"""If the queue is full, an account with less than one part in this many can still add commands, up to twice
the maximum size."""
MIN_FOR_TURNS = 64
"""Number of pending commands from which accounts take turns."""
GROUP = 512
"""Maximum number of commands in a group."""
OVERTAKEN = 0.5
"""Seconds after which a command is too old to be applied after a newer one: its client may have given up on
it and have sent the newer one."""
_SUBMITTED = attrgetter("submitted")


@dataclass(slots=True, eq=False)
class QueuedCommand:
    command: Command
    future: asyncio.Future[Any]
    weight: int
    submitted: float
    account: str = ""
    result: Any = None
    fault: Exception | None = None


def weight(command: Command) -> int:
    """Approximate size of a waiting command in bytes."""
    if isinstance(command, CommitObject | CommitPart) and command.content.data is not None:
        return 2048 + len(command.content.data)
    if isinstance(command, (PutAnnotation, RekeyAnnotation)):
        return 2048 + len(command.data)
    if isinstance(command, RekeyVersion):
        return 2048 + 64 * len(command.blobs) + len(command.data or b"")
    if isinstance(command, AddJobTasks):
        return 2048 + sum(task_size(bucket, key, version) for bucket, key, version, _ in command.tasks)
    return 2048


def _in_turns(jobs: Iterable[QueuedCommand]) -> collections.deque[QueuedCommand]:
    """The first command of each account, then the second ones, and so on.

    Barriers and commands without an account overtake nothing: the server may rely on their order.
    """
    turns: dict[str, int] = {}
    latest = 0

    def turn_of(job: QueuedCommand) -> int:
        nonlocal latest
        turn = turns.get(job.account, 0) + 1
        latest = max(latest, turn)
        turns[job.account] = turn if job.account and not isinstance(job.command, Barrier) else latest
        return turns[job.account]

    return collections.deque(sorted(jobs, key=turn_of))


class CommandQueue:
    """Passes groups of commands to :meth:`run`, which ends each with :meth:`done`. Used on one event loop.

    To let the next group begin before a group has its answer, call :meth:`landed` and later :meth:`answer`.
    """

    refusal: str | None = None
    """Why commands are refused at the moment; ``None``: they are accepted."""
    standstill = "the disk does not answer"
    """The error message of commands that time out."""

    def __init__(self, queue_bytes: int = QUEUE_BYTES, *, concurrency: int = 1) -> None:
        """At most ``concurrency`` groups run at once."""
        self._loop: asyncio.AbstractEventLoop
        self._bound = queue_bytes
        self._free = concurrency
        """How many more groups may begin now."""
        self._pending: collections.deque[QueuedCommand] = collections.deque()
        self._under_way: list[list[QueuedCommand]] = []
        """Groups that have begun and have no answer."""
        self._waiting = 0
        """Bytes of all commands without an answer."""
        self._waiting_of: dict[str, int] = {}
        """These bytes by account. An account without such commands has no entry."""
        self._newest = 0.0
        """Submission time of the newest command."""
        self._in_order = True
        """Whether the pending commands are in the order of their submission."""
        self._handed_on = 0.0
        """Submission time of the newest command that was passed to :meth:`run`."""
        self._holds: set[asyncio.Future[Any]] = set()
        """The next group begins when all of these are done."""
        self._called = False
        """Whether :meth:`_next` is scheduled."""
        self._idle: asyncio.Event
        self._ended = False

    def start(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._idle = asyncio.Event()
        self._idle.set()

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
        for until in list(self._holds):
            until.cancel()
        await self._idle.wait()

    def submit(self, command: Command, submitted: float | None = None) -> asyncio.Future[Any]:
        """Queue a command; the future gets its result. Raises MetadataBusy, MetadataUnavailable.

        ``submitted``: when another process submitted it, by ``time.monotonic``; default: now.
        """
        if submitted is None:
            submitted = time.monotonic()
        elif submitted < self._handed_on and time.monotonic() - submitted > OVERTAKEN:
            raise MetadataBusy("the command arrived after newer commands were applied")
        if self.refusal is not None:
            raise MetadataBusy(self.refusal)
        if self._ended:
            raise MetadataUnavailable("the metadata engine has been stopped")
        size = weight(command)
        account = ACCOUNT.get()
        total = self._waiting + size
        own = self._waiting_of.get(account, 0) + size
        if total > self._bound and (own > self._bound // SPARE_SHARE or total > 2 * self._bound):
            raise MetadataBusy("the command queue is full")
        self._waiting = total
        self._waiting_of[account] = own
        job = QueuedCommand(command, self._loop.create_future(), size, submitted, account)
        self._pending.append(job)
        if submitted < self._newest:
            self._in_order = False
        else:
            self._newest = submitted
        self._idle.clear()
        if not self._called and self._free:
            self._called = True
            self._loop.call_soon(self._next)  # with all commands that arrive in this run of the loop
        return job.future

    def hold(self, until: asyncio.Future[Any]) -> None:
        """Begin no group until ``until`` is done: commands older than the pending ones may still arrive."""
        self._holds.add(until)
        until.add_done_callback(self._go_on)

    def give_up(self, before: float) -> None:
        """Time out the commands that were submitted before that time."""
        self._sort()
        while self._pending and self._pending[0].submitted < before:
            job = self._pending.popleft()
            self._forget(job)
            if not job.future.done():
                job.future.set_exception(MetadataBusy(self.standstill))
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
        self._free += 1
        if not self._called:
            self._next()

    def answer(self, jobs: list[QueuedCommand]) -> None:
        self._under_way.remove(jobs)
        for job in jobs:
            self._forget(job)
            if job.future.done():
                continue  # the caller was cancelled, but the command ran
            if job.fault is not None:
                job.future.set_exception(job.fault)
            else:
                job.future.set_result(job.result)
        self._rest()

    def again(self, jobs: list[QueuedCommand]) -> None:
        """Put a group that was not applied back at the front, without commands whose callers are gone."""
        self._under_way.remove(jobs)
        for job in reversed(jobs):
            if job.future.done():
                self._forget(job)
            else:
                self._pending.appendleft(job)
        self.landed()

    def is_worth_it(self) -> bool:
        """Whether to begin a group now, instead of waiting for more commands until a running group ends."""
        return True

    def take(self) -> list[QueuedCommand]:
        """Remove the next group from the queue."""
        pending = self._pending
        return [pending.popleft() for _ in range(min(len(pending), GROUP))]

    def _go_on(self, until: asyncio.Future[Any]) -> None:
        self._holds.discard(until)
        if not self._called:
            self._next()

    def _next(self) -> None:
        """Begin all groups that may begin."""
        self._called = False
        while self._pending and not self._holds and self._free and self.is_worth_it():
            self._sort()
            if len(self._pending) >= MIN_FOR_TURNS and len(self._waiting_of) > 1:
                self._pending, self._in_order = _in_turns(self._pending), False
                jobs = sorted(self.take(), key=_SUBMITTED)
            else:
                jobs = self.take()
            self._handed_on = max(self._handed_on, jobs[-1].submitted)
            self._under_way.append(jobs)
            self._free -= 1
            self.run(jobs)
        self._rest()

    def _sort(self) -> None:
        if not self._in_order:
            self._pending = collections.deque(sorted(self._pending, key=_SUBMITTED))
            self._in_order = True

    def _forget(self, job: QueuedCommand) -> None:
        self._waiting -= job.weight
        if left := self._waiting_of.pop(job.account) - job.weight:
            self._waiting_of[job.account] = left

    def _rest(self) -> None:
        if not self._pending and not self._under_way:
            self._idle.set()


Job = QueuedCommand  # its old name
