"""A gateway keeps annotations in its own database."""

from collections.abc import Callable
from typing import Any

import pytest

pytestmark = pytest.mark.anyio

NOTE = "?annotation&annotationName=note"
ALGORITHM = "x-amz-server-side-encryption"


async def test_copy_has_annotations_and_overwrite_removes_them(server: Any) -> None:
    await server.put("/bucket/old", b"data")
    await server.put(f"/bucket/old{NOTE}", b"text")

    await server.put("/bucket/new", b"", x_amz_copy_source="bucket/old")
    await server.put("/bucket/old", b"other")

    answer = await server.send("GET", f"/bucket/old{NOTE}")
    assert answer.status == 404
    assert await server.get(f"/bucket/new{NOTE}") == b"text"
    assert await server.get("/bucket/new") == b"data"


@pytest.mark.parametrize(
    ("algorithm", "encrypted_at_rest", "status"),
    [("AES256", False, 501), ("AES256", True, 200), ("aws:kms", True, 501)],
)
async def test_annotation_is_501_if_the_gateway_passed_an_encryption_to_the_cloud(
    launch: Callable[..., Any], algorithm: str, encrypted_at_rest: bool, status: int
) -> None:
    server = await launch(encrypted_at_rest=encrypted_at_rest)
    encryption = {ALGORITHM: algorithm}
    await server.put("/bucket/encrypted", b"data", **encryption)
    await server.put("/bucket/plain", b"data")
    await server.put(f"/bucket/plain{NOTE}", b"text")

    put = await server.send("PUT", f"/bucket/encrypted{NOTE}", b"text")
    copy = await server.send("PUT", "/bucket/copy", x_amz_copy_source="bucket/plain", **encryption)

    assert put.status == status
    assert copy.status == status
    is_copied = await server.row("copy") is not None
    assert is_copied == (status == 200)
