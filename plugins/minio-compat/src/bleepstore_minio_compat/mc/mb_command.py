"""``mc mb``: creates buckets, folders in buckets, and directories."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from pathlib import Path

from bleepstore.client import Client, ClientError

from bleepstore_minio_compat.mc.invocation import Invocation
from bleepstore_minio_compat.mc.messages import Failure, Output
from bleepstore_minio_compat.mc.targets import Target, find_target

EXISTS = "BucketAlreadyOwnedByYou"
EXISTS_MESSAGE = "Your previous request to create the named bucket succeeded and you already own it."
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def make_buckets(invocation: Invocation, output: Output) -> None:
    """Create each bucket. After a failure, the command continues with the next target."""
    options = invocation.options
    for argument in invocation.arguments:
        failure = f"Unable to make bucket `{argument}`."
        try:
            if (target := find_target(argument, options)) is None:
                _make_directory(argument, options, failure)
                output.note(
                    f"`{argument}` does not start with an alias, so it is treated as a directory in this "
                    "container."
                )
            elif not target.bucket:
                raise Failure(failure, "Bucket name cannot be empty.")
            else:
                target.call(partial(_make_bucket, target), failure, options.get("region", "us-east-1"))
        except Failure as error:
            output.error(error)
        else:
            output.result(f"Bucket created successfully `{argument}`.", bucket=argument, region="")


def _make_directory(path: str, options: Mapping[str, str], failure: str) -> None:
    """Create a local directory.

    Setups run ``cd /data && mc mb uploads``, and the server makes the empty folder a bucket.
    """
    if refused := [name for name in ("with-lock", "with-versioning", "region") if name in options]:
        raise Failure(
            failure, f"It does not start with an alias, and a directory does not support --{refused[0]}."
        )
    try:
        Path(path).mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise Failure(
            failure, f"It does not start with an alias, and mkdir failed: {error.strerror}."
        ) from None


async def _make_bucket(target: Target, client: Client) -> None:
    if not target.prefix:
        await _create(target, client)
    else:
        folder = f"{target.prefix.removesuffix('/')}/"
        try:
            await client.put_object(target.bucket, folder, b"")
        except ClientError as error:
            if error.code != "NoSuchBucket":
                raise
            await _create(target, client)
            await client.put_object(target.bucket, folder, b"")
    if "with-versioning" in target.options:
        await client.document("PUT", f"/{target.bucket}", {"versioning": ""}, VERSIONING)


async def _create(target: Target, client: Client) -> None:
    headers = {"x-amz-bucket-object-lock-enabled": "true"} if "with-lock" in target.options else {}
    try:
        # In us-east-1, a second CreateBucket succeeds and replaces the ACL. MinIO refuses it.
        if target.bucket in await _own_buckets(client):
            raise ClientError(409, EXISTS, EXISTS_MESSAGE)
        await client.create_bucket(target.bucket, headers)
    except ClientError as error:
        if error.code != EXISTS or "ignore-existing" not in target.options:
            raise


async def _own_buckets(client: Client) -> list[str]:
    try:
        return [bucket.name for bucket in await client.list_buckets()]
    except ClientError as error:
        if error.code != "AccessDenied":
            raise
        return []
