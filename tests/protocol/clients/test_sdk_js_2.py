"""aws-sdk-js 2, whose presigned URLs have the values of their signed headers in the query."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import Tool, run_program
from tests.support.accounts import FIRST
from tests.support.encryption import encrypting_server

SCRIPT = Path(__file__).with_name("js") / "sdk2.mjs"
OPERATIONS = [
    *("create bucket", "presigned put with an ACL", "presigned put with metadata, tags and encryption"),
    *("presigned put that binds the body", "presigned put under a policy"),
    *(f"presigned SSE-C with the key of the user, signature {version}" for version in ("v4", "v2")),
]


@pytest.fixture(params=["http"])
def endpoint(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Endpoint]:
    """A server with a root key, behind a proxy that ends TLS. The script sends the header of that proxy."""
    (tmp_path / "server").mkdir()
    server = encrypting_server(tmp_path / "server")
    try:
        server.start()
        yield Endpoint(request.param, server.port, FIRST.access_key, FIRST.secret_key, server.region, None)
    finally:
        server.kill()


def test_presigned_urls_of_sdk_js_2_work_without_headers(
    environment: dict[str, str], s3: Any, bucket: str, covered: Any
) -> None:
    """Wire traps 189 and 190"""
    program = Tool(["/usr/bin/env", "node", str(SCRIPT)], environment, TOOLS / "js")
    run_program(program, s3, bucket, OPERATIONS)
    covered("aws-sdk-js 2", OPERATIONS)
