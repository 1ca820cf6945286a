"""The running server: version, processes, engines, background tasks and log level."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from typing import Any

from bleepstore import __version__
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.monitoring.clock_guard import ClockGuard
from bleepstore.monitoring.served_as_root import root_warning
from bleepstore.storage import Measure, StorageFault

from bleepstore_admin.calls.disk_documents import disk_document
from bleepstore_admin.processes import Processes
from bleepstore_admin.protection import served_folder

LEVELS = {"debug": 10, "info": 20, "warning": 30, "error": 40}

log = logging.getLogger("bleepstore.admin")


async def get_server(call: Call) -> Json:
    """GetServer: in a cluster, the node that gets the request."""
    settings = call.services.settings
    started = call.services.shared[Processes].started
    storage, disks = await asyncio.gather(_measures(call.services.storage), _disks(call.services))
    folder = served_folder(call.services)
    return {
        "version": __version__,
        "started": iso(started),
        "uptime_seconds": max(call.services.clock() - started, 0) // 1000,
        "node": call.services.metadata.node or None,
        "nodes": [
            {"name": name, "in_service": in_service}
            for name, in_service in call.services.metadata.nodes.items()
        ],
        "processes": [
            {"pid": process.pid, "started": iso(process.started), "resident_bytes": process.resident_bytes}
            for process in call.services.shared[Processes].living()
        ],
        "metadata": {
            "engine": settings.metadata.engine,
            "store": call.services.metadata.store_id,
            **await _measures(call.services.metadata),
        },
        "storage": {"backend": settings.storage.backend, **storage},
        **(
            {"folder": {"path": folder.place, "read_only": folder.read_only, **root_warning()}}
            if folder
            else {}
        ),
        **({"disks": disks} if disks else {}),
        "encryption": await _encryption(call.services),
        "disabled_features": sorted(call.services.disabled_features),
        "dialect": "aws" if call.services.dialect is None else call.services.dialect.name,
    }


async def _encryption(services: Services) -> Json | None:
    """Where the root key is, and whether it protects the data keys; ``None`` in a gateway."""
    keyring = services.objects.keyring
    settings = services.settings.encryption
    if keyring is None:
        return None
    root_key = "file" if settings.root_key_file else "setting" if settings.root_key else None
    state: Json = {"root_key": "provider" if settings.root_kms_key else root_key, "kms": settings.kms}
    try:
        keys = await services.metadata.data_keys()
        state |= {"data_keys": len(keys), "unwrapped_data_keys": sum(not key.provider for key in keys)}
        state["refused_algorithms"] = await keyring.requirement.refused_algorithms()
        await keyring.check()
    except (MetadataBusy, MetadataUnavailable, StorageFault) as fault:
        state["fault"] = str(fault) or type(fault).__name__
    return state


async def _measures(engine: Any) -> Json:
    """The measures of an engine by name, or the reason why it does not provide them."""
    try:
        measures: Iterable[Measure] = await engine.measures()
    except (MetadataBusy, MetadataUnavailable, StorageFault, OSError) as fault:
        return {"measures": {}, "fault": str(fault) or type(fault).__name__}
    return {"measures": {measure.name: measure.value for measure in measures}}


async def _disks(services: Services) -> list[Json]:
    try:
        return [disk_document(disk) for disk in await services.storage.disks()]
    except (StorageFault, OSError):  # the measures have the reason
        return []


async def list_tasks(call: Call) -> Json:
    """ListTasks: in a cluster, the tasks of the node that gets the request."""
    processes = call.services.shared[Processes]
    tasks = [
        {"name": name, "process": process.pid, "at": iso(at), "text": text, "progress": progress}
        for process in processes.living()
        for name, (at, text, progress) in processes.reports(process).items()
    ]
    return {"tasks": sorted(tasks, key=lambda task: str(task["name"]))}


async def get_log_level(call: Call) -> Json:
    level = logging.getLogger("bleepstore").getEffectiveLevel()
    return {"level": next((name for name, number in LEVELS.items() if level <= number), "error")}


async def set_log_level(call: Call) -> Json:
    """SetLogLevel: for all workers, until the next restart. The access log has its own setting."""
    level = call.content["level"]
    if not isinstance(level, str) or level not in LEVELS:
        raise AdminError("InvalidArgument", f"level must be one of {', '.join(LEVELS)}.")
    log.warning("%s set the log level to %s", call.caller, level)
    call.services.shared[Processes].set_log_level(LEVELS[level])
    return {"level": level}


async def confirm_clock(call: Call) -> Json:
    """ConfirmClock: record the time of this node, and end the pause after a jump or a restore."""
    guard: ClockGuard | None = call.services.shared.get(ClockGuard)
    now, was_paused = (call.services.clock(), False) if guard is None else await guard.confirm()
    if was_paused:
        log.warning("%s confirmed the clock and the rules: expiry and replication now run", call.caller)
    return {"time": iso(now), "was_paused": was_paused}


CALLS = (
    CallSpec(name="GetServer", method="GET", path="/server", handler=get_server),
    CallSpec(name="ListTasks", method="GET", path="/tasks", handler=list_tasks),
    CallSpec(name="GetLogLevel", method="GET", path="/log-level", handler=get_log_level),
    CallSpec(name="SetLogLevel", method="PUT", path="/log-level", handler=set_log_level, content=("level",)),
    CallSpec(name="ConfirmClock", method="POST", path="/clock/confirm", handler=confirm_clock),
)
