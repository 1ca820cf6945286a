"""``mc ls``: lists buckets, objects, and directories."""

from __future__ import annotations

import os
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from bleepstore.client import Client, Object

from bleepstore_minio_compat.mc.invocation import Invocation
from bleepstore_minio_compat.mc.messages import Failure, Output
from bleepstore_minio_compat.mc.targets import Target, find_target

FAILURE = "Unable to list folder."
UNITS = ("B", "KiB", "MiB", "GiB", "TiB", "PiB")


def list_targets(invocation: Invocation, output: Output) -> None:
    """List each target. After a failure, the command continues with the next target."""
    for argument in invocation.arguments or ["."]:
        try:
            if target := find_target(argument, invocation.options):
                target.call(partial(_list_server, target, output), FAILURE)
            elif "recursive" in invocation.options:
                raise Failure(
                    FAILURE, f"`{argument}` does not start with an alias, and --recursive needs one."
                )
            else:
                _list_directory(argument, output)
                output.note(
                    f"`{argument}` does not start with an alias, so it is treated as a path in this "
                    "container."
                )
        except Failure as failure:
            output.error(failure)


def _list_directory(argument: str, output: Output) -> None:
    """List a local path. The last name can be a prefix, as for objects.

    So the health check ``[CMD, mc, ls, local, "|", grep, uploads]``, which has no shell, succeeds.
    """
    directory, prefix = (argument, "") if os.access(f"{argument}/", os.F_OK) else os.path.split(argument)
    try:
        paths = sorted(path for path in Path(directory).iterdir() if path.name.startswith(prefix))
        entries = [(path.name + "/" * path.is_dir(), path.lstat()) for path in paths]
    except OSError as error:
        raise Failure(
            FAILURE,
            f"`{argument}` does not start with an alias, and cannot be listed as a path: {error.strerror}.",
        ) from None
    for name, status in entries:
        modified = datetime.fromtimestamp(status.st_mtime, UTC)
        _print(output, name, Object(key=name, size=status.st_size, modified=modified, storage_class=""))


async def _list_server(target: Target, output: Output, client: Client) -> None:
    delimiter = "" if "recursive" in target.options else "/"
    if target.bucket:
        prefix = await _as_folder(client, target.bucket, target.prefix)
        await _list_objects(client, output, target.bucket, prefix, delimiter)
        return
    for bucket in await client.list_buckets():
        if delimiter:
            _print(output, f"{bucket.name}/", Object(key="", modified=bucket.created, storage_class=""))
        else:
            await _list_objects(client, output, bucket.name, "", "", shown_before=f"{bucket.name}/")


async def _as_folder(client: Client, bucket: str, prefix: str) -> str:
    """The prefix with a final slash if it names a folder and no object."""
    if not prefix or prefix.endswith("/"):
        return prefix
    page = await client.list_objects(bucket, prefix, "/")
    is_object = any(entry.key == prefix for entry in page.objects)
    return f"{prefix}/" if f"{prefix}/" in page.folders and not is_object else prefix


async def _list_objects(
    client: Client, output: Output, bucket: str, prefix: str, delimiter: str, shown_before: str = ""
) -> None:
    start = prefix.rfind("/") + 1
    after = ""
    while True:
        page = await client.list_objects(bucket, prefix, delimiter, after)
        for entry in (*page.objects, *(Object(key=folder, storage_class="") for folder in page.folders)):
            _print(output, shown_before + (entry.key[start:] or "/"), entry)
        if not (after := page.following):
            return


def _print(output: Output, name: str, entry: Object) -> None:
    """Print one entry. A folder has no time, so it is shown with the current time."""
    modified = (entry.modified or datetime.now(UTC)).astimezone()
    size = f"[{modified:%Y-%m-%d %H:%M:%S %Z}]{_size(entry.size):>7}"
    output.result(
        " ".join(filter(None, (size, entry.storage_class, name))),
        type="folder" if name.endswith("/") else "file",
        lastModified=modified.isoformat().replace("+00:00", "Z"),
        size=entry.size,
        key=name,
        etag=entry.etag,
        **({"storageClass": entry.storage_class} if entry.storage_class else {}),
    )


def _size(size: int) -> str:
    power = min(max(size.bit_length() - 1, 0) // 10, len(UNITS) - 1)
    value = int(size / 1024**power * 10 + 0.5) / 10
    return f"{value:.{1 if power and value < 10 else 0}f}{UNITS[power]}"
