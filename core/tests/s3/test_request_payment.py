"""PutBucketRequestPayment: other accounts must agree to pay for their requests.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/RequesterPaysBuckets.html
"""

import base64
import hashlib
from typing import Any

import pytest
from bleepstore.metadata.commands import CreateBucket

pytestmark = pytest.mark.anyio

DOCUMENT = (
    '<RequestPaymentConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">'
    "<Payer>{}</Payer></RequestPaymentConfiguration>"
)


async def put(house: Any, bucket: str, payer: str) -> Any:
    body = DOCUMENT.format(payer).encode()
    digest = base64.b64encode(hashlib.md5(body).digest()).decode()
    headers = {"content_md5": digest, "x_amz_request_payer": "requester"}
    return await house.send("PUT", f"/{bucket}?requestPayment", body, **headers)


@pytest.fixture
async def theirs(house: Any) -> str:
    """A bucket of another account with an object. The authorizers allow everything."""
    command = CreateBucket(id="theirs", at=1, name="theirs", owner="another", region="us-east-1")
    await house.engine.apply(command)
    await house.put("/theirs/key", b"bytes")
    return "theirs"


async def test_owner_of_the_bucket_pays_where_nothing_was_set(house: Any) -> None:
    assert b"<Payer>BucketOwner</Payer>" in (await house.send("GET", "/bucket?requestPayment")).body


async def test_requester_pays_can_be_set_and_unset(house: Any) -> None:
    assert (await put(house, "bucket", "Requester")).status == 200
    assert b"<Payer>Requester</Payer>" in (await house.send("GET", "/bucket?requestPayment")).body
    await house.put("/bucket/key", b"1")  # the owner need not agree to pay
    assert (await put(house, "bucket", "BucketOwner")).status == 200
    assert b"<Payer>BucketOwner</Payer>" in (await house.send("GET", "/bucket?requestPayment")).body


async def test_unknown_payer_is_malformed(house: Any) -> None:
    answer = await put(house, "bucket", "Nobody")
    assert answer.status == 400
    assert b"<Code>MalformedXML</Code>" in answer.body


async def test_other_accounts_read_only_with_the_request_payer_header(house: Any, theirs: str) -> None:
    assert (await house.send("GET", "/theirs/key")).status == 200
    assert (await put(house, theirs, "Requester")).status == 200
    assert (await house.send("GET", "/theirs/key")).status == 403
    answer = await house.send("GET", "/theirs/key", x_amz_request_payer="requester")
    assert answer.status == 200
    assert answer.body == b"bytes"
    assert answer.headers["x-amz-request-charged"] == "requester"


async def test_copy_from_a_requester_pays_bucket_needs_the_request_payer_header(
    house: Any, theirs: str
) -> None:
    assert (await put(house, theirs, "Requester")).status == 200
    source = {"x_amz_copy_source": "/theirs/key"}
    assert (await house.send("PUT", "/bucket/copy", **source)).status == 403
    assert (await house.send("PUT", "/bucket/copy", x_amz_request_payer="requester", **source)).status == 200
