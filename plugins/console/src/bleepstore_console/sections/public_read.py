"""Who can read: one statement of the bucket policy lets everyone read the objects, but not list them.

The policy can have other public statements, the ACL can give everyone permissions as well, and a public
access block can take the effect from both. The section names what it finds, and can remove the ACL's
permissions and the block.
"""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.sections.documents import (
    ACL,
    EVERYONE,
    POLICY,
    POLICY_STATUS,
    PUBLIC_ACCESS_BLOCK,
    is_true,
    read_if_allowed,
    read_text,
    write_text,
    xml_text,
)
from bleepstore_console.sections.form_values import invalid, text

READ = "s3:GetObject"
ACL_PERMISSIONS = {
    "READ": "list the objects",
    "WRITE": "upload and delete objects",
    "READ_ACP": "read the ACL",
    "WRITE_ACP": "change the ACL",
    "FULL_CONTROL": "list, upload and delete objects, and change the ACL",
}


class Readers(NamedTuple):
    """The state of the section."""

    is_public: bool
    """Whether the policy lets everyone read all objects."""
    has_other_public_permissions: bool
    """Whether other statements of the policy give everyone permissions."""
    acl_permissions: list[str]
    """What the ACL of the bucket lets everyone do, in words."""
    is_blocked: bool
    """Whether a public access block takes the effect from public policies."""
    policy: str


async def read(client: Client, bucket: str) -> Readers:
    """Read the policy, the ACL and the public access block."""
    policy = await read_text(client, bucket, POLICY)
    is_public = any(is_public_read(statement, bucket) for statement in _statements(policy))
    status, block, acl = [
        await read_if_allowed(client, bucket, document)
        for document in (POLICY_STATUS, PUBLIC_ACCESS_BLOCK, ACL)
    ]
    permissions = [
        ACL_PERMISSIONS.get(grant.findtext("Permission") or "", "")
        for grant in ([] if acl is None else acl.iterfind("AccessControlList/Grant"))
        if grant.findtext("Grantee/URI") == EVERYONE
    ]
    return Readers(
        is_public=is_public,
        has_other_public_permissions=not is_public and is_true(status, "IsPublic"),
        acl_permissions=[] if is_true(block, "IgnorePublicAcls") else permissions,
        is_blocked=is_true(block, "RestrictPublicBuckets"),
        policy=policy,
    )


async def stored(client: Client, bucket: str) -> str:
    """The policy, and the two documents that buttons of the section remove."""
    others = [await read_if_allowed(client, bucket, document) for document in (PUBLIC_ACCESS_BLOCK, ACL)]
    return await read_text(client, bucket, POLICY) + "".join(
        xml_text(root) for root in others if root is not None
    )


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Add or remove the statement, or remove the block or the ACL. Other statements stay."""
    if text(form, "do") == "unblock":
        await write_text(client, bucket, PUBLIC_ACCESS_BLOCK, "")
        return "Removed the public access block."
    if text(form, "do") == "reset-acl":
        await (await client.request("PUT", f"/{bucket}", {"acl": ""}, {"x-amz-acl": "private"})).read()
        return "Reset the ACL of the bucket to private."
    current = await read_text(client, bucket, POLICY)
    policy: dict[str, Any] = json.loads(current) if current else {"Version": "2012-10-17"}
    kept = [statement for statement in _statements(current) if not is_public_read(statement, bucket)]
    if text(form, "public") == "on":
        resource = f"arn:aws:s3:::{bucket}/*"
        statement = {"Effect": "Allow", "Principal": "*", "Action": READ, "Resource": resource}
        kept.append({"Sid": _free_sid(kept), **statement})
    policy["Statement"] = kept
    await write_text(client, bucket, POLICY, json.dumps(policy) if kept else "")
    return "Everyone can now read the objects." if text(form, "public") == "on" else "Removed public reading."


def is_public_read(statement: dict[str, Any], bucket: str) -> bool:
    """Whether a statement does nothing but let everyone read all objects."""
    return (
        statement.get("Effect") == "Allow"
        and statement.get("Principal") in ("*", {"AWS": "*"}, {"AWS": ["*"]})
        and statement.get("Action") in (READ, [READ])
        and statement.get("Resource") in (f"arn:aws:s3:::{bucket}/*", [f"arn:aws:s3:::{bucket}/*"])
        and statement.keys() <= {"Sid", "Effect", "Principal", "Action", "Resource"}
    )


def _statements(policy: str) -> list[dict[str, Any]]:
    if not policy:
        return []
    try:
        statements = json.loads(policy).get("Statement", [])
    except (ValueError, AttributeError):
        raise invalid("The policy of the bucket is not a JSON object.") from None
    return [statements] if isinstance(statements, dict) else list(statements)


def _free_sid(statements: list[dict[str, Any]]) -> str:
    """An unused Sid. Some servers refuse a policy that has one Sid twice."""
    taken = {statement.get("Sid") for statement in statements}
    names = ("PublicRead", *(f"PublicRead{number}" for number in range(2, len(taken) + 3)))
    return next(name for name in names if name not in taken)
