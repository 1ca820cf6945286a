"""A server for tests whose log is a file, and boto3 clients with a known number of attempts."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import boto3
import pytest
from bleepstore.testing import Server
from botocore.config import Config
from botocore.exceptions import ClientError


@contextmanager
def quiet_server(log: Path, settings: Mapping[str, Any] | None = None) -> Iterator[Server]:
    """A server that must log nothing except refused requests."""
    with ExitStack() as stack:
        standard_error = os.dup(2)
        try:
            with log.open("wb") as file:
                os.dup2(file.fileno(), 2)
            server = stack.enter_context(Server(settings))
        finally:
            os.dup2(standard_error, 2)
            os.close(standard_error)
        yield server
    assert [line for line in log.read_text().splitlines() if "refused" not in line] == []


def client_of(
    server: Server,
    service: str = "s3",
    *,
    attempts: int = 1,
    mode: str = "standard",
    keys: tuple[str, ...] = (),
    **config: Any,
) -> Any:
    """``keys``: access key, secret key and perhaps a session token."""
    names = ("aws_access_key_id", "aws_secret_access_key", "aws_session_token")
    retries = {"total_max_attempts": attempts, "mode": mode}
    return boto3.client(
        service,
        endpoint_url=server.endpoint,
        region_name=server.region,
        config=Config(retries=retries, **config),
        **dict(zip(names, keys or (server.access_key, server.secret_key), strict=False)),
    )


def refusal(call: Any, **arguments: Any) -> tuple[int, str]:
    """Status and code of a call that must fail."""
    with pytest.raises(ClientError) as raised:
        call(**arguments)
    response = raised.value.response
    return response["ResponseMetadata"]["HTTPStatusCode"], response["Error"]["Code"]


def keys_in(s3: Any, bucket: str) -> list[str]:
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", ())]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with quiet_server(tmp_path_factory.mktemp("faults") / "log") as running:
        yield running


@pytest.fixture(scope="module")
def s3(server: Server) -> Any:
    """A client that does not retry."""
    return client_of(server)


@pytest.fixture
def bucket(server: Server) -> Iterator[str]:
    server.create_bucket("faults")
    yield "faults"
    server._admin("POST", "rehearsal", "reset")
    server.delete_bucket("faults")
