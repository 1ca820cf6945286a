"""Object lock, and the default retention of new objects."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.client import Client
from bleepstore.terminal import counted
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import LOCK, new_element, read_element, texts, write_element
from bleepstore_console.sections.form_values import invalid, number, text
from bleepstore_console.sections.present_value import PresentValue
from bleepstore_console.sections.store_facts import StoreFacts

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
    return Lock("Enabled" in texts(root, "ObjectLockEnabled"), mode, days, years)


async def describe(client: Client, bucket: str, store: StoreFacts) -> PresentValue:
    lock = await read(client, bucket)
    if not lock.is_enabled:
        return PresentValue("off", "Off")
    if not lock.mode:
        note = "New objects are not locked automatically. Versions can be locked one by one."
        return PresentValue("on", "No default retention", [note])
    days = int(lock.days or 0)
    period = counted(days, "day") if days else counted(int(lock.years or 0), "year")
    notes = [f"New versions cannot be deleted for {period}, unless their upload sets a different lock."]
    if lock.mode != "COMPLIANCE":
        notes.append(
            "The bucket's owner and users with the permission to bypass the lock can still delete them."
        )
    notes.append("Existing versions might not be locked.")
    return PresentValue("on", f"{lock.mode.capitalize()} mode, {period}", notes)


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
    if rule is not None:
        return "Saved the default retention."
    if text(form, "understood") == "on":
        return "Turned object lock on. It locks nothing until you set a retention."
    return "Removed the default retention. Existing locks stay."
