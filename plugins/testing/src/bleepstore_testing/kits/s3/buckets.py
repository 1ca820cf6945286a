"""Creates clients and buckets for a run, and removes the buckets."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from time import sleep
from typing import Any

import boto3
from botocore import UNSIGNED
from botocore.client import Config
from botocore.exceptions import BotoCoreError, ClientError

from bleepstore_testing.kits.s3.expectations import says_missing
from bleepstore_testing.kits.s3.target import Account, Target

Client = Any

CONNECT = 10.0
"""Timeout for connecting, in seconds."""
MAX_LOCK_WAIT = 60.0
"""Maximum wait for the end of an object lock, in seconds."""
FEW = 20
"""Up to this number, objects are deleted one by one."""
INVALID_WITHOUT_PREFIX = ("ab", "-begins-with-dash", "192.168.5.4", "xn--reserved", "sthree-reserved")
"""The only bucket names of the kit that lack the prefix of the run. A server must refuse them."""


@functools.cache
def session() -> boto3.session.Session:
    """The session for all clients. A new session reads the model of S3, which takes longer than a test."""
    return boto3.session.Session()


def connect(endpoint: str, target: Target, account: Account | None, **options: Any) -> Client:
    """A client without retries. Without an account, it does not sign its requests."""
    defaults: dict[str, Any] = {
        "signature_version": "s3v4" if account else UNSIGNED,
        "retries": {"total_max_attempts": 1},
        "s3": {"addressing_style": "path"},
        "connect_timeout": CONNECT,
        "read_timeout": target.timeout,
    }
    return session().client(
        "s3",
        endpoint_url=endpoint,
        region_name=target.region,
        aws_access_key_id=account.access_key if account else None,
        aws_secret_access_key=account.secret_key if account else None,
        aws_session_token=account.session_token if account else None,
        config=Config(**{**defaults, **options}),
    )


def create(client: Client, name: str, region: str, **parameters: Any) -> str:
    """Create a bucket in a region, and return its name."""
    if region != "us-east-1":
        configuration = parameters.get("CreateBucketConfiguration", {})
        parameters["CreateBucketConfiguration"] = {"LocationConstraint": region, **configuration}
    client.create_bucket(Bucket=name, **parameters)
    return name


def remove(client: Client, name: str) -> None:
    """Delete a bucket with its content, if it still exists. Raises ClientError."""
    with suppress(client.exceptions.NoSuchBucket):
        entries = list(_contents(client, name))
        if len(entries) > FEW:
            with suppress(ClientError):
                _remove_together(client, name, entries)
            entries = list(_contents(client, name))
        for key, version in entries:
            if version:
                _remove_version(client, {"Bucket": name, "Key": key, "VersionId": version})
            else:
                client.delete_object(Bucket=name, Key=key)
        with _if_implemented():
            for page in client.get_paginator("list_multipart_uploads").paginate(Bucket=name):
                for upload in page.get("Uploads", []):
                    client.abort_multipart_upload(Bucket=name, Key=upload["Key"], UploadId=upload["UploadId"])
        client.delete_bucket(Bucket=name)


def _remove_together(client: Client, name: str, entries: Sequence[tuple[str, str | None]]) -> None:
    """Delete objects with DeleteObjects, which accepts at most 1,000 keys. Ignores errors of single keys."""
    objects = [{"Key": key, **({"VersionId": version} if version else {})} for key, version in entries]
    for start in range(0, len(objects), 1000):
        client.delete_objects(Bucket=name, Delete={"Objects": objects[start : start + 1000], "Quiet": True})


def _remove_version(client: Client, version: dict[str, str]) -> None:
    """Delete a version, even if it has a lock that can be removed or that ends within a minute."""
    try:
        client.delete_object(**version)
    except ClientError as error:
        if error.response["Error"]["Code"] != "AccessDenied":
            raise
    else:
        return
    with suppress(ClientError):
        client.put_object_legal_hold(LegalHold={"Status": "OFF"}, **version)
    with suppress(ClientError):
        client.delete_object(BypassGovernanceRetention=True, **version)
        return
    until = client.get_object_retention(**version)["Retention"]["RetainUntilDate"]
    left = (until - datetime.now(UTC)).total_seconds()
    if left < MAX_LOCK_WAIT:
        sleep(max(left, 0) + 1)
    client.delete_object(**version)


def _contents(client: Client, name: str) -> Iterator[tuple[str, str | None]]:
    """Keys with version ids, or without them if the server does not implement ListObjectVersions."""
    with _if_implemented():
        for page in client.get_paginator("list_object_versions").paginate(Bucket=name):
            for entry in page.get("Versions", []) + page.get("DeleteMarkers", []):
                yield entry["Key"], entry["VersionId"]
        return
    for page in client.get_paginator("list_objects_v2").paginate(Bucket=name):
        for entry in page.get("Contents", []):
            yield entry["Key"], None


@contextmanager
def _if_implemented() -> Iterator[None]:
    try:
        yield
    except ClientError as error:
        if not says_missing(error):
            raise


def open_to_acls(client: Client, name: str) -> None:
    """Let a bucket accept public ACLs. Servers without Block Public Access accept them anyway."""
    with _if_implemented():
        client.delete_public_access_block(Bucket=name)


@dataclass
class Ledger:
    """The buckets that the clients of this run have created and not deleted."""

    made: dict[str, Client] = field(default_factory=dict)
    before: set[str] = field(default_factory=set)
    """Buckets that existed before the run. They are never deleted, even if CreateBucket succeeds for one."""

    def watch(self, client: Client) -> Client:
        """Record the buckets that this client creates and deletes."""

        def asked(params: dict[str, Any], context: dict[str, Any], **_: Any) -> None:
            context["bleepstore_kit"] = params.get("Bucket")

        def answered(http_response: Any, context: dict[str, Any], **_: Any) -> None:
            name = context.get("bleepstore_kit")
            if name and http_response.status_code == 200 and name not in self.before:
                self.made[name] = client

        def removed(http_response: Any, context: dict[str, Any], **_: Any) -> None:
            if http_response.status_code == 204:
                self.made.pop(context.get("bleepstore_kit", ""), None)

        client.meta.events.register("provide-client-params.s3.CreateBucket", asked)
        client.meta.events.register("provide-client-params.s3.DeleteBucket", asked)
        client.meta.events.register("after-call.s3.DeleteBucket", removed)
        client.meta.events.register("after-call.s3.CreateBucket", answered)
        return client

    def sweep(self) -> dict[str, Exception]:
        """Delete the remaining buckets. Return those that cannot be deleted, with the reasons."""
        left: dict[str, Exception] = {}
        for name, client in list(self.made.items()):
            with suppress(ClientError, BotoCoreError):
                client.delete_bucket_policy(Bucket=name)  # it may deny the requests below
            try:
                _remove_whatever_answers(client, name)
            except (ClientError, BotoCoreError) as error:
                if not _says_gone(error):
                    left[name] = error
        return left


def _says_gone(error: Exception) -> bool:
    return isinstance(error, ClientError) and error.response["Error"]["Code"] == "NoSuchBucket"


def _remove_whatever_answers(client: Client, name: str) -> None:
    """Delete a bucket of a server whose listings of versions or uploads are wrong. Raises the last error."""
    with suppress(ClientError, BotoCoreError):
        remove(client, name)
        return
    for page in client.get_paginator("list_objects").paginate(Bucket=name):
        for entry in page.get("Contents", []):
            with suppress(ClientError, BotoCoreError):
                client.delete_object(Bucket=name, Key=entry["Key"])
    client.delete_bucket(Bucket=name)
