"""Whether the store is safe: its problems on all nodes, and the acknowledgement of losses."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Sequence

from bleepstore.admin.readiness import FolderAdvice, Scans
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.problems import NodeStatus, Problem
from bleepstore.storage import StorageFault

from bleepstore_admin.calls.disk_documents import disk_document
from bleepstore_admin.calls.usage_calls import configured_accounts
from bleepstore_admin.protection import Protection, protection_document, protection_of, served_folder

FOLDER_TIMEOUT = 2
"""Seconds for which the status waits for the free space of a served folder."""

log = logging.getLogger("bleepstore.admin")


async def get_status(call: Call) -> Json:
    """GetStatus: runs the checks on all nodes, unless the caller accepts the result of the last round."""
    cached = call.query.get("cached", "false")
    if cached not in ("true", "1", "false", "0"):
        raise AdminError("InvalidArgument", "cached must be true or false.")
    monitor = call.services.shared[ProblemMonitor]
    nodes = monitor.last() if cached in ("true", "1") else await monitor.current()
    objects, size = await _size(call)
    document = status_document(nodes, objects, size, await protection_of(call.services, nodes))
    document["alerts"] = _alerts(nodes)
    return document | await _folder(call) | _cloud(call) | ({"trial": True} if call.services.is_trial else {})


async def acknowledge_losses(call: Call) -> Json:
    """AcknowledgeLosses: on all nodes that answer."""
    name = call.content["name"]
    problems = call.services.problems
    if not isinstance(name, str) or not name:
        raise AdminError("InvalidArgument", "name must be the id or the kind of a problem, or all.")
    ids = set(problems.acknowledge(name))
    if problems.other_nodes is not None:
        ids.update(await problems.other_nodes.acknowledge(name))
    nodes = await call.services.shared[ProblemMonitor].current()
    if ids:
        log.warning("%s acknowledged %s", call.caller, ", ".join(sorted(ids)))
    elif name != "all":
        named = [one for node in nodes for one in node.problems if name in (one.id, one.kind)]
        if not named:
            raise AdminError("NoSuchProblem")
        raise AdminError("InvalidArgument", f"Only a past loss can be acknowledged. {named[0].remedy}")
    return {"acknowledged": sorted(ids)}


def status_document(
    nodes: Sequence[NodeStatus],
    objects: int | None = None,
    size: int | None = None,
    protection: Protection | None = None,
) -> Json:
    """The reply of GetStatus. The most severe problems come first, and among them the oldest."""
    nodes = sorted(nodes, key=lambda node: node.node)
    problems = [(node.node, problem) for node in nodes for problem in node.problems]
    problems.sort(key=lambda pair: (pair[1].severity, pair[1].since))
    answering = [node for node in nodes if node.answers]
    return {
        "safe": not problems,
        "protected": protection is not None and not protection.lack,
        "protection": None if protection is None else protection_document(protection),
        "objects": objects,
        "bytes": size,
        # The backup of any node has the whole store, but each node scrubs only its own files.
        "last_backup": _time(max((node.last_backup or 0 for node in nodes), default=0)),
        "last_scrub": _time(min((node.last_scrub or 0 for node in answering), default=0)),
        "nodes": [_node(node) for node in nodes],
        "problems": [_problem(*pair) for pair in problems],
    }


def _alerts(nodes: Sequence[NodeStatus]) -> Json:
    sender = max(nodes, key=lambda node: node.last_alert)
    return {
        "destinations": sorted({name for node in nodes for name in node.alerts}),
        "last_sent": _time(sender.last_alert),
        "last_failure": sender.alert_failure or None,
    }


async def _size(call: Call) -> tuple[int, int] | tuple[None, None]:
    if call.services.objects._lists_cloud:
        return None, None
    try:
        used = [await call.services.metadata.usage(account.id) for _, account in configured_accounts(call)]
    except (MetadataBusy, MetadataUnavailable):
        return None, None
    return sum(one.objects for one in used), sum(one.bytes for one in used)


async def _folder(call: Call) -> Json:
    """The members ``folder`` and ``not_served``, if the store serves a folder."""
    backend = served_folder(call.services)
    scans = Scans.of(call.services.shared)
    if backend is None or scans is None:
        return {}
    from bleepstore.monitoring.printed_commands import PrintedCommands
    from bleepstore.monitoring.served_as_root import root_warning

    measures = {}
    remedy = dict[str, str]()
    count, examples = scans.unserved()
    with contextlib.suppress(StorageFault, MetadataBusy, MetadataUnavailable, TimeoutError):  # see problems
        async with asyncio.timeout(FOLDER_TIMEOUT):
            await backend.check()  # otherwise the numbers may be those of the disk below a mount point
            measures = {measure.name: int(measure.value) for measure in await backend.measures()}
            if count and (advice := call.services.shared.get(FolderAdvice)) is not None:
                remedy = await advice.remedy(call.services, examples)
    if count:
        rescan = PrintedCommands.of(call.services.settings).complete("`bleepstore rescan`")[1:-1]
        remedy = {**remedy, "list_command": rescan}
    space = {name: measures.get(name) for name in ("disk_bytes", "disk_free_bytes")}
    return {
        "folder": {"path": backend.place, "read_only": backend.read_only, **space, **root_warning()},
        "not_served": {"count": count, "examples": list(examples), **remedy},
    }


def _cloud(call: Call) -> Json:
    """The member ``cloud``, if the store serves an existing cloud bucket."""
    objects = call.services.objects
    if not objects._lists_cloud:
        return {}
    from bleepstore.config.served_bucket import cloud_url

    return {"cloud": {"url": cloud_url(call.services.settings), "read_only": objects.is_read_only}}


def _node(node: NodeStatus) -> Json:
    return {
        "name": node.node or None,
        "answers": node.answers,
        "disk_bytes": node.disk_bytes,
        "disk_free_bytes": node.disk_free_bytes,
        "last_backup": _time(node.last_backup),
        "last_scrub": _time(node.last_scrub),
        "checksum_progress": node.checksum_progress,
        "weight": node.weight,
        "zone": node.zone or None,
        "share": node.share,
        "suggested_weight": node.suggested_weight,
        **(_disks(node) if node.disks else {}),
    }


def _disks(node: NodeStatus) -> Json:
    return {
        "storage_bytes": node.storage_bytes,
        "storage_free_bytes": node.storage_free_bytes,
        "disks": [disk_document(disk) for disk in node.disks],
    }


def _problem(node: str, problem: Problem) -> Json:
    members = ("id", "kind", "subject", "severity", "text", "remedy", "is_loss")
    return {name: getattr(problem, name) for name in members} | {
        "since": iso(problem.since),
        "node": node or None,
    }


def _time(milliseconds: int | None) -> str | None:
    return iso(milliseconds) if milliseconds else None


CALLS = (
    CallSpec(name="GetStatus", method="GET", path="/status", handler=get_status, query=("cached",)),
    CallSpec(
        name="AcknowledgeLosses",
        method="POST",
        path="/status/acknowledgements",
        handler=acknowledge_losses,
        content=("name",),
    ),
)
