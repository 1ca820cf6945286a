"""The admin API in one process, with requests that botocore signs."""

import json
from collections.abc import AsyncIterator
from typing import Any

import httpx
import pytest
from bleepstore.admin.api import PREFIX
from bleepstore.app import create_app
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, Settings, UserSettings
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from built_in_operations import admin_calls

pytestmark = pytest.mark.anyio
FIRST = Credentials("admin", "admin-secret")
OTHER = Credentials("other", "other-secret")
URL = "http://localhost:9000"


class Client:
    """Signs requests with a key pair."""

    def __init__(self, http: httpx.AsyncClient) -> None:
        self.http = http

    async def send(
        self, method: str, path: str, keys: Credentials | None = FIRST, signer: Any = S3SigV4Auth, **more: Any
    ) -> httpx.Response:
        data = json.dumps(more["content"]) if "content" in more else ""
        request = AWSRequest(
            method,
            f"{URL}{more.get('prefix', PREFIX)}{path}",
            {"host": "localhost:9000"},
            data,
            more.get("params"),
        )
        if keys is not None:
            signer(keys, "s3", "us-east-1").add_auth(request)
        prepared = request.prepare()
        return await self.http.request(method, prepared.url, headers=dict(prepared.headers), content=data)

    async def get(self, path: str, **params: Any) -> Any:
        reply = await self.send("GET", path, params=params)
        assert reply.status_code == 200, reply.text
        return reply.json()


@pytest.fixture(scope="module")
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture(scope="module")
async def client(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Client]:
    other = UserSettings(access_key="other", secret_key=Secret("other-secret"))
    auth = AuthSettings(access_key="admin", secret_key=Secret("admin-secret"), users=(other,))
    app = create_app(Settings(auth=auth, buckets=("lake",)), data=tmp_path_factory.mktemp("data"))
    await app.start()
    try:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as http:
            yield Client(http)
    finally:
        await app.stop()


async def test_get_server_returns_version_processes_and_measures(client: Client) -> None:
    found = await client.get("/server")
    assert found["metadata"]["engine"] == "sqlite"
    assert found["storage"]["measures"]["disk_free_bytes"] > 0
    assert found["nodes"] == []
    (process,) = found["processes"]
    assert process["started"] == found["started"]


@pytest.mark.parametrize("row", admin_calls(), ids=lambda row: row.name)
async def test_every_call_without_signature_of_administrator_is_refused(client: Client, row: Any) -> None:
    wrong = Credentials("admin", "wrong")
    for keys, code in ((None, "AccessDenied"), (OTHER, "AccessDenied"), (wrong, "SignatureDoesNotMatch")):
        path = row.path.replace("{bucket}", "lake").replace("{", "").replace("}", "")
        reply = await client.send(row.method, path, keys)
        if row.name in ("ListOwnFolders", "ListIamRights") and keys is OTHER:  # for everybody who signs
            member = "folders" if row.name == "ListOwnFolders" else "actions"
            assert reply.status_code == 200
            assert reply.json()[member] == []
        elif row.name == "CheckMoveFiles" and keys is OTHER:  # for everybody, but it needs a body
            assert reply.status_code == 400
        else:
            assert reply.status_code == 403
            assert reply.json()["code"] == code


async def test_only_administrators_learn_which_calls_exist(client: Client) -> None:
    for method, path, status, code in (
        ("GET", "/nothing", 404, "NoSuchCall"),
        ("GET", "/server/", 404, "NoSuchCall"),
        ("DELETE", "/server", 405, "MethodNotAllowed"),
        ("TRACE", "/server", 405, "MethodNotAllowed"),
    ):
        reply = await client.send(method, path)
        assert reply.status_code == status
        assert reply.json()["code"] == code
        assert set(reply.json()) == {"code", "message", "request_id"}
        assert (await client.send(method, path, None)).json()["code"] == "AccessDenied"


