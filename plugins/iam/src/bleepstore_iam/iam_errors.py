"""The errors of IAM and STS, and their document.

Authority: https://docs.aws.amazon.com/IAM/latest/APIReference/CommonErrors.html and the SDK's model.
"""

from __future__ import annotations

import logging

from bleepstore.errors import S3Error
from bleepstore.metadata import MetadataBusy, MetadataDamaged, MetadataFull, MetadataUnavailable, Refused
from bleepstore.s3.error_replies import DAMAGED_METADATA
from bleepstore.xml.document_writer import escape

CODES: dict[str, tuple[int, str]] = {
    "AccessDenied": (403, "Access Denied"),
    "ConcurrentModification": (409, "The entity was changed by another request. Please try again."),
    "DeleteConflict": (409, "Cannot delete entity, must remove what depends on it first."),
    "EntityAlreadyExists": (409, "The entity already exists."),
    "ExpiredToken": (400, "The security token included in the request is expired."),
    "IncompleteSignature": (400, "The request signature does not conform to AWS standards."),
    "InvalidAction": (400, "The action or operation requested is not valid."),
    "InvalidClientTokenId": (403, "The security token included in the request is invalid."),
    "InvalidInput": (400, "An invalid or out-of-range value was supplied for the input parameter."),
    "LimitExceeded": (409, "The request would exceed a limit of the account."),
    "MalformedPolicyDocument": (400, "The policy is not well-formed."),
    "MissingAuthenticationToken": (403, "Request is missing Authentication Token"),
    "NoSuchEntity": (404, "The entity cannot be found."),
    "NotImplemented": (501, "The operation is not implemented."),
    "PackedPolicyTooLarge": (400, "The session policies are too large."),
    "RequestExpired": (400, "The request is too old, or its time is in the future."),
    "ServiceFailure": (500, "The request processing has failed because of an unknown error."),
    "ServiceUnavailable": (503, "The request has failed due to a temporary failure of the server."),
    "SignatureDoesNotMatch": (403, S3Error.codes["SignatureDoesNotMatch"][1]),
    "UnmodifiableEntity": (400, "The entity cannot be changed."),
    "ValidationError": (400, "The input fails to satisfy the constraints of the service."),
}
_FROM_S3 = {
    "AuthorizationHeaderMalformed": "IncompleteSignature",
    "InvalidAccessKeyId": "InvalidClientTokenId",
    "InvalidToken": "InvalidClientTokenId",
    "MalformedPolicy": "MalformedPolicyDocument",
    "RequestTimeTooSkewed": "RequestExpired",
}
"""Codes of IAM for errors from authentication and from the reader of policies."""
OUTAGES = (MetadataBusy, MetadataUnavailable)
FAULTS = (Refused, MetadataFull, *OUTAGES)
"""Exceptions that :func:`iam_error` converts, in addition to S3Error."""

log = logging.getLogger("bleepstore.iam")


class IamError(S3Error):
    codes = CODES


def iam_error(fault: Exception) -> IamError:
    """Convert an error from authentication, the reader of policies or the metadata."""
    if isinstance(fault, IamError):
        return fault
    if isinstance(fault, MetadataDamaged):
        return IamError("ServiceFailure", DAMAGED_METADATA)
    if isinstance(fault, OUTAGES):
        reason = str(fault) if isinstance(fault, MetadataBusy) else ""
        return IamError("ServiceUnavailable", reason or None)
    if isinstance(fault, S3Error):
        code = _FROM_S3.get(fault.code, fault.code)
        if code not in CODES:
            code = "ServiceFailure" if fault.status >= 500 else "ValidationError"
        error = IamError(code, None if code == "InvalidClientTokenId" else fault.message)
        if code == "MalformedPolicyDocument":
            error.elements = fault.elements
        for note in getattr(fault, "__notes__", ()):
            error.add_note(note)
        return error
    log.error("a request to IAM failed: %s: %s", type(fault).__name__, fault)
    return IamError("ServiceFailure")


def error_document(error: IamError, namespace: str, request_id: str) -> bytes:
    """The XML document of an error."""
    kind = "Receiver" if error.status >= 500 else "Sender"
    more = "".join(f"<{name}>{escape(text)}</{name}>" for name, text in error.elements.items())
    return (
        f'<ErrorResponse xmlns="{namespace}"><Error><Type>{kind}</Type><Code>{error.code}</Code>'
        f"<Message>{escape(error.message)}</Message>{more}</Error>"
        f"<RequestId>{request_id}</RequestId></ErrorResponse>"
    ).encode()
