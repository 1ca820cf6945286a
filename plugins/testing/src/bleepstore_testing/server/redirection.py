"""Points the S3 clients of this process, and its new child processes, to a server for tests."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing import spawn
from threading import RLock
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from bleepstore_testing.server.botocore_patches import Target

VARIABLE = "AWS_ENDPOINT_URL_S3"


class _SetsVariable(str):
    """A child of ``multiprocessing`` sets the variable when it unpickles this, before it imports tests."""

    __slots__ = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return exec, (f"import os; os.environ[{VARIABLE!r}] = {str(self)!r}",)


class _Redirections:
    """The active redirections. They may end in any order. The newest one applies."""

    def __init__(self) -> None:
        self._lock = RLock()
        self._targets: dict[object, Target] = {}
        self._restore_botocore: Callable[[], None] = lambda: None
        self._prepare_child: Callable[..., dict[str, Any]] = spawn.get_preparation_data
        self._variable: str | None = None
        """The value before the first redirection."""
        self.endpoint = self.access_key = self.secret_key = ""
        """The values of the newest target. The patches read them, so a change of target leaves no gap."""

    @contextmanager
    def to(self, target: Target) -> Iterator[None]:
        """Redirect S3 clients to ``target`` during the block.

        Raises RuntimeError for an unknown version of botocore.
        """
        from bleepstore_testing.server.botocore_patches import redirect

        token = object()
        with self._lock:
            if not self._targets:
                self._restore_botocore = redirect(self)
                self._variable = os.environ.get(VARIABLE)
                self._prepare_child, spawn.get_preparation_data = (
                    spawn.get_preparation_data,
                    self._with_variable,
                )
            self._targets[token] = target
            self._follow_newest()
        try:
            yield
        finally:
            with self._lock:
                del self._targets[token]
                self._follow_newest() if self._targets else self._restore()

    def _follow_newest(self) -> None:
        target = next(reversed(self._targets.values()))
        self.endpoint = target.endpoint
        self.access_key = target.access_key
        self.secret_key = target.secret_key
        os.environ[VARIABLE] = self.endpoint

    def _with_variable(self, name: str) -> dict[str, Any]:
        """The data that prepares a child process, with the variable for the endpoint.

        A child of a fork server, the default since Python 3.14, inherits that server's old variables.
        """
        return self._prepare_child(name) | {VARIABLE: _SetsVariable(self.endpoint)}

    def _restore(self) -> None:
        self._restore_botocore()
        spawn.get_preparation_data = self._prepare_child
        if self._variable is None:
            os.environ.pop(VARIABLE, None)
        else:
            os.environ[VARIABLE] = self._variable


redirected = _Redirections().to
