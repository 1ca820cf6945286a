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
def derived(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The days for which the server derived a key."""
    days: list[str] = []
    signing_key = sigv4.signing_key

    def noted(secret: str, day: str, region: str, service: str) -> bytes:
        days.append(day)
        return signing_key(secret, day, region, service)

    monkeypatch.setattr(sigv4, "signing_key", noted)
    return days


async def verdict(authenticator: Any, x: Any) -> Any:
    try:
        return await authenticator.authenticate(x)
    except S3Error as error:
        return error.code


async def test_signing_key_is_derived_once_a_day(
    derived: list[str], authenticator: Any, ask: Any, signed: Any
) -> None:
    for path in ("/b/k", "/b/l", "/b/m"):
        found = await authenticator.authenticate(ask("GET", path, signed("GET", path)))
        assert found.identity.account.display_name == "first"
    assert derived == ["20130524"]


async def test_presigned_url_with_cached_signer_expires_on_time(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    target = presigned("GET", "/b/k", expires="60")
    for now, expected in ((NOW, None), (NOW + 60_000, None), (NOW + 60_001, "AccessDenied")):
        found = await verdict(authenticator, ask("GET", target, HOST, now=now))
        assert (found if isinstance(found, str) else None) == expected


async def test_request_with_cached_signer_expires_after_the_clock_skew(
    authenticator: Any, ask: Any, signed: Any
) -> None:
    headers = signed("GET", "/b/k")
    assert await authenticator.authenticate(ask("GET", "/b/k", headers))
    late = ask("GET", "/b/k", headers, now=NOW + SKEW + 1)
    assert await verdict(authenticator, late) == "RequestTimeTooSkewed"


@pytest.mark.parametrize(
    ("method", "target", "changed", "code"),
    [
        ("PUT", "/b/k", {}, "SignatureDoesNotMatch"),
        ("GET", "/b/other", {}, "SignatureDoesNotMatch"),
        ("GET", "/b/k?versionId=1", {}, "SignatureDoesNotMatch"),
        ("GET", "/b/k", {"host": "other"}, "SignatureDoesNotMatch"),
        ("GET", "/b/k", {"range": "bytes=1-"}, "SignatureDoesNotMatch"),
        ("GET", "/b/k", {"x-amz-content-sha256": "0" * 64}, "SignatureDoesNotMatch"),
        ("GET", "/b/k", {"x-amz-acl": "public-read"}, "AccessDenied"),
        ("GET", "/b/k", {"x-amz-security-token": "token"}, "InvalidToken"),
    ],
)
async def test_changed_request_with_cached_signer_is_refused(
    authenticator: Any, ask: Any, signed: Any, method: str, target: str, changed: dict[str, str], code: str
) -> None:
    headers = signed("GET", "/b/k", {"range": "bytes=0-"})
    assert await authenticator.authenticate(ask("GET", "/b/k", headers))
    assert await verdict(authenticator, ask(method, target, {**headers, **changed})) == code


async def test_chunk_signatures_restart_with_each_request(authenticator: Any, ask: Any, signed: Any) -> None:
    headers = signed("PUT", "/b/k", payload=SIGNED_STREAM)
    findings = [await authenticator.authenticate(ask("PUT", "/b/k", headers)) for _ in range(2)]
    assert findings[0].chunk_signer is not findings[1].chunk_signer


async def test_signer_cache_has_a_maximum_size(
    authenticator: Any, ask: Any, signed: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A client chooses the headers that it signs."""
    monkeypatch.setattr(signer_cache, "MAX_BYTES", 6000)
    for n in range(10):
        headers = signed("GET", "/b/k", {f"x-amz-meta-{n}": "a"})
        assert await authenticator.authenticate(ask("GET", "/b/k", headers))
        assert 0 < len(authenticator._signers) <= 3
    known = dict(authenticator._signers)
    headers = signed("GET", "/b/k", {"x-amz-meta-" + "a" * signer_cache.MAX_CACHED_LENGTH: "a"})
    assert await authenticator.authenticate(ask("GET", "/b/k", headers))
    assert authenticator._signers == known


async def test_wrong_signatures_do_not_change_the_cache(
    authenticator: Any, ask: Any, signed: Any, presigned: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An access key is not a secret: each presigned URL shows one."""
    monkeypatch.setattr(signer_cache, "MAX_BYTES", 6000)
    assert await authenticator.authenticate(ask("GET", "/b/k", signed("GET", "/b/k")))
    known = dict(authenticator._signers)
    key = ("second", "wrong")
    for n in range(10):
        headers = signed("GET", "/b/k", {f"x-amz-meta-{n}": "a"}, key=key)
        target = presigned("GET", "/b/k", {f"h{n}": ""}, key=key)
        for x in (ask("GET", "/b/k", headers), ask("GET", target, HOST)):
            assert await verdict(authenticator, x) == "SignatureDoesNotMatch"
    form = {"policy": "e30=", "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": "20130524T000000Z"}
    form |= {"x-amz-credential": "second/20130524/us-east-1/s3/aws4_request", "x-amz-signature": "0"}
    with pytest.raises(S3Error, match="SignatureDoesNotMatch"):
        await authenticator.authenticate_form(ask("POST", "/b"), form)
    assert authenticator._signers == known


_names = st.sampled_from(
    ["host", "range", "x-amz-date", "date", "x-amz-acl", "x-amz-content-sha256", "accept", "authorization"]
)


@given(
    changes=st.dictionaries(_names, st.sampled_from(["", "localhost", "20130524T000000Z", "x"]), max_size=3),
    method=st.sampled_from(["GET", "GET", "HEAD"]),
    path=st.sampled_from(["/b/k", "/b/k", "/b/k2"]),
    late=st.sampled_from([0, SKEW, SKEW + 1, 3_600_001]),
)
@settings(suppress_health_check=WITH_FIXTURES)
async def test_signer_cache_does_not_change_results(
    accounts: Any,
    ask: Any,
    signed: Any,
    presigned: Any,
    changes: dict[str, str],
    method: str,
    path: str,
    late: int,
) -> None:
    for target, headers in (("/b/k", signed("GET", "/b/k")), (presigned("GET", "/b/k"), HOST)):
        warm, cold = (sigv4.SignatureV4(accounts, "us-east-1") for _ in range(2))
        assert await warm.authenticate(ask("GET", target, headers))
        bent = {**{name.lower(): value for name, value in headers.items()}, **changes}
        asked = target.replace("/b/k", path)
        verdicts = [await verdict(a, ask(method, asked, bent, now=NOW + late)) for a in (warm, cold)]
        assert verdicts[0] == verdicts[1]
