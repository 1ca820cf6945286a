"""A log in memory, for nodes that run in one process."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence

import pytest
from bleepstore_metadata_raft.log.log_contract import Generation, Log, LogStatus, LogTruncated, LogUnavailable
from bleepstore_metadata_raft.replication import writer


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


class MemoryLog(Log):
    """Stores entries in memory. A proposal can fail, although its entry was stored."""

    fault = ""

    def __init__(self) -> None:
        self.entries: list[bytes] = []
        self.lost: list[bool] = []
        """Results of the next proposals. ``True``: stored but not answered. ``False``: lost."""
        self.reachable = True
        self.first = 1
        self.batch: int | None = None
        """Maximum number of entries that a follower gets together, if there is a limit."""
        self._news = asyncio.Event()
        self._receivers: list[Callable[[bytes], None]] = []

    async def start(self) -> None:
        pass

    async def stop(self) -> None:
        pass

    async def send(self, message: bytes) -> None:
        for receive in self._receivers:
            asyncio.get_running_loop().call_soon(receive, message)

    def set_receiver(self, receive: Callable[[bytes], None]) -> None:
        self._receivers.append(receive)

    def append(self, entry: bytes) -> None:
        self.entries.append(entry)
        self._news.set()
        self._news = asyncio.Event()

    async def propose(self, name: str, entry: bytes) -> None:
        await asyncio.sleep(0)
        if not self.reachable or (self.lost and not self.lost[0]):
            del self.lost[:1]
            raise LogUnavailable("nothing was appended")
        self.append(entry)
        if self.lost:
            del self.lost[:1]
            raise LogUnavailable("the answer was lost")

    async def follow(self, after: int) -> AsyncIterator[Sequence[tuple[int, bytes]]]:
        if after + 1 < self.first:
            raise LogTruncated("the log has been cut")
        while True:
            news = self._news
            end = None if self.batch is None else after + self.batch
            if found := list(enumerate(self.entries[after:end], after + 1)):
                yield found
                after += len(found)
            else:
                await news.wait()

    async def truncate(self, below: int) -> None:
        self.first = below

    async def renew(self, generation: Generation) -> None:
        if generation != self.generation:
            self.entries = [b""] * (generation.first - 1)
            self.first = generation.first
        self.generation = generation

    async def entry(self, index: int) -> bytes | None:
        return self.entries[index - 1] if self.first <= index <= len(self.entries) else None

    async def status(self) -> LogStatus:
        last = len(self.entries)
        size = sum(map(len, self.entries[self.first - 1 :]))
        return LogStatus(first=self.first, last=last, size=size, leader="memory", members=("memory",))


@pytest.fixture
def memory_log(monkeypatch: pytest.MonkeyPatch) -> MemoryLog:
    monkeypatch.setattr(writer, "EMPTY_DELAY", 0)
    return MemoryLog()
