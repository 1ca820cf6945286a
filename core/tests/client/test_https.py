"""A server with a certificate of its own authority."""

import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from bleepstore.client import Client, ClientError, HttpTransport
from bleepstore.secret import Secret
from bleepstore.testing import Server

from tests.support.certificates import Authority

pytestmark = pytest.mark.anyio

MIB = 1024 * 1024


async def body() -> AsyncIterator[bytes]:
    for _ in range(8):
        yield bytes(MIB)


@pytest.mark.full
async def test_https_streams_both_ways_and_checks_the_certificate(tmp_path: Path) -> None:
    made = Authority.issue(tmp_path)
    tls = {"certificate": str(made.certificate), "key": str(made.key)}
    with Server({"server": {"tls": tls}}) as server:
        endpoint = server.endpoint.replace("http:", "https:")
        trusting = HttpTransport(endpoint, ssl.create_default_context(cafile=made.ca))
        client = Client(trusting, server.access_key, Secret(server.secret_key))
        await client.create_bucket("box")
        await client.put_object("box", "key", body(), length=8 * MIB)
        assert await (await client.get_object("box", "key")).read() == bytes(8 * MIB)
        await client.aclose()
        with pytest.raises(ClientError, match="certificate verify failed"):
            await Client(HttpTransport(endpoint), "test", Secret("test")).list_buckets()


async def test_authority_without_key_usage_is_refused_with_the_command_for_a_new_one(tmp_path: Path) -> None:
    files = Authority.issue(tmp_path, key_usage=False)
    context = ssl.create_default_context(cafile=files.ca)
    context.verify_flags |= ssl.VERIFY_X509_STRICT  # the default of Python 3.13
    with Server(
        {"server": {"tls": {"certificate": str(files.certificate), "key": str(files.key)}}}
    ) as server:
        transport = HttpTransport(server.endpoint.replace("http:", "https:"), context)
        with pytest.raises(ClientError, match=r"key usage extension.*openssl req -x509 .*-addext keyUsage="):
            await Client(transport, "test", Secret("test")).list_buckets()
