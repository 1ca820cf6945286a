"""Authorizes calls of STS and IAM. IAM is for the first account, and for its users by their policies.

Authority: https://docs.aws.amazon.com/service-authorization/latest/reference/list_awsidentityandaccessmanagementiam.html
"""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from typing import NamedTuple

from bleepstore.access import Decision
from bleepstore.auth.policies.decision import RefusedAccess, decide_by_policies
from bleepstore.auth.policy_terms import RESOURCE_TAG, request_tag_facts
from bleepstore.auth.refusal_reasons import caller_name, keep_evidence
from bleepstore.auth.users.iam_records import (
    Entity,
    GroupRecord,
    Named,
    PolicyRecord,
    UserRecord,
    attached_arn,
)
from bleepstore.exchange import Access
from bleepstore.turns import in_turns

from bleepstore_iam import (
    account_details,
    credential_report,
    managed_policies,
    policy_versions,
    simulation,
    unsupported_actions,
)
from bleepstore_iam.call import Call
from bleepstore_iam.fixed_rules import ALSO_DENIED_BY, ALSO_NEEDS, fixed_refusal
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.iam_tags import MAX_TAGS, requested_tags
from bleepstore_iam.users import groups_of

ON_CALLER = frozenset(
    {"GetUser", "GetLoginProfile", "DeleteLoginProfile", *unsupported_actions.USER_LISTS}
    | {"CreateAccessKey", "AddAccessKey", "ListAccessKeys", "UpdateAccessKey", "DeleteAccessKey"}
    | {"ChangeAccessKey"}
)
"""Actions on the calling user, if the call names no user."""
ON_POLICY = frozenset(
    {*policy_versions.ACTIONS, *managed_policies.ACTIONS, "ListEntitiesForPolicy"}
    - {"CreatePolicy", "ListPolicies"}
)
"""Actions on the managed policy that the parameter ``PolicyArn`` names."""
ON_ACCOUNT = frozenset(
    {"ListUsers", "ListGroups", "ListPolicies", "GetAccessKeyLastUsed", "GetAccountPasswordPolicy"}
    | {"CreateRole", *unsupported_actions.ROLE_ACTIONS, *unsupported_actions.ACCOUNT_LISTS}
    | {*simulation.ACTIONS, *account_details.ACTIONS, *credential_report.ACTIONS}
)
"""Actions that are not about a single user, group or policy."""
MAX_ARN = 2048
_COMPARED = frozenset({"PolicyArn", "PermissionsBoundary", "NewPath", "NewUserName", "NewGroupName"})
"""Parameters that become a resource or the value of a condition key before the action checks them."""
BOUNDARY = "iam:permissionsboundary"
"""The condition key for the ARN of a permissions boundary."""
POLICY = "iam:policyarn"
"""The condition key for the ARN of a managed policy. Both keys are described in
https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_iam-condition-keys.html"""


async def authorize(call: Call) -> None:
    """Check that the caller may make a call. Raises IamError AccessDenied, MissingAuthenticationToken."""
    identity = call.x.identity
    operation = call.x.operation
    if identity.account is None:
        raise IamError("MissingAuthenticationToken")
    if identity.user is not None:
        assert call.x.services.users is not None
        call.x.services.users.note_use(identity.access_key, operation.service, call.x.now)
    if operation.service == "sts":
        await _authorize_sts(call)
        return
    if not identity.account.is_administrator:
        raise IamError("AccessDenied", "Only the root account (auth.access_key) and its users can call IAM.")
    is_unrestricted_root = identity.user is None and not identity.is_restricted
    if is_unrestricted_root:
        return

    tags = requested_tags(call)
    _check_lengths(call, tags)
    resources, facts = await _subject(call)
    reason = fixed_refusal(identity, operation.permission.action)
    if reason:
        raise _denied(call, operation.permission.action, resources[0], reason, shown=True)

    facts |= request_tag_facts(tags, RESOURCE_TAG)
    required = [operation.permission.action]
    if operation.name in ALSO_NEEDS:
        required.append(ALSO_NEEDS[operation.name])
    similar = ALSO_DENIED_BY.get(operation.name, ())
    for action, resource in product((*required, *similar), resources):
        permission = replace(operation.permission, action=action)
        access = Access(identity=identity, permission=permission, exchange=call.x, facts=facts)
        decision = await decide_by_policies(access, resource)
        lacks_allow = action not in similar and decision is not Decision.ALLOW
        if decision is Decision.DENY or lacks_allow:
            raise _denied(call, action, resource, access.rule, facts)

    if operation.name in _PURGES:
        await _authorize_removals(call, facts)


def _check_lengths(call: Call, tags: dict[str, str | None]) -> None:
    """Refuse long values before the caller's own policies are compared with them. Raises IamError."""
    if len(tags) > MAX_TAGS:
        raise IamError("LimitExceeded", f"Cannot exceed quota for Tags: {MAX_TAGS}")
    for name, value in call.parameters.items():
        is_compared = name in _COMPARED or name.startswith(("Tags.", "TagKeys."))
        if is_compared and len(value) > MAX_ARN:
            raise IamError("ValidationError", f"{name[:128]} may have at most {MAX_ARN} characters.")


async def _authorize_removals(call: Call, facts: dict[str, str | None]) -> None:
    """Refuse a purge if one of its removals is explicitly denied. They need no allow."""
    x = call.x
    async for action, resource, policy in in_turns(await _removals(call)):
        permission = replace(x.operation.permission, action=action)
        known = {} if action == "iam:RemoveUserFromGroup" else {**facts, POLICY: policy}
        access = Access(identity=x.identity, permission=permission, exchange=x, facts=known)
        if await decide_by_policies(access, resource) is Decision.DENY:
            raise _denied(call, action, resource, access.rule, known)


