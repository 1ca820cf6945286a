"""The cache of signers: every request is still verified."""

from typing import Any

import pytest
from bleepstore.auth.signatures import signer_cache, sigv4
from bleepstore.auth.signatures.signature_times import SKEW
from bleepstore.errors import S3Error
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
HOST = {"Host": "localhost"}
SIGNED_STREAM = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"


@pytest.fixture
def derived_days(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The days for which the server derived a key."""
    days: list[str] = []
    signing_key = sigv4.signing_key

    def recording_signing_key(secret: str, day: str, region: str, service: str) -> bytes:
        days.append(day)
        return signing_key(secret, day, region, service)

    monkeypatch.setattr(sigv4, "signing_key", recording_signing_key)
    return days


async def authentication_or_error_code(authenticator: Any, x: Any) -> Any:
    try:
        return await authenticator.authenticate(x)
    except S3Error as error:
        return error.code


async def test_signing_key_is_derived_once_a_day(
    derived_days: list[str], authenticator: Any, make_request: Any, signed: Any
) -> None:
    for path in ("/b/k", "/b/l", "/b/m"):
        authentication = await authenticator.authenticate(make_request("GET", path, signed("GET", path)))
        assert authentication.identity.account.display_name == "first"
    assert derived_days == ["20130524"]


async def test_presigned_url_with_cached_signer_expires_on_time(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    target = presigned("GET", "/b/k", expires="60")
    for now in (NOW, NOW + 60_000):
        authentication = await authenticator.authenticate(make_request("GET", target, HOST, now=now))
        assert authentication is not None

    x = make_request("GET", target, HOST, now=NOW + 60_001)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"


async def test_request_with_cached_signer_expires_after_the_clock_skew(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    headers = signed("GET", "/b/k")
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
    assert authentication is not None

    late = make_request("GET", "/b/k", headers, now=NOW + SKEW + 1)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(late)
    assert raised.value.code == "RequestTimeTooSkewed"


@pytest.mark.parametrize(
    ("method", "target", "changed", "code"),
    [
        pytest.param("PUT", "/b/k", {}, "SignatureDoesNotMatch", id="method"),
        pytest.param("GET", "/b/other", {}, "SignatureDoesNotMatch", id="path"),
        pytest.param("GET", "/b/k?versionId=1", {}, "SignatureDoesNotMatch", id="query"),
        pytest.param("GET", "/b/k", {"host": "other"}, "SignatureDoesNotMatch", id="host"),
        pytest.param("GET", "/b/k", {"range": "bytes=1-"}, "SignatureDoesNotMatch", id="signed header"),
        pytest.param(
            "GET", "/b/k", {"x-amz-content-sha256": "0" * 64}, "SignatureDoesNotMatch", id="payload hash"
        ),
        pytest.param("GET", "/b/k", {"x-amz-acl": "public-read"}, "AccessDenied", id="added unsigned header"),
        pytest.param("GET", "/b/k", {"x-amz-security-token": "token"}, "InvalidToken", id="added token"),
    ],
)
async def test_changed_request_with_cached_signer_is_refused(
    authenticator: Any,
    make_request: Any,
    signed: Any,
    method: str,
    target: str,
    changed: dict[str, str],
    code: str,
) -> None:
    headers = signed("GET", "/b/k", {"range": "bytes=0-"})
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
    assert authentication is not None

    x = make_request(method, target, {**headers, **changed})
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == code


async def test_chunk_signatures_restart_with_each_request(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    headers = signed("PUT", "/b/k", payload=SIGNED_STREAM)
    first = await authenticator.authenticate(make_request("PUT", "/b/k", headers))
    second = await authenticator.authenticate(make_request("PUT", "/b/k", headers))
    assert first.chunk_signer is not second.chunk_signer


async def test_signer_cache_has_a_maximum_size(
    authenticator: Any, make_request: Any, signed: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A client chooses the headers that it signs."""
    monkeypatch.setattr(signer_cache, "MAX_BYTES", 6000)
    for number in range(10):
        headers = signed("GET", "/b/k", {f"x-amz-meta-{number}": "a"})
        authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
        assert authentication is not None
        assert 0 < len(authenticator._signers) <= 3

    # A signer with a very long list of headers is not cached at all.
    cached_before = dict(authenticator._signers)
    headers = signed("GET", "/b/k", {"x-amz-meta-" + "a" * signer_cache.MAX_CACHED_LENGTH: "a"})
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
    assert authentication is not None
    assert authenticator._signers == cached_before


async def test_wrong_signatures_do_not_change_the_cache(
    authenticator: Any, make_request: Any, signed: Any, presigned: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An access key is not a secret: each presigned URL shows one."""
    monkeypatch.setattr(signer_cache, "MAX_BYTES", 6000)
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", signed("GET", "/b/k")))
    assert authentication is not None
    cached_before = dict(authenticator._signers)

    wrong_key = ("second", "wrong")
    for number in range(10):
        headers = signed("GET", "/b/k", {f"x-amz-meta-{number}": "a"}, key=wrong_key)
        target = presigned("GET", "/b/k", {f"h{number}": ""}, key=wrong_key)
        for x in (make_request("GET", "/b/k", headers), make_request("GET", target, HOST)):
            with pytest.raises(S3Error) as raised:
                await authenticator.authenticate(x)
            assert raised.value.code == "SignatureDoesNotMatch"

    form = {
        "policy": "e30=",
        "x-amz-algorithm": "AWS4-HMAC-SHA256",
        "x-amz-date": "20130524T000000Z",
        "x-amz-credential": "second/20130524/us-east-1/s3/aws4_request",
        "x-amz-signature": "0",
    }
    with pytest.raises(S3Error, match="SignatureDoesNotMatch"):
        await authenticator.authenticate_form(make_request("POST", "/b"), form)

    assert authenticator._signers == cached_before


HEADER_NAMES = st.sampled_from(
    ["host", "range", "x-amz-date", "date", "x-amz-acl", "x-amz-content-sha256", "accept", "authorization"]
)


@given(
    changes=st.dictionaries(
        HEADER_NAMES, st.sampled_from(["", "localhost", "20130524T000000Z", "x"]), max_size=3
    ),
    method=st.sampled_from(["GET", "GET", "HEAD"]),
    path=st.sampled_from(["/b/k", "/b/k", "/b/k2"]),
    late=st.sampled_from([0, SKEW, SKEW + 1, 3_600_001]),
)
@settings(suppress_health_check=WITH_FIXTURES)
async def test_signer_cache_does_not_change_results(
    accounts: Any,
    make_request: Any,
    signed: Any,
    presigned: Any,
    changes: dict[str, str],
    method: str,
    path: str,
    late: int,
) -> None:
    for target, headers in (("/b/k", signed("GET", "/b/k")), (presigned("GET", "/b/k"), HOST)):
        cold = sigv4.SignatureV4(accounts, "us-east-1")
        warm = sigv4.SignatureV4(accounts, "us-east-1")
        authentication = await warm.authenticate(make_request("GET", target, headers))
        assert authentication is not None
        changed_headers = {name.lower(): value for name, value in headers.items()} | changes
        changed_target = target.replace("/b/k", path)

        with_cache = await authentication_or_error_code(
            warm, make_request(method, changed_target, changed_headers, now=NOW + late)
        )
        without_cache = await authentication_or_error_code(
            cold, make_request(method, changed_target, changed_headers, now=NOW + late)
        )

        assert with_cache == without_cache
