"""Signature Version 2, for old clients: in presigned URLs, forms and headers.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/RESTAuthentication.html
It does not sign the body and the whole query, and uses SHA-1. So ``auth.legacy_sigv2`` accepts it by default
only in URLs and forms.
"""

from __future__ import annotations

import base64
import hmac
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC
from email.utils import parsedate_to_datetime
from urllib.parse import unquote_to_bytes

from bleepstore._values import Value
from bleepstore.access import Accounts, Authentication, Identity
from bleepstore.auth.refusal_reasons import keep_evidence
from bleepstore.auth.signatures.presigned_headers import customer_key_headers
from bleepstore.auth.signatures.signature_times import TimedAuthenticator
from bleepstore.auth.signatures.signers import find_signer
from bleepstore.auth.signatures.sigv4 import QUERY_TOKEN, TOKEN
from bleepstore.auth.signatures.sigv4_verification import FormClaim
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.http.headers import percent_decode
from bleepstore.secret import Secret, without_secrets

SCHEME = "AWS "
_OVERRIDES = frozenset(
    f"response-{name}"
    for name in (
        "cache-control",
        "content-disposition",
        "content-encoding",
        "content-language",
        "content-type",
        "expires",
    )
)
_SUBRESOURCES = """
accelerate acl analytics cors defaultObjectAcl delete inventory lifecycle location logging metrics
notification object-lock partNumber policy replication requestPayment restore select select-type
storageClass tagging torrent uploadId uploads versionId versioning versions website
"""
_SIGNED_QUERY = _OVERRIDES | frozenset(_SUBRESOURCES.split())
"""Query parameters that are part of the resource."""


@dataclass(slots=True, eq=False, repr=False)
class ClaimV2(Value):
    """The wrong signature of a request."""

    secret: Secret
    signature: str
    date: str


class SignatureV2(TimedAuthenticator):
    """The authenticator for Signature Version 2."""

    def __init__(self, accounts: Accounts, *, headers: bool) -> None:
        """Accept presigned URLs and forms, and with ``headers`` also the Authorization header."""
        self._accounts = accounts
        self._headers = headers

    async def authenticate(self, x: Exchange) -> Authentication | None:
        """Return who signed; ``None`` for another scheme. Raises S3Error."""
        query = x.query
        authorization = x.headers.get("authorization")
        if "AWSAccessKeyId" in query and "Signature" in query and "Expires" in query:
            if authorization is not None:
                message = "Only one auth mechanism allowed"
                raise invalid_argument(message, "Authorization", "")
            expires = query["Expires"]
            digits = expires.removeprefix("-")
            if not (digits.isascii() and digits.isdecimal() and len(digits) <= 12):
                raise S3Error("AccessDenied", f"Invalid date (should be seconds since epoch): {expires[:64]}")
            self.check_expiry(x, max(int(expires), 0) * 1000)
            return await self._verified(x, query["AWSAccessKeyId"], query["Signature"], expires)
        if not self._headers or authorization is None or not authorization.startswith(SCHEME):
            return None
        access_key, colon, signature = authorization.removeprefix(SCHEME).strip().rpartition(":")
        if not colon:
            message = "AWS authorization header is invalid.  Expected AwsAccessKeyId:signature"
            raise invalid_argument(message, "Authorization", "")
        date = x.headers.get("x-amz-date") or x.headers.get("date") or ""
        self.check_clock(x, _header_time(date), date)
        return await self._verified(x, access_key, signature, "" if "x-amz-date" in x.headers else date)

    async def authenticate_form(self, x: Exchange, fields: Mapping[str, str]) -> Identity | None:
        """Return who signed a form's policy; ``None`` for another scheme. Raises S3Error."""
        access_key = fields.get("awsaccesskeyid")
        signature = fields.get("signature")
        if access_key is None or signature is None or "policy" not in fields:
            return None
        text = fields["policy"].encode().decode("latin-1")
        return (await self._signed(x, access_key, fields.get(TOKEN, ""), (text,), signature, None))[0]

    async def _verified(self, x: Exchange, access_key: str, signature: str, date: str) -> Authentication:
        # Only some parameters of the query are signed. Those that select the operation must be.
        unsigned = {part.partition("=")[0] for part in x.operation.query} - _SIGNED_QUERY - {"list-type"}
        if unsigned:
            message = f"Signature Version 2 does not cover {min(unsigned)}. Use Version 4 (s3v4)."
            raise S3Error("InvalidRequest", message)
        token = x.headers.get(TOKEN) or x.query.get(TOKEN) or x.query.get(QUERY_TOKEN, "")
        texts = {
            string_to_sign(x, x.method, path, x.raw_query, headers, date): spaced
            for headers in _header_readings(x)
            for path, spaced in path_readings(x)
        }
        identity, text = await self._signed(x, access_key, token, tuple(texts), signature, date)
        return Authentication(identity=identity, plus_is_space=texts[text])

    async def _signed(
        self, x: Exchange, access_key: str, token: str, texts: Sequence[str], signature: str, date: str | None
    ) -> tuple[Identity, str]:
        """Who signed one of these texts, and which of them. A form has no ``date``. Raises S3Error."""
        identity, secret = await find_signer(x, self._accounts, access_key, SCHEME.strip(), token)
        for text in texts:
            if is_signature(secret, text, signature):
                return identity, text
        claim = (
            FormClaim(secret, signature, texts[0], "") if date is None else ClaimV2(secret, signature, date)
        )
        keep_evidence(x, claim)
        raise S3Error(
            "SignatureDoesNotMatch",
            AWSAccessKeyId=access_key,
            StringToSign=without_secrets(texts[0]),
            SignatureProvided=signature[:256],
        )


