"""Builds requests for the authenticator and the authorizer, without a server."""

from collections.abc import Callable, Mapping
from types import SimpleNamespace
from typing import Any
from urllib.parse import quote

import pytest
from bleepstore.auth.signatures.canonical import (
    UNSIGNED,
    canonical_headers,
    canonical_path,
    canonical_query,
    canonical_request,
    sign,
    signing_key,
    string_to_sign,
)
from bleepstore.auth.signatures.sigv4 import SignatureV4
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.exchange import Exchange
from bleepstore.http.headers import parse_query
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, Settings, UserSettings

NOW = 1_369_353_600_000
"""20130524T000000Z, the time of the examples in the documentation."""
ACCESS_KEY = "AKIAIOSFODNN7EXAMPLE"
SECRET_KEY = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"

AUTH = AuthSettings(
    access_key=ACCESS_KEY,
    secret_key=Secret(SECRET_KEY),
    display_name="first",
    email="First@Example.com",
    users=(
        UserSettings(access_key="second", secret_key=Secret("second-secret"), email="second@example.com"),
        UserSettings(access_key="third", secret_key=Secret("third-secret"), user_id="the third"),
    ),
)


@pytest.fixture(scope="session")
def accounts() -> ConfiguredAccounts:
    return ConfiguredAccounts(AUTH)


@pytest.fixture
def authenticator(accounts: ConfiguredAccounts) -> SignatureV4:
    return SignatureV4(accounts, "us-east-1")


def request(
    method: str,
    target: str,
    headers: Mapping[str, str] | None = None,
    *,
    now: int = NOW,
    operation: str = "GetObject",
    acls: Any = "enabled",
) -> Exchange:
    """The exchange for a request with these headers."""
    x = Exchange()
    path, _, query = target.partition("?")
    x.method = method
    x.raw_path = path
    x.raw_query = query
    x.query = parse_query(query)
    x.headers = {name.lower(): value.strip(" \t") for name, value in (headers or {}).items()}
    x.host = x.headers.get("host", "")
    x.client = "127.0.0.1"
    x.now = now
    settings = Settings(auth=AuthSettings(acls=acls))
    x.services = SimpleNamespace(  # type: ignore[assignment]
        shared={},
        accounts=ConfiguredAccounts(AUTH),
        settings=settings,
        metadata=SimpleNamespace(iam_seq=None),
        users=None,
        dialect=None,
    )
    x.operation = SimpleNamespace(name=operation, service="s3", any_region=False)  # type: ignore[assignment]
    return x


@pytest.fixture(scope="session")
def make_request() -> Callable[..., Exchange]:
    """``make_request(method, target, headers)`` returns the exchange of a request."""
    return request


def sign_headers(
    method: str,
    target: str,
    headers: Mapping[str, str] | None = None,
    *,
    payload: str = UNSIGNED,
    date: str = "20130524T000000Z",
    region: str = "us-east-1",
    signed: str | None = None,
    key: tuple[str, str] = (ACCESS_KEY, SECRET_KEY),
) -> dict[str, str]:
    """The headers with a valid Authorization over all of them, or over those that ``signed`` names."""
    defaults = {"host": "localhost", "x-amz-date": date, "x-amz-content-sha256": payload}
    all_headers = defaults | {name.lower(): value for name, value in (headers or {}).items()}
    signed = ";".join(sorted(all_headers)) if signed is None else signed
    path, _, query = target.partition("?")
    request = canonical_request(
        method,
        canonical_path(path),
        canonical_query(query),
        canonical_headers(all_headers, signed.split(";")),
        signed,
        payload,
    )
    access_key, secret_key = key
    scope = f"{date[:8]}/{region}/s3/aws4_request"
    signature = sign(signing_key(secret_key, date[:8], region), string_to_sign(date, scope, request))
    all_headers["authorization"] = (
        f"AWS4-HMAC-SHA256 Credential={access_key}/{scope}, SignedHeaders={signed}, Signature={signature}"
    )
    return all_headers


@pytest.fixture(scope="session")
def signed() -> Callable[..., dict[str, str]]:
    """``signed(method, target, headers)`` returns the headers with a valid Authorization."""
    return sign_headers


def sign_query(
    method: str,
    target: str,
    headers: Mapping[str, str] | None = None,
    *,
    payload: str = UNSIGNED,
    date: str = "20130524T000000Z",
    expires: str = "3600",
    signed: str | None = None,
    key: tuple[str, str] = (ACCESS_KEY, SECRET_KEY),
) -> str:
    """The target with a valid signature in its query."""
    all_headers = {"host": "localhost", **(headers or {})}
    signed = ";".join(sorted(all_headers)) if signed is None else signed
    access_key, secret_key = key
    scope = f"{date[:8]}/us-east-1/s3/aws4_request"
    parameters = {
        "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
        "X-Amz-Credential": f"{access_key}/{scope}",
        "X-Amz-Date": date,
        "X-Amz-Expires": expires,
        "X-Amz-SignedHeaders": signed,
    }
    path, _, query = target.partition("?")
    signing_query = "&".join(f"{name}={quote(value, safe='')}" for name, value in parameters.items())
    query = f"{query}&{signing_query}" if query else signing_query
    request = canonical_request(
        method,
        canonical_path(path),
        canonical_query(query),
        canonical_headers(all_headers, signed.split(";")),
        signed,
        payload,
    )
    signature = sign(signing_key(secret_key, date[:8], "us-east-1"), string_to_sign(date, scope, request))
    return f"{path}?{query}&X-Amz-Signature={signature}"


@pytest.fixture(scope="session")
def presigned() -> Callable[..., str]:
    """``presigned(method, target, headers)`` returns the target with a valid signature."""
    return sign_query
