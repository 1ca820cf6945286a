"""The console of a server for tests is neither failed nor listed."""

import asyncio

import pytest
from bleepstore.client import Client, HttpTransport
from bleepstore.secret import Secret

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess


async def rehearse(server, method, *path, **arguments):
    transport = HttpTransport(server.url)
    try:
        client = Client(transport, FIRST.access_key, Secret(FIRST.secret_key))
        return await client.admin(method, "rehearsal", *path, **arguments)
    finally:
        await transport.aclose()


@pytest.mark.full
def test_pages_work_while_all_requests_of_tests_fail(sign_in, tmp_path):
    server = ServerProcess(
        tmp_path, workers=1, settings={"server": {"for_tests": True}, "buckets": ["photos"]}
    )
    try:
        fault = asyncio.run(rehearse(server.start(), "POST", "faults", content={}))
        page = sign_in(of=server).get("/buckets/photos")
        hits = asyncio.run(rehearse(server, "GET", "faults", fault["id"]))["hits"]
        requests = asyncio.run(rehearse(server, "GET", "requests", after=fault["position"]))["requests"]
    finally:
        server.kill()
    assert page.status_code == 200
    assert hits == 0
    assert requests == []
