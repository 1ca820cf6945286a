"""How MinIO's users, groups and service accounts correspond to IAM.

A user is a user of IAM with an access key equal to its name. Its other keys are its service accounts. The
first account cannot have further keys, so its service accounts are the keys of the user :data:`ROOT_HOLDER`.
"""

from __future__ import annotations

import re

from bleepstore.admin_calls import Json
from bleepstore.signed_apis import Iam

from bleepstore_minio_compat.admin.admin_call import Request
from bleepstore_minio_compat.admin.minio_errors import MinioError, ignored
from bleepstore_minio_compat.dialect.root_holder import ROOT_HOLDER as ROOT_HOLDER

_NAME = re.compile(r"[A-Za-z0-9_+=.@-]{1,128}")
_STATUSES = {"enabled": True, "on": True, "disabled": False, "off": False}


def check_name(name: str, kind: str, code: str) -> None:
    """Check that a new user or group can have this name. Raises MinioError ``code``."""
    if not _NAME.fullmatch(name):
        text = f"The {kind} name {name[:128]!r} must consist of 1 to 128 letters, digits or any of _+=.@-."
        raise MinioError(code, text)


def check_case(name: str, stored: str, kind: str) -> None:
    """Refuse with MinioError if a new name differs only in case from an existing one."""
    if name != stored:
        text = f"The {kind} {stored} already exists, and names are case-insensitive. Use another name."
        raise MinioError("XMinioAdminInvalidArgument", text)


def is_enabled(status: str) -> bool:
    """Whether a status means enabled. Raises MinioError for an unknown status."""
    if status not in _STATUSES:
        raise MinioError("XMinioAdminInvalidArgument", "The status must be enabled or disabled.")
    return _STATUSES[status]


def root_name(request: Request) -> str:
    return request.x.services.settings.auth.access_key


def holder_of(request: Request, name: str) -> str:
    """The user of IAM that has the service accounts of a user of MinIO; by default, those of the caller."""
    if not name and request.x.identity.user is not None:
        return request.x.identity.user.name
    return ROOT_HOLDER if name in ("", root_name(request)) else name


def parent_of(request: Request, holder: str) -> str:
    """The reverse of :func:`holder_of`."""
    return root_name(request) if holder == ROOT_HOLDER else holder


async def keys_of(iam: Iam, user: str) -> dict[str, Json]:
    """The elements of ListAccessKeys by access key. Raises S3Error NoSuchEntity, AccessDenied."""
    keys = await iam.items("ListAccessKeys", "AccessKeyMetadata", UserName=user)
    return {key["AccessKeyId"]: key for key in keys}


async def with_own_permissions(request: Request, iam: Iam) -> Iam:
    """Let a user of MinIO manage its own keys, unless a policy denies it. Other users gain nothing."""
    user = request.x.identity.user
    own = iam.with_own_keys()
    if user is not None:
        with ignored("AccessDenied"):
            key = (await keys_of(own, user.name)).get(user.name)
            if key is not None and not key["Configured"]:
                return own
    return iam


async def policy_names(iam: Iam, kind: str, name: str) -> str:
    """The policies of a ``User`` or ``Group``, with commas. Inline policies need their own permission."""
    holder = {f"{kind}Name": name}
    attached = await iam.items(f"ListAttached{kind}Policies", "AttachedPolicies", **holder)
    names = [policy["PolicyName"] for policy in attached]
    with ignored("AccessDenied"):
        names += await iam.items(f"List{kind}Policies", "PolicyNames", **holder)
    return ",".join(sorted(names))
