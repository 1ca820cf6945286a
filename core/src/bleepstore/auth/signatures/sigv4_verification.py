"""Compares a signature of Signature Version 4 with the request.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html
"""

from __future__ import annotations

import hmac
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import chain

from bleepstore._values import HashableValue, Value
from bleepstore.access import Identity
from bleepstore.auth.refusal_reasons import keep_evidence
from bleepstore.auth.signatures.canonical import (
    UNSIGNED,
    canonical_headers,
    canonical_path,
    canonical_query,
    canonical_request,
    path_readings,
    sign,
    string_to_sign,
)
from bleepstore.auth.signatures.presigned_headers import moved_headers
from bleepstore.auth.signatures.proxy_changes import header_readings
from bleepstore.auth.signatures.signers import signing_access_key
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.http.mounting import sent_paths
from bleepstore.secret import Secret, without_secrets

_NO_SECRET = Secret("")
BROWSER_SECRETS = {"cookie": "REDACTED", "proxy-authorization": "REDACTED"}
"""Headers that browsers add and hide from scripts, as errors show them. A page in a bucket can name them in
SignedHeaders, and can read the error."""


@dataclass(slots=True, eq=False, repr=False)
class Signer(HashableValue):
    """The shared data of requests with the same signed headers and credential. Valid for a day."""

    identity: Identity
    key: bytes = field(repr=False)
    day: str
    region: str
    scope: str
    signed: str
    names: tuple[str, ...]
    known: frozenset[str]
    """``names`` as a set."""
    token: str = field(default="", repr=False)
    """The session token."""
    cached: bool = False
    secret: Secret = _NO_SECRET


@dataclass(slots=True, eq=False, repr=False)
class Claim(Value):
    """The signature data of a request: parsed and checked, but the signature is not verified yet."""

    signer: Signer
    date: str
    signature: str
    payload: str
    presigned: bool
    query_headers: Mapping[str, str] | None = None
    """The signed headers that :func:`verify` has taken from the query."""


@dataclass(slots=True, eq=False, repr=False)
class FormClaim(Value):
    """The wrong signature of a form."""

    secret: Secret
    signature: str
    policy: str
    scope: str
    """It is empty for Version 2."""


def verify(x: Exchange, claim: Claim) -> bool:
    """Verify the signature, and return whether a bare ``+`` in the path was signed as a space.

    Raises S3Error SignatureDoesNotMatch.
    """
    return not _is_signed_as_sent(x, claim) and _verify_all_forms(x, claim)


def _is_signed_as_sent(x: Exchange, claim: Claim) -> bool:
    """Whether the signature matches the request exactly as it was sent.

    SDKs send the canonical form, so it usually does, and the canonical form need not be computed. This is
    safe: no part of a request can contain a line break, so two different requests never have the same text.
    """
    signer = claim.signer
    headers = x.headers
    query = x.raw_query
    if claim.presigned:
        query, _, signature = query.rpartition("&X-Amz-Signature=")
        if signature != claim.signature:
            return False
        if signer.token:
            query = _with_sorted_token(query)
    lines = ""
    for name in signer.names:
        lines += f"{name}:{headers.get(name, '')}\n"
    request = canonical_request(
        x.method, x.root_path + x.raw_path, query, lines, signer.signed, claim.payload
    )
    return _matches(claim, string_to_sign(claim.date, signer.scope, request))


def _with_sorted_token(query: str) -> str:
    """The query with the token in its sorted place: botocore signs it there, but sends it last."""
    rest, token_name, token = query.rpartition("&X-Amz-Security-Token=")
    start, headers_name, headers = rest.rpartition("&X-Amz-SignedHeaders=")
    return f"{start}{token_name}{token}{headers_name}{headers}" if headers_name else query


def _matches(claim: Claim, text: str) -> bool:
    # compare_digest accepts only text in ASCII.
    return hmac.compare_digest(sign(claim.signer.key, text).encode(), claim.signature.encode())


def _verify_all_forms(x: Exchange, claim: Claim) -> bool:
    """Compare the signature with every form of the request that clients may have signed.

    Returns whether a bare ``+`` in the path was signed as a space.
    """
    if claim.presigned:
        claim.query_headers = moved_headers(x, claim.signer.known)
    headers = {**x.headers, **(claim.query_headers or {})}
    for path, plus_is_space in chain.from_iterable(map(path_readings, sent_paths(x))):
        for request in _requests(x, claim, path, headers):
            if _matches(claim, string_to_sign(claim.date, claim.signer.scope, request)):
                return plus_is_space
    keep_evidence(x, claim)
    raise _mismatch(x, claim, headers)


def _mismatch(x: Exchange, claim: Claim, headers: Mapping[str, str]) -> S3Error:
    """The error for a wrong signature. Not even its digest depends on a cookie, which could be guessed."""
    shown = {name: BROWSER_SECRETS.get(name, value) for name, value in headers.items()}
    request = next(_requests(x, claim, canonical_path(next(iter(sent_paths(x)))), shown))
    text = string_to_sign(claim.date, claim.signer.scope, request)
    request = without_secrets(request)
    return S3Error(
        "SignatureDoesNotMatch",
        AWSAccessKeyId=signing_access_key(claim.signer.identity),
        StringToSign=text,
        SignatureProvided=claim.signature[:256],
        StringToSignBytes=text.encode().hex(" "),
        CanonicalRequest=request,
        CanonicalRequestBytes=request.encode("latin-1").hex(" "),
    )


def _requests(x: Exchange, claim: Claim, path: str, values: Mapping[str, str]) -> Iterator[str]:
    """The canonical request, then the known deviations of clients and proxies."""
    query = canonical_query(x.raw_query, "X-Amz-Signature" if claim.presigned else None)
    signer = claim.signer
    for reading in header_readings(values, signer.known):
        headers = canonical_headers(reading, signer.names)
        yield canonical_request(x.method, path, query, headers, signer.signed, claim.payload)
        if "%2F" in path:
            decoded = path.replace("%2F", "/")
            yield canonical_request(x.method, decoded, query, headers, signer.signed, claim.payload)
        if claim.presigned and claim.payload != UNSIGNED and "x-amz-content-sha256" not in signer.known:
            yield canonical_request(x.method, path, query, headers, signer.signed, UNSIGNED)
