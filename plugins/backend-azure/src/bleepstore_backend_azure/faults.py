"""Turns errors of the SDK into faults of the contract.

Authority: "Blob service error codes" and "Common REST API error codes" of Azure Storage.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager

from azure.core.exceptions import (
    AzureError,
    ClientAuthenticationError,
    HttpResponseError,
    IncompleteReadError,
    ServiceRequestError,
    ServiceResponseError,
)
from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    BlobMissing,
    Damaged,
    EncryptionRefused,
    StorageFault,
    TokenMismatch,
    Unavailable,
    Unsupported,
)
from bleepstore.storage._cloud_bucket import CONCLUSIVE_STATUSES
from bleepstore.storage.backend import Archived
from bleepstore.storage.threads import ACCESS_STATUSES, STATUSES, encryption_refused, fault_of
from requests.exceptions import ChunkedEncodingError
from urllib3.exceptions import HTTPError

ARCHIVED = ("BlobArchived", "BlobBeingRehydrated")
"""409: the blob is in the archive tier, or is leaving it, which takes hours."""

_CODES: dict[str, type[StorageFault]] = {
    **dict.fromkeys(ARCHIVED, Archived),
    "BlobAlreadyExists": TokenMismatch,  # 409: If-None-Match: *
    "BlobImmutableDueToLegalHold": Unsupported,  # 409
    "BlobImmutableDueToPolicy": Unsupported,  # 409
    "BlobNotFound": BlobMissing,
    "BlockCountExceedsLimit": Unsupported,  # 409: 50,000 blocks of a blob, 100,000 that are not committed
    "BlockListTooLong": Unsupported,
    "ConditionNotMet": TokenMismatch,
    "ContainerBeingDeleted": BackendFailed,
    "ContainerDisabled": AccessRefused,  # 409
    "ContainerNotFound": AccessRefused,
    "Crc64Mismatch": Unavailable,  # 400: the bytes were damaged in transit
    "InvalidAuthenticationInfo": AccessRefused,  # 400 or 401
    "InvalidBlockList": BlobMissing,  # 400: blocks of parts that were deleted
    "InvalidBlobOrBlock": BlobMissing,
    "InvalidBlobType": Unsupported,  # 409: an append or page blob
    "InvalidMetadata": Unsupported,
    "InvalidRange": Damaged,  # 416: the blob is shorter than the metadata says
    "InvalidResourceName": Unsupported,
    "InvalidUri": Unsupported,
    "LeaseIdMissing": Unsupported,  # 412: another program has a lease on the blob
    "Md5Mismatch": Unavailable,  # 400
    "MetadataTooLarge": Unsupported,
    "OutOfRangeInput": Unsupported,
    "PendingCopyOperation": Unavailable,  # 409
    "RequestBodyTooLarge": Unsupported,
    "RequestUrlFailedToParse": Unsupported,
    "SnapshotsPresent": Unsupported,  # 409
    "SourceConditionNotMet": BlobMissing,
    "TargetConditionNotMet": TokenMismatch,
}
"""Some codes are missing because the status says more, for example CannotVerifyCopySource."""
_STATUSES: dict[int, type[StorageFault]] = {
    **STATUSES,
    **dict.fromkeys(ACCESS_STATUSES, AccessRefused),
    416: Damaged,
}
_NO_ANSWER = (ServiceRequestError, ServiceResponseError, IncompleteReadError)
_QUERY = re.compile(r"\?[\w-]+=\S*")
"""An error of the connection has the URL, whose query can have a shared access signature."""


@contextmanager
def faults(what: str) -> Iterator[None]:
    """Turn errors of a call into a StorageFault whose message begins with ``what``."""
    try:
        yield
    except AzureError as error:
        if isinstance(error, HttpResponseError) and kind(error) is EncryptionRefused:
            raise encryption_refused(code(error), error.status_code or 400, _text(error)) from error
        raise fault_of(kind(error), what, _text(error)) from error
    except StorageFault:
        raise
    except (OSError, HTTPError) as error:  # an error of the connection that the SDK does not translate
        raise Unavailable(f"{what}: {_QUERY.sub('', str(error))}") from error
    except Exception as error:  # the SDK cannot parse the response
        raise BackendFailed(f"{what}: {_QUERY.sub('', repr(error))}") from error


def kind(error: AzureError) -> type[StorageFault]:
    if isinstance(error, HttpResponseError) and error.status_code is not None:
        if _is_from_proxy(error):
            return Unavailable
        fault = _CODES.get(code(error)) or _kind_of_status(error.status_code, code(error))
        # Errors of Key Vault may concern the key of the whole account. They stay refusals of access.
        about_scope = "Encryption" in code(error) and not code(error).startswith("KeyVault")
        return EncryptionRefused if about_scope and not issubclass(fault, Unavailable) else fault
    if isinstance(error, ClientAuthenticationError):  # there are no credentials, so nothing was sent
        return AccessRefused
    # If the connection breaks within a body, the SDK wraps that error in a plain HttpResponseError.
    is_cut_off = isinstance(error.inner_exception, ChunkedEncodingError)
    return Unavailable if is_cut_off or isinstance(error, _NO_ANSWER) else BackendFailed


def _kind_of_status(status: int, error_code: str) -> type[StorageFault]:
    # This code comes with the status that the source of a copy has returned.
    if status in CONCLUSIVE_STATUSES and error_code not in ("", "CannotVerifyCopySource"):
        return BackendFailed
    return _STATUSES.get(status, BackendFailed)


def _is_from_proxy(error: AzureError) -> bool:
    """Whether a 404 lacks x-ms-error-code, which Azure always sends ("Status and error codes")."""
    return getattr(error, "status_code", None) == 404 and not code(error)


def code(error: AzureError) -> str:
    """The error code of the service, or ``""``."""
    named = getattr(error, "error_code", None)
    return str(getattr(named, "value", named) or "")


def _text(error: AzureError) -> str:
    if _is_from_proxy(error):
        return "HTTP 404, but not from Azure: check the endpoint, and the service behind its proxy"
    first = _QUERY.sub("", str(error.message).partition("\n")[0])
    if (status := getattr(error, "status_code", None)) is None:
        return first
    return f"HTTP {status} {code(error)}".strip() + f": {first}"
