"""A stand-in for the writer behind a ``CommandServer``, and commands to send to it."""

import asyncio
from typing import Any

from bleepstore.metadata.commands import Command, DeleteBucket
from bleepstore.shares import ACCOUNT

from tests.support.waiting import PATIENCE


def command(number: int = 1) -> Command:
    return DeleteBucket(id=str(number), at=number, bucket=number)


class Submit:
    """Plays the writer: stores the commands, and answers them on request."""

    def __init__(self) -> None:
        self.seen: list[Command] = []
        self.accounts: list[str] = []
        self.answers: list[asyncio.Future[Any]] = []
        self.outcome: Any = None
        self.held = False
        self.arrived = asyncio.Event()

    def __call__(self, command: Command, submitted: float) -> asyncio.Future[Any]:
        self.seen.append(command)
        self.accounts.append(ACCOUNT.get())
        self.arrived.set()
        future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        self.answers.append(future)
        if not self.held:
            self.settle(len(self.answers) - 1)
        return future

    def settle(self, number: int) -> None:
        if isinstance(self.outcome, Exception):
            self.answers[number].set_exception(self.outcome)
        else:
            self.answers[number].set_result(self.outcome)

    async def wait_for_commands(self, count: int) -> None:
        async with asyncio.timeout(PATIENCE):
            while len(self.seen) < count:
                self.arrived.clear()
                await self.arrived.wait()


async def outcome(future: asyncio.Future[Any]) -> Any:
    """The result of the future, or its exception."""
    async with asyncio.timeout(PATIENCE):
        try:
            return await future
        except Exception as error:
            return error