def is_signature(secret: Secret, text: str, signature: str) -> bool:
    digest = hmac.digest(secret.reveal().encode(), text.encode("latin-1"), "sha1")
    return hmac.compare_digest(base64.b64encode(digest), signature.encode())


def _header_time(date: str) -> int:
    try:
        read = parsedate_to_datetime(date)
        # RFC 5322's ``-0000`` is UTC too.
        return int((read if read.tzinfo is not None else read.replace(tzinfo=UTC)).timestamp() * 1000)
    except (TypeError, ValueError, OverflowError):
        raise S3Error(
            "AccessDenied", "AWS authentication requires a valid Date or x-amz-date header"
        ) from None


def path_readings(x: Exchange) -> Iterator[tuple[str, bool]]:
    """The paths that a client may have signed, each with whether a bare ``+`` is a space in it.

    botocore signs the path of the endpoint only for ListBuckets.
    """
    for path, plus_is_space in _paths_below_root(x):
        yield path, plus_is_space
        if x.root_path:
            yield x.root_path + path, plus_is_space
    if x.root_path and x.bucket_name is None:
        yield x.root_path, False


def _paths_below_root(x: Exchange) -> Iterator[tuple[str, bool]]:
    path = x.raw_path
    if x.bucket_name is not None and percent_decode(path[1:]) == (x.key or ""):
        path = f"/{x.bucket_name}{path}"  # virtual-host style: the path is the key alone
    if x.bucket_name is not None and x.key is None:
        # Clients sign a bucket with or without the slash at the end, independent of the path that they send.
        bucket = path.removesuffix("/")
        yield f"{bucket}/", False
        yield bucket, False
        return
    yield path, False
    if "+" in path:
        yield path.replace("+", "%2B"), False
        yield path.replace("+", "%20"), True


def _header_readings(x: Exchange) -> Iterator[Mapping[str, str]]:
    """The headers that a client may have signed. The user of a URL for SSE-C can add the key and its MD5."""
    yield x.headers
    if "authorization" not in x.headers:
        allowed = set(customer_key_headers(x, x.headers))  # the algorithm stays in the signed text
        for endings in (("-key", "-key-md5"), "-key", "-key-md5") if allowed else ():
            added = {name for name in allowed if name.endswith(endings)}
            yield {name: value for name, value in x.headers.items() if name not in added}


def string_to_sign(
    x: Exchange, method: str, path: str, query: str, sent: Mapping[str, str], date: str
) -> str:
    # Some parameters in the query of a presigned URL stand for a header, and were signed as this header. As
    # in the pipeline, a real header of the request has priority.
    headers = {name.lower(): value.encode().decode("latin-1") for name, value in x.query.items()}
    headers |= sent
    amz = sorted((name, value) for name, value in headers.items() if name.startswith("x-amz-"))
    lines = [method, headers.get("content-md5", ""), headers.get("content-type", ""), date]
    lines += [f"{name}:{value}" for name, value in amz]
    return "\n".join([*lines, _resource(path, query)])


def _resource(path: str, raw_query: str) -> str:
    signed = []
    for part in raw_query.split("&"):
        # Names are decoded as in the handlers. Otherwise ``%61cl`` would be an ``acl`` that was not signed.
        halves = part.partition("=")[::2]
        name, value = (unquote_to_bytes(text.replace("+", " ")).decode("latin-1") for text in halves)
        if name in _SIGNED_QUERY:
            signed.append(f"{name}={value}" if value else name)
    query = "?" + "&".join(sorted(signed)) if signed else ""
    return path + query
