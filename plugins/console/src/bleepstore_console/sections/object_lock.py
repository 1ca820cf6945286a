"""Object lock, and the default retention of new objects."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import LOCK, new_element, read_element, texts, write_element
from bleepstore_console.sections.form_values import invalid, number, text

MODES = ("GOVERNANCE", "COMPLIANCE")


class Lock(NamedTuple):
    """The state of the section."""

    is_enabled: bool
    mode: str = ""
    """``""``: new objects are not locked."""
    days: str = ""
    years: str = ""


async def read(client: Client, bucket: str) -> Lock:
    root = await read_element(client, bucket, LOCK)
    default = "Rule/DefaultRetention"
    mode, days, years = ("".join(texts(root, f"{default}/{name}")) for name in ("Mode", "Days", "Years"))
    return Lock(root is not None, mode, days, years)


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Turn object lock on, or set the default retention."""
    mode = text(form, "mode")
    rule = None
    if mode in MODES:
        unit = "Years" if text(form, "unit") == "Years" else "Days"
        time = number(form, "time", "Time")
        if time is None:
            raise invalid("Time: enter for how long new objects are locked.")
        retention = new_element("DefaultRetention", new_element("Mode", mode), new_element(unit, str(time)))
        rule = new_element("Rule", retention)
    elif text(form, "understood") != "on" and not (await read(client, bucket)).is_enabled:
        raise invalid("Object lock cannot be turned off again. Select the box to turn it on.")
    root = new_element("ObjectLockConfiguration", new_element("ObjectLockEnabled", "Enabled"), rule)
    await write_element(client, bucket, LOCK, root)
    return "Turned object lock on." if text(form, "understood") == "on" else "Saved the default retention."
