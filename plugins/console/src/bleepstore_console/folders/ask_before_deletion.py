"""The question before objects are deleted that cannot be restored. Other deletions can be undone."""

from __future__ import annotations

from bleepstore.client import ClientError
from starlette.responses import Response

from bleepstore_console.folders.folder import MAX_CHOSEN
from bleepstore_console.rights import rights
from bleepstore_console.visitor import Visitor, screen


async def ask(visitor: Visitor) -> Response:
    """Name the chosen objects, with a button that deletes them."""
    bucket = visitor.request.path_params["bucket"]
    form = await visitor.large_form(MAX_CHOSEN)
    keys, prefix = [str(key) for key in form.getlist("key")], str(form.get("prefix", ""))
    folders = [str(folder) for folder in form.getlist("folder")]
    search = form.get("search")
    if not keys and not folders:
        raise ClientError(400, "NothingChosen", "Choose at least one object or folder.")
    return await visitor.page(
        "folders/ask_before_deletion.html",
        bucket=bucket,
        prefix=prefix,
        keys=keys,
        folders=folders,
        search=search,
        rights=await rights(visitor.client, bucket, prefix),
    )


routes = [screen("/buckets/{bucket}/ask-before-deletion", ask, methods=["POST"])]
