"""The size of the pieces that a backend hashes depends on the other uploads of the process."""

import pytest
from bleepstore.http.bodies.body_budget import BodyBudget
from bleepstore.http.bodies.request_body import RequestBody

pytestmark = pytest.mark.anyio
MIB = 1024 * 1024
READ = bytes(MIB // 4)


@pytest.mark.parametrize(("size", "expected"), [(32, [1, 4, 4, *[1] * 23]), (31, [1] * 31)])
async def test_only_upload_has_large_pieces_if_it_is_long_until_another_one_begins(size, expected):
    budget = BodyBudget(MIB)
    left = list(range(4 * size))

    async def receive():
        left.pop()
        return {"type": "http.request", "body": READ, "more_body": bool(left)}

    body = RequestBody(receive, "PUT", {"content-length": str(size * MIB)}, size * MIB, budget)
    sizes = []
    async for data, verify in body.unverified():
        verify()
        sizes.append(len(data) // MIB)
        if len(sizes) == 3:
            budget.pieces += MIB
    assert sizes == expected
