"""The deleted objects of a folder, and its folders that have some. Restores or purges them."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import NamedTuple

from bleepstore.client import Client, ClientError, FailedDeletion
from bleepstore.terminal import counted
from starlette.datastructures import FormData
from starlette.responses import RedirectResponse, Response

from bleepstore_console.disconnects import while_connected
from bleepstore_console.folders.deletions import take_deletion, undelete
from bleepstore_console.folders.folder import parents
from bleepstore_console.folders.recovery import expiry_note
from bleepstore_console.folders.selection import MAX_CHOSEN
from bleepstore_console.history import deleted_objects
from bleepstore_console.history.deleted_objects import Deleted, deleted_among, next_deleted, position_after
from bleepstore_console.history.last_deletion import last_deletion
from bleepstore_console.objects.object_mover import MAX_KEY
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.rendering import address
from bleepstore_console.visitor import Visitor, screen

SHOWN = 200
"""Rows after which a page ends."""
SEARCH_TIME = 1.0
"""Seconds after which a page is shown with the rows that were found. A script requests the rest."""
LAST_CHARACTER = "\U0010ffff"


@dataclass
class Rows:
    folders: list[str] = field(default_factory=list)
    objects: list[Deleted] = field(default_factory=list)
    following: str = ""

    def __len__(self) -> int:
        return len(self.folders) + len(self.objects)


class DeletedSelection(NamedTuple):
    folders: Sequence[str]
    keys: Sequence[str]


async def show(visitor: Visitor) -> Response:
    bucket = visitor.bucket
    prefix = visitor.query.get("prefix", "")
    rows = await _search(visitor.client, bucket, prefix, visitor.query.get("after", ""))
    return await visitor.page(
        "history/deleted.html",
        bucket=bucket,
        prefix=prefix,
        parents=parents(prefix),
        rows=rows,
        expiry=await expiry_note(visitor, bucket, [prefix]),
        is_searching=bool(rows.following) and len(rows) < SHOWN,
        permissions=await allowed_actions(visitor.client, bucket, prefix),
    )


async def _search(client: Client, bucket: str, prefix: str, after: str) -> Rows:
    """Read the versions below a folder, and skip the rest of each subfolder that has a deleted object."""
    rows = Rows()
    end = time.monotonic() + SEARCH_TIME
    while True:
        deleted, after = await next_deleted(client, bucket, prefix, after)
        for each in deleted:
            name, slash, _ = each.key[len(prefix) :].partition("/")
            if not slash:
                rows.objects.append(each)
            elif prefix + name + slash not in rows.folders[-1:]:
                rows.folders.append(prefix + name + slash)
        for folder in rows.folders[-1:]:
            if after.startswith(position_after(folder)) and len(folder.encode()) + 4 <= MAX_KEY:
                after = max(after, position_after(folder + LAST_CHARACTER))
        if not after or len(rows) >= SHOWN or time.monotonic() > end:
            rows.following = after
            return rows


def _selection(form: FormData) -> DeletedSelection:
    """Read the selection from a form.

    The button of a row counts instead of the boxes. ``all`` is the whole folder of the page.
    """
    if "all" in form:
        return DeletedSelection([str(form.get("prefix", ""))], [])
    folder, key = (
        ("only-folder", "only-key") if {"only-folder", "only-key"} & set(form) else ("folder", "key")
    )
    return DeletedSelection(
        *([str(value) for value in form.getlist(name) if value] for name in (folder, key))
    )


async def restore(visitor: Visitor) -> Response:
    """Restore the selected objects and folders, or the objects that were just deleted."""
    bucket, form = visitor.bucket, await visitor.large_form(MAX_CHOSEN)
    prefix = str(form.get("prefix", ""))
    if "undo" in form:
        keys = take_deletion(visitor, bucket, str(form["undo"]))
        restored = await undelete(visitor.client, bucket, keys)
        visitor.tell(_undo_report(restored, len(keys)))
    else:
        await _restore(visitor, _selection(form), only_last="all" not in form)
    return RedirectResponse(address(f"/buckets/{bucket}", prefix=prefix), 303)


def _undo_report(restored: int, deleted: int) -> str:
    if not restored:
        return "Nothing was restored. See the deleted objects."
    if restored < deleted:
        return f"Restored {restored:,} of {deleted:,} objects. The others have changed or are no longer kept."
    return "The deletion was undone."


async def _restore(visitor: Visitor, selection: DeletedSelection, *, only_last: bool) -> None:
    """Restore the selected objects, or with ``only_last`` only those of each folder's last deletion."""
    client = visitor.client
    bucket = visitor.bucket
    earlier = 0

    async def batches() -> AsyncIterator[list[Deleted]]:
        nonlocal earlier
        for folder in selection.folders:
            last = await last_deletion(client, bucket, folder) if only_last else None
            async for found in deleted_among(client, bucket, [folder], []):
                batch = [each for each in found if last is None or last.includes(each)]
                earlier += len(found) - len(batch)
                yield batch
        async for found in deleted_among(client, bucket, [], selection.keys):
            yield found

    report = await _change(visitor, batches(), deleted_objects.restore, "restored")
    if earlier:
        report += f" {_report(earlier, 'deleted or moved earlier')} See the deleted objects."
    visitor.tell(report)