async def test_unknown_parameters_and_members_are_refused(client: Client) -> None:
    reply = await client.send("GET", "/server", params={"verbose": "1"})
    assert reply.status_code == 400
    assert "verbose" in reply.json()["message"]
    reply = await client.send("GET", "/server", content=["no object"])
    assert reply.status_code == 400
    assert reply.json()["code"] == "InvalidRequest"
    reply = await client.send("GET", "/server", content={"a": "b" * 70_000})
    assert reply.status_code == 400
    assert reply.json()["code"] == "EntityTooLarge"


async def test_signers_of_other_services_work_too(client: Client) -> None:
    reply = await client.send("GET", "/server", signer=SigV4Auth)
    assert reply.status_code == 200
    assert "x-amz-content-sha256" not in reply.request.headers


async def test_configuration_has_sources_and_no_secrets(client: Client) -> None:
    reply = await client.send("GET", "/configuration")
    assert "secret" not in reply.text.replace("secret_key", "")
    settings = reply.json()["settings"]
    assert settings["auth.secret_key"] == {"value": "***", "source": "computed"}
    assert settings["server.port"] == {"value": 9000, "source": "default"}
    assert "storage.backend" in settings


async def test_quota_of_a_bucket_is_set_and_holds(client: Client, caplog: pytest.LogCaptureFixture) -> None:
    quota = {"max_bytes": 10, "max_objects": None}
    with caplog.at_level("INFO", "bleepstore.admin"):
        reply = await client.send("PUT", "/buckets/lake/quota", content=quota)
    assert "the quota of bucket lake" in caplog.text
    assert quota.items() <= reply.json().items()
    assert (await client.get("/buckets"))["buckets"] == [reply.json()]
    refused = await client.send("PUT", "/lake/key", prefix="", content="more than ten bytes")
    assert refused.status_code == 403
    assert "QuotaExceeded" in refused.text


async def test_quota_of_an_account_is_set_by_its_access_key(client: Client) -> None:
    quota = {"max_bytes": None, "max_objects": 3}
    reply = await client.send("PUT", "/accounts/other/quota", content=quota)
    assert reply.json() in (await client.get("/accounts"))["accounts"]
    assert quota.items() <= reply.json().items()


@pytest.mark.parametrize(
    ("path", "content", "status"),
    [
        ("/buckets/none/quota", {"max_bytes": 1, "max_objects": 1}, 404),
        ("/accounts/none/quota", {"max_bytes": 1, "max_objects": 1}, 404),
        ("/buckets/lake/quota", {"max_bytes": -1, "max_objects": 1}, 400),
        ("/buckets/lake/quota", {"max_bytes": True, "max_objects": 1}, 400),
        ("/buckets/lake/quota", {"max_bytes": 2**63, "max_objects": 1}, 400),
        ("/buckets/lake/quota", {"max_bytes": 1}, 400),
        ("/buckets/lake/keep-deleted", {"days": 0}, 400),
        ("/buckets/lake/keep-deleted", {"days": True}, 400),
        ("/buckets/lake/keep-deleted", {"days": None}, 400),
        ("/buckets/lake/keep-deleted", {"days": 36_501}, 400),
        ("/buckets/none/keep-deleted", {"days": 1}, 404),
        ("/log-level", {"level": ["info"]}, 400),
    ],
)
async def test_request_with_invalid_body_changes_nothing(
    client: Client, path: str, content: Any, status: int
) -> None:
    before = await client.get("/buckets"), await client.get("/log-level")
    assert (await client.send("PUT", path, content=content)).status_code == status
    assert (await client.get("/buckets"), await client.get("/log-level")) == before


async def test_pages_of_buckets_follow_each_other(client: Client) -> None:
    for name in ("a-first", "b-second"):
        await client.send("PUT", f"/{name}", prefix="")
    first = await client.get("/buckets", limit=1)
    second = await client.get("/buckets", limit=1, after=first["after"])
    assert [one["name"] for page in (first, second) for one in page["buckets"]] == ["a-first", "b-second"]
    assert (await client.get("/buckets", after="b-second"))["after"] is None
    for limit in ("0", "1001", "x", "1" * 30):
        assert (await client.send("GET", "/buckets", params={"limit": limit})).status_code == 400
