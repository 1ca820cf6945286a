"""Creates a folder: an empty object whose key ends with a slash, as the console of AWS does.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-folders.html
"""

from __future__ import annotations

from typing import Any

from starlette.responses import JSONResponse, RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.moving.entry_names import entered_name, folder_exists
from bleepstore_console.objects.multipart_copy import Location
from bleepstore_console.objects.object_mover import ONLY_NEW, check_length
from bleepstore_console.rendering import address
from bleepstore_console.sections.form_values import invalid
from bleepstore_console.visitor import Visitor, screen


async def create(visitor: Visitor) -> Response:
    if visitor.request.method != "POST":  # scripts are off
        values: dict[str, Any] = {
            "action": "new-folder",
            "prefix": visitor.query.get("prefix", ""),
            "name": "",
        }
        return await visitor.page("moving/ask.html", bucket=visitor.bucket, selected=(), **values)
    form = await visitor.form()
    prefix = form.get("prefix", "")
    name = entered_name(form.get("name", ""))
    folder = Location(visitor.bucket, f"{prefix}{name}/")
    check_length(folder.key)
    if not await _is_created(visitor, folder):
        raise invalid(f"There already is a folder with the name {name}.")
    if "quiet" not in form:  # the picker of a destination opens the folder instead
        visitor.tell(f"Created the folder {name}.")
    if visitor.wants_data():
        return JSONResponse({"prefix": folder.key})
    return RedirectResponse(address(f"/buckets/{folder.bucket}", prefix=prefix), 303)


async def _is_created(visitor: Visitor, folder: Location) -> bool:
    with suppress_error(403):
        if await folder_exists(visitor.client, folder):
            return False
    with suppress_error(412):
        with suppress_error(501):  # another server can lack conditions
            await visitor.client.put_object(*folder, b"", headers=ONLY_NEW)
            return True
        await visitor.client.put_object(*folder, b"")
        return True
    return False


routes = [screen("/buckets/{bucket}/new-folder", create, methods=["GET", "POST"])]
