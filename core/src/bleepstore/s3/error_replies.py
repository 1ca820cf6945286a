"""Converts exceptions of metadata engines and storage backends to S3 errors, and S3 errors to replies.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
"""

from __future__ import annotations

import logging

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.kms import KeyUnavailable
from bleepstore.metadata import (
    MetadataBusy,
    MetadataDamaged,
    MetadataFull,
    MetadataOutage,
    MetadataUnavailable,
    Reason,
    Refused,
)
from bleepstore.monitoring.metric_registry import DAMAGED_READS
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    BlobMissing,
    Damaged,
    DiskUnavailable,
    EncryptionRefused,
    KeyTooLong,
    NotMounted,
    OutOfSpace,
    ReadOnly,
    StorageFault,
    StoreMismatch,
    Unavailable,
    Unsupported,
    UploadConflict,
)
from bleepstore.storage.backend import Unordered

FAULTS = (Refused, MetadataBusy, MetadataFull, MetadataUnavailable, StorageFault)
"""The exceptions that :func:`s3_error` converts."""
OUTAGES = (MetadataBusy, MetadataUnavailable, Unavailable)
"""Temporary failures that the request did not cause. SDKs retry a request that is answered with a 503."""
ACCOUNT_ID = "x-amz-account-id"
CONTROL_PATH = "/v20180820/"
"""A request with this path and the header ACCOUNT_ID is for S3 Control, whatever bucket its host names."""
NOT_MOUNTED = (
    "The served folder, or a folder in it, does not appear to be mounted. Nothing was changed. Ask the "
    "server's operator to check `bleepstore status`."
)
DAMAGED_METADATA = (
    "The metadata that this request needs is damaged. Nothing was changed. Ask the server's operator to "
    "run `bleepstore status`, which shows how to repair it."
)
UNAVAILABLE = "A disk, node or cloud that stores the data is not available or is busy. Try again later."
"""The usual message of SlowDown would blame the client's request rate."""
EARLIER_WRITE = "An earlier write of this key has not finished, or its result is unknown. Try again later."
READ_ONLY = "Access Denied because the folder is served read-only."
READ_ONLY_BUCKET = "Access Denied because the cloud bucket is served read-only."
MARKER_LOST = (
    "This gateway has stopped writing, because its marker in the cloud was deleted or claimed. Ask the "
    "server's operator to check `bleepstore status`."
)
TRIAL = "Access Denied because this store is a test restore (restore --trial), which only reads its storage."
FILE_REFUSED = (
    "The file system denies the server access to {}. Ask the server's operator to check the owner and mode "
    "of the file and its folders."
)

log = logging.getLogger("bleepstore.s3")

# Characters that XML 1.0 cannot represent, and characters that must be escaped.
_ESCAPES = dict.fromkeys((*range(0x20), 0xFFFE, 0xFFFF), "\ufffd")
_ESCAPES |= {0x09: "\t", 0x0A: "\n", 0x0D: "&#13;", ord("&"): "&amp;", ord("<"): "&lt;", ord(">"): "&gt;"}


