"""The size of the pieces that a backend hashes depends on the other uploads of the process."""

import pytest
from bleepstore.http.budget import BodyBudget
from bleepstore.http.request_body import RequestBody

pytestmark = pytest.mark.anyio
MIB = 1024 * 1024
READ = bytes(MIB // 4)


async def test_only_upload_has_large_pieces_until_another_one_begins():
    budget, left = BodyBudget(MIB), list(range(4 * 11))

    async def receive():
        left.pop()
        return {"type": "http.request", "body": READ, "more_body": bool(left)}

    body = RequestBody(receive, "PUT", {"content-length": str(11 * MIB)}, 11 * MIB, budget)
    sizes = []
    async for data, verify in body.unverified():
        verify()
        sizes.append(len(data) // MIB)
        if len(sizes) == 3:
            budget.pieces += MIB
    assert sizes == [1, 4, 4, 1, 1]
