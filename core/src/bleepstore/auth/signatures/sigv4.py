"""Signature Version 4: in the Authorization header, and in the query of a presigned URL.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html
The error messages are those of AWS, because people search for them. As on AWS, the reply has the canonical
request and the string to sign, which help to find the mistake of a client. Neither contains a secret.
"""

from __future__ import annotations

import hmac
import re
import time
from collections.abc import Callable, Mapping
from functools import lru_cache

from bleepstore.access import Accounts, Authentication, Identity
from bleepstore.auth.refusal_reasons import keep_evidence
from bleepstore.auth.regions import CLASSIC_REGION
from bleepstore.auth.signatures.canonical import ALGORITHM, EMPTY_SHA256, UNSIGNED, sign, signing_key
from bleepstore.auth.signatures.chunks import RunningSignature
from bleepstore.auth.signatures.presigned_headers import customer_key_headers
from bleepstore.auth.signatures.signature_times import SKEW, TimedAuthenticator
from bleepstore.auth.signatures.signer_cache import SignerCache
from bleepstore.auth.signatures.signers import find_signer, is_current, signing_access_key
from bleepstore.auth.signatures.sigv4_verification import Claim, FormClaim, Signer, verify
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Authenticator, Exchange
from bleepstore.http.dates import parse_amz_date, parse_http_date

WEEK = 604_800
"""Maximum lifetime of a presigned URL, in seconds."""
TOKEN, QUERY_TOKEN = "x-amz-security-token", "X-Amz-Security-Token"
"""The session token in a header or a form, and in a presigned URL."""
REGION_LOOKUPS = frozenset({"ListBuckets", "GetBucketLocation"})
"""Operations that clients sign for us-east-1 before they know the region of a bucket."""
GLOBAL_SERVICES = frozenset({"iam", "sts"})
"""Services whose signatures may name any region. MinIO's clients sign AssumeRole with an empty one."""
STREAMING = frozenset(
    {
        "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
        "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
        "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
    }
)
_SIGNED_STREAMING = frozenset(name for name in STREAMING if "HMAC" in name)
_USUAL_PAYLOADS = STREAMING | {UNSIGNED, EMPTY_SHA256}
_FIELD = r"([^,]*)(?<!\s)"
_USUAL_HEADER = re.compile(
    f"{ALGORITHM} Credential={_FIELD}, ?SignedHeaders={_FIELD}, ?Signature={_FIELD}"
).fullmatch
"""The Authorization header as SDKs write it. This is twice as fast as :func:`_read_authorization`."""
_HEX_DIGITS = "0123456789abcdefABCDEF"
MAX_REPEATED_NAMES = 8
"""Repetitions in SignedHeaders. Each adds the whole value of a header to the canonical request."""
_REQUIRED = {"X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders", "X-Amz-Signature"}


