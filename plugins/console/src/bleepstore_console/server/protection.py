"""The copies and backups that protect a store, with the same facts as ``bleepstore status``."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple

from bleepstore.client import Client

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.rendering import interval

Json = Mapping[str, Any]


class Backup(NamedTuple):
    """A complete backup, according to the server's record."""

    time: datetime
    remarks: str = "location unknown"
    """The facts that must accompany the time, such as ``on another disk, metadata only``."""
    place: str | None = None
    node: str | None = None
    is_scheduled: bool = False
    """Whether the server makes the backups at this place. It does not notice the loss of others."""


class Protection(NamedTuple):
    is_known: bool
    """Whether the server has answered GetStatus."""
    copies: str
    backup: Backup | None
    backup_elsewhere: Backup | None
    """The last backup on another disk, unless that is ``backup``."""
    last_scrub: datetime | None


async def read_status(client: Client, node: Json, *, cached: bool = True) -> Json:
    """Call GetStatus. The checks run again if ``node``, the reply of GetServer, has a newer backup."""
    status: Json = await client.admin("GET", "status", cached=str(cached).lower())
    if cached and _misses_last_backup(status, node):
        status = await client.admin("GET", "status")
    return status


async def last_status(client: Client, node: Json) -> Json:
    """The result of :func:`read_status`, or an empty one if the call is refused."""
    with suppress_error(403, 404, 503):  # the banner reports an outage
        return await read_status(client, node)
    return {}


def protection_of(status: Json, node: Json) -> Protection:
    """Read the replies of GetStatus and GetServer. A refused reply is empty."""
    if not status:
        time = _last_folder_backup(node)
        backup = Backup(time) if time else None
        return Protection(
            is_known=False, copies="unknown", backup=backup, backup_elsewhere=None, last_scrub=None
        )

    reported = status["protection"]
    target_url = reported.get("target", {}).get("url")
    backup = _backup(reported["backup"], target_url)
    elsewhere = _backup(reported["backup_elsewhere"], target_url)
    return Protection(
        is_known=True,
        copies=reported["copies_text"],
        backup=backup,
        backup_elsewhere=None if elsewhere == backup else elsewhere,
        last_scrub=parsed_time(status["last_scrub"]),
    )


def lacks_protection(status: Json) -> bool:
    """Whether the server reports data that nothing protects."""
    return bool(status) and not status["protected"] and not status["protection"]["empty"]


def backup_target(status: Json) -> Json | None:
    """The backups that the server makes, for the template."""
    if (target := status.get("protection", {}).get("target")) is None:
        return None
    newest, running, failure = (target[name] or {} for name in ("newest", "running", "failure"))
    return {
        **target,
        "newest_time": parsed_time(newest.get("time")),
        "running_since": parsed_time(running.get("began")),
        "failed_at": parsed_time(failure.get("began")),
        "checked": parsed_time(target["checked"]),
        "pause": interval(target["pause_seconds"]),
    }


def parsed_time(text: str | None) -> datetime | None:
    return datetime.fromisoformat(text) if text else None


def _misses_last_backup(status: Json, node: Json) -> bool:
    made = _last_folder_backup(node)
    if made is None:
        return False
    reported = parsed_time(status["last_backup"])
    return reported is None or made - reported > timedelta(milliseconds=1)  # GetStatus rounds


def _last_folder_backup(node: Json) -> datetime | None:
    seconds = node["storage"]["measures"].get("backed_up_timestamp_seconds") if node else None
    return datetime.fromtimestamp(seconds, UTC) if seconds else None


def _backup(backup: Json | None, target_url: str | None) -> Backup | None:
    if backup is None:
        return None
    place = backup["place"]
    remarks = [backup["location"]]
    if backup["metadata_only"]:
        remarks.append("metadata only")
    if backup["ended"]:
        remarks.append("discontinued")
    return Backup(
        time=datetime.fromisoformat(backup["began"]),
        remarks=", ".join(remarks),
        place=place,
        node=backup["node"],
        is_scheduled=place is not None and place == target_url,
    )
