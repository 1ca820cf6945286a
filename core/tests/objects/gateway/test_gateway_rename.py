"""A gateway cannot rename objects, because the cloud stores them under their keys."""

from typing import Any

import pytest

pytestmark = pytest.mark.anyio


async def test_rename_is_501_and_changes_nothing(server: Any) -> None:
    await server.put("/bucket/old", b"data")
    answer = await server.send("PUT", "/bucket/new?renameObject", x_amz_rename_source="old")
    assert answer.status == 501
    assert answer.code == "NotImplemented"
    assert "Copy" in answer.text("Message")  # the remedy
    assert await server.get("/bucket/old") == b"data"
    assert await server.row("new") is None
