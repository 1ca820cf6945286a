"""The buckets that a form offers as the destination of copies, reports or logs."""

from __future__ import annotations

from collections.abc import Iterable

from bleepstore.client import Client, ClientError
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.sections.access_settings import read_settings
from bleepstore_console.sections.bucket_access import readers_of
from bleepstore_console.sections.form_values import invalid, text

MAX_CHECKED = 20


async def bucket_names(client: Client) -> list[str] | None:
    """The names of all buckets, or ``None`` if the visitor may not list them.

    Without the list, the form has a field for a name.
    """
    with suppress_error(403):
        return [bucket.name for bucket in await client.list_buckets()]
    return None


async def destination_warnings(client: Client, names: Iterable[str]) -> list[str]:
    """A warning for each of the first buckets that is known to be missing or public."""
    warnings = []
    # The list of buckets cannot decide this, because it lacks those of other accounts.
    for name in sorted(set(names))[:MAX_CHECKED]:
        try:
            await client.document("GET", f"/{name}", {"location": ""})
        except ClientError as error:
            if error.code == "NoSuchBucket":
                warnings.append(f"The destination {name} does not exist, so nothing arrives there.")
                continue
        if warning := await public_warning(client, name):
            warnings.append(warning)
    return warnings


async def public_warning(client: Client, name: str) -> str:
    """A warning if the bucket is known to be public, or ``""``."""
    readers = readers_of(await read_settings(client, name))
    if readers.level != "public":
        return ""
    return f"The destination {name} allows public access. Who can read: {readers.text}."


def destination(form: FormData) -> str:
    """The field ``target``. Raises ClientError if it is not a name."""
    name = text(form, "target")
    if not name or not name.isprintable() or not set(name).isdisjoint("/:"):
        raise invalid("Destination: select a bucket, or enter its name.")
    return name
