"""Finds out who signed a request with Signature Version 4: in a header, a presigned URL or a form."""

# The *credential* is ACCESS_KEY/DAY/REGION/SERVICE/aws4_request. Its `Signer` has the identity, and the
# signing key that is derived from the secret key. A `Claim` is a signature that is parsed, but not verified
# yet. Its *payload* is the SHA-256 that the client gives for the body, or a word such as UNSIGNED-PAYLOAD.
# This module neither reads the body nor checks permissions. `x` is the request.
#
# A request without a signature is anonymous, and is not refused here. A signed request is refused if:
#
# - the signature is malformed or of an unsupported kind, or is in both the header and the URL;
# - the credential has the wrong day, region or service, or its access key or session token is not valid;
# - the time of a signed header differs from the clock by more than 15 minutes (SKEW);
# - a URL or a form is not valid yet, or has expired, which it does after a week at most;
# - `host` or an `x-amz-` header is not signed (`_check_signed_headers` has the exceptions);
# - the signature does not match.
#
# The error messages are those of AWS, because people search for them. As on AWS, the reply to a wrong
# signature has the canonical request and the string to sign, which help to find the mistake of a client.
# Neither contains a secret.
#
# Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html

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
TOKEN = "x-amz-security-token"  # noqa: S105 - only a name
"""The name of the session token in a header or a form."""
QUERY_TOKEN = "X-Amz-Security-Token"  # noqa: S105 - only a name
"""The name of the session token in a presigned URL."""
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
_URL_PARAMETERS = {
    "X-Amz-Credential",
    "X-Amz-Date",
    "X-Amz-Expires",
    "X-Amz-SignedHeaders",
    "X-Amz-Signature",
}


