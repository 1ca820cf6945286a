"""Creates, fills and deletes buckets before and after runs."""

from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import boto3
import clients
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from load import Load
from servers import Given, Server


def client(server: Server, service: str = "s3", *, retries: int = 1) -> Any:
    """A boto3 client with path style and without optional checksums."""
    return boto3.client(
        service,
        endpoint_url=server.url,
        aws_access_key_id=server.access_key,
        aws_secret_access_key=server.secret_key,
        region_name=server.region,
        verify=os.environ.get("SSL_CERT_FILE"),  # the load generator trusts the same file
        config=Config(
            s3={"addressing_style": "path"},
            retries={"max_attempts": retries},
            read_timeout=600,
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        ),
    )


@contextmanager
def exit_on_error(server: Server, action: str) -> Iterator[None]:
    """End the program with one line if a request of boto3 fails."""
    try:
        yield
    except (BotoCoreError, ClientError) as error:
        raise SystemExit(f"{server.name}: cannot {action} at {server.url}: {error}") from None


def make(server: Server, bucket: str) -> None:
    """Create a bucket if it does not exist. On a running server, it must not be an existing bucket."""
    if bucket in server.made and isinstance(server, Given):
        return
    options = {}
    if server.region != "us-east-1":
        options["CreateBucketConfiguration"] = {"LocationConstraint": server.region}
    with exit_on_error(server, f"create the bucket {bucket}"):
        # In us-east-1, creating an existing bucket succeeds. Its objects would be deleted at the end.
        if isinstance(server, Given) and _exists(server, bucket):
            raise SystemExit(f"{server.name}: the benchmark needs the bucket name {bucket}, which is in use")
        try:
            client(server).create_bucket(Bucket=bucket, **options)
            server.made.append(bucket)
        except ClientError as error:
            exists = error.response["Error"]["Code"] in ("BucketAlreadyOwnedByYou", "BucketAlreadyExists")
            if isinstance(server, Given) or not exists:
                raise


def _exists(server: Server, bucket: str) -> bool:
    try:
        client(server).list_objects_v2(Bucket=bucket, MaxKeys=1)  # an error of HEAD would not name its cause
    except ClientError as error:
        if error.response["Error"]["Code"] == "NoSuchBucket":
            return False
        raise
    return True


def random_name() -> str:
    """A bucket name that is free, even on a service whose customers share the names."""
    return f"bleepstore-bench-{secrets.token_hex(8)}"


def fill(
    server: Server,
    bucket: str,
    keys: list[str],
    *,
    body: bytes = b"",
    connections: int = 32,
    seconds: float = 600.0,
) -> Load:
    """Upload objects, by default empty ones, for at most ``seconds``."""
    signer = server.presigner()
    requests = [clients.Sent(signer.request("PUT", f"{bucket}/{key}"), body) for key in keys]
    done = clients.run(server.url, requests, connections=connections, seconds=seconds, once=True)
    if done.errors > len(keys) / 100:
        raise RuntimeError(f"{server.name}: {done.errors} errors during the upload to {bucket}: {done.told}")
    return done


def list_keys(server: Server, bucket: str, prefix: str) -> list[str]:
    """Return the keys that exist below a prefix.

    A count of successful PUTs does not identify them: wrk disconnects at the end of a run, and a server may
    abandon an earlier upload after it has acknowledged a later one.
    """
    pages = client(server).get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def clear(server: Server) -> None:
    """Delete all buckets that the benchmark has created, with their objects."""
    for bucket in server.made:
        with exit_on_error(server, f"delete the bucket {bucket}"):
            _delete(client(server), bucket)
    server.made.clear()


def _delete(s3: Any, bucket: str) -> None:
    for page in s3.get_paginator("list_objects_v2").paginate(Bucket=bucket):
        if found := [{"Key": item["Key"]} for item in page.get("Contents", [])]:
            s3.delete_objects(Bucket=bucket, Delete={"Objects": found, "Quiet": True})
    s3.delete_bucket(Bucket=bucket)
