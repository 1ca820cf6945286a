"""``mc anonymous set``: opens a bucket or a prefix to clients without keys, or closes it."""

from __future__ import annotations

import json
from functools import partial

from bleepstore.client import Client, ClientError

from bleepstore_minio_compat.mc.aliases import replaces_bitnami
from bleepstore_minio_compat.mc.anonymous_policy import PERMISSIONS, AnonymousPolicy
from bleepstore_minio_compat.mc.invocation import Invocation
from bleepstore_minio_compat.mc.messages import Failure, Output
from bleepstore_minio_compat.mc.targets import Target, find_target


def set_anonymous(invocation: Invocation, output: Output) -> None:
    given, argument = invocation.arguments
    permission = "private" if given == "none" else given
    if permission not in PERMISSIONS:
        raise Failure(
            f"Unrecognized permission `{given}`.", f"Allowed values are [{', '.join(PERMISSIONS)}]."
        )
    failure = f"Unable to set anonymous `{given}` for `{argument}`."
    if (target := find_target(argument, invocation.options)) is None:
        raise Failure(failure, "It does not start with an alias: use 'mc alias set' first.")
    if not target.bucket:
        raise Failure(failure, "Bucket name cannot be empty.")
    # In MinIO's image `local` has no keys, so this command has never published the bucket.
    if target.is_own_server and permission != "private" and not replaces_bitnami():
        raise Failure(failure, "Access Denied. Set the alias's credentials with 'mc alias set'.")
    target.call(partial(_change_policy, target, permission, argument, output), failure)


async def _change_policy(
    target: Target, permission: str, argument: str, output: Output, client: Client
) -> None:
    path = f"/{target.bucket}"
    query = {"policy": ""}
    try:
        stored = json.loads(await (await client.request("GET", path, query)).read())
    except ValueError:
        raise ClientError(502, "NotJson", "The policy is not JSON: is this an S3 server?") from None
    except ClientError as error:
        if error.code != "NoSuchBucketPolicy":
            raise
        stored = {}
    policy = AnonymousPolicy(target.bucket, stored)
    policy.set(target.prefix, permission)
    if document := policy.document():
        await client.document("PUT", path, query, json.dumps(document, separators=(",", ":")).encode())
    else:
        await client.document("DELETE", path, query)
    result = policy.permission(target.prefix)
    text = f"Access permission for `{argument}` is set to `{result}`"
    output.result(text, operation="set", bucket=argument, permission=result)
