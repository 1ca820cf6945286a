"""Only a store for tests can be lenient, and only for clients on this machine."""

import json

import boto3
import httpx
import pytest
from bleepstore.app.application import StartFailed, create_app
from bleepstore.config.loader import load
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, ConfigError, ConsoleSettings, ServerSettings, Settings

from tests.features.rehearsal.test_store_for_tests import REFUSAL, dump, refusal, running
from tests.support.encryption import refused
from tests.support.wire.sigv4_by_hand import Signer

AUTH = AuthSettings(access_key="first", secret_key=Secret("first-secret"))
INVENTED = Signer("testing", "testing")
FIRST = Signer("first", "first-secret")
LENIENT = {"for_tests": True, "lenient": True}
NOT_LOOPBACK = "lenient.* loopback"


def app_with(directory, console="", **server):
    settings = Settings(server=ServerSettings(**server), console=ConsoleSettings(address=console), auth=AUTH)
    return create_app(settings, data=directory)


async def send(app, signer, method="GET", path="/", peer="127.0.0.1", **options):
    transport = httpx.ASGITransport(app, client=(peer, 1234))
    async with httpx.AsyncClient(transport=transport, base_url="http://localhost") as client:
        headers = signer.sign(method, path, {"host": "localhost"}).headers
        return await client.request(method, path, headers=headers, **options)


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"lenient": True}, "server.lenient: .*--for-tests"),
        ({**LENIENT, "host": "0.0.0.0"}, f"server.host: .*{NOT_LOOPBACK}"),
        ({**LENIENT, "host": ""}, f"server.host: .*{NOT_LOOPBACK}"),
        ({**LENIENT, "console": "[::]:0"}, f"console.address: .*{NOT_LOOPBACK}"),
    ],
)
async def test_start_with_settings_from_code_is_refused(tmp_path, settings, message):
    with pytest.raises(StartFailed, match=message):
        await app_with(tmp_path, **settings).start()
    assert list(tmp_path.iterdir()) == []


def test_variable_needs_for_tests_and_a_loopback_address():
    environ = {"BLEEPSTORE_SERVER_LENIENT": "true", "BLEEPSTORE_SERVER_HOST": "::"}
    with pytest.raises(ConfigError, match=r"only .*--for-tests"):
        load(None, environ=environ)
    with pytest.raises(ConfigError, match=NOT_LOOPBACK):
        load(None, environ={**environ, "BLEEPSTORE_SERVER_FOR_TESTS": "true"})


@pytest.mark.anyio
async def test_embedded_server_is_lenient_only_for_loopback_peers(tmp_path):
    app = app_with(tmp_path, **LENIENT)
    async with app.lifespan():
        for peer, status in (("127.0.0.1", 200), ("::1", 200), ("192.0.2.1", 403), ("", 403)):
            assert (await send(app, INVENTED, peer=peer)).status_code == status


@pytest.mark.anyio
async def test_real_store_becomes_lenient_neither_by_call_nor_by_settings(tmp_path):
    app = app_with(tmp_path)
    async with app.lifespan():
        reply = await send(app, FIRST, "PUT", "/_bleepstore/v1/rehearsal/leniency", json={"lenient": True})
        assert reply.status_code == 501
        assert (await send(app, INVENTED)).status_code == 403
    with pytest.raises(StartFailed, match="not created for tests"):
        await app_with(tmp_path, **LENIENT).start()


@pytest.mark.full
@pytest.mark.anyio
async def test_set_leniency_needs_the_setting(tmp_path):
    app = app_with(tmp_path, for_tests=True)
    async with app.lifespan():
        reply = await send(app, FIRST, "PUT", "/_bleepstore/v1/rehearsal/leniency", json={"lenient": True})
        assert reply.status_code == 501
        assert (await send(app, INVENTED)).status_code == 403
        assert "--lenient" in reply.json()["message"]


@pytest.mark.full
def test_option_is_refused_for_a_real_store_which_stays_unchanged(tmp_path):
    with running(tmp_path):
        pass
    before = dump(tmp_path / "data")
    assert "only a server with --for-tests" in refusal(tmp_path / "data", "--lenient")
    assert REFUSAL in refusal(tmp_path / "data", "--for-tests", "--lenient")
    assert dump(tmp_path / "data") == before


@pytest.mark.full
def test_session_of_an_earlier_process_is_still_checked(tmp_path):
    with running(tmp_path, server=LENIENT) as server:
        keys = {
            "aws_access_key_id": "testing",
            "aws_secret_access_key": "testing",
            "region_name": "us-east-1",
        }
        session = boto3.client("sts", endpoint_url=server.url, **keys).get_federation_token(Name="nobody")
        server.restart(server=LENIENT)
        keys |= {
            "aws_access_key_id": session["Credentials"]["AccessKeyId"],
            "aws_secret_access_key": session["Credentials"]["SecretAccessKey"],
            "aws_session_token": session["Credentials"]["SessionToken"],
        }
        with refused(403, "AccessDenied"):
            boto3.client("s3", endpoint_url=server.url, **keys).create_bucket(Bucket="denied")


@pytest.mark.full
def test_store_with_invented_names_is_readable_in_an_ordinary_server(tmp_path):
    named = {"ServerSideEncryption": "aws:kms:dsse", "SSEKMSKeyId": "invented", "StorageClass": "SNOW"}
    statement = {"Effect": "Allow", "Principal": {"Federated": "*"}, "Action": "s3:*"}
    resources = ["arn:aws:s3:::photos/*", "arn:aws:s3:us-east-1:123456789012:accesspoint/app"]
    policy = json.dumps({"Version": "2012-10-17", "Statement": [{**statement, "Resource": resources}]})
    with running(tmp_path, server=LENIENT) as server:
        server.s3.create_bucket(Bucket="photos")
        server.s3.put_object(Bucket="photos", Key="k", Body=bytes(100_000), **named)
        server.s3.put_bucket_policy(Bucket="photos", Policy=policy)
        server.restart(server={})
        assert server.read("photos", "k") == bytes(100_000)
        assert httpx.get(f"{server.url}/photos/k").status_code == 403
        with refused(400, "MalformedPolicy"):
            server.s3.put_bucket_policy(Bucket="photos", Policy=policy)
