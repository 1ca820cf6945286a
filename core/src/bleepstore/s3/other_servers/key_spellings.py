"""Finds the key that a path means: a dialect may store another spelling, and a ``+`` may be a space."""

from __future__ import annotations

from bleepstore.errors import invalid_argument
from bleepstore.exchange import Exchange, Load
from bleepstore.http.address import Addressing
from bleepstore.s3.authorization import load
from bleepstore.s3.other_servers.replica_protocol import REPLICA


def use_stored_key(x: Exchange) -> None:
    """Replace ``x.key`` by the key that it means in the dialect of the store. Raises S3Error."""
    dialect = x.services.dialect
    spelled = x.key
    operation = x.operation
    if dialect is None or spelled is None:
        return
    key = dialect.stored_key(spelled)
    if not key:
        raise invalid_argument(
            f"In the dialect {dialect.name}, this key does not identify an object.", "key", spelled
        )
    if key != spelled and REPLICA in x.headers:  # at the source, the two keys are different objects
        message = f"The replica would be stored under a different key, because of the dialect {dialect.name}."
        raise invalid_argument(message, "key", spelled)
    if operation.permission.action == "s3:PutObject" and operation.loads is not Load.UPLOAD:
        dialect.check_new_key(key)
    x.key = key


def read_plus_as_space(x: Exchange, addressing: Addressing) -> None:
    address = addressing.resolve(x.host, x.raw_path.replace("+", "%20"))
    x.bucket_name = address.bucket
    x.key = address.key
    use_stored_key(x)


async def try_key_with_spaces(x: Exchange, addressing: Addressing) -> None:
    """Load the key with a space for each ``+``, if an anonymous read has found no object.

    Only reads try both keys: a write or a delete could change the wrong object.
    """
    is_read = x.method in ("GET", "HEAD") and x.operation.loads in (Load.OBJECT, Load.OBJECT_DATA)
    if not (is_read and x.identity.anonymous) or await _has_object(x):
        return
    name = x.bucket_name
    key = x.key
    read_plus_as_space(x, addressing)
    await load(x)
    if not await _has_object(x):
        x.bucket_name = name
        x.key = key


async def _has_object(x: Exchange) -> bool:
    """Whether the object exists. In a served folder the file decides, if the caller may read it."""
    if x.services.objects is not None and x.services.objects._refreshes:
        from bleepstore.s3.folder_requests import current_row

        await current_row(x, x.key or "", x.operation.permission, x.query.get("versionId"))
        await load(x)
    return x.object is not None
