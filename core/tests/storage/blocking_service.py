"""A service whose calls block, like those of an SDK."""

import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from bleepstore.storage import BackendFailed, Buffer, TokenMismatch
from bleepstore.storage.staging import Filling, ThreadedStaged
from bleepstore.storage.threads import Block, Buffers, Calls

NAME = "bucket/key"
SIZE = 4
"""Size of a buffer in bytes."""


class Refusal(Exception):
    """An error of the SDK."""


@contextmanager
def faults(what: str) -> Iterator[None]:
    try:
        yield
    except Refusal as error:
        raise BackendFailed(f"{what}: {error}") from error


class Service:
    """A service with one object. Tests can stop each call, or let it fail."""

    def __init__(self) -> None:
        self.token = ""
        self.sent: list[bytes] = []
        self.steps: list[str] = []
        self.threads: set[str] = set()
        self.max_concurrent = 0
        self._under_way = 0
        self._actions: dict[str, deque[Callable[[], None]]] = {}

    def when(self, step: str, action: Callable[[], None]) -> None:
        """Call ``action`` in the next call of this kind, before it changes anything."""
        self._actions.setdefault(step, deque()).append(action)

    def hold(self, step: str) -> tuple[threading.Event, threading.Event]:
        """Stop the next call of this kind. Returns two events: the call has arrived, and it may continue."""
        arrived = threading.Event()
        resume = threading.Event()

        def wait() -> None:
            arrived.set()
            assert resume.wait(30)

        self.when(step, wait)
        return arrived, resume

    def fail(self, step: str) -> None:
        """Let the next call of this kind fail."""

        def refuse() -> None:
            raise Refusal("no")

        self.when(step, refuse)

    def call(self, step: str) -> None:
        """Record a call."""
        self.steps.append(step)
        self.threads.add(threading.current_thread().name)
        self._under_way += 1
        self.max_concurrent = max(self.max_concurrent, self._under_way)
        try:
            if self._actions.get(step):
                self._actions[step].popleft()()
        finally:
            self._under_way -= 1


class Backend:
    """The part of a backend that writes use."""

    def __init__(self, service: Service) -> None:
        self.service = service
        self.calls = Calls("test", 4, faults, long=1)
        self.buffers = Buffers(SIZE, 2 * SIZE)

    def delete_at(self, name: str, token: str | None) -> None:
        self.service.call("delete")
        if self.service.token != token:
            raise TokenMismatch(name)
        self.service.token = ""


class Write(ThreadedStaged[Backend]):
    """A write that collects its data in buffers."""

    def __init__(self, backend: Backend, name: str = "write", *, expected: int | None = None) -> None:
        super().__init__(backend, name, NAME)
        self.filling = Filling(backend.buffers, size=SIZE, expected=expected, grain=2)
        self.released = 0

    async def write(self, data: Buffer) -> None:
        await self.filling.append(data, self, self._send)

    def _send(self, block: Block) -> None:
        with block:
            self.backend.service.call("send")
            self.backend.service.sent.append(block[:])
            self.size += len(block)

    def seal_blocking(self) -> str:
        self.backend.service.call("seal")
        if (rest := self.filling.rest()) is not None:
            self._send(rest)
        return f"of {self.size}"

    def publish_blocking(self, expect: str | None) -> str:
        service = self.backend.service
        service.call("publish")
        if expect not in (None, service.token):
            raise TokenMismatch(self.blob_name)
        service.token = self.name
        return self.name

    def release(self) -> None:
        self.released += 1
        self.filling.rest()
