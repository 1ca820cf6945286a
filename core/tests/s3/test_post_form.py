"""PostObject: refusal before the file is received."""

import asyncio
import base64
import json
from typing import Any

import pytest
from bleepstore.http.bodies.forms import MAX_FIELD_BYTES

pytestmark = pytest.mark.anyio


async def test_a_form_that_is_not_allowed_is_refused_when_its_fields_are_there(strangers: Any) -> None:
    """Little of the file is read before the refusal, because anybody can send endless forms."""
    reader, writer = await strangers.connect()
    fields = (
        b'--b\r\nContent-Disposition: form-data; name="key"\r\n\r\nk\r\n'
        b'--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n'
    )
    writer.write(
        b"POST /bucket HTTP/1.1\r\nHost: localhost\r\nContent-Type: multipart/form-data; boundary=b\r\n"
        b"Content-Length: 5000000\r\n\r\n" + fields + b"a" * MAX_FIELD_BYTES
    )
    async with asyncio.timeout(60):
        assert (await reader.readline()).split()[1] == b"403"
    writer.close()


@pytest.mark.parametrize(("now", "status"), [(4_102_444_800_000, 204), (4_102_444_800_001, 403)])
async def test_form_is_refused_after_the_expiration_of_its_policy(house: Any, now: int, status: int) -> None:
    policy = {"expiration": "2100-01-01T00:00:00Z", "conditions": [{"bucket": "bucket"}, {"key": "k"}]}
    fields = {"key": "k", "policy": base64.b64encode(json.dumps(policy).encode()).decode(), "file": "text"}
    body = "".join(
        f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
        for name, value in fields.items()
    )
    object.__setattr__(house.services, "clock", lambda: now)
    answer = await house.send(
        "POST", "/bucket", f"{body}--b--\r\n".encode(), content_type="multipart/form-data; boundary=b"
    )
    assert answer.status == status
