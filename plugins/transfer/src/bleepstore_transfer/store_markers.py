"""Recognizes the place of a gateway in a cloud by its marker, the object ``.bleepstore/store``."""

from __future__ import annotations

import re
from contextlib import closing

from bleepstore.storage.native import RESERVED
from bleepstore.terminal import CommandFailed

from bleepstore_transfer.s3_endpoint import SCHEME, Endpoint, Failed

PRIVATE_FOLDER = f"{RESERVED}/"
SKIPPED_FOLDER = "this folder has only the marker and the unfinished writes of a gateway"
MARKER_BYTES = 1024
_MARKER = re.compile(rb'\{"store": "([\w-]+)", "version"|([\w-]+) \d+\n')
"""The backend for S3 writes JSON, and the others write one line."""
_BACKUP_TARGET = "backups"
"""The marker of a backup target has this instead of a store id."""


async def gateway_at(endpoint: Endpoint, bucket: str, prefix: str) -> str | None:
    """The store id of the gateway with this prefix, if its marker can be read. Raises CommandFailed."""
    key = f"{prefix}{PRIVATE_FOLDER}store"
    try:
        answer = await endpoint.call(endpoint.client.get_object, Bucket=bucket, Key=key)
        with closing(answer["Body"]) as body:
            content = await endpoint.call(body.read, amt=MARKER_BYTES)
    except Failed as error:
        if not error.answered:
            raise CommandFailed(f"{SCHEME}{bucket}: {error}") from error
        return None
    return store_id_in(content)


def store_id_in(content: bytes) -> str | None:
    """The store id, if these bytes are the marker of a gateway."""
    marker = _MARKER.match(content)
    if marker is None:
        return None
    store_id = (marker[1] or marker[2]).decode()
    return None if store_id == _BACKUP_TARGET else store_id
