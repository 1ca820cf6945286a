"""The blocks of ``Server.policy`` and ``Server.permissions``. Each has a *test role* on the server."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from bleepstore.terminal import printable

MAX_REPORTED = 100
"""Maximum number of blocks in the report of a test."""
_TITLE = "Refused with 403 under policy():"
_OUTLIVED = (
    "policy() and permissions() end with the test in which they begin, but this block was still open in a "
    "later test: enter it in each test, or in a fixture with function scope"
)


class Role:
    """A test role on the server, and its last state after it was removed."""

    def __init__(self, call: Callable[..., dict[str, Any]], content: Mapping[str, Any]) -> None:
        self._call = call
        self._id = call("POST", "rehearsal", "roles", content=content)["id"]
        self._last_state: dict[str, Any] | None = None
        self._process = os.getpid()
        self.is_removed = False

    def state(self) -> dict[str, Any]:
        """The reply of GetTestRole. Raises RuntimeError."""
        if not self.is_removed:
            return self._call("GET", "rehearsal", "roles", self._id)
        if self._last_state is None:
            raise RuntimeError("the recording is lost: the server was stopped or reset through its admin API")
        return self._last_state

    def remove(self) -> None:
        """Remove the role. If the server does not answer, the end of the test tries again."""
        is_forked_child = os.getpid() != self._process  # the block of the parent goes on
        if self.is_removed or is_forked_child:
            return
        try:
            self._last_state = self._call("DELETE", "rehearsal", "roles", self._id)
        except RuntimeError as error:  # the test may have killed the server, or replaced sockets
            if "NoSuchTestRole" not in str(error):
                return
        self.is_removed = True

    def refusals(self) -> list[str]:
        """A line for each different 403. Empty if the server does not answer."""
        with suppress(RuntimeError):
            state = self.state()
            lines = []
            for refusal in state["refusals"]:
                times = f" ({refusal['count']} times)" if refusal["count"] > 1 else ""
                lines.append(f"  {printable(refusal['explanation'])}{times}")
            if lines and state["dropped"]:
                lines.append(f"  ... and {state['dropped']} more")
            return lines
        return []


class RoleBlocks:
    """The blocks of one server. None outlives its test."""

    def __init__(self, call: Callable[..., dict[str, Any]]) -> None:
        self._call = call
        self._active: list[Role] = []
        """The roles that the server may still have."""
        self._reported: deque[Role] = deque(maxlen=MAX_REPORTED)
        self._ended: list[Role] = []
        """The roles that the end of the last test has removed."""
        self._outlived: list[Role] = []
        """The roles whose blocks are still open in a later test."""

    @contextmanager
    def block(self, content: Mapping[str, Any]) -> Iterator[Role]:
        """Keep a role during a block. An exception that leaves the block gets its refusals as a note."""
        __tracebackhide__ = True
        role = Role(self._call, content)
        self._active.append(role)
        if content:
            self._reported.append(role)
        try:
            yield role
        except BaseException as error:  # pytest.fail and a panic of Rust are not an Exception
            if refusals := role.refusals():
                error.add_note("\n".join([_TITLE, *refusals]))
            raise
        finally:
            role.remove()
            if role.is_removed:
                self._forget(role)

        # Otherwise a fixture with a wider scope would let the later tests pass without the policy.
        if role in self._outlived:
            self._outlived.remove(role)
            raise RuntimeError(_OUTLIVED)

    def _forget(self, role: Role) -> None:
        for roles in (self._active, self._ended):
            with suppress(ValueError):
                roles.remove(role)

    def begin_test(self) -> None:
        self._outlived += self._ended
        self._ended.clear()

    def end_test(self) -> None:
        for role in tuple(self._active):
            role.remove()
            if role.is_removed:
                self._forget(role)
                self._ended.append(role)

    def abandon(self) -> None:
        """Forget the roles of a server that has stopped. Another server may get its port."""
        while self._active:
            self._active.pop().is_removed = True

    def forget_refusals(self) -> None:
        self._reported.clear()

    def report(self) -> list[str]:
        """The lines about each 403 in the blocks since :meth:`forget_refusals`."""
        refusals = [line for role in tuple(self._reported) for line in role.refusals()]
        return ["", _TITLE, *refusals] if refusals else []
