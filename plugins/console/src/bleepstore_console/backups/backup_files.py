"""*Get files back*: searches the backups, and copies a file or a folder into the store."""

from __future__ import annotations

import posixpath
from collections.abc import Sequence
from typing import Any

from bleepstore.client import ClientError
from starlette.responses import RedirectResponse, Response

from bleepstore_console.backups.backup_jobs import RESULT_AGE, Json, age, shown_job
from bleepstore_console.client_calls import suppress_error
from bleepstore_console.server.protection import parsed_time
from bleepstore_console.visitor import Visitor, screen

PATH = "/backups"


async def file_jobs(visitor: Visitor) -> dict[str, Json | None] | None:
    """The last ``search`` and ``copy``. ``None`` if the visitor may not see them."""
    with suppress_error(403, 404):
        reply = await visitor.client.admin("GET", "backups", "files")
        return {name: shown_job(reply.get(name)) for name in ("search", "copy")}
    return None


def file_values(jobs: dict[str, Json | None] | None) -> dict[str, Any]:
    """The values for ``backups/files.html``."""
    recent = {name: job for name, job in (jobs or {}).items() if age(job) < RESULT_AGE}
    search = recent.get("search")
    copy = recent.get("copy")
    rows = search["result"]["states"] if search and search["result"] else ()
    states = [row | {name: parsed_time(row[name]) for name in ("modified", "backup_time")} for row in rows]
    return {
        "may_get": jobs is not None,
        "search": search,
        "copy": copy,
        "states": states,
        "folder": _common_folder(search, states) if search and states else None,
        "is_busy": any(job and job["is_busy"] for job in (search, copy)),
    }


def _common_folder(search: Json, states: Sequence[Json]) -> str:
    """The deepest folder that has all results, also those beyond the limit. Empty: the whole bucket."""
    keys = [search["request"]["prefix"]] if search["result"]["truncated"] else [row["key"] for row in states]
    common: str = posixpath.commonprefix(keys)
    return common[: common.rfind("/") + 1]


async def search(visitor: Visitor) -> Response:
    path = (await visitor.form()).get("path", "")
    bucket, _, prefix = path.lstrip().removeprefix("s3://").lstrip("/").partition("/")
    if not bucket:
        raise ClientError(
            400, "InvalidArgument", "Enter a bucket and the beginning of a name: photos/2026/tax"
        )
    content = {"bucket": bucket.rstrip(), "prefix": prefix}
    await visitor.client.admin("POST", "backups", "files", "search", content=content)
    return RedirectResponse(PATH, 303)


async def copy(visitor: Visitor) -> Response:
    """Copy a file or folder from a backup, or first ask whether to replace the existing one.

    The field ``existing`` is ``replace`` or ``keep`` after the question, and ``ask`` to get the question for
    a folder.
    """
    form = await visitor.form()
    bucket = form.get("bucket", "")
    key = form.get("key", "")
    existing = form.get("existing", "")
    number = _number(form.get("number", ""))
    is_folder = key[-1:] in ("", "/")
    stem, extension = posixpath.splitext(key)
    new_key = None if is_folder or number is None else f"{stem} (backup {number}){extension}"
    is_answered = existing == "replace" or (existing == "keep" and new_key is not None)
    if not is_answered and (existing == "ask" or (not is_folder and await _exists(visitor, bucket, key))):
        await visitor.client.admin(
            "GET", "backups", "files"
        )  # the question needs the permission of the answer
        values = {"name": bucket, "key": key, "number": number, "new_key": new_key, "is_folder": is_folder}
        return await visitor.page("backups/ask_before_replacing.html", 200, **values)
    content: dict[str, Any] = {
        "bucket": bucket,
        "key": key,
        "number": number,
        "overwrite": existing == "replace",
    }
    content["new_key"] = new_key if existing == "keep" else None
    await visitor.client.admin("POST", "backups", "files", "copy", content=content)
    return RedirectResponse(PATH, 303)


def _number(text: str) -> int | None:
    if text and not (text.isascii() and text.isdecimal() and len(text) < 19):
        raise ClientError(400, "InvalidArgument", "The number of the backup is not valid.")
    return int(text) if text else None


async def _exists(visitor: Visitor, bucket: str, key: str) -> bool:
    """Whether a listing shows the key.

    A listing also finds an object that needs a key of its own. The copy itself checks again.
    """
    with suppress_error(400, 403, 404):
        page = await visitor.client.list_objects(bucket, prefix=key, limit=1)
        return any(entry.key == key for entry in page.objects)
    return False


async def cancel(visitor: Visitor) -> Response:
    await visitor.client.admin("DELETE", "backups", "files")
    return RedirectResponse(PATH, 303)


routes = [
    screen(f"{PATH}/search", search, ["POST"]),
    screen(f"{PATH}/copy", copy, ["POST"]),
    screen(f"{PATH}/cancel", cancel, ["POST"]),
]