class SignatureV4(TimedAuthenticator):
    """The authenticator for Signature Version 4."""

    def __init__(
        self, accounts: Accounts, region: str | None, version_2: Authenticator | None = None
    ) -> None:
        self._accounts = accounts
        self._version_2 = version_2
        """The authenticator for Signature Version 2. Without one, such requests are refused."""
        self._region = region
        """The only region that signatures may name; ``None`` if they may name any."""
        self._signers = SignerCache()
        self._signing_key = lru_cache(maxsize=16)(signing_key)
        """Recent signing keys. A wrong signature adds no signer, but its client usually repeats it."""

    async def authenticate(self, x: Exchange) -> Authentication | None:
        """Return who signed; ``None`` for an anonymous request. Raises S3Error."""
        authorization = x.headers.get("authorization")
        query = x.query
        is_presigned = "X-Amz-Algorithm" in query or "X-Amz-Signature" in query or "X-Amz-Credential" in query
        if is_presigned:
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
            raise invalid_argument(
                "Unsupported Authorization Type", "Authorization", _redacted(authorization)
            )

        _check_signed_headers(x, claim)
        try:
            plus_is_space = verify(x, claim)
        except S3Error as error:
            return self._mismatched(x, claim, error)

        # A signer is cached only after the verification, so that clients without a key cannot fill the cache.
        signer = claim.signer
        if not signer.cached:
            self._signers.add(signer)

        # Each request runs this, and an assignment is faster than a further keyword argument.
        authentication = Authentication(identity=signer.identity)
        authentication.signed_headers = signer.known
        authentication.query_checksums_signed = claim.presigned
        authentication.payload = claim.payload
        authentication.plus_is_space = plus_is_space
        authentication.query_headers = claim.query_headers
        if claim.payload in _SIGNED_STREAMING:
            # Each chunk of the body has its own signature, which is checked when the body is read.
            chunk_signer = RunningSignature(signer.key, claim.date, signer.scope, claim.signature)
            authentication.chunk_signer = chunk_signer
        return authentication

    def _mismatched(self, x: Exchange, claim: Claim, error: S3Error) -> Authentication:
        """Refuse a wrong signature. A lenient test server overrides this."""
        raise error

    async def _ask_version_2(self, x: Exchange) -> Authentication:
        if self._version_2:
            authentication = await self._version_2.authenticate(x)
            if authentication is not None:
                return authentication
        raise _version_2_error()

    async def authenticate_form(self, x: Exchange, fields: Mapping[str, str]) -> Identity | None:
        """Return who signed the policy of a form; ``None`` for a form without signature. Raises S3Error.

        Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-authentication-HTTPPOST.html
        """
        if "x-amz-signature" not in fields:
            is_version_2 = "awsaccesskeyid" in fields and "signature" in fields
            if not is_version_2:
                return None
            if self._version_2:
                identity = await self._version_2.authenticate_form(x, fields)
                if identity is not None:
                    return identity
            raise _version_2_error()

        for name in ("policy", "x-amz-algorithm", "x-amz-credential", "x-amz-date"):
            if not fields.get(name):
                message = f"Bucket POST must contain a field named '{name}'.  If it is specified, please "
                raise invalid_argument(f"{message}check the order of the fields.", name, "")
        if fields["x-amz-algorithm"] != ALGORITHM:
            message = "The X-Amz-Algorithm form field is not supported: it must be AWS4-HMAC-SHA256"
            raise invalid_argument(message, "x-amz-algorithm", fields["x-amz-algorithm"])

        token = fields.get(TOKEN, "")
        date = fields["x-amz-date"]
        signed_headers = ""  # a form signs only its policy
        signer = await self._signer(x, fields["x-amz-credential"], token, signed_headers, date, _malformed)
        # A signing key is good for seven days, whatever the expiration of the policy.
        self.check_lifetime(x, _form_date(signer.day, date), WEEK, {})

        policy = fields["policy"]
        signature = fields["x-amz-signature"]
        if not hmac.compare_digest(sign(signer.key, policy).encode(), signature.encode()):
            keep_evidence(x, FormClaim(signer.secret, signature, policy, signer.scope))
            raise S3Error(
                "SignatureDoesNotMatch",
                AWSAccessKeyId=signing_access_key(signer.identity),
                StringToSign=policy,
                SignatureProvided=signature[:256],
            )

        if not signer.cached:
            self._signers.add(signer)
        return signer.identity

    # --- the Authorization header -----------------------------------------------------------------

    async def _header(self, x: Exchange, authorization: str) -> Claim:
        """Read the claim in the Authorization header."""
        usual_header = _USUAL_HEADER(authorization)
        if usual_header:
            credential, signed_headers, signature = usual_header.groups()
        else:
            credential, signed_headers, signature = _read_authorization(authorization)

        date, signed_at = _header_date(x)
        token = x.headers.get(TOKEN) or x.query.get(QUERY_TOKEN, "")
        signer = await self._signer(x, credential, token, signed_headers, date, _malformed)
        if not -SKEW <= x.now - signed_at <= SKEW:
            self.check_clock(x, signed_at, date)  # refuses, unless a test server overrides it

        payload = x.headers.get("x-amz-content-sha256")
        if payload is None:
            raise S3Error("InvalidRequest", "Missing required header for this request: x-amz-content-sha256")
        if payload not in _USUAL_PAYLOADS:
            _check_payload(payload)
        return Claim(signer, date, signature, payload, False)  # not presigned

    # --- the presigned URL ------------------------------------------------------------------------

    async def _presigned(self, x: Exchange) -> Claim:
        """Read the claim in the query."""
        query = x.query
        if query.get("X-Amz-Algorithm") != ALGORITHM:
            raise _query_error('X-Amz-Algorithm only supports "AWS4-HMAC-SHA256 and AWS4-ECDSA-P256-SHA256"')
        if not query.keys() >= _URL_PARAMETERS:
            raise _query_error(
                "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, "
                "X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters."
            )

        expires = _read_expires(query["X-Amz-Expires"])
        date = query["X-Amz-Date"]
        signed_at = parse_amz_date(date)
        if signed_at is None:
            raise _query_error("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"")

        token = query.get(QUERY_TOKEN) or x.headers.get(TOKEN, "")
        signer = await self._signer(
            x, query["X-Amz-Credential"], token, query["X-Amz-SignedHeaders"], date, _bad_credential
        )
        if not signed_at <= x.now < signed_at + expires * 1000:
            # This still accepts a URL from a clock that is ahead by up to SKEW.
            self.check_lifetime(x, signed_at, expires, {"X-Amz-Expires": str(expires)})

        payload = x.headers.get("x-amz-content-sha256") or query.get("X-Amz-Content-Sha256") or UNSIGNED
        _check_payload(payload)
        return Claim(signer, date, query["X-Amz-Signature"], payload, True)  # presigned

    # --- header, URL and form ---------------------------------------------------------------------

    async def _signer(
        self, x: Exchange, credential: str, token: str, signed: str, date: str, fault: Callable[..., S3Error]
    ) -> Signer:
        """Check a credential, and return its signer. ``fault`` creates the error for a header or a URL."""
        signer = self._signers.get((credential, signed))
        # A cached signer is valid only with its session token, and until it expires or its user may have
        # changed. Otherwise a disabled key would continue to work.
        if signer is not None and signer.token == token and is_current(signer.identity, x):
            day = signer.day
            region = signer.region
        else:
            signer = None
            access_key, day, region = _read_credential(credential, x.operation.service, fault)

        # These two checks depend on the request, so a cached signer needs them as well.
        expected = self._region
        if expected and region != expected:
            operation = x.operation
            accepts_any_region = operation.service in GLOBAL_SERVICES or operation.any_region
            is_region_lookup = region == CLASSIC_REGION and operation.name in REGION_LOOKUPS
            if not (accepts_any_region or is_region_lookup):
                raise fault(f"the region '{region}' is wrong; expecting '{expected}'", region=expected)
        request_day = date[:8]  # YYYYMMDD
        if day != request_day:
            raise fault(
                f'Invalid credential date "{day}". This date is not the same as X-Amz-Date: "{request_day}".'
            )
        if signer is not None:
            return signer

        identity, secret = await find_signer(x, self._accounts, access_key, ALGORITHM, token)
        header_names = tuple(signed.split(";"))
        distinct_names = frozenset(header_names)
        if len(header_names) - len(distinct_names) > MAX_REPEATED_NAMES:
            raise fault("SignedHeaders contains duplicate header names.")

        service = x.operation.service
        return Signer(
            identity=identity,
            key=self._signing_key(secret.reveal(), day, region, service),
            day=day,
            region=region,
            scope=f"{day}/{region}/{service}/aws4_request",
            signed=signed,
            names=header_names,
            known=distinct_names,
            token=token,
            secret=secret,
        )


def has_url_expired(x: Exchange) -> bool:
    """Whether an authenticated request is a presigned URL of Version 4 that has expired at ``x.now``."""
    is_presigned = x.identity.signature == ALGORITHM and x.query.keys() >= _URL_PARAMETERS
    if not is_presigned:
        return False
    signed_at = parse_amz_date(x.query["X-Amz-Date"])
    return signed_at is not None and x.now >= signed_at + 1000 * _read_expires(x.query["X-Amz-Expires"])


def _read_authorization(authorization: str) -> tuple[str, str, str]:
    """Read the credential, the signed headers and the signature, in any order and with any white space."""
    fields = {}
    for item in authorization[len(ALGORITHM) :].split(","):
        name, _, value = item.strip().partition("=")
        fields[name] = value
    try:
        return fields["Credential"], fields["SignedHeaders"], fields["Signature"]
    except KeyError as missing:
        raise _malformed(f"missing {missing.args[0]}.") from None


def _read_credential(
    credential: str, expected_service: str, fault: Callable[..., S3Error]
) -> tuple[str, str, str]:
    """Read the access key, the day and the region."""
    parts = credential.rsplit("/", 4)
    if len(parts) != 5:
        raise fault(
            'the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".'
        )
    access_key, day, region, service, terminal = parts
    if terminal != "aws4_request":
        raise fault(f'incorrect terminal "{terminal}". This endpoint uses "aws4_request".')
    if service != expected_service:
        raise fault(f'incorrect service "{service}". This endpoint belongs to "{expected_service}".')
    return access_key, day, region


def _check_signed_headers(x: Exchange, claim: Claim) -> None:
    """Reject unsigned ``x-amz-`` headers: they could change what a signed request does."""
    signed_names = claim.signer.known
    if "host" not in signed_names or not claim.signer.signed.isascii():
        message = "SignedHeaders must be a list of header names that includes host."
        if claim.presigned:
            raise _query_error(f"X-Amz-{message}")
        raise _malformed(message)

    # The payload hash need not be listed, because the canonical request has a separate line for it.
    unsigned = []
    for name in x.headers:
        if name not in signed_names and name.startswith("x-amz-") and name != "x-amz-content-sha256":
            unsigned.append(name)
    if not unsigned:
        return

    if claim.presigned:
        # The user of a URL that was signed for SSE-C may add the encryption key.
        allowed = set(customer_key_headers(x, signed_names))
        unsigned = [name for name in unsigned if name not in allowed]

    # In a dialect without ACLs, such as MinIO's, their headers grant nothing.
    if unsigned and x.services.dialect is not None and not x.services.dialect.has_acls:
        from bleepstore.auth.policies.acl import ACL_HEADERS  # late, or `presign` would import all XML shapes

        unsigned = [name for name in unsigned if name not in ACL_HEADERS]

    if unsigned:
        raise S3Error(
            "AccessDenied",
            "There were headers present in the request which were not signed",
            HeadersNotSigned=", ".join(unsigned),
        )


def _header_date(x: Exchange) -> tuple[str, int]:
    """The time of the request: as it was signed, and in milliseconds since 1970."""
    date = x.headers.get("x-amz-date") or x.headers.get("date") or ""
    signed_at = parse_amz_date(date)
    if signed_at is None and not x.headers.get("x-amz-date"):
        # If an application sets the Date header, SDKs sign its time in the format of x-amz-date.
        signed_at = parse_http_date(date)
        if signed_at is not None:
            date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(signed_at // 1000))
    if signed_at is None:
        raise S3Error("AccessDenied", "AWS authentication requires a valid Date or x-amz-date header")
    return date, signed_at


def _form_date(day: str, date: str) -> int:
    # The signature covers only the day, and some clients send the date without a time.
    signed_at = parse_amz_date(date) or parse_amz_date(f"{day}T000000Z")
    if signed_at is None:
        raise _malformed(f"invalid x-amz-date \"{date[:64]}\"; expecting YYYYMMDD'T'HHMMSS'Z'.")
    return signed_at


def _read_expires(text: str) -> int:
    """The seconds of ``X-Amz-Expires``: 0, which has always expired, to a week. Raises S3Error."""
    if len(text) < 6 and text.isascii() and text.isdecimal():
        return int(text)  # five digits are always less than a week

    digits = text.removeprefix("-")
    if not (digits.isascii() and digits.isdecimal()):
        raise _query_error("X-Amz-Expires should be a number")
    digits = digits.lstrip("0")
    if not digits:
        return 0
    if text.startswith("-"):
        raise _query_error("X-Amz-Expires must be non-negative")

    # The length is checked first, because `int` raises ValueError for thousands of digits.
    if len(digits) > 9 or int(digits) > WEEK:
        raise _query_error(
            "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be "
            f"less than {WEEK} seconds"
        )
    return int(digits)


def _check_payload(payload: str) -> None:
    if payload in _USUAL_PAYLOADS:
        return
    is_sha256 = len(payload) == 64 and not payload.strip(_HEX_DIGITS)
    if not is_sha256:
        raise invalid_argument(
            "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, "
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER "
            "or a valid sha256 value.",
            "x-amz-content-sha256",
            payload[:256],
        )


def _malformed(message: str, region: str | None = None) -> S3Error:
    return _error_with_region(
        "AuthorizationHeaderMalformed", f"The authorization header is malformed; {message}", region
    )


def _bad_credential(message: str, region: str | None = None) -> S3Error:
    text = f"Error parsing the X-Amz-Credential parameter; {message}"
    return _error_with_region("AuthorizationQueryParametersError", text, region)


def _query_error(message: str) -> S3Error:
    return S3Error("AuthorizationQueryParametersError", message)


def _error_with_region(code: str, message: str, region: str | None) -> S3Error:
    if region is None:
        return S3Error(code, message)
    return S3Error(code, message, headers={"x-amz-bucket-region": region}, Region=region)


def _two_mechanisms(authorization: str) -> S3Error:
    return invalid_argument(
        "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, Signature query string "
        "parameter or the Authorization header should be specified",
        "Authorization",
        _redacted(authorization),
    )


def _redacted(authorization: str) -> str:
    """The Authorization header as an error may show it."""
    if authorization.startswith("AWS"):
        return authorization[:256]

    # Other schemes have passwords. Browsers add them and hide them from a page, which can read the error.
    scheme, space, _ = authorization.partition(" ")
    return f"{scheme[:64]} REDACTED" if space else "REDACTED"


def _version_2_error() -> S3Error:
    error = S3Error(
        "InvalidRequest",
        "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256.",
    )
    error.add_note(
        "signed with Signature Version 2: configure the client for s3v4 (boto3: "
        "Config(signature_version='s3v4'); AWS CLI: aws configure set default.s3.signature_version s3v4), or "
        "set auth.legacy_sigv2"
    )
    return error