async def _authorize_sts(call: Call) -> None:
    """Refuse a call of STS that a policy or a fixed rule denies.

    A session adds no permissions, so it needs no allow.
    """
    x = call.x
    if x.operation.name == "GetCallerIdentity":
        return
    action = x.operation.permission.action
    role_arn = call.parameters.get("RoleArn", "") if x.operation.name == "AssumeRole" else ""
    resource = role_arn[:MAX_ARN] or "*"
    reason = fixed_refusal(x.identity, action)
    if reason:
        raise _denied(call, action, resource, reason, shown=True)
    access = Access(identity=x.identity, permission=x.operation.permission, exchange=x)
    if await decide_by_policies(access, resource) is Decision.DENY:
        raise _denied(call, action, resource, access.rule)


def _denied(
    call: Call,
    action: str,
    resource: str,
    reason: str,
    facts: dict[str, str | None] | None = None,
    *,
    shown: bool = False,
) -> IamError:
    """The error for a refused call. The log has the ``reason``, and with ``shown`` the client gets it."""
    text = (
        f"User: {caller_name(call.x.identity)} is not authorized to perform: {action} on resource: {resource}"
    )
    error = IamError("AccessDenied", f"{text}, because {reason}" if shown else text)
    error.add_note(reason)
    permission = replace(call.x.operation.permission, action=action)
    is_pattern = call.x.operation.name in ON_ACCOUNT or (action.startswith("sts:") and resource == "*")
    keep_evidence(call.x, RefusedAccess(permission, reason, resource, facts, is_pattern=is_pattern))
    return error


async def _subject(call: Call) -> tuple[list[str], dict[str, str | None]]:
    """The resources of a call, and the values of condition keys.

    The resources are the ARN of a user, a group or a managed policy, and its new ARN if the call renames it.
    Only the action decides which parameter names the resource. Otherwise a caller who may change one user
    could name this user in a parameter that the action ignores, and change another user.
    """
    number = call.account.number
    name = call.x.operation.name
    everything = f"arn:aws:iam::{number}:*"
    if name in ON_ACCOUNT:
        return [everything], {}
    if name in ON_POLICY:
        return [call.parameters.get("PolicyArn", everything)], {}

    kind = _kind_of_resource(name)
    parameter = f"{kind.kind.title()}Name"
    if parameter not in call.parameters:
        if call.user is not None and name in ON_CALLER:
            return [call.user.arn], {}
        return [everything], {}

    entity_name = call.parameter(parameter)
    existing = None if name == "CreatePolicy" else await call.find(kind, entity_name)
    if existing is None:
        path = call.path
    else:
        # Use the name as it is stored: ARNs are case-sensitive, but names are not.
        path = existing.path
        entity_name = existing.name

    arn_prefix = f"arn:aws:iam::{number}:{kind.kind}"
    resources = [f"{arn_prefix}{path}{entity_name}"]
    can_rename = name.startswith("Update") and name != "UpdateAccessKey"
    if can_rename:
        new_path = call.parameters.get("NewPath", path)
        new_name = call.parameters.get(f"New{parameter}", entity_name)
        resources.append(f"{arn_prefix}{new_path}{new_name}")
    return resources, _facts(call, existing)


def _kind_of_resource(operation_name: str) -> type[Named]:
    if operation_name == "CreatePolicy":
        return PolicyRecord
    if "Group" in operation_name and operation_name != "ListGroupsForUser":
        return GroupRecord
    return UserRecord


def _facts(call: Call, existing: Named | None) -> dict[str, str | None]:
    """The managed policy that a call attaches or detaches, and the user's permissions boundary.

    If the call sets a boundary, it is the new one.
    """
    facts: dict[str, str | None] = {}
    if call.x.operation.name.startswith(("Attach", "Detach")):
        facts[POLICY] = call.parameters.get("PolicyArn")
    if call.x.operation.name in ("CreateUser", "PutUserPermissionsBoundary"):
        facts[BOUNDARY] = call.parameters.get("PermissionsBoundary")
    elif isinstance(existing, UserRecord) and existing.boundary:
        facts[BOUNDARY] = attached_arn(existing.boundary)
    return facts


# --- the AWS actions that PurgeUser and PurgeGroup include ----------------------------------------
# At AWS, a deny of one of these actions also prevents the deletion of the user or group. So such a deny
# refuses the purge.

_PURGES: dict[str, type[Entity]] = {"PurgeUser": UserRecord, "PurgeGroup": GroupRecord}


class _Removal(NamedTuple):
    action: str
    resource: str
    policy: str | None = None
    """The ARN of the managed policy that is detached."""


async def _removals(call: Call) -> list[_Removal]:
    """The policies, keys and memberships that a purge removes. Raises IamError ValidationError."""
    kind = _PURGES[call.x.operation.name]
    title = kind.kind.title()
    number = call.account.number
    entity = await call.find(kind, call.parameter(f"{title}Name"))
    if entity is None:
        return []
    arn = entity.arn(number)
    removals = [_Removal(f"iam:Detach{title}Policy", arn, attached_arn(item)) for item in entity.attached]
    if entity.policies:
        removals.append(_Removal(f"iam:Delete{title}Policy", arn))
    if isinstance(entity, UserRecord):
        if entity.keys:
            removals.append(_Removal("iam:DeleteAccessKey", arn))
        groups = await groups_of(call, entity)
        removals += [_Removal("iam:RemoveUserFromGroup", group.arn(number)) for group in groups]
    return removals
