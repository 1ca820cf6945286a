"""The background tasks of the server, with their last reports."""

from __future__ import annotations

from datetime import datetime

from starlette.responses import Response

from bleepstore_console.visitor import Visitor, screen

PURPOSES = {
    "abandoned": "Remove data of interrupted uploads",
    "access-log": "Write access logs into buckets",
    "analytics": "Write storage class analyses",
    "backup": "Make the scheduled backups",
    "backup-jobs": "Do the work of the page Backups",
    "clock": "Record the time, to notice a wrong clock",
    "console": "Serve this console",
    "copies": "Finish copying and deleting snapshots and forks",
    "disk-stamps": "Notice disks that were rolled back",
    "disks": "Move files between disks",
    "events": "Deliver notifications",
    "failing-work": "Remember failing work across restarts",
    "garbage": "Remove data of deleted objects",
    "intents": "Finish interrupted writes",
    "internal HTTP": "Exchange files with other nodes",
    "inventory": "Write inventory reports",
    "job-manifests": "Prepare batch jobs",
    "jobs": "Run batch jobs",
    "keys": "Protect data keys with the root key",
    "lifecycle": "Apply lifecycle rules",
    "problems": "Look for problems",
    "provisioning": "Apply the buckets and users of the configuration",
    "quotas": "Report exceeded quotas",
    "repair": "Copy missing files from other nodes",
    "replication": "Copy buckets to their targets",
    "request-history": "Count requests for the charts",
    "rescan": "Compare a restored gateway with its cloud",
    "scan": "Find the changes of other programs in the folder",
    "scrub": "Check all stored data",
    "transit token": "Renew the token for Vault or OpenBao",
    "uploads": "Remove expired uploads",
}
"""Tasks of the server and its cluster. Tasks of other plugins are shown with their names."""

STATES = {"runs": "active", "done": "ended", "none in the last round": "no problems found"}
"""Plainer words for some reports. A task also reports ``done`` if it ends without doing its work."""


async def show(visitor: Visitor) -> Response:
    """Show the tasks. In a cluster, they are the tasks of the node that answers."""
    tasks = [
        {
            "purpose": PURPOSES.get(task["name"], task["name"]),
            "state": STATES.get(task["text"], task["text"]),
            "progress": task["progress"],
            "at": datetime.fromisoformat(task["at"]),
        }
        for task in (await visitor.client.admin("GET", "tasks"))["tasks"]
    ]
    return await visitor.page("server/tasks.html", tasks=sorted(tasks, key=lambda task: task["purpose"]))


routes = [screen("/server/tasks", show)]
