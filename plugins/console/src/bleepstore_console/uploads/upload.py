"""Uploads: a small file in one request of a script, or the files of a form for browsers without scripts.

Large files: :mod:`bleepstore_console.uploads.resumable_uploads`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator

from bleepstore.client import ClientError
from bleepstore.terminal import counted
from starlette.requests import ClientDisconnect
from starlette.responses import JSONResponse, RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.rendering import address
from bleepstore_console.request_body import receive
from bleepstore_console.uploads.form_files import FormFile, FormFiles
from bleepstore_console.uploads.resumable_uploads import MIN_PART_SIZE
from bleepstore_console.uploads.sent_files import (
    EXISTS,
    choose_target,
    date_of,
    has_content,
    may_be_same,
    names_for,
    object_headers,
)
from bleepstore_console.visitor import FIELD_MEMORY, Visitor, screen


async def put(visitor: Visitor) -> Response:
    """Store the body of the request as an object.

    The reply has ``unchanged`` if the object is this file, and ``key`` if the file has got another key.
    """
    bucket = visitor.bucket
    key = visitor.query.get("key", "")

    async def store(body: AsyncIterator[bytes], length: int) -> Response | None:
        target = await choose_target(visitor, bucket, key)
        headers = object_headers(visitor, key) | target.condition
        if (found := target.found) is not None:
            # After a lost connection, a script repeats requests that may have had success.
            if may_be_same(found, length, date_of(visitor)) and await has_content(visitor, bucket, key, body):
                return JSONResponse({"unchanged": True})
            raise target.name_is_taken()
        try:
            await visitor.client.put_object(bucket, target.key, body, length=length, headers=headers)
        except ClientError as error:
            raise target.name_is_taken() if error.status == EXISTS else error from None
        return None if target.key == key else JSONResponse({"key": target.key})

    return await receive(visitor.request, store)


async def put_form(visitor: Visitor) -> Response:
    """Store the files of a form, in the order in which they arrive."""
    bucket = visitor.bucket
    prefix = visitor.query.get("prefix", "")
    stored: list[str] = []
    refused: list[tuple[str, str]] = []
    renamed = 0
    visitor.memory.reserve(4 * MIN_PART_SIZE)  # two parts, the next one, and its copy
    try:
        async for file in FormFiles(visitor.request):
            visitor.memory.reserve(2 * (len(prefix) + len(file.name) + FIELD_MEMORY))  # for the report
            try:
                key = await _store(visitor, bucket, prefix + file.name, file)
                stored.append(key.removeprefix(prefix))
                renamed += key != prefix + file.name
            except ClientError as error:
                refused.append((file.name, error.message or error.code))
    except ClientDisconnect:
        return Response(status_code=400)
    if refused:
        return await visitor.page(
            "uploads/uploaded.html", 400, bucket=bucket, prefix=prefix, stored=stored, refused=refused
        )
    numbers = f" {counted(renamed, 'name')} got a number, so that nothing was replaced." if renamed else ""
    visitor.tell(f"{counted(len(stored), 'file')} {'was' if len(stored) == 1 else 'were'} uploaded.{numbers}")
    return RedirectResponse(address(f"/buckets/{bucket}", prefix=prefix), 303)


async def _store(visitor: Visitor, bucket: str, key: str, file: FormFile) -> str:
    """Store a file whose size is known only at its end, and return its key. Two parts can be in memory."""
    client = visitor.client
    headers = object_headers(visitor, key, file.content_type)
    target = await choose_target(visitor, bucket, key)
    if target.found is not None:
        raise target.name_is_taken()
    parts = _in_parts(file.pieces())
    first = await anext(parts)
    if len(first) < MIN_PART_SIZE:
        for name in names_for(target.key) if target.is_hidden else (key,):
            with suppress_error(EXISTS):
                await client.put_object(bucket, name, first, headers=headers | target.condition)
                return name
        raise target.name_is_taken()
    key = target.key
    upload = await client.create_upload(bucket, key, headers)
    try:
        sent = [await client.put_part(bucket, key, upload, 1, first)]
        async for part in parts:
            sent.append(await client.put_part(bucket, key, upload, len(sent) + 1, part))
        with suppress_error(EXISTS):
            await client.complete_upload(bucket, key, upload, sent, headers=target.condition)
            return key
        raise target.name_is_taken()
    except BaseException:
        await client.abort_upload(bucket, key, upload)
        raise


async def _in_parts(pieces: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    """Join pieces to parts of a multipart upload. There is at least one, which can be empty.

    The later parts are larger, because an upload has at most 10,000.
    """
    part = bytearray()
    count = 0
    async for piece in pieces:
        part += piece
        size = MIN_PART_SIZE * (1 + count // 1000)
        if len(part) >= size:
            yield bytes(part)
            part.clear()
            count += 1
    if part or not count:
        yield bytes(part)


routes = [
    screen("/buckets/{bucket}/file", put, methods=["PUT"]),
    screen("/buckets/{bucket}/upload", put_form, methods=["POST"]),
]
