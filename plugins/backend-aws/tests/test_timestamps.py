"""Dates in responses are parsed without dateutil, with the same results."""

from datetime import UTC

import pytest
from bleepstore.storage._s3_timestamps import parse_timestamp
from botocore import utils


@pytest.mark.parametrize(
    "value",
    [
        "Tue, 05 Jan 2027 00:18:13 GMT",
        "Tue, 05 Jan 2027 00:18:13 +0200",
        "2027-01-05T00:18:13Z",
        "2027-01-05T00:18:13.120Z",
        "2027-01-05T00:18:13.123456789Z",
        "0",
        1.5,
    ],
)
def test_date_is_parsed_as_by_the_sdk(value):
    assert parse_timestamp(value) == utils.parse_timestamp(value)


@pytest.mark.anyio
async def test_client_uses_the_fast_parser(storage):
    storage.upstream.write("dated", b"")
    answer = storage.upstream.client.head_object(**storage.upstream.at("dated"))
    assert answer["LastModified"].tzinfo is UTC  # dateutil has its own class for time zones
