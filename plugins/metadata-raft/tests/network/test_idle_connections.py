"""The client for other nodes does not take bytes on an idle connection for the next reply."""

import asyncio

import pytest
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http.client import Client

from tests.support.waiting import async_wait_for


@pytest.mark.anyio
async def test_idle_connection_with_a_408_is_not_used():
    accepted: list[asyncio.StreamWriter] = []
    client = Client(Membership(Member("a", "127.0.0.1:0")), b"secret")
    async with await asyncio.start_server(lambda _, end: accepted.append(end), "127.0.0.1", 0) as server:
        address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        first = await client.connect(address)
        client.keep(address, first)
        assert await client.connect(address) is first
        client.keep(address, first)
        await async_wait_for(lambda: accepted)
        accepted[0].write(b"HTTP/1.1 408 Request Timeout\r\ncontent-length: 0\r\n\r\n")
        await async_wait_for(lambda: first.message.has_begun)
        second = await client.connect(address)
        await async_wait_for(lambda: second is first or len(accepted) == 2)
        for writer in (second, *accepted):
            writer.close()
    assert second is not first
