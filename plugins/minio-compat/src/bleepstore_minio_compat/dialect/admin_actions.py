"""The actions of IAM and of BleepStore's admin API that stand for MinIO's ``admin:`` actions.

An allow gives the actions that do the same and no more. A deny covers every action that could do it.

Authority: "mc admin Policy Action Keys" in
https://min.io/docs/minio/linux/administration/identity-access-management/policy-based-access-control.html
"""

from __future__ import annotations

from collections.abc import Iterable

ALL = ("iam:*", "bleepstore:*", "s3:*Job*")
"""What ``admin:*`` stands for. Batch jobs are administration at MinIO."""
_READ_USER = "iam:GetUser iam:ListAccessKeys iam:ListAttachedUserPolicies iam:ListGroupsForUser"
_READ_POLICY = "iam:GetPolicy iam:GetPolicyVersion iam:ListPolicyVersions"
_ADD_KEY = "iam:AddAccessKey iam:CreateAccessKey"
_DETAILS = "iam:GetAccountAuthorizationDetails"

_ACTIONS: dict[str, tuple[str, str]] = {
    # MinIO's action: (what an allow gives, what a deny covers)
    # CreateUser also replaces the secret key of any user, and so gives control of that user's keys.
    "CreateUser": (
        f"iam:CreateUser iam:GetUser iam:ListAccessKeys {_ADD_KEY} iam:ChangeAccessKey iam:EnableUser",
        f"iam:CreateUser iam:UpdateUser {_ADD_KEY}",
    ),
    "DeleteUser": ("iam:DeleteUser iam:PurgeUser", "iam:DeleteUser"),
    "ListUsers": (f"iam:ListUsers {_READ_USER}", f"iam:ListUsers iam:GetCredentialReport {_DETAILS}"),
    "GetUser": (_READ_USER, f"iam:GetUser {_DETAILS}"),
    "EnableUser": ("iam:EnableUser", "iam:EnableUser iam:UpdateAccessKey"),
    "DisableUser": ("iam:DisableUser", "iam:DisableUser iam:UpdateAccessKey"),
    "AddUserToGroup": ("iam:AddUserToGroup iam:CreateGroup", "iam:AddUserToGroup iam:CreateGroup"),
    "RemoveUserFromGroup": (
        "iam:RemoveUserFromGroup iam:DeleteGroup iam:PurgeGroup",
        "iam:RemoveUserFromGroup iam:DeleteGroup",
    ),
    "GetGroup": ("iam:GetGroup iam:ListAttachedGroupPolicies", f"iam:GetGroup {_DETAILS}"),
    "ListGroups": ("iam:ListGroups", f"iam:ListGroups {_DETAILS}"),
    "EnableGroup": ("iam:EnableGroup", "iam:EnableGroup"),
    "DisableGroup": ("iam:DisableGroup", "iam:DisableGroup"),
    "CreatePolicy": (
        "iam:CreatePolicy iam:CreatePolicyVersion iam:DeletePolicyVersion iam:ListPolicyVersions",
        "iam:CreatePolicy* iam:SetDefaultPolicyVersion iam:Put*Policy",
    ),
    "DeletePolicy": (
        "iam:DeletePolicy iam:DeletePolicyVersion iam:ListPolicyVersions",
        "iam:DeletePolicy iam:DeleteUserPolicy iam:DeleteGroupPolicy",
    ),
    "GetPolicy": (_READ_POLICY, f"iam:Get*Policy iam:GetPolicyVersion {_DETAILS}"),
    "ListUserPolicies": (f"iam:ListPolicies {_READ_POLICY}", f"iam:ListPolicies {_DETAILS}"),
    "AttachUserOrGroupPolicy": (
        "iam:Attach*Policy iam:Detach*Policy iam:ListAttached*Policies",
        "iam:Attach* iam:Detach* iam:Put* iam:DeleteUserP* iam:DeleteGroupPolicy",
    ),
    "UpdatePolicyAssociation": (
        "iam:Attach*Policy iam:Detach*Policy iam:ListAttached*Policies",
        "iam:Attach* iam:Detach* iam:Put* iam:DeleteUserP* iam:DeleteGroupPolicy",
    ),
    "CreateServiceAccount": (_ADD_KEY, _ADD_KEY),
    # IAM's actions on keys would include the key that is the user's password.
    "UpdateServiceAccount": ("", "iam:UpdateAccessKey"),
    "RemoveServiceAccount": ("", "iam:DeleteAccessKey"),
    "ListServiceAccounts": ("iam:ListAccessKeys iam:GetAccessKeyLastUsed", "iam:ListAccessKeys"),
    "ServerInfo": ("bleepstore:GetServer bleepstore:GetStatus", "bleepstore:GetServer bleepstore:GetStatus"),
    "DataUsageInfo": (
        "bleepstore:ListBuckets",
        "bleepstore:ListBuckets bleepstore:GetBucket bleepstore:ListAccounts",
    ),
    "ServerTrace": ("bleepstore:ListRequests", "bleepstore:ListRequests"),
    "ConfigUpdate": ("", "bleepstore:*Configuration bleepstore:SetLogLevel"),
    "SetBucketQuota": ("bleepstore:SetBucketQuota", "bleepstore:Set*Quota"),
    "GetBucketQuota": ("", "bleepstore:GetBucket bleepstore:ListBuckets"),
    "StartBatchJob": ("", "s3:CreateJob"),
}
_BY_LOWER_NAME = {f"admin:{name.lower()}": actions for name, actions in _ACTIONS.items()}


def equivalents(actions: Iterable[str], *, allow: bool) -> list[str]:
    """The actions that stand for these. An action for a function that BleepStore lacks has none."""
    translated: list[str] = []
    for action in actions:
        if action == "admin:*":
            translated += ALL
        else:
            allowed, denied = _BY_LOWER_NAME.get(action.lower(), ("", ""))
            translated += (allowed if allow else denied).split()
    return translated
