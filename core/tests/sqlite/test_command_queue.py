"""The queue of commands while one account fills it, and when it ends."""

import asyncio
from contextvars import Context

import pytest
from bleepstore.metadata import MetadataBusy
from bleepstore.metadata.commands import Barrier, DeleteObject
from bleepstore.shares import ACCOUNT
from bleepstore.sqlite.command_queue import GROUP, CommandQueue, weight

pytestmark = pytest.mark.anyio

CAPACITY = 4 * GROUP


class RecordingQueue(CommandQueue):
    """Holds CAPACITY commands, and records the ids of each group that it runs."""

    def __init__(self):
        super().__init__(CAPACITY * weight(Barrier(id="", at=0)))
        self.groups = []
        self.start()

    def run(self, jobs):
        self.groups.append([job.command.id for job in jobs])
        asyncio.get_running_loop().call_soon(self.done, jobs)

    def submit_as(self, account, name, command=None):
        context = Context()
        context.run(ACCOUNT.set, account)
        return context.run(self.submit, command or DeleteObject(id=name, at=0, bucket=1, key="key"))


async def test_other_account_is_accepted_by_a_full_queue_and_is_in_the_next_group():
    queue = RecordingQueue()
    names = [f"{number}" for number in range(CAPACITY)]
    answers = [queue.submit_as("busy", name) for name in names]
    with pytest.raises(MetadataBusy):
        queue.submit_as("busy", "too many")

    await asyncio.gather(*answers, queue.submit_as("other", "other"))

    assert queue.groups[0][-1] == "other"
    busy_names = [name for group in queue.groups for name in group if name != "other"]
    assert busy_names == names


async def test_barriers_and_commands_of_the_server_overtake_nothing():
    queue = RecordingQueue()
    answers = [queue.submit_as("busy", "busy") for _ in range(CAPACITY - 10)]

    answers.append(queue.submit_as("", "server"))
    answers.append(queue.submit_as("other", "", Barrier(id="barrier", at=0)))
    answers.append(queue.submit_as("other", "later"))
    await asyncio.gather(*answers)

    assert queue.groups[-1][-3:] == ["server", "barrier", "later"]


async def test_finish_waits_for_commands_that_follow_an_empty_queue():
    queue = RecordingQueue()
    await queue.submit_as("account", "first")
    answer = queue.submit_as("account", "second")

    await queue.finish()

    assert answer.done()
