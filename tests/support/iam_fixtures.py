"""A server, clients of its administrator, and users for single tests."""

from __future__ import annotations

import io
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from bleepstore.cli.main import main

from tests.support import query_calls
from tests.support.accounts import FIRST
from tests.support.iam_policies import policy
from tests.support.query_calls import KeyPair
from tests.support.server import ServerProcess


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    """A server with two processes, so that each must see the changes of the other."""
    server = ServerProcess(tmp_path_factory.mktemp("iam"), workers=2)
    try:
        yield server.start()
        server.check_rows()
        assert server.stop() == 0
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


Connect = Callable[..., Any]


@pytest.fixture(scope="session")
def connect(server: ServerProcess) -> Connect:
    """A client of a service for a key pair. Further arguments go to botocore's Config."""

    def connect(service: str, pair: Any = FIRST, endpoint_url: str = server.url, **config: Any) -> Any:
        return query_calls.connect(endpoint_url, service, pair, **config)

    return connect


@pytest.fixture(scope="session")
def iam(connect: Connect) -> Any:
    return connect("iam")


@pytest.fixture(scope="session")
def s3(connect: Connect) -> Any:
    return connect("s3")


@pytest.fixture
def name() -> str:
    """A new name for a user or a bucket."""
    return f"t-{uuid.uuid4().hex[:12]}"


@pytest.fixture
def bucket(s3: Any) -> str:
    """A bucket with the objects ``a`` and ``private/b``."""
    bucket = f"iam-{uuid.uuid4().hex[:12]}"
    s3.create_bucket(Bucket=bucket)
    for key in ("a", "private/b"):
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    return bucket


@pytest.fixture
def new_user(iam: Any) -> Callable[..., KeyPair]:
    """Creates a user with a key pair and a policy of these statements."""

    def new_user(*statements: dict[str, Any]) -> KeyPair:
        name = f"u-{uuid.uuid4().hex[:12]}"
        iam.create_user(UserName=name)
        if statements:
            iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=policy(*statements))
        key = iam.create_access_key(UserName=name)["AccessKey"]
        return KeyPair(name, key["AccessKeyId"], key["SecretAccessKey"])

    return new_user


@pytest.fixture(scope="session")
def new_session(connect: Connect) -> Callable[..., KeyPair]:
    """Calls AssumeRole with a key pair, and a session policy of these statements."""

    def new_session(parent: Any, *statements: dict[str, Any], **parameters: Any) -> KeyPair:
        parameters = {
            "RoleArn": "arn:aws:iam::123456789012:role/any",
            "RoleSessionName": "job-1",
        } | parameters
        if statements:
            parameters["Policy"] = policy(*statements)
        keys = connect("sts", parent).assume_role(**parameters)["Credentials"]
        user = getattr(parent, "user", "")
        return KeyPair(user, keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])

    return new_session


@pytest.fixture
def run(
    server: ServerProcess, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> Callable[..., tuple[int, str, str]]:
    """``run(*ARGUMENTS, stdin=b"")``: exit code, standard output, standard error of ``bleepstore user``."""
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(server.directory / "bleepstore.yaml"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)
    for variable in ("AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN"):
        monkeypatch.delenv(variable, raising=False)

    def run(*arguments: str, stdin: bytes = b"", command: str = "user") -> tuple[int, str, str]:
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(stdin)))
        try:
            code = main((command, *arguments))
        except SystemExit as error:
            code = int(error.code or 0)
        captured = capsys.readouterr()
        return code, captured.out, captured.err

    return run
