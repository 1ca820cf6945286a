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


def fields(date: str, day: str | None = None) -> dict[str, str]:
    """A form of this date with a valid signature."""
    day = date[:8] if day is None else day
    return {
        "policy": POLICY,
        "x-amz-algorithm": "AWS4-HMAC-SHA256",
        "x-amz-credential": f"second/{day}/us-east-1/s3/aws4_request",
        "x-amz-date": date,
        "x-amz-signature": sign(signing_key("second-secret", day, "us-east-1"), POLICY),
    }


@pytest.mark.parametrize("date", ["20130524T000000Z", "20130524"])
@pytest.mark.parametrize("now", [NOW - SKEW, NOW, NOW + WEEK * 1000])
async def test_form_is_accepted_for_seven_days(authenticator: Any, ask: Any, date: str, now: int) -> None:
    identity = await authenticator.authenticate_form(ask("POST", "/b", now=now), fields(date))
    assert identity.access_key == "second"


@pytest.mark.parametrize(
    ("now", "message"),
    [(NOW - SKEW - 1, "Request is not yet valid"), (NOW + WEEK * 1000 + 1, "Request has expired")],
)
async def test_form_signed_over_seven_days_ago_is_denied(
    authenticator: Any, ask: Any, now: int, message: str
) -> None:
    with pytest.raises(S3Error) as caught:
        await authenticator.authenticate_form(ask("POST", "/b", now=now), fields("20130524T000000Z"))
    assert caught.value.code == "AccessDenied"
    assert caught.value.message == message


@pytest.mark.parametrize("date", ["yesterday", "20131399T000000Z", "\u0662\u0660130524"])
async def test_form_without_a_date_is_malformed(authenticator: Any, ask: Any, date: str) -> None:
    with pytest.raises(S3Error) as caught:
        await authenticator.authenticate_form(ask("POST", "/b"), fields(date))
    assert caught.value.status == 400
