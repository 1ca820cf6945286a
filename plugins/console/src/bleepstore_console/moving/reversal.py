"""Takes back the changes of a journal. Objects that were written since then stay, and are reported."""

from __future__ import annotations

from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from functools import partial

from bleepstore.client import ClientError
from bleepstore.client.move_checks import check_files, check_quota, remove_empty_folders
from bleepstore.client.pages import in_turns

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.moving.entry_names import folder_exists, objects, parent_of
from bleepstore_console.moving.journal import Change, Journal
from bleepstore_console.moving.operation import Operation
from bleepstore_console.objects.multipart_copy import Location, Source
from bleepstore_console.objects.object_mover import ONLY_NEW, Mover, changed
from bleepstore_console.sections.form_values import invalid

CLOCK_TOLERANCE = timedelta(seconds=1)
"""Last-Modified has whole seconds, and the result of a copy has milliseconds."""


class Reversal(Operation):
    """The reversal's journal has the changes that it has not taken back, for another attempt."""

    def __init__(self, original: Operation) -> None:
        super().__init__(original.action, original.bucket, original.target_bucket)
        self.journal = original.journal
        self.folders = original.folders
        self.total = self.journal.count
        self.page = original.page
        self._lost = 0
        """Replaced objects that the bucket has not kept."""

    @property
    def title(self) -> str:
        return f"Undoing the {self.action}"

    @property
    def summary(self) -> str:
        count = objects(self.done)
        undone = f"Undid the {self.action} of {count}." if self.done else "Nothing was undone."
        sentences = [
            undone,
            f"{objects(self.failed)} could not be taken back." if self.failed else "",
            f"{objects(self._lost)} that the {self.action} replaced cannot be restored."
            if self._lost
            else "",
            self.stopped,
        ]
        return " ".join(filter(None, sentences))

    async def _work(self, mover: Mover) -> bool:
        async def handle(change: Change) -> None:
            try:
                await self._take_back(mover, change)
                self.done += 1
            except ClientError as error:
                self.journal.add(change)
                self._fail(change.target, error)

        if mover.is_bleepstore and self.action != "copy" and self.journal.count > 1:
            await self._check_quota(mover)
        if self.stopped:
            return True
        if mover.is_bleepstore and self.action != "copy" and not self._has_warned:
            self._has_warned = True
            files = await check_files(mover.client, self.target_bucket, self.bucket, self._pages())
            self.file_warnings = files.expirations
            if self.has_warnings:
                return False
        changes, self.journal = self.journal, Journal()
        async for group in in_turns(changes.groups()):
            waiting = iter(group)
            await self._for_each(waiting, handle)
            for change in waiting:
                self.journal.add(change)
        await self._for_each(self.folders, partial(self._remove_empty_folders, mover))
        return True

    async def _remove_empty_folders(self, mover: Mover, folders: tuple[str, str]) -> None:
        """Remove the empty folders that remain at the destination of the move.

        A folder that has other objects keeps its empty folders, which may be older than the move.
        """
        old, new = folders
        with suppress_error(403):
            if not await folder_exists(mover.client, Location(self.target_bucket, new)):
                await remove_empty_folders(mover.client, self.target_bucket, new, self.bucket, old)

    async def _pages(self) -> AsyncIterator[list[tuple[str, str]]]:
        for group in self.journal.groups():
            yield [(change.target, change.source) for change in group if change.kind == "moved"]

    async def _check_quota(self, mover: Mover) -> None:
        folder = parent_of(next(self.journal.groups())[0].source)
        self._follow(await check_quota(mover.client, self.target_bucket, self.bucket, folder, self._pages()))

    async def _take_back(self, mover: Mover, change: Change) -> None:
        origin = Location(self.bucket, change.source)
        if change.kind == "merged":
            if not await mover.existing(origin):
                await mover.client.put_object(*origin, b"")
            return
        current = await mover.find(Location(self.target_bucket, change.target))
        if current.object.etag != change.etag:
            raise changed()
        previous = await _replaced_version(mover, current, change.replaced) if change.replaced else None
        if change.kind == "copied":
            await _remove_copy(mover, change, origin, current, previous)
            return
        await mover.move(current, origin)
        if previous:
            try:
                await mover.rewrite(previous, ONLY_NEW)
            except ClientError as error:
                message = f"It was moved back, but the version that it had replaced was not: {error.message}"
                raise ClientError(error.status, error.code, message) from error
        elif change.replaced:
            self._lost += 1


async def _replaced_version(mover: Mover, current: Source, version: str) -> Source | None:
    """The version that was replaced, or ``None`` if the bucket has not kept it."""
    if version != (current.object.version or "null"):
        with suppress_error(403, 404):
            return Source(current.bucket, await mover.client.head_object(*current.location, version), version)
    return None


async def _remove_copy(
    mover: Mover, change: Change, origin: Location, copy: Source, previous: Source | None
) -> None:
    modified = copy.object.modified
    if change.modified and modified and modified > datetime.fromisoformat(change.modified) + CLOCK_TOLERANCE:
        raise changed()  # its metadata, or it was stored again
    if previous:
        await mover.rewrite(previous, {"if-match": f'"{change.etag}"'})
        return
    if change.replaced:
        raise invalid("The copy stays, because the object that it replaced cannot be restored.")
    original = await mover.existing(origin)
    if original is None or original.etag != change.source_etag:
        raise invalid("The copy stays, because its original has been changed or deleted.")
    await mover.delete(copy.location, change.etag)
