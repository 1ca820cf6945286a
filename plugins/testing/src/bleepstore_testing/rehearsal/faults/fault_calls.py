"""The admin calls that create, show, release and remove faults."""

from __future__ import annotations

from dataclasses import asdict

from bleepstore.admin_calls import AdminError, Call, Json
from bleepstore.errors import CODES

from bleepstore_testing.rehearsal.faults.active_faults import ActiveFault, ActiveFaults
from bleepstore_testing.rehearsal.faults.fault_members import read_fault
from bleepstore_testing.rehearsal.request_log import RequestLog
from bleepstore_testing.rehearsal.roles.active_roles import ActiveRoles

MAX_FAULTS = 100
MAX_WAIT = 60
"""Seconds for which GetFault can wait."""
MAX_WAITING = 100_000


class FaultError(AdminError):
    codes = CODES | {"NoSuchFault": (404, "No fault has this id. It may have been removed.")}


async def create_fault(call: Call) -> Json:
    services = call.services
    faults = ActiveFaults.of(call.services)
    fault = read_fault(call.content, services)
    if len(faults) >= MAX_FAULTS:
        message = (
            f"A server can have at most {MAX_FAULTS} faults and holds: remove those that you no longer need."
        )
        raise AdminError("InvalidArgument", message)
    active = ActiveFault(services.new_id(), fault, RequestLog.of(services).position)
    faults[active.id] = active
    return _shown(active)


async def list_faults(call: Call) -> Json:
    return {"faults": [_shown(active) for active in ActiveFaults.of(call.services).values()]}


async def get_fault(call: Call) -> Json:
    active = _named(call)
    count = call.number("waiting", 1, minimum=0, maximum=MAX_WAITING)
    await active.wait_for_requests(call.services, count, _seconds(call.query.get("wait", "0")))
    return _shown(active)


async def release_fault(call: Call) -> Json:
    active = _named(call)
    active.release()
    return _shown(active)


async def delete_fault(call: Call) -> Json:
    return _shown(ActiveFaults.of(call.services).remove(_named(call).id))


async def reset_rehearsal(call: Call) -> Json:
    faults = ActiveFaults.of(call.services)
    RequestLog.of(call.services).clear()
    ActiveRoles.of(call.services).clear()
    return {"faults": [_shown(faults.remove(id)) for id in list(faults)]}


def _named(call: Call) -> ActiveFault:
    active = ActiveFaults.of(call.services).get(call.path["id"])
    if active is None:
        raise FaultError("NoSuchFault")
    return active


def _seconds(text: str) -> float:
    try:
        if 0 <= (seconds := float(text)) <= MAX_WAIT:
            return seconds
    except ValueError:
        pass
    raise AdminError("InvalidArgument", f"wait must be between 0 and {MAX_WAIT} seconds.")


def _shown(active: ActiveFault) -> Json:
    counts = {"matched": active.matched, "hits": active.hits, "waiting": active.waiting}
    return {"id": active.id, **asdict(active.fault), **counts, "position": active.position}
