"""With the dialect, each call of ``mc admin`` is decided by the ``admin:`` action that MinIO asks for.

The table comes from running MinIO (``tests/features/from_minio/test_dialect_rights.py``). A caller without
this action still has its permissions of IAM, and the permission to manage its own keys.
"""

from __future__ import annotations

from bleepstore.access import Decision
from bleepstore.exchange import Exchange
from bleepstore.signed_apis import Iam

from bleepstore_minio_compat.admin.minio_errors import MinioError
from bleepstore_minio_compat.dialect.statements import ROOT_KEYS

_ACTIONS = {
    "AddUser": "CreateUser",
    "ListUsers": "ListUsers",
    "GetUserInfo": "GetUser",
    "RemoveUser": "DeleteUser",
    "SetUserStatus": "EnableUser",
    "UpdateGroupMembers": "AddUserToGroup",
    "ListGroups": "ListGroups",
    "GetGroupInfo": "GetGroup",
    "SetGroupStatus": "EnableGroup",
    "AddCannedPolicy": "CreatePolicy",
    "InfoCannedPolicy": "GetPolicy",
    "ListCannedPolicies": "ListUserPolicies",
    "RemoveCannedPolicy": "DeletePolicy",
    "AttachPolicy": "AttachUserOrGroupPolicy UpdatePolicyAssociation",
    "DetachPolicy": "AttachUserOrGroupPolicy UpdatePolicyAssociation",
    "SetPolicy": "AttachUserOrGroupPolicy",
    "ListPolicyEntities": "ListUsers ListGroups ListUserPolicies",
    "AddServiceAccount": "CreateServiceAccount",
    "UpdateServiceAccount": "UpdateServiceAccount",
    "DeleteServiceAccount": "RemoveServiceAccount",
    "InfoServiceAccount": "ListServiceAccounts",
    "InfoAccessKey": "ListServiceAccounts",
    "ListServiceAccounts": "ListServiceAccounts",
    "ListAccessKeysBulk": "ListServiceAccounts",
}
"""The actions of each call. One of them must be allowed."""
_FOR_READS = {"Effect": "Allow", "Action": "iam:*", "Resource": "*"}
_FOR_CHANGES = {"Effect": "Allow", "Action": "iam:*", "NotResource": ROOT_KEYS}


async def with_admin_permissions(x: Exchange, iam: Iam) -> Iam:
    """The permissions for the call of a request. Raises MinioError if a policy denies its action."""
    actions = [f"admin:{name}" for name in _ACTIONS.get(x.operation.name, "").split()]
    decisions = {await iam.decision(action): action for action in actions}
    if Decision.ALLOW in decisions:
        lists_users = x.operation.name == "ListAccessKeysBulk" and x.query.get("all") == "true"
        if not lists_users or await iam.decision("admin:ListUsers") is Decision.ALLOW:
            return iam.with_statement(_FOR_READS if x.method == "GET" else _FOR_CHANGES)
    elif Decision.DENY in decisions:
        raise MinioError("AccessDenied", f"A policy denies {decisions[Decision.DENY]}.")
    return iam
