"""A request in the same process does not outlive its cancelled caller, such as replication at a stop."""

import asyncio

import pytest
from bleepstore.client import AsgiTransport, asgi_transport
from bleepstore.client.transport import Request

pytestmark = pytest.mark.anyio


async def test_cancelled_caller_waits_for_the_end_of_its_request(monkeypatch):
    monkeypatch.setattr(asgi_transport, "_CANCEL_TIMEOUT", 60)
    begun = asyncio.Event()
    ended = asyncio.Event()

    async def application(scope, receive, send):
        await receive()
        begun.set()
        assert await receive() == {"type": "http.disconnect"}
        for _ in range(10):
            await asyncio.sleep(0)
        ended.set()

    request = Request(method="PUT", target="/bucket/key", headers={}, body=b"")
    caller = asyncio.create_task(AsgiTransport(application).send(request))
    await begun.wait()
    caller.cancel()
    with pytest.raises(asyncio.CancelledError):
        await caller
    assert ended.is_set()
