"""Fixtures and helpers for the tests of ``policy()`` and ``permissions()``."""

from collections.abc import Callable, Iterator
from functools import cache
from typing import Any

import boto3
import pytest
from bleepstore.testing import Server
from botocore.config import Config
from botocore.exceptions import ClientError

SECOND = {"access_key": "second", "secret_key": "second-secret"}


@pytest.fixture(scope="module")
def running_server() -> Iterator[Server]:
    with Server({"server": {"lenient": True}, "auth": {"users": [SECOND]}}) as running:
        yield running


@pytest.fixture
def server(running_server: Server) -> Server:
    """A lenient server with the empty bucket ``data``."""
    running_server.reset(initial=True)
    running_server.create_bucket("data")
    return running_server


@pytest.fixture
def s3(server: Server) -> Any:
    return client(server)


@cache
def _session() -> Any:
    return boto3.Session(region_name="us-east-1")


def client(
    server: Server,
    service: str = "s3",
    key: str = "invented",
    secret: str = "invented",
    token: str | None = None,
    **config: Any,
) -> Any:
    return _session().client(
        service,
        endpoint_url=server.endpoint,
        aws_access_key_id=key,
        aws_secret_access_key=secret,
        aws_session_token=token,
        config=Config(retries={"total_max_attempts": 1}, **config),
    )


def allow(action: Any, resource: Any = "*", **elements: Any) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": action, "Resource": resource, **elements}


def deny(action: Any, resource: Any = "*", **elements: Any) -> dict[str, Any]:
    return allow(action, resource, **elements) | {"Effect": "Deny"}


def policy(*statements: dict[str, Any]) -> dict[str, Any]:
    return {"Version": "2012-10-17", "Statement": list(statements)}


def status(call: Callable[..., Any], **arguments: Any) -> int:
    try:
        reply = call(**arguments)
    except ClientError as error:
        reply = error.response
    return reply["ResponseMetadata"]["HTTPStatusCode"]


READ_ONLY = policy(allow("s3:GetObject"))
EVERYTHING = policy(allow("*"))
