"""s3-credentials (https://s3-credentials.readthedocs.io): key pairs that are limited to buckets."""

import json
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import Tool


@pytest.fixture
def s3_credentials(environment: dict[str, str], tmp_path: Path) -> Tool:
    return Tool([str(TOOLS / "iam" / "bin" / "s3-credentials")], environment, tmp_path)


def client_of(endpoint: Endpoint, pair: dict[str, str]) -> Any:
    return boto3.client(
        "s3",
        endpoint_url=endpoint.url,
        verify=str(endpoint.ca) if endpoint.ca else None,
        region_name=endpoint.region,
        aws_access_key_id=pair["AccessKeyId"],
        aws_secret_access_key=pair["SecretAccessKey"],
    )


def test_users_are_limited_to_a_bucket(
    s3_credentials: Tool, endpoint: Endpoint, bucket: str, covered: Callable[[str, Iterable[str]], None]
) -> None:
    assert json.loads(s3_credentials("whoami"))["Arn"].endswith(":root")
    writer = client_of(endpoint, json.loads(s3_credentials("create", bucket, "--create-bucket")))
    writer.put_object(Bucket=bucket, Key="a", Body=b"a")
    reader = client_of(endpoint, json.loads(s3_credentials("create", bucket, "--read-only")))
    assert reader.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    with pytest.raises(ClientError, match="AccessDenied"):
        reader.put_object(Bucket=bucket, Key="a", Body=b"")
    with pytest.raises(ClientError, match="AccessDenied"):
        reader.list_buckets()

    users = [f"s3.{rights}.{bucket}" for rights in ("read-only", "read-write")]
    listed = {user["UserName"]: user for user in json.loads(s3_credentials("list-users"))}
    boundaries = [listed[user]["PermissionsBoundary"]["PermissionsBoundaryArn"] for user in users]
    assert boundaries == [
        f"arn:aws:iam::aws:policy/AmazonS3{rights}" for rights in ("ReadOnlyAccess", "FullAccess")
    ]
    assert f"PolicyName: {users[0]}\n" in s3_credentials("list-user-policies", users[0])

    # For keys that expire, the program first creates a role.
    refused = s3_credentials.attempt("create", bucket, "--duration", "15m")
    assert refused.returncode == 1
    assert b"has no roles" in refused.stderr
    assert b"any RoleArn" in refused.stderr

    s3_credentials("delete-user", *users)
    assert not {*users} & {user["UserName"] for user in json.loads(s3_credentials("list-users"))}
    covered(
        "s3-credentials", ["whoami", "create", "list-users", "list-user-policies", "delete-user", "refused"]
    )
