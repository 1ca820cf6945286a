"""The errors that a fault can send: those of this server, and those that only AWS sends.

Authority: the shape Error in the model of S3, and
https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
"""

from __future__ import annotations

from bleepstore.auth.refused_attempts import BAD_CREDENTIALS
from bleepstore.auth.regions import default_region
from bleepstore.errors import CODES, S3Error
from bleepstore.exchange import Exchange
from bleepstore_iam.iam_errors import IamError

from bleepstore_testing.rehearsal.client_requests import INJECTED
from bleepstore_testing.rehearsal.faults.fault import Fault

_ONLY_ON_AWS = {
    "AccountProblem": (403, "There is a problem with your AWS account."),
    "AllAccessDisabled": (403, "All access to this object has been disabled"),
    "AmbiguousGrantByEmailAddress": (400, "The email address is associated with more than one account."),
    "CredentialsNotSupported": (400, "This request does not support credentials."),
    "CrossLocationLoggingProhibited": (403, "Cross-location logging not allowed."),
    "EncryptionTypeMismatch": (400, "The existing object was created with a different encryption type."),
    "IncorrectNumberOfFilesInPostRequest": (400, "POST requires exactly one file upload per request."),
    "InlineDataTooLarge": (400, "Inline data exceeds the maximum allowed size."),
    "InvalidObjectState": (403, "The operation is not valid for the object's storage class"),
    "InvalidPayer": (403, "All access to this object has been disabled."),
    "InvalidSecurity": (403, "The provided security credentials are not valid."),
    "InvalidWriteOffset": (400, "The write offset does not match the current object size."),
    "KMS.DisabledException": (400, "The KMS key is disabled."),
    "KMS.InvalidKeyUsageException": (400, "The KMS key cannot be used for this operation."),
    "KMS.KMSInvalidStateException": (400, "The state of the KMS key is not valid for this request."),
    "MaxMessageLengthExceeded": (400, "Your request was too big."),
    "NoLoggingStatusForKey": (400, "There is no such thing as a logging status subresource for a key."),
    "NotModified": (304, "Not Modified"),
    "NotSignedUp": (403, "Your account is not signed up for the Amazon S3 service."),
    "ObjectAlreadyInActiveTierError": (403, "This action is not allowed against this storage tier."),
    "ObjectNotInActiveTierError": (403, "The source object of the copy is not in the active tier."),
    "PermanentRedirect": (301, "The bucket must be addressed using the specified endpoint."),
    "Redirect": (307, "Temporary redirect."),
    "RequestIsNotMultiPartContent": (400, "Bucket POST must be of the enclosure-type multipart/form-data."),
    "RequestTorrentOfBucketError": (400, "Requesting the torrent file of a bucket is not permitted."),
    "RestoreAlreadyInProgress": (409, "Object restore is already in progress."),
    "TemporaryRedirect": (307, "You are being redirected to the bucket while DNS updates."),
    "TokenRefreshRequired": (400, "The provided token must be refreshed."),
    "TooManyBuckets": (400, "You have attempted to create more buckets than allowed."),
    "TooManyParts": (400, "You have attempted to add more parts than the maximum of 10000."),
    "UserKeyMustBeSpecified": (400, "The bucket POST must contain the specified field name."),
}
_OF_PROXIES = {
    "BadGateway": (502, "Bad Gateway"),
    "GatewayTimeout": (504, "Gateway Timeout"),
    "TooManyRequests": (429, "Too Many Requests"),
}
"""Statuses that S3 does not use, but proxies and other stores do."""


class InjectedError(S3Error):
    codes = _ONLY_ON_AWS | _OF_PROXIES | CODES


class InjectedIamError(IamError):
    """An error of IAM or STS, which have another document."""

    codes = {
        "InternalError": CODES["InternalError"],
        "InternalFailure": IamError.codes["ServiceFailure"],
        "RegionDisabledException": (403, "STS is not activated in this region."),
        "Throttling": (400, "Rate exceeded"),
    } | (_OF_PROXIES | IamError.codes)


def error_of(fault: Fault, x: Exchange) -> S3Error:
    """The error of a fault that has one, for this request."""
    assert fault.error is not None
    error = (InjectedError if x.operation.service == "s3" else InjectedIamError)(fault.error, fault.message)
    if error.status == 403 or error.code in BAD_CREDENTIALS:
        error.add_note(INJECTED)
    if error.status in (301, 307):
        # Without this header, boto3 asks with HeadBucket, and does so endlessly if that is redirected.
        error.headers["x-amz-bucket-region"] = default_region(x.services.settings)
        error.elements["Endpoint"] = x.host
    if error.status == 307:
        query = f"?{x.raw_query}" if x.raw_query else ""
        error.headers["location"] = f"{x.scheme}://{x.host}{x.root_path}{x.raw_path}{query}"
    return error
