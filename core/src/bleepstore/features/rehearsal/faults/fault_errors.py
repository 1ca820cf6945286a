"""The errors that a fault can send: those of this server, and those that only AWS sends.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
"""

from __future__ import annotations

from bleepstore.errors import CODES, S3Error
from bleepstore.exchange import Exchange
from bleepstore.features.rehearsal.faults.fault import Fault

_ONLY_ON_AWS = {
    "AccountProblem": (403, "There is a problem with your AWS account."),
    "AllAccessDisabled": (403, "All access to this object has been disabled"),
    "InvalidObjectState": (403, "The operation is not valid for the object's storage class"),
}


class InjectedError(S3Error):
    codes = _ONLY_ON_AWS | CODES


def error_of(fault: Fault, x: Exchange) -> S3Error:
    """The error of a fault that has one, for this request."""
    assert fault.error is not None
    return InjectedError(fault.error, fault.message)