def s3_error(fault: Exception, x: Exchange) -> S3Error:
    """The error that the client gets. If an operator must act, the cause is logged."""
    if isinstance(fault, Refused):
        return _refused(fault, x)
    note_fault(fault, x)
    if isinstance(fault, NotMounted):  # its text has a path of this machine
        return _noted(S3Error("ServiceUnavailable", NOT_MOUNTED), fault)
    if isinstance(fault, ReadOnly):
        message = READ_ONLY if x.services.objects.is_watched else READ_ONLY_BUCKET
        return _noted(S3Error("AccessDenied", TRIAL if x.services.is_trial else message), fault)
    if isinstance(fault, StoreMismatch) and isinstance(fault, Unavailable):  # a gateway's MarkerLost
        return _noted(S3Error("ServiceUnavailable", MARKER_LOST), fault)
    if isinstance(fault, DiskUnavailable):
        return _noted(S3Error("SlowDown", UNAVAILABLE), fault)
    if isinstance(fault, Unavailable):
        log.warning("%s failed with status 503, request %s: %s", x.operation.name, x.request_id, fault)
        return S3Error("SlowDown", UNAVAILABLE)
    if isinstance(fault, MetadataBusy):
        return S3Error("SlowDown")
    if isinstance(fault, KeyUnavailable):  # the keyring has logged the cause
        return S3Error("InternalError", "The encryption key is not available: see the server log.")
    if isinstance(fault, MetadataDamaged):
        return _metadata_damaged(fault, x)
    if isinstance(fault, MetadataOutage):
        log.warning("%s failed with status 503, request %s: %s", x.operation.name, x.request_id, fault)
        return S3Error("ServiceUnavailable")
    if isinstance(fault, MetadataFull | OutOfSpace):
        return _noted(S3Error("InsufficientStorage"), fault)
    if isinstance(fault, AccessRefused):
        if x.services.objects.is_watched:
            return _noted(S3Error("UpstreamAccessDenied", FILE_REFUSED.format(fault)), fault)
        return _noted(S3Error("UpstreamAccessDenied"), fault)
    if isinstance(fault, UploadConflict):
        return S3Error("ConditionalRequestConflict")
    if isinstance(fault, Unordered):
        return _noted(S3Error("NotImplemented", f"This bucket cannot be listed: {fault}."), fault)
    if isinstance(fault, KeyTooLong):
        return S3Error("KeyTooLongError", f"Your key is too long: {fault}")
    if isinstance(fault, EncryptionRefused):
        return _encryption_refused(fault)
    if isinstance(fault, Unsupported):
        return S3Error("InvalidRequest", f"The storage backend cannot {_attempted(x)}: {fault}")
    text = f"{type(fault).__name__}: {fault}"  # a traceback would only show this server's code
    log.error("%s %s failed, request %s: %s", x.method, x.operation.name, x.request_id, text)
    return S3Error("InternalError")


def _attempted(x: Exchange) -> str:
    if x.operation.name == "CreateBucket":
        return "create this bucket"
    if x.operation.name in ("DeleteObject", "DeleteObjects"):
        return "delete this object"
    return "read this object" if x.method in ("GET", "HEAD") else "store this object"


def note_fault(fault: Exception, x: Exchange) -> None:
    """Count damage, and put it on the list of problems."""
    if isinstance(fault, Damaged):
        DAMAGED_READS.add(x.services)
    # In a gateway, other programs may delete objects.
    if isinstance(fault, Damaged) or (
        isinstance(fault, BlobMissing) and not x.services.storage.capabilities.shared
    ):
        from bleepstore.upkeep.damaged_objects import record_failed_read

        record_failed_read(x, fault)
    elif isinstance(fault, Unavailable | BackendFailed) and (
        monitor := x.services.shared.get(ProblemMonitor)
    ):
        monitor.suspect_storage()


def _noted(error: S3Error, fault: Exception) -> S3Error:
    """The error with its cause as a note, for the log of :mod:`bleepstore.auth.refused_attempts`.

    Such a failure affects many requests, and a log line for each of them would fill the disk.
    """
    error.add_note(_cause(fault))
    return error


def _cause(fault: Exception) -> str:
    return str(next(iter(getattr(fault, "__notes__", ())), fault))


def _metadata_damaged(fault: MetadataDamaged, x: Exchange) -> S3Error:
    from bleepstore.monitoring.recovery_advice import for_backend

    error = S3Error("InternalError", DAMAGED_METADATA)
    error.add_note(for_backend(_cause(fault), x.services.settings))
    return error


def _encryption_refused(fault: EncryptionRefused) -> S3Error:
    """The error with the code of the cloud. A 404 would seem to be about the object, so it becomes 400."""
    error = S3Error(
        {403: "AccessDenied", 501: "NotImplemented"}.get(fault.status, "InvalidRequest"), str(fault)
    )
    error.code = fault.code
    return _noted(error, fault)


