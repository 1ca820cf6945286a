"""Changes one object from its panel: metadata, tags, and its key. If a change fails, the panel says why."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping
from xml.etree.ElementTree import Element, tostring

from bleepstore.client import ClientError, Object
from starlette.datastructures import FormData
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from bleepstore_console.folders import folder
from bleepstore_console.forms import KIB, FormLimits
from bleepstore_console.objects.files import file_name
from bleepstore_console.objects.multipart_copy import copy_in_parts
from bleepstore_console.objects.object_panel import FailedChange, panel_address
from bleepstore_console.objects.object_properties import SYSTEM_METADATA, Properties, acl_headers
from bleepstore_console.sections.form_values import invalid, named_values
from bleepstore_console.sections.tags import tag_set
from bleepstore_console.uploads.sent_files import existing
from bleepstore_console.visitor import Visitor, screen

MAX_COPY = 5 * 1024**3
"""Maximum size of an object that S3 copies with one request."""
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
    found = await visitor.client.head_object(bucket, key)
    await _copy(visitor, bucket, found, key, headers)
    return key


async def change_tags(visitor: Visitor, bucket: str, key: str, form: FormData) -> str:
    root = Element("Tagging", xmlns=XMLNS)
    root.append(tag_set(_pairs(form)))
    await visitor.client.document("PUT", f"/{bucket}/{key}", {"tagging": ""}, tostring(root))
    return key


async def move(visitor: Visitor, bucket: str, key: str, form: FormData) -> str:
    """Rename the object. If the server cannot, copy it and then delete the source."""
    new = str(form.get("to", ""))
    if not new:
        raise invalid("Enter the new name.")
    if new.endswith("/") and not key.endswith("/"):
        new += file_name(key)
    if new == key:
        return key
    client, taken = visitor.client, invalid(f"There already is an object with the name {new}.")
    found = await client.head_object(bucket, key)
    # A rename does not keep the lock of the object.
    if visitor.server.is_bleepstore and not any(
        name.startswith("x-amz-object-lock-") for name in found.headers
    ):
        try:
            await client.rename_object(bucket, key, new, {"if-none-match": "*"})
        except ClientError as error:
            if error.code == "PreconditionFailed":
                raise taken from error
            if error.code not in ("NotImplemented", "AccessDenied"):  # a copy can need fewer rights
                raise
        else:
            return new
    # Other servers may ignore the condition of the copy. A copy in parts checks it only at its end.
    if (not visitor.server.is_bleepstore or found.size > MAX_COPY) and await existing(visitor, bucket, new):
        raise taken
    try:
        await _copy(visitor, bucket, found, new, {"if-none-match": "*"})
    except ClientError as error:
        if error.code == "PreconditionFailed" and await existing(visitor, bucket, new):
            raise taken from error
        raise
    try:
        reply = await client.request("DELETE", f"/{bucket}/{key}", headers={"if-match": f'"{found.etag}"'})
        await reply.aclose()
    except ClientError as error:
        message = f"The object was copied to {new}, but it could not be deleted here: {error.message}"
        raise ClientError(error.status, error.code, message) from error
    return new


async def _copy(visitor: Visitor, bucket: str, found: Object, key: str, headers: Mapping[str, str]) -> None:
    """Copy an object with its ACL, tags, lock and storage class."""
    client = visitor.client
    kept = Properties(found).for_copy() | await acl_headers(client, bucket, found.key)
    headers = {**kept, "x-amz-copy-source-if-match": f'"{found.etag}"', **headers}
    if found.size > MAX_COPY:
        await copy_in_parts(client, bucket, found, key, headers)
    else:
        await client.copy_object(bucket, found.key, bucket, key, headers=headers)


def _pairs(form: FormData) -> list[tuple[str, str]]:
    """The rows. Raises ClientError if two have the same name."""
    pairs = named_values(form)
    if len({name for name, _ in pairs}) < len(pairs):
        raise invalid("Two rows have the same name.")
    return pairs


def _route(action: str, change: Change) -> Route:
    async def answer(visitor: Visitor) -> Response:
        bucket, key = visitor.bucket, visitor.query.get("object", "")
        if visitor.request.method != "POST":  # the page of a failed change was reloaded by its address
            return RedirectResponse(panel_address(visitor, bucket), 303)
        if not key:  # the path of a request would be that of the bucket
            raise invalid("The address of this page has no object.")
        form = await visitor.fields(FORM)
        try:
            key = await change(visitor, bucket, key, form)
        except ClientError as error:
            message = error.message or f"The server answered {error.status} {error.code}."
            visitor.request.state.failed_change = FailedChange(action, message, form, named_values(form))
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
