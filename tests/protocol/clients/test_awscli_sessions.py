"""Both versions of the AWS CLI with temporary credentials: exported keys, and a profile with ``role_arn``."""

import json
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any
from urllib.error import HTTPError

import pytest

from tests.protocol.clients.endpoint import ROLE, TOOLS, Endpoint
from tests.protocol.clients.program import LARGE, SMALL, Tool, fetch, read_bucket
from tests.protocol.clients.session_policies import polaris
from tests.support.warm_program import warm_program

Covered = Callable[[Iterable[str]], None]
CLIENT_SETS = {"v1": "boto", "v2": "programs"}


@pytest.fixture(scope="module", params=CLIENT_SETS)
def version(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def program(version: str) -> Iterator[Path]:
    installed = TOOLS / CLIENT_SETS[version] / "bin" / "aws"
    with warm_program(installed, "awscli.clidriver", "awscli.customizations.s3.s3") as warm:
        yield warm


@pytest.fixture
def aws(program: Path, environment: dict[str, str], s3: Any, bucket: str, tmp_path: Path) -> Tool:
    """The command, in a folder with the file ``large``. The bucket has the object ``outside``."""
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="outside", Body=SMALL)
    (tmp_path / "large").write_bytes(LARGE)
    return Tool([str(program)], environment, tmp_path)


@pytest.fixture
def done(covered: Callable[[str, Iterable[str]], None], version: str) -> Covered:
    return partial(covered, f"AWS CLI {version}")


def with_keys_from(aws: Tool, *call: str) -> Tool:
    """The command with the keys that this call of STS prints."""
    keys = json.loads(aws("sts", *call))["Credentials"]
    exported = {
        "AWS_ACCESS_KEY_ID": keys["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": keys["SecretAccessKey"],
        "AWS_SESSION_TOKEN": keys["SessionToken"],
    }
    return replace(aws, environment={**aws.environment, **exported})


def test_assumed_role_uploads_and_presigns_only_in_its_folder(
    aws: Tool, endpoint: Endpoint, s3: Any, bucket: str, done: Covered
) -> None:
    role = ["--role-arn", ROLE, "--role-session-name", "job", "--policy", polaris(bucket, "session")]
    session = with_keys_from(aws, "assume-role", *role)
    session("s3", "cp", "large", f"s3://{bucket}/session/a+b c")
    assert "-" in s3.head_object(Bucket=bucket, Key="session/a+b c")["ETag"]
    assert fetch(session("s3", "presign", f"s3://{bucket}/session/a+b c").strip(), endpoint.ca) == LARGE
    assert b"AccessDenied" in session.attempt("s3", "cp", "large", f"s3://{bucket}/outside").stderr
    with pytest.raises(HTTPError, match="403") as refused:
        fetch(session("s3", "presign", f"s3://{bucket}/outside").strip(), endpoint.ca)
    refused.value.close()
    done(["sts assume-role", "session uploads", "session presigns URLs"])


def test_session_token_has_the_rights_of_the_caller(aws: Tool, bucket: str, done: Covered) -> None:
    session = with_keys_from(aws, "get-session-token")
    assert session.attempt("s3", "cp", f"s3://{bucket}/outside", "-").stdout == SMALL
    done(["sts get-session-token"])


def test_federation_token_has_the_rights_of_its_policy(
    aws: Tool, s3: Any, bucket: str, done: Covered
) -> None:
    policy = polaris(bucket, "session")
    session = with_keys_from(aws, "get-federation-token", "--name", "browser", "--policy", policy)
    session("s3", "cp", "-", f"s3://{bucket}/session/key", stdin=SMALL)
    assert b"AccessDenied" in session.attempt("s3", "rm", f"s3://{bucket}/outside").stderr
    assert read_bucket(s3, bucket) == {"outside": SMALL, "session/key": SMALL}
    done(["sts get-federation-token"])


@pytest.mark.usefixtures("role_profile")
def test_profile_with_a_role_refreshes_during_an_upload(
    aws: Tool, s3: Any, bucket: str, done: Covered
) -> None:
    """Wire trap 197. The CLI refreshes if less than 15 minutes remain, and the profile asks for no more."""
    variables = {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_ENDPOINT_URL"}
    aws = replace(
        aws, environment={name: aws.environment[name] for name in aws.environment.keys() - variables}
    )
    copied = aws.attempt("--profile", "job", "--debug", "s3", "cp", "large", f"s3://{bucket}/large")
    log = copied.stderr.decode()
    assert copied.returncode == 0, log[-2000:]
    assert s3.get_object(Bucket=bucket, Key="large")["Body"].read() == LARGE
    signers = re.findall(r"Sending http request: .*Credential=(\w+)/\d+/[^/]+/s3/", log)
    assert all(key.startswith("ASIA") for key in signers)
    assert signers[0] != signers[-1], "the session that began the upload also completed it"
    done(["profile with a role refreshes"])
