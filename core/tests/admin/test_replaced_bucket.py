"""A bucket that gets another owner while a call of the admin API is received."""

from collections.abc import AsyncIterator
from typing import Any

import httpx
import pytest
from bleepstore.admin.api import PREFIX
from bleepstore.app import create_app
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, Settings, UserSettings
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

pytestmark = pytest.mark.anyio
FIRST = Credentials("admin", "admin-secret")
OTHER = Credentials("other", "other-secret")


@pytest.fixture
async def http(tmp_path: Any) -> AsyncIterator[httpx.AsyncClient]:
    other = UserSettings(access_key="other", secret_key=Secret("other-secret"))
    auth = AuthSettings(access_key="admin", secret_key=Secret("admin-secret"), users=(other,))
    app = create_app(Settings(auth=auth), data=tmp_path)
    await app.start()
    try:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as http:
            yield http
    finally:
        await app.stop()


async def send(
    http: httpx.AsyncClient, keys: Credentials, method: str, path: str, body: Any = b""
) -> httpx.Response:
    request = AWSRequest(method, f"http://localhost:9000{path}", {"host": "localhost:9000"}, b"")
    S3SigV4Auth(keys, "s3", "us-east-1").add_auth(request)
    prepared = request.prepare()
    return await http.request(method, prepared.url, headers=dict(prepared.headers), content=body)


@pytest.mark.parametrize("call", ["find", "sorted?by=newest"])
async def test_former_owner_does_not_see_keys_of_new_bucket(http: httpx.AsyncClient, call: str) -> None:
    assert (await send(http, OTHER, "PUT", "/shared")).status_code == 200

    async def slow_body() -> AsyncIterator[bytes]:
        assert (await send(http, OTHER, "DELETE", "/shared")).status_code == 204
        assert (await send(http, FIRST, "PUT", "/shared")).status_code == 200
        assert (await send(http, FIRST, "PUT", "/shared/private.txt")).status_code == 200
        yield b""

    reply = await send(http, OTHER, "GET", f"{PREFIX}/buckets/shared/{call}", slow_body())
    assert reply.status_code == 404
    assert reply.json()["code"] == "NoSuchBucket"
