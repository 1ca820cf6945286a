"""Replication and batch jobs are neither failed nor listed."""

from __future__ import annotations

from typing import Any

import pytest
from bleepstore.testing import Server

from plugins.testing.tests.rehearsal.faulty_server import bucket, client_of, keys_in, s3, server
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

__all__ = ["bucket", "s3", "server"]

ACCOUNT = "123456789012"
OF_OBJECTS = ["GetObject", "HeadObject", "PutObject", "CopyObject", "ListObjectVersions"]


def test_replication_within_the_server(server: Server, s3: Any, bucket: str) -> None:
    server.create_bucket("replicas")
    for name in (bucket, "replicas"):
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    rule = {"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": "arn:aws:s3:::replicas"}}
    s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration={"Role": "", "Rules": [rule]})
    with server.fail(OF_OBJECTS, skip=1, required=False) as fault:
        s3.put_object(Bucket=bucket, Key="a", Body=b"a")
        wait_for(lambda: keys_in(s3, "replicas") == ["a"])
    assert fault.hits == 0
    assert [request.bucket for request in server.requests(OF_OBJECTS)] == [bucket]


def test_batch_job(server: Server, s3: Any, bucket: str) -> None:
    def without_account(request: Any, **_: Any) -> None:
        request.url = request.url.replace(f"//{ACCOUNT}.", "//")  # the endpoint rules put it before the host

    s3.put_object(Bucket=bucket, Key="a", Body=b"a")
    control = client_of(server, "s3control", inject_host_prefix=False)
    arn = f"arn:aws:s3:::{bucket}"
    control.meta.events.register("before-sign", without_account)
    with server.fail(OF_OBJECTS, required=False) as fault:
        control.create_job(
            AccountId=ACCOUNT,
            RoleArn="arn:aws:iam::1:role/r",
            Priority=1,
            Report={"Enabled": False},
            Operation={"S3PutObjectCopy": {"TargetResource": arn, "TargetKeyPrefix": "copies"}},
            ManifestGenerator={
                "S3JobManifestGenerator": {"SourceBucket": arn, "EnableManifestOutput": False}
            },
        )
        wait_for(lambda: len(keys_in(s3, bucket)) > 1)
    assert fault.hits == 0
    assert {request.operation for request in server.requests()} == {"PutObject", "CreateJob", "ListObjectsV2"}
