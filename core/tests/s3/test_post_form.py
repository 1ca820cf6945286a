"""PostObject: refusal before the file is received."""

import asyncio
from typing import Any

import pytest
from bleepstore.http.forms import MAX_FIELD_BYTES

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