async def ask_before_purge(visitor: Visitor) -> Response:
    """Say how much would be deleted permanently."""
    bucket, form = visitor.bucket, await visitor.large_form(MAX_CHOSEN)
    selection = _selection(form)

    async def count() -> tuple[int, int, int, datetime]:
        objects = 0
        versions = 0
        size = 0
        newest = datetime.fromtimestamp(0, UTC)
        async for batch in deleted_among(visitor.client, bucket, *selection):
            for each in batch:
                objects, size = objects + 1, size + each.size
                versions += sum(not version.is_delete_marker for version in each.versions)
                newest = max(newest, each.markers[0].modified or newest)
        return objects, versions, size, newest

    objects, versions, size, newest = await while_connected(visitor.request.receive, count())
    return await visitor.page(
        "history/ask_before_purge.html",
        bucket=bucket,
        prefix=str(form.get("prefix", "")),
        is_all="all" in form,
        selection=selection,
        objects=objects,
        versions=versions,
        size=size,
        until=newest.isoformat(),
    )


async def purge(visitor: Visitor) -> Response:
    """Delete permanently what the question has counted. Objects that were deleted after it are kept."""
    bucket, form = visitor.bucket, await visitor.large_form(MAX_CHOSEN)
    until = None
    with suppress(ValueError):
        until = datetime.fromisoformat(str(form.get("until", "")))
    if until is None or until.tzinfo is None:
        raise ClientError(400, "InvalidArgument", "Nothing was deleted, because the form has no valid time.")
    batches = (
        [each for each in found if (each.markers[0].modified or until) <= until]
        async for found in deleted_among(visitor.client, bucket, *_selection(form))
    )
    visitor.tell(await _change(visitor, batches, deleted_objects.purge, "deleted permanently"))
    return RedirectResponse(address(f"/buckets/{bucket}/deleted", prefix=form.get("prefix", "")), 303)


async def _change(
    visitor: Visitor,
    batches: AsyncIterator[list[Deleted]],
    action: Callable[[Client, str, Sequence[Deleted]], Awaitable[list[FailedDeletion]]],
    result: str,
) -> str:
    """Apply an action, and return the report. Raises ClientError, with the counts, if objects are refused."""
    done = 0
    failures = 0
    first = None
    try:
        async for batch in batches:
            failed = await action(visitor.client, visitor.bucket, batch)
            done, failures = done + len(batch) - len(failed), failures + len(failed)
            first = first or next(iter(failed), None)
    except ClientError as error:
        raise ClientError(error.status, error.code, f"{_report(done, result)} {error.message}") from error
    if first is not None:
        message = f"{_report(done, result)} {_report(failures, 'not')} {first.key}: {first.message}"
        raise ClientError(403, first.code, message)
    return _report(done, result)


def _report(count: int, result: str) -> str:
    return f"{counted(count, 'object')} {'was' if count == 1 else 'were'} {result}."


routes = [
    screen("/buckets/{bucket}/deleted", show),
    screen("/buckets/{bucket}/deleted", restore, methods=["POST"]),
    screen("/buckets/{bucket}/deleted/ask", ask_before_purge, methods=["POST"]),
    screen("/buckets/{bucket}/deleted/purge", purge, methods=["POST"]),
]