def _refused(refused: Refused, x: Exchange) -> S3Error:
    bucket = x.bucket_name or ""
    key = x.key or ""
    match refused.reason:
        case Reason.NO_SUCH_BUCKET:
            return S3Error("NoSuchBucket", BucketName=bucket)
        case Reason.BUCKET_NOT_EMPTY:
            return S3Error("BucketNotEmpty", refused.detail or None, BucketName=bucket)
        case Reason.BUCKET_STATE:
            return S3Error("InvalidBucketState", refused.detail, BucketName=bucket)
        case Reason.LOCKED:
            error = S3Error("AccessDenied", "Access Denied because object protected by object lock")
            if refused.detail:
                error.add_note(f"object lock: {refused.detail}")
            return error
        case Reason.BUCKET_EXISTS:
            return S3Error("BucketAlreadyExists", BucketName=bucket)
        case Reason.NO_SUCH_KEY:
            return S3Error("NoSuchKey", Key=key)
        case Reason.NO_SUCH_VERSION:
            return S3Error("NoSuchVersion", Key=key, VersionId=x.query.get("versionId", "null"))
        case Reason.NO_SUCH_UPLOAD:
            return S3Error("NoSuchUpload", UploadId=x.query.get("uploadId", ""))
        case Reason.IF_MATCH | Reason.IF_NONE_MATCH:
            return S3Error("PreconditionFailed", Condition=refused.reason.value)
        case (
            Reason.UPLOAD_CHANGED
            | Reason.SOURCE_CHANGED
            | Reason.OBJECT_CHANGED
            | Reason.DOCUMENT_CHANGED
            | Reason.IAM_CHANGED
            | Reason.JOB_STATE
        ):
            return S3Error("OperationAborted")
        case Reason.HELD:
            return S3Error("SlowDown", EARLIER_WRITE)
        case Reason.QUOTA_EXCEEDED:
            return S3Error("QuotaExceeded", refused.detail, BucketName=bucket)
        case Reason.TOO_MANY_ANNOTATIONS:
            return S3Error("AnnotationLimitExceeded")
        case Reason.REPLICA_EXISTS:
            return S3Error("ReplicaExists", Key=key)
        case Reason.RESTORE_RUNNING:
            return S3Error("RestoreAlreadyInProgress")
        case Reason.TOKEN_REUSED:
            return S3Error("IdempotencyParameterMismatch")
        case Reason.RESERVATION_LOST | Reason.NOT_FOR_TESTS:
            return S3Error("InternalError")


def _element(name: str, text: str) -> str:
    return f"<{name}>{text.translate(_ESCAPES)}</{name}>"


def error_document(
    error: S3Error, resource: str, request_id: str, host_id: str, *, control: bool = False
) -> bytes:
    """The XML document of an error, in UTF-8. ``resource`` is the path of the request.

    ``control``: in the form of S3 Control. Without its outer element, the SDK for Go finds no code.
    """
    details = error.elements
    if error.code == "InvalidURI":
        details = {"URI": resource, **details}
    elements = [("Code", error.code), ("Message", error.message), *details.items(), ("Resource", resource)]
    inner = "".join(_element(name, text) for name, text in elements)
    ids = _element("RequestId", request_id) + _element("HostId", host_id)
    root = (
        f"<ErrorResponse><Error>{inner}</Error>{ids}</ErrorResponse>"
        if control
        else f"<Error>{inner}{ids}</Error>"
    )
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{root}'.encode(errors="replace")


def error_reply(
    error: S3Error, resource: str, request_id: str, host_id: str, *, control: bool = False
) -> Reply:
    return Reply(
        status=error.status,
        headers={"content-type": "application/xml", **error.headers},
        body=error.document or error_document(error, resource, request_id, host_id, control=control),
    )
