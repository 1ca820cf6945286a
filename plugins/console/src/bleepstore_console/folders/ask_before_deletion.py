"""The question before a deletion of folders, or of objects that cannot be restored."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.client import Client, ClientError
from bleepstore.terminal import counted
from starlette.responses import Response

from bleepstore_console.disconnects import while_connected
from bleepstore_console.folders.deletions import too_many_objects
from bleepstore_console.folders.recovery import expiry_note, recovery_of
from bleepstore_console.folders.selection import MAX_CHOSEN, Selection
from bleepstore_console.folders.system_files import hides_system_files, is_system_file
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.rendering import size
from bleepstore_console.visitor import Visitor, screen

NAMED = 8
"""Folders, and objects, that the question lists."""


@dataclass
class Contents:
    """The objects in a folder and in all folders below it, without the markers of folders."""

    objects: int = 0
    size: int = 0
    hidden: int = 0
    """The number of these objects that pages hide."""

    def __str__(self) -> str:
        hidden = f" ({self.hidden:,} hidden)" if self.hidden else ""
        return f"{counted(self.objects, 'object')}{hidden}, {size(self.size)}" if self.objects else "empty"


async def ask(visitor: Visitor) -> Response:
    return await question(visitor, await Selection.of(visitor))


async def needs_question(client: Client, selection: Selection) -> bool:
    """Whether to ask before a deletion. Versioning and permissions can change while a page is open."""
    if selection.asks_first and selection.folders:
        return True
    is_conditional = selection.asks_first or selection.expects_versioning
    if not is_conditional or not selection.names:
        return False
    recovery = await recovery_of(client, selection.bucket, selection.names)
    if selection.asks_first:
        return recovery.needs_warning
    # The visitor has already agreed, but to a question that promised versioning.
    return recovery.versioning != "Enabled"


async def question(visitor: Visitor, selection: Selection) -> Response:
    """Name the selection and the contents of its folders, with a button that deletes them."""
    if not selection.names:
        raise ClientError(400, "NothingChosen", "Select at least one object or folder.")
    client = visitor.client
    bucket = selection.bucket
    hides = bool(await hides_system_files(visitor))
    contents = await while_connected(visitor.request.receive, _contents(client, selection, hides=hides))
    folders = contents.values()
    recovery = await recovery_of(client, bucket, selection.names)
    expiry = ""
    if recovery.versioning == "Enabled":
        expiry = await expiry_note(visitor, bucket, selection.names)
    return await visitor.page(
        "folders/ask_before_deletion.html",
        **selection._asdict(),
        origin=selection.origin,
        named=NAMED,
        contents=contents,
        total=Contents(
            sum(each.objects for each in folders),
            sum(each.size for each in folders),
            sum(each.hidden for each in folders),
        ),
        recovery=recovery,
        expiry=expiry,
        permissions=await allowed_actions(client, bucket, selection.prefix),
    )


async def _contents(client: Client, selection: Selection, *, hides: bool) -> dict[str, Contents]:
    """The contents of each folder. Raises ClientError if there is too much to delete at once."""
    contents = {folder: Contents() for folder in selection.folders}
    listed = 0
    for folder, counts in contents.items():
        after = None
        while after != "":
            page = await client.list_objects(selection.bucket, prefix=folder, after=after or "")
            keys = [each.key for each in page.objects if each.size > 0 or not each.key.endswith("/")]
            counts.objects += len(keys)
            counts.hidden += sum(hides and is_system_file(key[len(folder) :]) for key in keys)
            counts.size += sum(each.size for each in page.objects)
            listed, after = listed + len(page.objects), page.following
            if listed > MAX_CHOSEN:
                raise too_many_objects(MAX_CHOSEN)
    return contents


routes = [screen("/buckets/{bucket}/ask-before-deletion", ask, methods=["POST"])]
