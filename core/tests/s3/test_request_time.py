"""The time of requests, from which the pacer computes the load."""

from dataclasses import replace

import pytest
from bleepstore.pacer import REQUEST_COST, Pacer
from bleepstore.s3.entry import SCOPE_SERVICES

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("is_client", [True, False])
async def test_requests_count_unless_replication_sends_them_within_the_server(house, is_client):
    scope = {"type": "http", "method": "HEAD", "scheme": "http", "headers": [(b"host", b"localhost")]}
    scope |= {"path": "/bucket", "raw_path": b"/bucket", "query_string": b""}
    if not is_client:
        scope[SCOPE_SERVICES] = replace(house.services)
    messages = []

    async def send(message):
        messages.append(message)

    await house.entry(scope, None, send)
    assert messages[0]["status"] == 200
    assert (Pacer.of(house.services).request_time[0] > REQUEST_COST) == is_client
