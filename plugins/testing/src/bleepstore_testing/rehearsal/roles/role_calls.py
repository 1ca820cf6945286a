"""The admin calls that create, show and remove roles."""

from __future__ import annotations

from bleepstore.admin_calls import AdminError, Call, Json
from bleepstore.auth.policies.action_names import is_action_of_aws
from bleepstore.errors import CODES

from bleepstore_testing.rehearsal.roles.active_roles import ActiveRoles
from bleepstore_testing.rehearsal.roles.production_policies import read_role
from bleepstore_testing.rehearsal.roles.role_kinds import RecordingRole, RestrictedRole

MAX_ROLES = 100


class RoleError(AdminError):
    codes = CODES | {"NoSuchTestRole": (404, "No role has this id. It may have been removed.")}


async def create_role(call: Call) -> Json:
    roles = ActiveRoles.of(call.services)
    if len(roles) >= MAX_ROLES:
        message = f"A server can have at most {MAX_ROLES} test roles: remove those that you no longer need."
        raise AdminError("InvalidArgument", message)

    role: RecordingRole | RestrictedRole = RecordingRole()
    if call.content:
        role = read_role(call.content.get("policies"), call.content.get("context"))
    id = call.services.new_id()
    roles[id] = role
    return _shown(id, role)


async def get_role(call: Call) -> Json:
    id = call.path["id"]
    role = ActiveRoles.of(call.services).get(id)
    if role is None:
        raise RoleError("NoSuchTestRole")
    return _shown(id, role)


async def delete_role(call: Call) -> Json:
    reply = await get_role(call)
    del ActiveRoles.of(call.services)[reply["id"]]
    return reply


def _shown(id: str, role: RecordingRole | RestrictedRole) -> Json:
    refusals = []
    permissions = []
    if isinstance(role, RestrictedRole):
        refusals = [{"explanation": text, "count": count} for text, count in role.refusals.items()]
    else:
        permissions = [needed._asdict() for needed in role.permissions if is_action_of_aws(needed.action)]
    return {"id": id, "refusals": refusals, "permissions": permissions, "dropped": role.dropped}
