"""An archived object replaces the object that a request has begun to read."""

import pytest
from bleepstore.app import create_app
from bleepstore.client.asgi_transport import AsgiTransport
from bleepstore.client.signed_client import Client
from bleepstore.client.transport import ClientError
from bleepstore.s3.object import copy, get
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, ServerSettings, Settings, StorageSettings
from bleepstore.storage import BlobMissing

pytestmark = pytest.mark.anyio
SECRET = Secret("secret-of-test")


@pytest.fixture
async def client(tmp_path):
    settings = Settings(
        auth=AuthSettings(access_key="test", secret_key=SECRET),
        server=ServerSettings(for_tests=True),
        storage=StorageSettings(cold_classes="archive"),
    )
    application = create_app(settings, data=tmp_path)
    async with application.lifespan():
        client = Client(AsgiTransport(application), "test", SECRET)
        await client.create_bucket("cold")
        await put(client, "STANDARD")
        yield client


async def put(client, storage_class):
    headers = {"x-amz-storage-class": storage_class}
    await (await client.request("PUT", "/cold/k", None, headers, storage_class.encode())).read()


async def test_copy_is_refused(client, monkeypatch):
    async def replace_and_read(*arguments):
        monkeypatch.undo()
        await put(client, "GLACIER")
        return await copy.read_source(*arguments)

    monkeypatch.setattr(copy, "read_source", replace_and_read)
    with pytest.raises(ClientError) as caught:
        await client.request("PUT", "/cold/copy", None, {"x-amz-copy-source": "cold/k"})
    assert caught.value.code == "InvalidObjectState"


async def test_get_is_refused(client, monkeypatch):
    async def replace_and_fail(_):
        monkeypatch.undo()
        await put(client, "GLACIER")
        raise BlobMissing("replaced")

    monkeypatch.setattr(get, "get_loaded", replace_and_fail)
    with pytest.raises(ClientError) as caught:
        await client.request("GET", "/cold/k")
    assert caught.value.code == "InvalidObjectState"
