"""Actions on resources that this server does not have: roles, passwords, MFA devices, certificates.

Clients list them before they delete a user (Terraform with ``force_destroy``), and for inventories. The
replies are empty lists or NoSuchEntity.
"""

from __future__ import annotations

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.iam_errors import IamError

USER_LISTS = {
    "ListMFADevices": "MFADevices",
    "ListServiceSpecificCredentials": "ServiceSpecificCredentials",
    "ListSigningCertificates": "Certificates",
    "ListSSHPublicKeys": "SSHPublicKeys",
    "ListVirtualMFADevices": "VirtualMFADevices",
}
"""Actions that return an empty list for a user, with the element of the list."""
ACCOUNT_LISTS = {
    "ListAccountAliases": "AccountAliases",
    "ListInstanceProfiles": "InstanceProfiles",
    "ListOpenIDConnectProviders": "OpenIDConnectProviderList",
    "ListRoles": "Roles",
    "ListSAMLProviders": "SAMLProviderList",
    "ListServerCertificates": "ServerCertificateMetadataList",
}
"""Actions that return an empty list for the account, with the element of the list."""
ROLE_ACTIONS = ("GetRole", "ListAttachedRolePolicies", "ListRolePolicies")
NO_ROLES = "This server has no roles. AssumeRole accepts any RoleArn and grants the caller's permissions."


def _nothing(element: str) -> Action:
    async def list_(call: Call) -> Result:
        if "UserName" in call.parameters:
            await call.named_user()
        return call.page(element, {})

    return list_


async def login_profile(call: Call) -> Result:
    """GetLoginProfile, DeleteLoginProfile."""
    user = await call.named_user()
    raise IamError("NoSuchEntity", f"Login Profile for User {user.name} cannot be found.")


async def get_account_password_policy(call: Call) -> Result:
    number = call.account.number
    raise IamError("NoSuchEntity", f"The Password Policy with domain name {number} cannot be found.")


async def role(call: Call) -> Result:
    """Actions that need an existing role."""
    raise IamError("NoSuchEntity", f"The role with name {call.parameter('RoleName')} cannot be found.")


async def create_role(call: Call) -> Result:
    raise IamError("NotImplemented", NO_ROLES)


ACTIONS: dict[str, Action] = {
    **{name: _nothing(element) for name, element in {**USER_LISTS, **ACCOUNT_LISTS}.items()},
    "GetLoginProfile": login_profile,
    "DeleteLoginProfile": login_profile,
    "GetAccountPasswordPolicy": get_account_password_policy,
    **dict.fromkeys(ROLE_ACTIONS, role),
    "CreateRole": create_role,
}
