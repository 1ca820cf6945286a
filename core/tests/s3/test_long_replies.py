"""A long reply does not keep the event loop, even if neither its data nor its client makes it wait."""

import asyncio

import pytest
from bleepstore.s3.entry import BYTES_PER_TURN, _send_stream

pytestmark = pytest.mark.anyio
PIECE = bytes(BYTES_PER_TURN // 2)


class FastClient:
    received = 0

    async def piece(self, data):
        self.received += len(data)

    end = piece


async def test_long_download_lets_other_tasks_run():
    async def cached():
        for _ in range(6):
            yield PIECE

    client = FastClient()
    received_until_then = []
    asyncio.get_running_loop().call_soon(lambda: received_until_then.append(client.received))
    await _send_stream(cached(), 6 * len(PIECE), client)
    assert received_until_then == [BYTES_PER_TURN]
    assert client.received == 6 * len(PIECE)
