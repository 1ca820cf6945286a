"""Compares a signature of Signature Version 4 with the request."""

# The *canonical request* is a text with the method, path, query, signed headers and payload hash of the
# request `x`. The *string to sign* contains its hash, and the signature is an HMAC of that string.
#
# `verify` first tries the request as it was sent, except that it sorts the query of a presigned URL. Then it
# tries the canonical form, and the known deviations of clients and proxies. If none matches, it refuses the
# request with SignatureDoesNotMatch.
# `sigv4.py` has already checked the time, the region and the access key. The body is checked when it is read.
#
# Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html

from __future__ import annotations

import hmac
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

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
    query_sorted_by_name,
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
    """The signing key, which is derived from the secret key and the scope."""
    day: str
    region: str
    scope: str
    """``DAY/REGION/SERVICE/aws4_request``"""
    signed: str
    """The names of the signed headers as they were sent, such as ``host;x-amz-date``."""
    names: tuple[str, ...]
    """``signed``, split at the semicolons."""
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
    """The SHA-256 that the client gives for the body, or a word such as ``UNSIGNED-PAYLOAD``."""
    presigned: bool
    """Whether the signature is in the URL, and not in the Authorization header."""
    query_headers: Mapping[str, str] | None = None
    """The signed headers that :func:`verify` has taken from the query."""


@dataclass(slots=True, eq=False, repr=False)
class FormClaim(Value):
    """The wrong signature of a form, kept to explain the refusal."""

    secret: Secret
    signature: str
    policy: str
    scope: str
    """It is empty for Version 2."""


def verify(x: Exchange, claim: Claim) -> bool:
    """Verify the signature, and return whether a bare ``+`` in the path was signed as a space.

    Raises S3Error SignatureDoesNotMatch.
    """
    # SDKs send the canonical form, except for the order of the parameters in a presigned URL. So that form
    # usually need not be computed.
    query = _sorted_without_signature(x.raw_query, claim.signature) if claim.presigned else x.raw_query
    if _is_signed_as_sent(x, claim, query):
        return False  # the signature is valid, and a `+` is a plus

    if claim.presigned:
        # A client may also sign the parameters in the order in which it sends them.
        sent_query = x.raw_query.removesuffix(f"&X-Amz-Signature={claim.signature}")
        if sent_query != query and _is_signed_as_sent(x, claim, sent_query):
            return False
    return _verify_all_forms(x, claim)


def _sorted_without_signature(raw_query: str, signature: str) -> str:
    """The parameters of a presigned URL as they were sent, but sorted. Only one signature is left out."""
    parameters = raw_query.split("&")
    unsigned = f"X-Amz-Signature={signature}"
    if unsigned in parameters:
        parameters.remove(unsigned)
    parameters.sort()
    return "&".join(parameters)


def _is_signed_as_sent(x: Exchange, claim: Claim, query: str) -> bool:
    """Whether the signature matches ``query`` and the rest of the request exactly as it was sent."""
    # This is safe: no part of a request can contain a line break, so two different requests never have the
    # same text.
    signer = claim.signer
    headers = x.headers
    header_lines = ""
    for name in signer.names:
        header_lines += f"{name}:{headers.get(name, '')}\n"

    path = x.root_path + x.raw_path
    request = canonical_request(x.method, path, query, header_lines, signer.signed, claim.payload)
    return _matches(claim, string_to_sign(claim.date, signer.scope, request))


def _matches(claim: Claim, text: str) -> bool:
    expected = sign(claim.signer.key, text)
    # Bytes are compared, because `compare_digest` raises TypeError for text that is not ASCII.
    return hmac.compare_digest(expected.encode(), claim.signature.encode())


def _verify_all_forms(x: Exchange, claim: Claim) -> bool:
    """Do the work of :func:`verify` with every form of the request that clients may have signed."""
    if claim.presigned:
        claim.query_headers = moved_headers(x, claim.signer.known)
    headers = {**x.headers, **(claim.query_headers or {})}
    omitted_parameter = "X-Amz-Signature" if claim.presigned else None
    query = canonical_query(x.raw_query, omitted_parameter)
    plus_is_space = _match_any_form(x, claim, query, headers)

    # `x.query` has one entry for each name.
    may_repeat_name = "&" in x.raw_query and x.raw_query.count("&") >= len(x.query)
    if plus_is_space is None and may_repeat_name:
        query_of_java = query_sorted_by_name(x.raw_query, omitted_parameter)
        plus_is_space = _match_any_form(x, claim, query_of_java, headers)

    if plus_is_space is None:
        keep_evidence(x, claim)  # so that the trace can look for the client's mistake
        raise _mismatch_error(x, claim, query, headers)
    return plus_is_space


def _match_any_form(x: Exchange, claim: Claim, query: str, headers: Mapping[str, str]) -> bool | None:
    """Whether a ``+`` is a space in the form that was signed with ``query``; ``None`` if no form matches."""
    for sent_path in sent_paths(x):
        for path, plus_is_space in path_readings(sent_path):
            for request in _candidate_requests(x, claim, path, query, headers):
                if _matches(claim, string_to_sign(claim.date, claim.signer.scope, request)):
                    return plus_is_space
    return None


def _mismatch_error(x: Exchange, claim: Claim, query: str, headers: Mapping[str, str]) -> S3Error:
    """The error for a wrong signature, with the texts that the server expected to be signed."""
    # Cookies are redacted before the request is hashed. Otherwise a page could test guesses against the hash.
    shown_headers = {name: BROWSER_SECRETS.get(name, value) for name, value in headers.items()}
    first_path = next(iter(sent_paths(x)))
    request = next(_candidate_requests(x, claim, canonical_path(first_path), query, shown_headers))
    text = string_to_sign(claim.date, claim.signer.scope, request)

    # The client's own secrets are removed after the hashing, so that it can still compare the string to sign.
    shown_request = without_secrets(request)
    return S3Error(
        "SignatureDoesNotMatch",
        AWSAccessKeyId=signing_access_key(claim.signer.identity),
        StringToSign=text,
        SignatureProvided=claim.signature[:256],
        StringToSignBytes=text.encode().hex(" "),
        CanonicalRequest=shown_request,
        CanonicalRequestBytes=shown_request.encode("latin-1").hex(" "),
    )


def _candidate_requests(
    x: Exchange, claim: Claim, path: str, query: str, headers: Mapping[str, str]
) -> Iterator[str]:
    """Yield the canonical request, then the known deviations of clients and proxies."""
    signer = claim.signer

    # The headers as they arrived, and then as they may have been before a proxy changed them.
    for reading in header_readings(headers, signer.known):
        header_lines = canonical_headers(reading, signer.names)
        yield canonical_request(x.method, path, query, header_lines, signer.signed, claim.payload)

        # The client may have signed a slash that it sent encoded.
        if "%2F" in path:
            decoded_path = path.replace("%2F", "/")
            yield canonical_request(x.method, decoded_path, query, header_lines, signer.signed, claim.payload)

        # A URL may have been signed for any body, although the request has a payload hash.
        if claim.presigned and claim.payload != UNSIGNED and "x-amz-content-sha256" not in signer.known:
            yield canonical_request(x.method, path, query, header_lines, signer.signed, UNSIGNED)
