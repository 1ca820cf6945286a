"""Work on many objects, which a page can watch and cancel.

One request of the visitor does the work, and continues if the browser leaves. Other requests read the state.
"""

from __future__ import annotations

import secrets
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterable
from typing import Literal, NamedTuple, TypeVar

from bleepstore.client import Client, ClientError
from bleepstore.client.move_checks import QuotaCheck

from bleepstore_console.allowance import gather
from bleepstore_console.client_calls import SIGNED_OUT
from bleepstore_console.moving.journal import Journal
from bleepstore_console.objects.object_mover import Mover

T = TypeVar("T")
AT_ONCE = 24
"""Objects. Their changes share a sync of the disk."""
MAX_NAMED = 1000
"""Failures that are kept with their keys."""
MAX_SERVER_ERRORS = 20
CANCELLED = "Cancelled"


class Failure(NamedTuple):
    key: str
    reason: str


class Operation(ABC):
    def __init__(self, action: str, bucket: str, target_bucket: str) -> None:
        self.id = secrets.token_urlsafe(12)
        self.action = action
        self.bucket = bucket
        self.target_bucket = target_bucket
        self.state: Literal["new", "running", "asking", "ended"] = "new"
        self.total: int | None = None
        """``None`` while it is not known."""
        self.done = self.skipped = self.failed = 0
        self.failures: list[Failure] = []
        self.stopped = ""
        """A sentence, if the work ended early."""
        self.is_refused = False
        """Whether the work ended before its first object, because a quota is too small."""
        self.warnings: list[str] = []
        """Sentences about changed permissions, while the visitor is asked whether to continue."""
        self.file_warnings: list[str] = []
        """Warnings about the files of a served folder, for the same question."""
        self._has_warned = False
        self.folders: list[tuple[str, str]] = []
        """The old and new prefixes, if folders of a served folder are moved."""
        self.left_behind: list[str] = []
        """Sentences about names in these folders that were not moved, such as links."""
        self.journal = Journal()
        """The changes that an undo takes back."""
        self.page = "/"
        """The address to which a browser without scripts returns."""
        self._server_errors = self._failure_memory = 0
        self._at_once = AT_ONCE

    @property
    @abstractmethod
    def title(self) -> str:
        """The work in progress: ``Moving to archive/``."""

    @property
    @abstractmethod
    def summary(self) -> str:
        """The result so far, in sentences."""

    @abstractmethod
    async def _work(self, mover: Mover) -> bool:
        """Do the work. Returns False if the visitor must answer a question. Raises ClientError."""

    @property
    def memory(self) -> int:
        """Bytes of the parts that can be large."""
        return self.journal.size + self._failure_memory + sum(len(old + new) for old, new in self.folders)

    @property
    def handled(self) -> int:
        return self.done + self.skipped + self.failed

    @property
    def has_warnings(self) -> bool:
        return bool(self.warnings or self.file_warnings)

    async def run(self, client: Client, *, is_bleepstore: bool) -> None:
        """Work until the end or the next question."""
        if self.state in ("running", "ended"):
            return
        self.state = "running"
        self.warnings = []
        self.file_warnings = []
        try:
            mover = Mover(client, is_bleepstore=is_bleepstore, before_part=self._check_stopped)
            if not await self._work(mover) and not self.stopped:
                self.state = "asking"
        except ClientError as error:
            self.stopped = f"Stopped: {reason_of(error)}"
        finally:
            if self.state == "running":
                self.end()

    def cancel(self) -> None:
        """Cancel the remaining work. Objects that are being moved are finished first."""
        if self.state != "ended":
            self.stopped = self.stopped or "The rest was cancelled."
            if self.state != "running":
                self.end()

    def end(self) -> None:
        self.state = "ended"
        self.journal.compress()

    def _follow(self, quota: QuotaCheck) -> None:
        """Refuse the work, or limit its concurrency to the free capacity of the quotas."""
        self._at_once = min(quota.at_once or AT_ONCE, AT_ONCE)
        if quota.refusal and not self.stopped:
            self.stopped = quota.refusal
            self.is_refused = True

    def _check_stopped(self) -> None:
        if self.stopped:
            raise ClientError(400, CANCELLED, "")

    async def _for_each(self, items: Iterable[T], handle: Callable[[T], Awaitable[None]]) -> None:
        """Handle several items at a time. If the work is stopped, the rest stays in an iterator."""
        waiting = iter(items)

        async def work() -> None:
            while not self.stopped and (item := next(waiting, None)) is not None:
                await handle(item)

        await gather(*(work() for _ in range(self._at_once)))

    def _fail(self, key: str, error: ClientError) -> None:
        """Record that an object was not handled, and stop if no other one can be."""
        if error.code == CANCELLED:
            return
        self.failed += 1
        if len(self.failures) < MAX_NAMED:
            self.failures.append(Failure(key, reason_of(error)))
            self._failure_memory += sum(map(len, self.failures[-1]))
        self._server_errors += error.status >= 500
        if error.code in (*SIGNED_OUT, "NoSuchBucket") or self._server_errors >= MAX_SERVER_ERRORS:
            self.stopped = self.stopped or f"Stopped: {reason_of(error)}"


def reason_of(error: ClientError) -> str:
    return (error.message or f"The server answered {error.status} {error.code}")[:1200].rstrip(".") + "."
