"""The tab *Policy*: who has access to the bucket, and buttons that open or close it.

*Public reading* is one statement of the bucket policy, which lets everyone read the objects. Other
statements, ACLs and the public access block also count. So each message says who can read now.
"""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from bleepstore.client import Client
from starlette.datastructures import FormData

from bleepstore_console.sections import bucket_access
from bleepstore_console.sections.access_settings import ALL_ACCOUNTS, BLOCK_FLAGS
from bleepstore_console.sections.documents import (
    ACL,
    EVERYONE,
    POLICY,
    PUBLIC_ACCESS_BLOCK,
    new_element,
    read_if_allowed,
    read_text,
    write_element,
    write_text,
    xml_text,
)
from bleepstore_console.sections.form_values import invalid, text

READ = "s3:GetObject"


class Readers(NamedTuple):
    """The state of the section."""

    access: bucket_access.BucketAccess
    policy: str
    has_public_reading: bool
    has_public_acl: bool
    block_effects: list[str]
    is_block_known: bool
    is_block_complete: bool


async def read(client: Client, bucket: str) -> Readers:
    """Read the policy, the ACL and the public access block."""
    policy = await read_text(client, bucket, POLICY)
    access = await bucket_access.read(client, bucket)
    settings = access.settings
    return Readers(
        access=access,
        policy=policy,
        has_public_reading=any(is_public_read(statement, bucket) for statement in _statements(policy)),
        has_public_acl=any(grant.grantee in (EVERYONE, ALL_ACCOUNTS) for grant in settings.acl),
        block_effects=settings.block_effects,
        is_block_known="public access block" not in settings.unread,
        is_block_complete=len(settings.block) == len(BLOCK_FLAGS),
    )


async def stored(client: Client, bucket: str) -> str:
    """The policy, and the two documents that buttons of the section change."""
    others = [await read_if_allowed(client, bucket, document) for document in (PUBLIC_ACCESS_BLOCK, ACL)]
    return await read_text(client, bucket, POLICY) + "".join(
        xml_text(root) for root in others if root is not None
    )


async def change(client: Client, bucket: str, form: FormData) -> str:
    """Apply a button, and report its real effect."""
    done = await _apply(client, bucket, form)
    access = await bucket_access.read(client, bucket)
    message = f"{done} Who can read: {access.readers.text}."
    if access.writers.level == "public":
        message += f" Who can write: {access.writers.text}."
    return message


async def _apply(client: Client, bucket: str, form: FormData) -> str:
    match text(form, "do"):
        case "block":
            flags = [new_element(flag, "true") for flag in BLOCK_FLAGS]
            block = new_element("PublicAccessBlockConfiguration", *flags)
            await write_element(client, bucket, PUBLIC_ACCESS_BLOCK, block)
            return "Turned on the public access block."
        case "unblock":
            await write_text(client, bucket, PUBLIC_ACCESS_BLOCK, "")
            return "Removed the public access block."
        case "reset-acl":
            reply = await client.request("PUT", f"/{bucket}", {"acl": ""}, {"x-amz-acl": "private"})
            await reply.read()
            return "Reset the bucket's ACL."
        case _:
            await _set_public_reading(client, bucket, is_on=text(form, "public") == "on")
            return "Changed the policy."


async def _set_public_reading(client: Client, bucket: str, *, is_on: bool) -> None:
    """Add or remove the statement. Other statements stay."""
    current = await read_text(client, bucket, POLICY)
    policy: dict[str, Any] = json.loads(current) if current else {"Version": "2012-10-17"}
    kept = [statement for statement in _statements(current) if not is_public_read(statement, bucket)]
    if is_on:
        resource = f"arn:aws:s3:::{bucket}/*"
        statement = {"Effect": "Allow", "Principal": "*", "Action": READ, "Resource": resource}
        kept.append({"Sid": _free_sid(kept), **statement})
    policy[_statement_element(policy)] = kept
    await write_text(client, bucket, POLICY, json.dumps(policy) if kept else "")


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
        root = json.loads(policy)
        statements = root.get(_statement_element(root)) or []
    except (ValueError, AttributeError):
        raise invalid("The policy of the bucket is not a JSON object.") from None
    return [statements] if isinstance(statements, dict) else list(statements)


def _statement_element(policy: dict[str, Any]) -> str:
    """The name of the element ``Statement``, which can have any case in MinIO's dialect."""
    return next((name for name in policy if name.lower() == "statement"), "Statement")


def _free_sid(statements: list[dict[str, Any]]) -> str:
    """An unused Sid. Some servers refuse a policy that has one Sid twice."""
    taken = {statement.get("Sid") for statement in statements}
    names = ("PublicRead", *(f"PublicRead{number}" for number in range(2, len(taken) + 3)))
    return next(name for name in names if name not in taken)
