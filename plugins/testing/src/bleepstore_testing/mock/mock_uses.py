"""The one server behind the mocks in this process, and the uses of it that have not ended."""

from __future__ import annotations

import atexit
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from threading import RLock

from bleepstore_testing.server.redirection.redirections import redirected
from bleepstore_testing.server.redirection.route import Protection
from bleepstore_testing.server.rehearsing import POSITION
from bleepstore_testing.server.server import Server


@dataclass(eq=False, kw_only=True)
class Use:
    """One decorated call, ``with`` block, or time between ``start()`` and ``stop()``."""

    server: Server
    strict: bool
    is_test: bool
    """Whether it is the call of a test method. Its faults end with it, also inside another use."""
    keeps_state: bool = True
    """Whether the uses inside it share its buckets. Otherwise it only redirects."""
    remove_data: bool = True
    """Whether the next outermost use begins with an empty server even if it asks for no reset."""

    def has_used_s3(self) -> bool:
        """Whether the server has got a request since it was new, or has an undeclared bucket."""
        server = self.server
        if server._counts[POSITION] != server._start:
            return True
        return not server._declared_buckets.issuperset(server._bucket_names())


class MockServer:
    """Starts the server at the first use, and ends it with the process."""

    def __init__(self) -> None:
        self._lock = RLock()
        self._uses: list[Use] = []
        self._servers: dict[int, Server] = {}
        """The servers by pid. A forked child must not reset or end the server of its parent."""
        self._is_strict = False
        self._has_kept_data = False

    @property
    def current(self) -> Server | None:
        """The server, while it is in use."""
        with self._lock:
            return self._uses[-1].server if self._uses else None

    @contextmanager
    def use(
        self,
        *,
        strict: bool | None = None,
        is_test: bool = False,
        reset: bool = True,
        remove_data: bool = True,
        protection: Protection | None = None,
        config: str | None = None,
    ) -> Iterator[Use]:
        """Redirect during a block. Raises AssertionError at its end if a fault has matched no request.

        An outermost use without ``reset`` continues with the state of the last one without ``remove_data``.
        ``config``: the absolute path of a configuration file. Raises ValueError if it cannot be applied.
        """
        __tracebackhide__ = True
        with ExitStack() as stack:
            with self._lock:
                use = self._begin(strict, config, is_test=is_test, reset=reset or not self._has_kept_data)
                use.remove_data = remove_data
                stack.enter_context(redirected(use.server, protection))
                self._uses.append(use)
            try:
                yield use
            finally:
                complaints = self._end(use)
        if complaints:
            raise AssertionError(complaints)

    def _begin(self, strict: bool | None, config: str | None, *, is_test: bool, reset: bool) -> Use:
        is_inner = any(use.keeps_state for use in self._uses)
        server = self._uses[-1].server if is_inner else self._own_server(reset=reset)
        if reset and not is_inner:
            if config or server._config:
                server._declare(config)
        elif config not in (None, server._config):
            raise ValueError(
                f"{config} cannot be applied, because this mock shares the buckets of another one, which has "
                f"{server._config or 'no file'}: give the file to that mock"
            )
        if strict is None:
            strict = bool(self._uses) and self._uses[-1].strict
        self._set_strict(server, strict=strict)
        is_test = is_test and not any(use.is_test for use in self._uses)
        if is_test:
            server._begin_test(with_fixtures=False)
        return Use(server=server, strict=strict, is_test=is_test)

    def _end(self, use: Use) -> str:
        with self._lock:
            self._uses.remove(use)
            is_outermost = not any(other.keeps_state for other in self._uses)
            self._has_kept_data = not use.remove_data
            complaints = use.server._finish_faults() if is_outermost or use.is_test else ""
            if self._uses and self._uses[-1].server is use.server:
                self._set_strict(use.server, strict=self._uses[-1].strict)
        return complaints

    def _own_server(self, *, reset: bool) -> Server:
        """The server of this process. A server that a test has killed is replaced."""
        server = self._servers.get(os.getpid())
        if server is not None and server._process.poll() is None:
            if reset:
                server.reset(initial=True)
            return server
        self._stop()
        for inherited in self._servers.values():
            inherited._end_rehearsal()
        server = self._servers[os.getpid()] = Server._for_mock().__enter__()
        self._is_strict = False
        atexit.register(self._stop)
        return server

    def _set_strict(self, server: Server, *, strict: bool) -> None:
        if strict != self._is_strict:
            server._admin("PUT", "rehearsal", "leniency", content={"lenient": not strict})
            self._is_strict = strict

    def _stop(self) -> None:
        if server := self._servers.pop(os.getpid(), None):
            server._stop()


MOCK_SERVER = MockServer()
