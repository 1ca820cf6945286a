"""Turns errors of the SDK into faults of the contract.

Authority: "HTTP status and error codes for JSON" of Cloud Storage's documentation.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import requests
from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    Damaged,
    EncryptionRefused,
    StorageFault,
    Unavailable,
    Unsupported,
)
from bleepstore.storage._cloud_bucket import CONCLUSIVE_STATUSES
from bleepstore.storage.threads import ACCESS_STATUSES, STATUSES, encryption_refused, fault_of
from google.api_core.exceptions import GoogleAPICallError, RetryError
from google.auth.exceptions import GoogleAuthError, TransportError
from google.cloud.storage.exceptions import DataCorruption, InvalidResponse
from urllib3.exceptions import HTTPError

_REASONS: dict[str, type[StorageFault]] = {
    "objectUnderActiveHold": Unsupported,  # 403: the object has a hold
    "rateLimitExceeded": Unavailable,  # 403 or 429: more than one write per second to an object
    "retentionPolicyNotMet": Unsupported,
    "uploadTooLarge": Unsupported,
    "userRateLimitExceeded": Unavailable,
}
_STATUSES: dict[int, type[StorageFault]] = {
    **STATUSES,
    **dict.fromkeys(ACCESS_STATUSES, AccessRefused),
    416: Damaged,  # the object is shorter than the metadata says
}
_CONCLUSIVE_REASONS = frozenset(
    ("", "conditionnotmet", "notfound", "notmodified", "preconditionfailed", "requestedrangenotsatisfiable")
)
"""The reasons that confirm a conclusive status. An organization policy, for example, also causes a 412."""
NO_BUCKET = "bucket does not exist"
"""Part of the message if the bucket is missing. The service has no reason code for this."""
_DIGEST = "crc32c"
"""Part of the message if the bytes do not match their digest."""
_KMS = "Cloud KMS"
"""Part of the message if the service may not use a key. The reason code is only ``forbidden``."""
_NO_ANSWER = (requests.RequestException, HTTPError, OSError)
ERRORS = (GoogleAPICallError, RetryError, InvalidResponse)
"""Errors of the SDK for calls that the service refused."""


@contextmanager
def faults(what: str) -> Iterator[None]:
    """Turn errors of a call into a StorageFault whose message begins with ``what``."""
    try:
        yield
    except StorageFault:
        raise
    except Exception as error:
        if kind(error) is EncryptionRefused:
            raise encryption_refused(
                reason(error) or "InvalidRequest", _status(error) or 400, _text(error)
            ) from error
        raise fault_of(kind(error), what, _text(error)) from error


def kind(error: Exception) -> type[StorageFault]:
    if isinstance(error, RetryError):
        return Unavailable
    if (status := _status(error)) is not None:
        if status == 404 and NO_BUCKET in str(error):
            return AccessRefused
        if status == 400 and _DIGEST in str(error).lower():
            return BackendFailed  # the bytes were damaged in transit
        fault = _REASONS.get(reason(error)) or _kind_of_status(status, reason(error))
        about_key = reason(error).startswith("cloudKms") or (status in (400, 403) and _KMS in _text(error))
        return EncryptionRefused if about_key and fault is not Unavailable else fault
    if isinstance(error, DataCorruption):
        return Damaged
    if isinstance(error, GoogleAuthError):
        return Unavailable if _is_token_outage(error) else AccessRefused
    # All other errors mean that the SDK cannot parse the response.
    return Unavailable if isinstance(error, _NO_ANSWER) else BackendFailed


def _kind_of_status(status: int, reason_code: str) -> type[StorageFault]:
    # Emulators send the text of the status, such as "Not Found".
    is_known = reason_code.replace(" ", "").lower() in _CONCLUSIVE_REASONS
    if status in CONCLUSIVE_STATUSES and not is_known:
        return BackendFailed
    return _STATUSES.get(status, BackendFailed)


def _is_token_outage(error: BaseException | None) -> bool:
    """Whether the service for access tokens has failed. The library rarely sets ``retryable`` for this."""
    if isinstance(error, TransportError):
        # A machine without a service account gets this error too, with the response of its metadata server.
        return not any(getattr(argument, "status", None) in (403, 404) for argument in error.args)
    if isinstance(error, GoogleAuthError):
        return error.retryable or _is_token_outage(error.__cause__)
    return False


def may_pass(error: Exception) -> bool:
    """Whether to retry a call after this error."""
    return kind(error) is Unavailable


def _status(error: Exception) -> int | None:
    if isinstance(error, InvalidResponse):
        return int(error.response.status_code)
    return int(error.code) if isinstance(error, GoogleAPICallError) and error.code is not None else None


def reason(error: Exception) -> str:
    """The reason code of the service, or ``""``."""
    entries: Any = getattr(error, "errors", None) or _answer(error).get("errors")
    if not isinstance(entries, list):
        return ""
    for entry in entries:
        if isinstance(entry, dict) and entry.get("reason"):
            return str(entry["reason"])
    return ""


def _answer(error: Exception) -> Mapping[str, Any]:
    """The error in the response. It is JSON, or plain text if a download was refused."""
    answer: Any = getattr(error, "response", None)
    try:
        return dict(answer.json()["error"])
    except (AttributeError, ValueError, LookupError, TypeError):
        return {"message": getattr(answer, "text", "")}


_REQUEST = re.compile(r"\b(?:GET|PUT|POST|PATCH|DELETE) https?://\S+: ")
"""The SDK begins its messages with the URL. It is removed: the fault already has the name of the object."""
_QUERY = re.compile(r"\?[\w-]+=\S*")
"""An error of the connection has the URL. The query of a resumable upload lets anyone write to it."""


def _text(error: Exception) -> str:
    if isinstance(error, RetryError) and error.cause is not None:
        return _text(error.cause)
    text = str(_answer(error).get("message") or _REQUEST.sub("", str(error) or repr(error)))
    first = _QUERY.sub("", text.partition("\n")[0])
    if (status := _status(error)) is None:
        return first
    return f"HTTP {status} {reason(error)}".strip() + f": {first.removeprefix(f'{status} ')}"
