"""Changes one object from its panel: metadata, tags, and its key. If a change fails, the panel says why."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Awaitable, Callable
from xml.etree.ElementTree import Element, tostring

from bleepstore.client import ClientError
from bleepstore.client.move_checks import check_files
from starlette.datastructures import FormData
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from bleepstore_console.folders import folder
from bleepstore_console.forms import KIB, FormLimits
from bleepstore_console.notices import Undo
from bleepstore_console.objects.expiring_destination import check_expiry
from bleepstore_console.objects.files import file_name
from bleepstore_console.objects.multipart_copy import Location, Source
from bleepstore_console.objects.object_mover import Mover
from bleepstore_console.objects.object_panel import FailedChange, panel_address
from bleepstore_console.objects.object_properties import SYSTEM_METADATA
from bleepstore_console.objects.public_destination import check_public_access
from bleepstore_console.rendering import address
from bleepstore_console.sections.form_values import invalid, named_values
from bleepstore_console.sections.tags import tag_set
from bleepstore_console.visitor import Visitor, screen

FORM = FormLimits(fields=300, size=256 * KIB)
XMLNS = "http://s3.amazonaws.com/doc/2006-03-01/"
_METADATA_NAME = re.compile(r"[a-z0-9!#$%&'*+.^_`|~-]+")

Change = Callable[[Visitor, str, str, FormData], Awaitable[str]]
"""Changes an object of a bucket, and returns its key."""


async def change_metadata(visitor: Visitor, bucket: str, key: str, form: FormData) -> str:
    """Copy the object onto itself with other metadata."""
    headers = {"x-amz-metadata-directive": "REPLACE"}
    headers |= {name: text for name in SYSTEM_METADATA if (text := str(form.get(name, "")).strip())}
    for name, text in _pairs(form):
        if not _METADATA_NAME.fullmatch(name.lower()):
            raise invalid(
                f"The metadata name {name!r} can only have letters, digits, hyphens and underscores."
            )
        headers[f"x-amz-meta-{name.lower()}"] = text
    mover = Mover(visitor.client, is_bleepstore=visitor.server.is_bleepstore)
    await mover.rewrite(Source(bucket, await visitor.client.head_object(bucket, key)), headers)
    visitor.tell("Saved the metadata.")
    return key


async def change_tags(visitor: Visitor, bucket: str, key: str, form: FormData) -> str:
    root = Element("Tagging", xmlns=XMLNS)
    root.append(tag_set(_pairs(form)))
    await visitor.client.document("PUT", f"/{bucket}/{key}", {"tagging": ""}, tostring(root))
    visitor.tell("Saved the tags.")
    return key


async def move(visitor: Visitor, bucket: str, key: str, form: FormData) -> str:
    new = str(form.get("to", ""))
    if not new:
        raise invalid("Enter the new name.")
    if new.endswith("/") and not key.endswith("/"):
        new += file_name(key)
    if new == key:
        return key
    if form.get("confirmed") != new:
        await _warn(visitor, bucket, key, new)
    mover = Mover(visitor.client, is_bleepstore=visitor.server.is_bleepstore)
    await mover.move(await mover.find(Location(bucket, key)), Location(bucket, new))
    undo = Undo(address(f"/buckets/{bucket}/object/move", object=new), {"to": key})
    visitor.tell(f"Moved {key} to {new}.", undo)
    return new


class _Unconfirmed(ClientError):
    """The panel shows the warnings, and a button that confirms the move to ``new``."""

    def __init__(self, warnings: list[str], new: str) -> None:
        super().__init__(409, "OperationAborted", " ".join([*warnings, "Nothing has been changed yet."]))
        self.new = new


async def _warn(visitor: Visitor, bucket: str, key: str, new: str) -> None:
    async def pages() -> AsyncIterator[list[tuple[str, str]]]:
        yield [(key, new)]

    warnings = await check_public_access(visitor.client, bucket, bucket, pages())
    moves_file = False
    if visitor.server.is_bleepstore:
        files = await check_files(visitor.client, bucket, bucket, pages())
        warnings += [*files.expirations, *filter(None, [files.copying])]
        moves_file = files.serves_folder
    if not moves_file:
        warnings += await check_expiry(visitor.client, bucket, bucket, pages())
    if warnings:
        raise _Unconfirmed(warnings, new)


def _pairs(form: FormData) -> list[tuple[str, str]]:
    """The rows. Raises ClientError if two have the same name."""
    pairs = named_values(form)
    if len({name for name, _ in pairs}) < len(pairs):
        raise invalid("Two rows have the same name.")
    return pairs


def _route(action: str, change: Change) -> Route:
    async def answer(visitor: Visitor) -> Response:
        bucket = visitor.bucket
        key = visitor.query.get("object", "")
        if visitor.request.method != "POST":  # the page of a failed change was reloaded by its address
            return RedirectResponse(panel_address(visitor, bucket), 303)
        if not key:  # the path of a request would be that of the bucket
            raise invalid("The address of this page has no object.")
        form = await visitor.fields(FORM)
        try:
            key = await change(visitor, bucket, key, form)
        except ClientError as error:
            message = error.message or f"The server answered {error.status} {error.code}."
            unconfirmed = error.new if isinstance(error, _Unconfirmed) else ""
            failed = FailedChange(action, message, form, named_values(form), unconfirmed)
            visitor.request.state.failed_change = failed
            response = await folder.show(visitor)
            response.status_code = error.status
            return response
        if key == visitor.query["object"]:
            return RedirectResponse(panel_address(visitor, bucket), 303)
        folder_of_key = key[: key.rstrip("/").rfind("/") + 1]
        there = panel_address(visitor, bucket, object=key, prefix=folder_of_key, after=None)
        return RedirectResponse(there, 303)

    return screen(f"/buckets/{{bucket}}/object/{action}", answer, methods=["GET", "POST"])


routes = [_route("metadata", change_metadata), _route("tags", change_tags), _route("move", move)]
