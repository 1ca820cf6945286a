"""The signature checks that the APIs other than S3 share, tested with a request to STS."""

from collections.abc import AsyncIterator

import httpx
import pytest
from bleepstore.app import create_app
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, Settings
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

pytestmark = pytest.mark.anyio
FORM = b"Action=GetCallerIdentity&Version=2011-06-15"
SIGNERS = {"without its hash": SigV4Auth, "with its hash": S3SigV4Auth}


@pytest.fixture(scope="module")
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture(scope="module")
async def http(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[httpx.AsyncClient]:
    auth = AuthSettings(access_key="admin", secret_key=Secret("admin-secret"))
    app = create_app(Settings(auth=auth), data=tmp_path_factory.mktemp("data"))
    await app.start()
    try:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as client:
            yield client
    finally:
        await app.stop()


async def call(
    http: httpx.AsyncClient, signer: type[SigV4Auth], sent: bytes = FORM, **headers: str
) -> httpx.Response:
    """Sign ``FORM`` and send ``sent``."""
    request = AWSRequest("POST", "http://localhost/", {"host": "localhost", **headers}, FORM)
    signer(Credentials("admin", "admin-secret"), "sts", "us-east-1").add_auth(request)
    return await http.post("http://localhost/", headers=dict(request.headers.items()), content=sent)


@pytest.mark.parametrize("signer", SIGNERS.values(), ids=SIGNERS)
async def test_signed_body_is_accepted(http: httpx.AsyncClient, signer: type[SigV4Auth]) -> None:
    reply = await call(http, signer)
    assert reply.status_code == 200
    assert "<Arn>" in reply.text


@pytest.mark.parametrize("signer", SIGNERS.values(), ids=SIGNERS)
async def test_body_that_was_changed_after_signing_is_refused(
    http: httpx.AsyncClient, signer: type[SigV4Auth]
) -> None:
    reply = await call(http, signer, FORM + b"&More=1")
    assert reply.status_code in (400, 403), reply.text
    assert "<ErrorResponse" in reply.text


async def test_unsigned_payload_is_refused_outside_of_s3(http: httpx.AsyncClient) -> None:
    class Unsigned(SigV4Auth):
        def payload(self, request: AWSRequest) -> str:
            return "UNSIGNED-PAYLOAD"

    reply = await call(http, Unsigned, **{"x-amz-content-sha256": "UNSIGNED-PAYLOAD"})
    assert reply.status_code == 403
    assert "SignatureDoesNotMatch" in reply.text
