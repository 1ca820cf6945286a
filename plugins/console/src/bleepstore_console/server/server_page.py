"""The server: version, disk, last backup, background tasks, and the nodes of a cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import NamedTuple

from starlette.responses import RedirectResponse, Response

from bleepstore_console.allowance import gather
from bleepstore_console.problem_banner import acknowledge
from bleepstore_console.rendering import duration
from bleepstore_console.sections import replication_rules
from bleepstore_console.signing_in.sign_in import following
from bleepstore_console.visitor import Visitor, screen

PURPOSES = {
    "abandoned": "Remove data of interrupted uploads",
    "access-log": "Write access logs into buckets",
    "analytics": "Write storage class analyses",
    "console": "Serve this console",
    "events": "Deliver notifications",
    "garbage": "Remove data of deleted objects",
    "intents": "Finish interrupted writes",
    "internal HTTP": "Exchange files with other nodes",
    "inventory": "Write inventory reports",
    "lifecycle": "Apply lifecycle rules",
    "problems": "Check whether the store is safe",
    "quotas": "Report exceeded quotas",
    "repair": "Copy missing files from other nodes",
    "replication": "Copy buckets to their targets",
    "scrub": "Check all stored data",
    "uploads": "Remove expired uploads",
}
"""Tasks of the server and its cluster. Tasks of other plugins are shown with their names."""


class Disk(NamedTuple):
    """A disk of the server, in bytes."""

    content: str
    """What the server stores on it."""
    size: int
    free: int


async def show(visitor: Visitor) -> Response:
    """The server, for administrators. In a cluster, the node that answers."""
    node, running = await gather(visitor.client.admin("GET", "server"), visitor.client.admin("GET", "tasks"))
    engines = (node["storage"], node["metadata"])
    measures: Mapping[str, float] = node["storage"]["measures"]
    return await visitor.page(
        "server/server.html",
        node=node,
        duration=duration(node["uptime_seconds"]),
        memory=sum(process["resident_bytes"] or 0 for process in node["processes"]),
        disks=disks(*(engine["measures"] for engine in engines)),
        faults=[engine["fault"] for engine in engines if "fault" in engine],
        lagging_rules=await replication_rules.with_warnings(visitor.client),
        backup=moment(measures.get("backed_up_timestamp_seconds")),
        check=moment(measures.get("scrubbed_timestamp_seconds")),
        tasks=[
            {**task, "purpose": PURPOSES.get(task["name"]), "at": datetime.fromisoformat(task["at"])}
            for task in running["tasks"]
        ],
    )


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
    """The button in the list of problems."""
    form = await visitor.form()
    await acknowledge(visitor.client, form.get("name", ""))
    return RedirectResponse(following(form.get("next", "/")), 303)


routes = [screen("/server", show), screen("/problems/acknowledge", acknowledge_loss, ["POST"])]
