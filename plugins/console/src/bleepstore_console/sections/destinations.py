"""The buckets that a form offers as the destination of copies, reports or logs."""

from __future__ import annotations

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.sections.form_values import invalid, text


async def bucket_names(client: Client) -> list[str] | None:
    """The names of all buckets, or ``None`` if the visitor may not list them.

    Without the list, the form has a field for a name.
    """
    with suppress_error(403):
        return [bucket.name for bucket in await client.list_buckets()]
    return None


def destination(form: FormData) -> str:
    """The field ``target``. Raises ClientError if it is not a name."""
    name = text(form, "target")
    if not name or not name.isprintable() or not set(name).isdisjoint("/:"):
        raise invalid("Destination: select a bucket, or enter its name.")
    return name
