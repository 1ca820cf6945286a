"""Points the S3 clients of this process, and its new child processes, to a server for tests."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import RLock
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bleepstore.testing.botocore_patches import Target

VARIABLE = "AWS_ENDPOINT_URL_S3"


class _Redirections:
    """They may end in any order. The newest one applies."""

    def __init__(self) -> None:
        self._lock = RLock()
        self._targets: dict[object, Target] = {}
        self._restore_botocore: Callable[[], None] = lambda: None
        self._variable: str | None = None
        """The value before the first redirection."""
        self.endpoint = self.access_key = self.secret_key = ""
        """Those of the newest target. The patches read them, so a change of the target leaves no gap."""

    @contextmanager
    def to(self, target: Target) -> Iterator[None]:
        """Raises RuntimeError for an unknown version of botocore."""
        from bleepstore.testing.botocore_patches import redirect

        token = object()
        with self._lock:
            if not self._targets:
                self._restore_botocore, self._variable = redirect(self), os.environ.get(VARIABLE)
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
        self.endpoint, self.access_key, self.secret_key = (
            target.endpoint,
            target.access_key,
            target.secret_key,
        )
        os.environ[VARIABLE] = self.endpoint

    def _restore(self) -> None:
        self._restore_botocore()
        if self._variable is None:
            os.environ.pop(VARIABLE, None)
        else:
            os.environ[VARIABLE] = self._variable


redirected = _Redirections().to
