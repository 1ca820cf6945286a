"""Deleted objects: for how many days they are kept, and versioning, which keeps them."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.client import Client, ClientError
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import VERSIONING, new_element, read_element, texts, write_element
from bleepstore_console.sections.form_values import invalid, number, text

DEFAULT_DAYS = 30


class Versions(NamedTuple):
    """The state of the section."""

    versioning: str
    """``Enabled``, ``Suspended``, or ``""`` if it was never enabled."""
    days: int | None
    """The number of days for which deleted objects are kept. ``None``: no limit is set here."""
    may_set_days: bool
    default_days: int = DEFAULT_DAYS


async def read(client: Client, bucket: str) -> Versions:
    """Read both settings. The days need the admin API."""
    status = texts(await read_element(client, bucket, VERSIONING), "Status")
    try:
        days = (await client.admin("GET", "buckets", bucket, "keep-deleted"))["days"]
    except ClientError as error:
        if error.code == "NoSuchBucket":
            raise
        return Versions("".join(status), None, may_set_days=False)
    return Versions("".join(status), days, may_set_days=True)


async def stored(client: Client, bucket: str) -> str:
    return repr(await read(client, bucket))


async def keep(client: Client, bucket: str, days: int | None) -> None:
    """Keep deleted objects for some days; ``None`` turns that off."""
    path = ("buckets", bucket, "keep-deleted")
    if days is None:
        await client.admin("DELETE", *path)
    else:
        await client.admin("PUT", *path, content={"days": days})


async def set_versioning(client: Client, bucket: str, status: str) -> None:
    root = new_element("VersioningConfiguration", new_element("Status", status))
    await write_element(client, bucket, VERSIONING, root)


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Apply the button that was pressed: ``keep``, ``off``, ``enable`` or ``suspend``."""
    button = text(form, "do")
    if button == "keep":
        days = number(form, "days", "Days")
        if days is None:
            raise invalid("Days: enter for how many days deleted objects are kept.")
        await keep(client, bucket, days)
        return f"Deleted objects are now kept for {days:,} {'day' if days == 1 else 'days'}."
    if button == "off":
        await keep(client, bucket, None)
        return "Stopped keeping deleted objects."
    await set_versioning(client, bucket, "Enabled" if button == "enable" else "Suspended")
    return "Turned versioning on." if button == "enable" else "Suspended versioning."
