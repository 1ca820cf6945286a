"""The server: version, disks, last backup and the nodes of a cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.durations import duration, interval
from bleepstore_console.problem_banner import acknowledge
from bleepstore_console.sections import replication_rules
from bleepstore_console.sidebar import SidebarLink, admin_call, may_open
from bleepstore_console.signing_in.sign_in import following
from bleepstore_console.visitor import Visitor, screen

TASKS = SidebarLink("Background tasks", "/server/tasks", "", check=admin_call("tasks"))


class Disk(NamedTuple):
    """A disk of the server, in bytes."""

    content: str
    """What the server stores on it."""
    size: int
    free: int


async def show(visitor: Visitor) -> Response:
    """The server, for administrators. In a cluster, the node that answers."""
    node = await visitor.client.admin("GET", "server")
    status = await last_status(visitor)
    statuses = {one["name"]: one for one in status.get("nodes", ())} if node["nodes"] else {}
    return await visitor.page(
        "server/server.html",
        node=node,
        duration=duration(node["uptime_seconds"]),
        memory=sum(process["resident_bytes"] or 0 for process in node["processes"]),
        disks=disks(node["storage"]["measures"], node["metadata"]["measures"]),
        statuses=statuses,
        disks_by_node=disks_by_node(node, statuses),
        faults=faults(node),
        lagging_rules=await replication_rules.with_warnings(visitor.client),
        backup=last_backup(node, status),
        target=backup_target(status),
        check=moment(node["storage"]["measures"].get("scrubbed_timestamp_seconds")),
        may_list_tasks=await may_open(TASKS, visitor.client, visitor.session.notes),
    )


async def last_status(visitor: Visitor) -> Mapping[str, Any]:
    """The result of the last checks. Empty for a person who may not call GetStatus."""
    with suppress_error(403, 404, 503):  # the banner reports an outage
        status: Mapping[str, Any] = await visitor.client.admin("GET", "status", cached="true")
        return status
    return {}


def backup_target(status: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """The backups that the server makes, for the template."""
    if (target := (status.get("protection") or {}).get("target")) is None:
        return None
    newest, running, failure = (target[name] or {} for name in ("newest", "running", "failure"))
    times = {
        "newest_time": newest.get("time"),
        "running_since": running.get("began"),
        "failed_at": failure.get("began"),
        "checked": target["checked"],
    }
    parsed = {name: text and datetime.fromisoformat(text) for name, text in times.items()}
    return {**target, **parsed, "pause": interval(target["pause_seconds"])}


def disks_by_node(node: Mapping[str, Any], statuses: Mapping[str, Mapping[str, Any]]) -> Mapping[str, Any]:
    """The disks of each node that has several. ``node``: the reply of GetServer, which is more recent."""
    nodes = {**statuses, node["node"] or "": node}
    return {name: status["disks"] for name, status in nodes.items() if "disks" in status}


def faults(node: Mapping[str, Any]) -> Sequence[str]:
    """Why the engines in a reply of GetServer do not answer."""
    return [engine["fault"] for engine in (node["storage"], node["metadata"]) if "fault" in engine]


def last_backup(node: Mapping[str, Any], status: Mapping[str, Any]) -> datetime | None:
    """The time of the newest backup.

    Only ``status`` has the backups at a URL and those of other nodes, but ``node`` is more recent.
    """
    in_folder = moment(node["storage"]["measures"].get("backed_up_timestamp_seconds"))
    of_any_node = status.get("last_backup") and datetime.fromisoformat(status["last_backup"])
    return max(filter(None, (in_folder, of_any_node)), default=None)


def disks(storage: Mapping[str, float], metadata: Mapping[str, float]) -> Sequence[Disk]:
    """The disks of objects and metadata; only one if both are on the same."""
    found = [
        Disk(content, int(measures["disk_bytes"]), int(measures["disk_free_bytes"]))
        for content, measures in (("objects", storage), ("metadata", metadata))
        if "disk_bytes" in measures
    ]
    return found[:1] if len({disk.size for disk in found}) == 1 else found


def moment(seconds: float | None) -> datetime | None:
    """A time in seconds since 1970."""
    return None if seconds is None else datetime.fromtimestamp(seconds, UTC)


async def acknowledge_loss(visitor: Visitor) -> Response:
    """Acknowledge a loss, for the button in the list of problems."""
    form = await visitor.form()
    await acknowledge(visitor.client, form.get("name", ""))
    visitor.tell("Acknowledged the loss.")
    return RedirectResponse(following(form.get("next", "/")), 303)


routes = [screen("/server", show), screen("/problems/acknowledge", acknowledge_loss, ["POST"])]