class SignatureV4(TimedAuthenticator):
    """The authenticator for Signature Version 4."""

    def __init__(
        self, accounts: Accounts, region: str | None, version_2: Authenticator | None = None
    ) -> None:
        """``region``: the only region that signatures may name; ``None``: any region.

        ``version_2``: the authenticator for requests with Signature Version 2.
        """
        self._accounts = accounts
        self._version_2 = version_2
        self._region = region
        self._signers = SignerCache()
        self._signing_key = lru_cache(maxsize=16)(signing_key)
        """A wrong signature adds no signer to that cache, but its client usually repeats it."""

    async def authenticate(self, x: Exchange) -> Authentication | None:
        """Return who signed; ``None`` for an anonymous request. Raises S3Error."""
        authorization = x.headers.get("authorization")
        query = x.query
        if "X-Amz-Algorithm" in query or "X-Amz-Signature" in query or "X-Amz-Credential" in query:
            if authorization is not None:
                raise _two_mechanisms(authorization)
            claim = await self._presigned(x)
        elif authorization is None:
            if "AWSAccessKeyId" in query and "Signature" in query:
                return await self._ask_version_2(x)
            return None
        elif authorization.startswith(ALGORITHM):
            claim = await self._header(x, authorization)
        elif authorization.startswith("AWS "):
            return await self._ask_version_2(x)
        else:
            raise invalid_argument("Unsupported Authorization Type", "Authorization", _shown(authorization))
        _check_signed(x, claim)
        try:
            plus_is_space = verify(x, claim)
        except S3Error as error:
            return self._mismatched(x, claim, error)
        signer = claim.signer
        chunks = None
        if not signer.cached:
            self._signers.add(signer)
        if claim.payload in _SIGNED_STREAMING:
            chunks = RunningSignature(signer.key, claim.date, signer.scope, claim.signature)
        return Authentication(
            identity=signer.identity,
            chunk_signer=chunks,
            signed_headers=signer.known,
            query_checksums_signed=claim.presigned,
            payload=claim.payload,
            plus_is_space=plus_is_space,
            query_headers=claim.query_headers,
        )

    def _mismatched(self, x: Exchange, claim: Claim, error: S3Error) -> Authentication:
        """Refuse a wrong signature. A subclass can accept it."""
        raise error

    async def _ask_version_2(self, x: Exchange) -> Authentication:
        finding = await self._version_2.authenticate(x) if self._version_2 else None
        if finding is None:
            raise _signature_v2()
        return finding

    async def authenticate_form(self, x: Exchange, fields: Mapping[str, str]) -> Identity | None:
        """Return who signed the policy of a form; ``None`` for a form without signature. Raises S3Error.

        Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-authentication-HTTPPOST.html
        """
        if "x-amz-signature" not in fields:
            if "awsaccesskeyid" in fields and "signature" in fields:
                identity = await self._version_2.authenticate_form(x, fields) if self._version_2 else None
                if identity is None:
                    raise _signature_v2()
                return identity
            return None
        for name in ("policy", "x-amz-algorithm", "x-amz-credential", "x-amz-date"):
            if not fields.get(name):
                message = f"Bucket POST must contain a field named '{name}'.  If it is specified, please "
                raise invalid_argument(f"{message}check the order of the fields.", name, "")
        if fields["x-amz-algorithm"] != ALGORITHM:
            message = "The X-Amz-Algorithm form field is not supported: it must be AWS4-HMAC-SHA256"
            raise invalid_argument(message, "x-amz-algorithm", fields["x-amz-algorithm"])
        token = fields.get(TOKEN, "")
        signer = await self._signer(
            x, fields["x-amz-credential"], token, "", fields["x-amz-date"], _malformed
        )
        # A signing key is good for seven days, whatever the expiration of the policy.
        self.check_lifetime(x, _form_date(signer.day, fields["x-amz-date"]), WEEK, {})
        given = fields["x-amz-signature"].encode()
        if not hmac.compare_digest(sign(signer.key, fields["policy"]).encode(), given):
            keep_evidence(
                x, FormClaim(signer.secret, fields["x-amz-signature"], fields["policy"], signer.scope)
            )
            raise S3Error(
                "SignatureDoesNotMatch",
                AWSAccessKeyId=signing_access_key(signer.identity),
                StringToSign=fields["policy"],
                SignatureProvided=fields["x-amz-signature"][:256],
            )
        if not signer.cached:
            self._signers.add(signer)
        return signer.identity

    # --- the Authorization header -----------------------------------------------------------------

    async def _header(self, x: Exchange, authorization: str) -> Claim:
        usual = _USUAL_HEADER(authorization)
        credential, signed, signature = usual.groups() if usual else _read_authorization(authorization)
        date, at = _header_date(x)
        token = x.headers.get(TOKEN) or x.query.get(QUERY_TOKEN, "")
        signer = await self._signer(x, credential, token, signed, date, _malformed)
        if not -SKEW <= x.now - at <= SKEW:
            self.check_clock(x, at, date)
        payload = x.headers.get("x-amz-content-sha256")
        if payload is None:
            raise S3Error("InvalidRequest", "Missing required header for this request: x-amz-content-sha256")
        if payload not in _USUAL_PAYLOADS:
            _check_payload(payload)
        return Claim(signer, date, signature, payload, False)

    # --- the presigned URL ------------------------------------------------------------------------

    async def _presigned(self, x: Exchange) -> Claim:
        query = x.query
        if query.get("X-Amz-Algorithm") != ALGORITHM:
            raise _parameters('X-Amz-Algorithm only supports "AWS4-HMAC-SHA256 and AWS4-ECDSA-P256-SHA256"')
        if not query.keys() >= _REQUIRED:
            raise _parameters(
                "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, "
                "X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters."
            )
        expires = _expires(query["X-Amz-Expires"])
        date = query["X-Amz-Date"]
        at = parse_amz_date(date)
        if at is None:
            raise _parameters("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"")
        token = query.get(QUERY_TOKEN) or x.headers.get(TOKEN, "")
        signer = await self._signer(
            x, query["X-Amz-Credential"], token, query["X-Amz-SignedHeaders"], date, _bad_credential
        )
        if not at <= x.now < at + expires * 1000:
            self.check_lifetime(x, at, expires, {"X-Amz-Expires": str(expires)})
        payload = x.headers.get("x-amz-content-sha256") or query.get("X-Amz-Content-Sha256") or UNSIGNED
        _check_payload(payload)
        return Claim(signer, date, query["X-Amz-Signature"], payload, True)

    # --- header and URL ---------------------------------------------------------------------------

    async def _signer(
        self, x: Exchange, credential: str, token: str, signed: str, date: str, fault: Callable[..., S3Error]
    ) -> Signer:
        """The signer for a credential. ``date``: of the request. ``fault``: creates errors."""
        signer = self._signers.get((credential, signed))
        if signer is not None and not (signer.token == token and is_current(signer.identity, x)):
            signer = None
        if signer is None:
            access_key, day, region = _read_credential(credential, x.operation.service, fault)
        else:
            day = signer.day
            region = signer.region
        expected = self._region
        if (
            region != expected
            and expected
            and x.operation.service not in GLOBAL_SERVICES
            and not x.operation.any_region
            and not (region == CLASSIC_REGION and x.operation.name in REGION_LOOKUPS)
        ):
            raise fault(f"the region '{region}' is wrong; expecting '{expected}'", region=expected)
        if day != date[:8]:
            raise fault(
                f'Invalid credential date "{day}". This date is not the same as X-Amz-Date: "{date[:8]}".'
            )
        if signer is not None:
            return signer
        identity, secret = await find_signer(x, self._accounts, access_key, ALGORITHM, token)
        names = tuple(signed.split(";"))
        service = x.operation.service
        if len(names) - len(set(names)) > MAX_REPEATED_NAMES:
            raise fault("SignedHeaders repeats names of headers.")
        return Signer(
            identity=identity,
            key=self._signing_key(secret.reveal(), day, region, service),
            day=day,
            region=region,
            scope=f"{day}/{region}/{service}/aws4_request",
            signed=signed,
            names=names,
            known=frozenset(names),
            token=token,
            secret=secret,
        )


def has_url_expired(x: Exchange) -> bool:
    """Whether an authenticated request is a presigned URL of Version 4 that has expired at ``x.now``."""
    if x.identity.signature != ALGORITHM or not x.query.keys() >= _REQUIRED:
        return False
    signed = parse_amz_date(x.query["X-Amz-Date"])
    return signed is not None and x.now >= signed + 1000 * _expires(x.query["X-Amz-Expires"])


def _read_authorization(authorization: str) -> tuple[str, str, str]:
    """Credential, signed headers and signature, in any order and with any white space."""
    fields = {}
    for item in authorization[len(ALGORITHM) :].split(","):
        name, _, value = item.strip().partition("=")
        fields[name] = value
    try:
        return fields["Credential"], fields["SignedHeaders"], fields["Signature"]
    except KeyError as missing:
        raise _malformed(f"missing {missing.args[0]}.") from None


def _read_credential(credential: str, expected: str, fault: Callable[..., S3Error]) -> tuple[str, str, str]:
    """Access key, day and region. ``expected``: the service."""
    parts = credential.rsplit("/", 4)
    if len(parts) != 5:
        raise fault(
            'the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".'
        )
    access_key, day, region, service, terminal = parts
    if terminal != "aws4_request":
        raise fault(f'incorrect terminal "{terminal}". This endpoint uses "aws4_request".')
    if service != expected:
        raise fault(f'incorrect service "{service}". This endpoint belongs to "{expected}".')
    return access_key, day, region


def _check_signed(x: Exchange, claim: Claim) -> None:
    """Reject unsigned ``x-amz-`` headers: they could change what a signed request does."""
    names = claim.signer.known
    if "host" not in names or not claim.signer.signed.isascii():
        message = "SignedHeaders must be names of headers, and contain host."
        raise _parameters(f"X-Amz-{message}") if claim.presigned else _malformed(message)
    unsigned = []
    for name in x.headers:
        if name not in names and name.startswith("x-amz-") and name != "x-amz-content-sha256":
            unsigned.append(name)
    if unsigned and claim.presigned:
        allowed = set(customer_key_headers(x, names))
        unsigned = [name for name in unsigned if name not in allowed]
    if unsigned and (dialect := x.services.dialect) is not None and not dialect.has_acls:
        from bleepstore.auth.policies.acl import ACL_HEADERS  # `presign` would import all XML shapes

        unsigned = [name for name in unsigned if name not in ACL_HEADERS]
    if unsigned:
        raise S3Error(
            "AccessDenied",
            "There were headers present in the request which were not signed",
            HeadersNotSigned=", ".join(unsigned),
        )


def _header_date(x: Exchange) -> tuple[str, int]:
    date = x.headers.get("x-amz-date") or x.headers.get("date") or ""
    at = parse_amz_date(date)
    if at is None and not x.headers.get("x-amz-date"):
        # If an application sets the Date header, SDKs sign its time in the format of x-amz-date.
        at = parse_http_date(date)
        if at is not None:
            date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(at // 1000))
    if at is None:
        raise S3Error("AccessDenied", "AWS authentication requires a valid Date or x-amz-date header")
    return date, at


def _form_date(day: str, date: str) -> int:
    # The signature covers only the day, and some clients send the date without a time.
    at = parse_amz_date(date) or parse_amz_date(f"{day}T000000Z")
    if at is None:
        raise _malformed(f"invalid x-amz-date \"{date[:64]}\"; expecting YYYYMMDD'T'HHMMSS'Z'.")
    return at


def _expires(text: str) -> int:
    """The seconds of ``X-Amz-Expires``: 0, which has always expired, to a week. Raises S3Error."""
    if len(text) < 6 and text.isascii() and text.isdecimal():
        return int(text)
    digits = text.removeprefix("-")
    if not (digits.isascii() and digits.isdecimal()):
        raise _parameters("X-Amz-Expires should be a number")
    digits = digits.lstrip("0")
    if text[0] == "-" and digits:
        raise _parameters("X-Amz-Expires must be non-negative")
    if len(digits) > 9 or int(digits or "0") > WEEK:
        raise _parameters(
            "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be "
            f"less than {WEEK} seconds"
        )
    return int(digits or "0")


def _check_payload(payload: str) -> None:
    if payload not in _USUAL_PAYLOADS and (len(payload) != 64 or payload.strip(_HEX_DIGITS)):
        raise invalid_argument(
            "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, "
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER "
            "or a valid sha256 value.",
            "x-amz-content-sha256",
            payload[:256],
        )


def _malformed(message: str, region: str | None = None) -> S3Error:
    return _fault("AuthorizationHeaderMalformed", f"The authorization header is malformed; {message}", region)


def _bad_credential(message: str, region: str | None = None) -> S3Error:
    text = f"Error parsing the X-Amz-Credential parameter; {message}"
    return _fault("AuthorizationQueryParametersError", text, region)


def _parameters(message: str) -> S3Error:
    return S3Error("AuthorizationQueryParametersError", message)


def _fault(code: str, message: str, region: str | None) -> S3Error:
    if region is None:
        return S3Error(code, message)
    return S3Error(code, message, headers={"x-amz-bucket-region": region}, Region=region)


def _two_mechanisms(authorization: str) -> S3Error:
    return invalid_argument(
        "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string "
        "parameter or the Authorization header should be specified",
        "Authorization",
        _shown(authorization),
    )


def _shown(authorization: str) -> str:
    """The header for an error. Other schemes have passwords, which browsers add and hide from pages."""
    if authorization.startswith("AWS"):
        return authorization[:256]
    scheme, space, _ = authorization.partition(" ")
    return f"{scheme[:64]} REDACTED" if space else "REDACTED"


def _signature_v2() -> S3Error:
    error = S3Error(
        "InvalidRequest",
        "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.",
    )
    error.add_note(
        "signed by Signature Version 2: configure the client for s3v4 (boto3: "
        "Config(signature_version='s3v4'); AWS CLI: aws configure set default.s3.signature_version s3v4), "
        "or set auth.legacy_sigv2"
    )
    return error
