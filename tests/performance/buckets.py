"""Creates, fills and deletes buckets before and after runs."""

from __future__ import annotations

from typing import Any

import boto3
import clients
from botocore.config import Config
from botocore.exceptions import ClientError
from load import Load
from servers import Server


def client(server: Server, service: str = "s3") -> Any:
    """A boto3 client with path style and without optional checksums."""
    return boto3.client(
        service,
        endpoint_url=server.url,
        aws_access_key_id=server.access_key,
        aws_secret_access_key=server.secret_key,
        region_name="us-east-1",
        config=Config(
            s3={"addressing_style": "path"},
            retries={"max_attempts": 1},
            read_timeout=600,
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        ),
    )


def make(server: Server, bucket: str) -> None:
    """Create a bucket if it does not exist."""
    try:
        client(server).create_bucket(Bucket=bucket)
        server.made.append(bucket)
    except ClientError as error:
        if error.response["Error"]["Code"] not in ("BucketAlreadyOwnedByYou", "BucketAlreadyExists"):
            raise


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
    s3 = client(server)
    for bucket in server.made:
        for page in s3.get_paginator("list_objects_v2").paginate(Bucket=bucket):
            if found := [{"Key": item["Key"]} for item in page.get("Contents", [])]:
                s3.delete_objects(Bucket=bucket, Delete={"Objects": found, "Quiet": True})
        s3.delete_bucket(Bucket=bucket)
    server.made.clear()
