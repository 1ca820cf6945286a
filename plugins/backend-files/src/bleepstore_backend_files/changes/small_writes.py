"""Writes of small bodies. Those that go into one folder at the same time share checks, walks and syncs.

Each system call of a thread can hand the interpreter to another thread, which costs more than the call. A
group handles only the usual case. In any other case, a write continues alone as an ordinary one.
"""

from __future__ import annotations

import contextlib
import errno
import os
import time
from collections.abc import Iterator

from bleepstore.storage import Blob, Buffer, StorageFault, Target, TokenMismatch

from bleepstore_backend_files.changes.writing import Backend, ObjectWrite
from bleepstore_backend_files.faults import after_change, faults
from bleepstore_backend_files.grouped_calls import GroupedCalls
from bleepstore_backend_files.safe_access.tree import Walk

MAX_SMALL = 64 * 1024
"""The largest body that waits in memory has this many bytes."""


class SmallWrite(ObjectWrite):
    """The body waits in memory until it is complete."""

    def __init__(self, backend: Backend, name: str, target: Target, groups: GroupedCalls | None) -> None:
        """Prepare a write. Without ``groups``, it shares no calls with other writes."""
        super().__init__(backend, name, target)
        self._groups = None if self.folder.has_branches else groups
        self._body = bytearray()
        self._expect: str | None = None
        self._result: str | StorageFault | None = None
        """The token of the published file, or the fault. ``None``: the draft still waits for its name."""

    async def write(self, data: Buffer) -> None:
        """Append. If the body is larger than announced, it gets its draft now."""
        if self._draft is None:
            self._body += data
            if len(self._body) <= MAX_SMALL:
                return
            data = self._body
            self._body = bytearray()
            await self.open()
        await super().write(data)

    async def seal(self) -> str:
        """The drafts of a group are synced in parallel, each in its own call."""
        await self.finish()
        if self._groups is not None and self._draft is None:
            self.fingerprint = await self.wait_for(self._groups.run(self._draft_all, self._folders, self))
        return await super().seal()

    def seal_blocking(self) -> str:
        """Write the draft, unless a group has done it, and sync it."""
        if self._draft is None:
            self.folder.allow_change(self._folders)
            with Walk(self.folder.root) as walk:
                place, old = self._locate(walk)
                self._create(place)
                self._fill(walk, old)
        return self._sync_draft() if self._preparations else super().seal_blocking()

    def _fill(self, walk: Walk, old: os.stat_result | None) -> None:
        self.append(self._body)
        if not self.folder.has_branches:
            self.size = len(self._body)
            self._modified = time.time_ns()
            self._describe(walk, old)

    @staticmethod
    def _draft_all(writes: list[SmallWrite]) -> list[str | StorageFault | None]:
        """Write the drafts of a group, and return the fingerprint or fault of each.

        A write whose result is ``None`` still needs :meth:`seal_blocking`.
        """
        first = writes[0]
        if len(writes) == 1:
            with first._keeping_fault():
                return [first.seal_blocking()]
            return [first._result]
        with contextlib.suppress(OSError, StorageFault):  # each write finds its own fault
            first.folder.allow_change(first._folders)
            with Walk(first.folder.root) as walk:
                place, old = first._locate(walk)
                has_folders = walk.path == first._folders
                if has_folders:
                    for write in writes:
                        if write is not first:
                            old = write._old_file(walk)
                        write._create(place, first._draft)
                        with write._keeping_fault():
                            write._fill(walk, old)
        return [write._result for write in writes]

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Seal the write, and publish it with the others that wait for its folder."""
        if self._groups is None:
            return await super().publish(expect=expect)
        await self.seal()
        self._expect = expect
        self._result = None
        try:
            token = await self.wait_for(self._groups.run(self._publish_all, self._folders, self))
        except TokenMismatch:
            self._running = None  # the caller may try again with another ``expect``
            raise
        if token is None:
            return await super().publish(expect=expect)
        self.published = token
        return Blob(name=self.blob_name, size=self.size, token=token)

    @staticmethod
    def _publish_all(writes: list[SmallWrite]) -> list[str | StorageFault | None]:
        """Publish the writes of a group, and return the token or fault of each.

        A write whose result is ``None`` still needs :meth:`publish_blocking`.
        """
        first = writes[0]
        folder = writes[0].folder
        if len(writes) == 1:
            with first._keeping_fault():
                return [first.publish_blocking(first._expect)]
            return [first._result]
        folder.allow_change(first._folders)
        with Walk(folder.root) as walk:
            with folder.changing(first._folders[0]):
                is_any_renamed = False
                if walk.enter(first._folders):
                    for write in writes:
                        if write._take_name(walk):
                            is_any_renamed = True
            if is_any_renamed:
                with after_change("/".join(walk.path)):
                    first._sync_path(walk)
                    folder.mounts.identity.note_change()
        return [write._result for write in writes]

    def _take_name(self, walk: Walk) -> bool:
        with self._keeping_fault():
            try:
                written = self._rename(walk, self._expect)
            except OSError as error:
                if error.errno not in (errno.ENOENT, errno.EXDEV):
                    raise
            else:
                self._result = None if written is None else self._token_after_rename(walk, written)
        return isinstance(self._result, str)

    @contextlib.contextmanager
    def _keeping_fault(self) -> Iterator[None]:
        """Store a fault in the block as the result of this write, so that its group continues."""
        try:
            with faults(self.blob_name):
                yield
        except StorageFault as fault:
            self._result = fault
