"""The results of :meth:`bleepstore.testing.Server.fail` and :meth:`~bleepstore.testing.Server.hold`."""

from __future__ import annotations

import contextlib
from collections.abc import Generator, Mapping
from threading import RLock
from types import TracebackType
from typing import Any, Protocol, Self

MAX_WAIT = 5.0
"""Seconds for which the server may wait before it answers."""


class _Server(Protocol):
    def _rehearse(
        self, method: str, *path: str, content: Any = None, **query: str | int | None
    ) -> dict[str, Any]: ...

    async def _await_admin(self, *path: str, **query: str | int) -> dict[str, Any]: ...

    def _last_requests(self, position: int) -> list[str]: ...


class Fault:
    """A fault of the server. It is in effect until :meth:`remove`, or the end of its ``with`` block or test.

    If it is required and has affected no request, the end of the block raises AssertionError. Without a
    block, the test fails.
    """

    id: str
    """The affected requests have this id as their ``fault``."""

    def __init__(self, server: _Server, call: str, members: Mapping[str, Any], *, required: bool) -> None:
        """Create the fault in the server. ``call``: the text of the call, for messages."""
        self._server = server
        self._call = call
        self._required = required
        self._state = server._rehearse("POST", "rehearsal", "faults", content=members)
        self.id = self._state["id"]
        self._lock = RLock()
        self._is_removed = False
        self._complaint = ""
        """Why the removed fault fails the test. Empty after it was reported."""

    def __repr__(self) -> str:
        """The call that created the fault."""
        return f"<{self._call}>"

    @property
    def hits(self) -> int:
        """The number of requests that it has affected. After its removal, the last number."""
        with self._lock:
            hits: int = (self._state if self._is_removed else self._admin("GET"))["hits"]
        return hits

    def wait(self, count: int = 1, timeout: float = 10) -> None:
        """Wait until ``count`` requests are held or stalled. Raises TimeoutError after that many seconds."""
        left = timeout  # no clock is read, because the test may have frozen it
        while not self._is_removed:
            seconds = max(0, min(left, MAX_WAIT))
            waiting = self._admin("GET", waiting=count, wait=f"{seconds:.3f}")["waiting"]
            if waiting >= count:
                return
            if (left := left - MAX_WAIT) <= 0:
                raise self._timeout_error(waiting, count, timeout)
        raise self._removed_error()

    async def arrived(self, count: int = 1, timeout: float = 10) -> None:  # noqa: ASYNC109 - as in wait
        """Wait like :meth:`wait`, without blocking the event loop of asyncio. It can be cancelled."""
        left = timeout  # the server measures the time, so a frozen clock does not matter
        while not self._is_removed:
            query: dict[str, str | int] = {"waiting": count, "wait": f"{max(0, min(left, MAX_WAIT)):.3f}"}
            try:
                state = await self._server._await_admin("rehearsal", "faults", self.id, **query)
            except RuntimeError:
                if self._is_removed:  # by another task, before the server got the request
                    break
                raise
            if state["waiting"] >= count:
                return
            if (left := left - MAX_WAIT) <= 0 and not self._is_removed:
                raise self._timeout_error(state["waiting"], count, timeout)
        raise self._removed_error()

    def __await__(self) -> Generator[Any, None, None]:
        """Wait for a request: ``await hold`` is ``await hold.arrived()``."""
        return self.arrived().__await__()

    def release(self) -> None:
        """Let the held or stalled requests continue."""
        with self._lock:
            if not self._is_removed:
                self._admin("POST", "release")

    def remove(self) -> None:
        """End the fault and release its requests. A second call does nothing."""
        with self._lock:
            if self._is_removed:
                return
            self._is_removed = True
            try:
                self._state = state = self._admin("DELETE")
            except RuntimeError as error:
                if str(error).startswith("NoSuchFault"):  # another client of the admin API has removed it
                    return
                raise
            spared_all = state.get("share") is not None and state["matched"] > (state.get("skip") or 0)
            if self._required and not (state["hits"] or spared_all):
                result = f"matched {state['matched']} but affected no request"
                result = result if state["matched"] else "matched no request"
                self._complaint = f"{self._call} {result} (required=False allows that). "
                self._complaint += _condition(state) + self._other_requests()

    def __enter__(self) -> Self:
        """Return the fault, which is already in effect."""
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Remove the fault. Raises AssertionError if it was not used, unless the block has raised."""
        __tracebackhide__ = True
        if error is not None:
            with contextlib.suppress(RuntimeError):  # a dead server must not hide the first error
                self._finish()
        elif complaint := self._finish():
            raise AssertionError(complaint)

    async def __aenter__(self) -> Self:
        """Enter ``async with``, which has the effect of ``with``."""
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Leave ``async with``, which has the effect of leaving ``with``."""
        __tracebackhide__ = True
        self.__exit__(kind, error, trace)

    def _timeout_error(self, waiting: int, count: int, timeout: float) -> TimeoutError:
        text = f"{self._call} has {waiting} of {count} waiting requests after {timeout:g} s."
        return TimeoutError(f"{text} {self._other_requests()}")

    def _removed_error(self) -> RuntimeError:
        return RuntimeError(f"{self._call} was removed, so no request can wait for it")

    def _finish(self) -> str:
        """Remove the fault. Returns the reason for which it fails the test, but only once."""
        with self._lock:
            self.remove()
            complaint, self._complaint = self._complaint, ""
        return complaint

    def _admin(self, method: str, *path: str, **query: str | int) -> dict[str, Any]:
        return self._server._rehearse(method, "rehearsal", "faults", self.id, *path, **query)

    def _other_requests(self) -> str:
        lines = self._server._last_requests(self._state["position"])
        return (
            "\n  ".join(["Requests since then:", *lines]) if lines else "No requests have arrived since then."
        )


class Hold(Fault):
    """Keeps requests waiting: :meth:`wait` for them or ``await`` the hold, and then :meth:`release` them."""


def _condition(state: Mapping[str, Any]) -> str:
    """A sentence on why a fault may not count a request that it selects, or ``""``."""
    if offsets := [state[name] for name in ("truncate", "stall", "corrupt") if state[name] is not None]:
        return f"It needs a successful reply with more than {min(offsets)} bytes. "
    if state["page_size"] is not None:
        return f"It needs a listing with more than {state['page_size']} entries. "
    return "It needs an operation that succeeds. " if state["when"] == "after" else ""
