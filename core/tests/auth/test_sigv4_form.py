"""The signature of a POST form, and the lifetime of its signing key.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-authentication-HTTPPOST.html
"""

from typing import Any

import pytest
from bleepstore.auth.signatures.canonical import sign, signing_key
from bleepstore.auth.signatures.signature_times import SKEW
from bleepstore.auth.signatures.sigv4 import WEEK
from bleepstore.errors import S3Error

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
"""20130524T000000Z"""
POLICY = "eyJhIjogMX0="


def signed_form(date: str) -> dict[str, str]:
    """A form of this date with a valid signature."""
    day = date[:8]
    return {
        "policy": POLICY,
        "x-amz-algorithm": "AWS4-HMAC-SHA256",
        "x-amz-credential": f"second/{day}/us-east-1/s3/aws4_request",
        "x-amz-date": date,
        "x-amz-signature": sign(signing_key("second-secret", day, "us-east-1"), POLICY),
    }


@pytest.mark.parametrize("date", ["20130524T000000Z", "20130524"])
@pytest.mark.parametrize("now", [NOW - SKEW, NOW, NOW + WEEK * 1000])
async def test_form_is_accepted_for_seven_days(
    authenticator: Any, make_request: Any, date: str, now: int
) -> None:
    identity = await authenticator.authenticate_form(make_request("POST", "/b", now=now), signed_form(date))
    assert identity.access_key == "second"


@pytest.mark.parametrize(
    ("now", "message"),
    [
        pytest.param(NOW - SKEW - 1, "Request is not yet valid", id="too early"),
        pytest.param(NOW + WEEK * 1000 + 1, "Request has expired", id="too late"),
    ],
)
async def test_form_outside_its_seven_days_is_denied(
    authenticator: Any, make_request: Any, now: int, message: str
) -> None:
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate_form(
            make_request("POST", "/b", now=now), signed_form("20130524T000000Z")
        )
    assert raised.value.code == "AccessDenied"
    assert raised.value.message == message


@pytest.mark.parametrize("date", ["yesterday", "20131399T000000Z", "\u0662\u0660130524"])
async def test_form_with_an_invalid_date_is_malformed(
    authenticator: Any, make_request: Any, date: str
) -> None:
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate_form(make_request("POST", "/b"), signed_form(date))
    assert raised.value.status == 400
