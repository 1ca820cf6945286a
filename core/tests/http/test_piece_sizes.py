"""The size of the pieces that a backend hashes depends on the other uploads of the process."""

import pytest
from bleepstore.http.bodies.body_budget import BodyBudget
from bleepstore.http.bodies.request_body import RequestBody

pytestmark = pytest.mark.anyio
MIB = 1024 * 1024
READ = bytes(MIB // 4)


@pytest.mark.parametrize(
    ("body_mib", "expected_mib"),
    [
        pytest.param(32, [1, 4, 4] + [1] * 23, id="long upload"),
        pytest.param(31, [1] * 31, id="short upload"),
    ],
)
async def test_long_upload_has_large_pieces_until_a_second_upload_begins(body_mib, expected_mib):
    budget = BodyBudget(MIB)
    length = body_mib * MIB
    unsent = length

    async def receive():
        nonlocal unsent
        assert unsent > 0, "received past the end"
        unsent -= len(READ)
        return {"type": "http.request", "body": READ, "more_body": unsent > 0}

    body = RequestBody(receive, "PUT", {"content-length": str(length)}, length, budget)

    pieces_mib = []
    async for data, verify in body.unverified():
        verify()
        pieces_mib.append(len(data) // MIB)
        if len(pieces_mib) == 3:
            budget.pieces += MIB  # a second upload begins

    assert pieces_mib == expected_mib
