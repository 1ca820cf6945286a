"""Turns errors of the SDK into faults of the contract.

Authority: "Error responses" of the S3 API reference, "Conditional writes" of the user guide.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager

from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    BlobMissing,
    EncryptionRefused,
    KeyTooLong,
    OutOfSpace,
    StorageFault,
    TokenMismatch,
    Unavailable,
    Unsupported,
)
from bleepstore.storage._cloud_bucket import CONCLUSIVE_STATUSES
from bleepstore.storage.backend import Archived
from bleepstore.storage.threads import ACCESS_STATUSES, STATUSES, encryption_refused, fault_of
from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ConnectionError,
    CredentialRetrievalError,
    HTTPClientError,
    IncompleteReadError,
    NoCredentialsError,
    ParamValidationError,
    PartialCredentialsError,
    SSOError,
    TokenRetrievalError,
)
from botocore.parsers import ResponseParserError
from urllib3.exceptions import HTTPError

CONFLICT = "ConditionalRequestConflict"
"""409: another write of the object is running. The same call succeeds or fails a moment later."""
LOCKED = "ObjectLockedByBucketPolicy"
"""A bucket lock of Cloudflare R2 refuses to overwrite or delete the object ("Error codes" of R2)."""

_CODES: dict[str, type[StorageFault]] = {
    "AuthorizationHeaderMalformed": AccessRefused,  # 400: another region
    "BadDigest": Unavailable,  # 400: the bytes were damaged in transit
    "BandwidthLimitExceeded": Unavailable,
    CONFLICT: Unavailable,
    "EntityTooLarge": Unsupported,
    "EntityTooSmall": Unsupported,  # a part that is not the last
    "ExistingObjectIsDirectory": Unsupported,  # 409 of services that store keys as files and folders
    "ExistingObjectIsFile": Unsupported,
    "ExpiredToken": AccessRefused,  # 400
    "IDPCommunicationError": Unavailable,  # 400 of STS
    "IncompleteBody": Unavailable,
    "InternalError": Unavailable,
    "InvalidDigest": BackendFailed,
    "InvalidObjectState": Archived,  # 403
    "InvalidPart": BlobMissing,  # 400: the part was replaced
    "InvalidPartOrder": BackendFailed,
    "InvalidRange": TokenMismatch,  # 416: the object is shorter now
    "InvalidToken": AccessRefused,  # 400
    "KMS.DependencyTimeoutException": Unavailable,
    "KMS.KMSInternalException": Unavailable,
    "KMS.KeyUnavailableException": Unavailable,
    "KMS.ThrottlingException": Unavailable,  # 400
    "KeyTooLongError": KeyTooLong,
    "MalformedDate": Unsupported,  # 400: an invalid Expires, which AWS accepts
    "MetadataTooLarge": Unsupported,
    "NoSuchBucket": AccessRefused,
    "NoSuchKey": BlobMissing,
    "NoSuchUpload": BlobMissing,
    "NotFound": BlobMissing,
    "NotImplemented": Unsupported,
    "OperationAborted": Unavailable,  # 409
    "PreconditionFailed": TokenMismatch,
    "PriorRequestNotComplete": Unavailable,
    "QuotaExceeded": OutOfSpace,
    "RequestLimitExceeded": Unavailable,
    "RequestThrottled": Unavailable,
    "RequestTimeout": Unavailable,  # 400
    "ServiceUnavailable": Unavailable,
    "SlowDown": Unavailable,
    "Throttling": Unavailable,
    "ThrottlingException": Unavailable,
    "TokenRefreshRequired": AccessRefused,  # 400
    "TooManyRequests": Unavailable,
    "XAmzContentSHA256Mismatch": Unavailable,  # 400, as BadDigest
    "XMinioAdminBucketQuotaExceeded": OutOfSpace,  # 400 of MinIO
}
_STATUSES: dict[int, type[StorageFault]] = {
    **STATUSES,
    **dict.fromkeys(ACCESS_STATUSES, AccessRefused),
    409: Unavailable,
    416: TokenMismatch,  # the object is shorter now
}
_IMPOSSIBLE_NAME = ("KeyTooLongError", "XMinioInvalidObjectName", "XMinioInvalidResourceName")
"""Error codes for a name that no object of the service can have."""
_ABOUT_ENCRYPTION = re.compile(r"\bKMS\b|\b[Ee]ncryption\b")
_DENIED_ENCRYPTION = re.compile(r"\bkms:[A-Z]|\(SSE-C\)")
"""The message of a 403 has these words if it is about an action of KMS, or a bucket that blocks SSE-C."""
_SIGN_IN_OPERATIONS = ("AssumeRole", "AssumeRoleWithWebIdentity", "CreateToken", "GetRoleCredentials")
"""The SDK calls these to get credentials. Their errors are not about the object."""
ERRORS = (BotoCoreError, ClientError, HTTPError, ResponseParserError)
"""Errors of the SDK, and of reading its response bodies."""


@contextmanager
def faults(what: str) -> Iterator[None]:
    """Turn errors of a call into a StorageFault whose message begins with ``what``."""
    try:
        yield
    except ERRORS as error:
        if isinstance(error, ClientError) and kind(error) is EncryptionRefused:
            raise encryption_refused(code(error), status(error), _message(error)) from error
        raise fault_of(kind(error), what, _text(error)) from error
    except OSError as error:  # an error of the connection that the SDK does not translate
        raise Unavailable(f"{what}: {error}") from error
    except StorageFault:
        raise
    except Exception as error:  # the response is incomplete, or the SDK cannot parse it
        raise fault_of(BackendFailed, what, repr(error)) from error


def kind(error: Exception) -> type[StorageFault]:
    if isinstance(error, ClientError):
        fault = _CODES.get(code(error)) or _kind_of_status(error)
        if error.operation_name in _SIGN_IN_OPERATIONS:
            return Unavailable if fault is Unavailable or status(error) >= 500 else AccessRefused
        is_refusal = not issubclass(fault, Unavailable)
        return EncryptionRefused if is_refusal and _is_about_encryption(error) else fault
    if isinstance(error, ParamValidationError):
        return Unsupported
    if isinstance(error, NoCredentialsError | PartialCredentialsError | SSOError | TokenRetrievalError):
        return AccessRefused
    if isinstance(error, CredentialRetrievalError):  # of a container's endpoint, or of a credential process
        return Unavailable
    no_answer = isinstance(error, ConnectionError | HTTPClientError | HTTPError | IncompleteReadError)
    return Unavailable if no_answer else BackendFailed


def is_missing(error: ClientError) -> bool:
    """Whether the error of a GetObject proves that there is no such object."""
    return kind(error) is BlobMissing or code(error) in _IMPOSSIBLE_NAME


def _kind_of_status(error: ClientError) -> type[StorageFault]:
    if has_code(error) and status(error) in CONCLUSIVE_STATUSES:
        return BackendFailed
    return _STATUSES.get(status(error), BackendFailed)


def _is_about_encryption(error: ClientError) -> bool:
    # Errors of the key service have their own codes. Other refusals differ only in their message.
    if code(error).startswith(("KMS.", "kms:")):  # AWS, MinIO
        return True
    if code(error) in (
        "InvalidArgument",
        "InvalidRequest",
        "InvalidEncryptionAlgorithmError",
        "NotImplemented",
    ):
        return _ABOUT_ENCRYPTION.search(_message(error)) is not None
    return code(error) == "AccessDenied" and _DENIED_ENCRYPTION.search(_message(error)) is not None


def _message(error: ClientError) -> str:
    return str(error.response.get("Error", {}).get("Message") or "")


def code(error: Exception) -> str:
    """The error code of S3. It is the status if the response had no body, and ``""`` without a response."""
    return str(error.response.get("Error", {}).get("Code", "")) if isinstance(error, ClientError) else ""


def has_code(error: ClientError) -> bool:
    return code(error) not in ("", str(status(error)))


def status(error: ClientError) -> int:
    return int(error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0))


def may_have_happened(error: Exception) -> bool:
    """Whether the call may have succeeded, although the service answered with an error.

    If the service did not answer at all, this is false: another call would take as long, and the core looks
    at the object later.
    """
    if not isinstance(error, ClientError):
        return False
    retried = error.response.get("ResponseMetadata", {}).get("RetryAttempts", 0)
    return bool(retried) or status(error) >= 500


def _text(error: Exception) -> str:
    text = re.sub(r"://[^/\s]*@", "://", str(error))  # AWS_ENDPOINT_URL can have a password
    if isinstance(error, ClientError):
        named = "" if code(error).isdecimal() else code(error)
        answer = f"HTTP {status(error)} {named}".strip()
        text = f"{answer} for {error.operation_name}: {_message(error)}".removesuffix(": ")
    return ": ".join(text.split(":\n", 1)).partition("\n")[0]
