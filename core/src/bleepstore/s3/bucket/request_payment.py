"""Requester pays: other accounts pay for their requests to a bucket.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/RequesterPaysBuckets.html
This server does not bill anybody. But as on AWS, other accounts must agree to pay with the header
``x-amz-request-payer: requester``, which :mod:`bleepstore.s3.authorization` checks.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.s3.authorization import REQUESTER_PAYS
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml.shapes import RequestPaymentConfiguration

OWNER = "BucketOwner"
REQUESTER = "Requester"


async def _check(x: Exchange, requested: RequestPaymentConfiguration) -> RequestPaymentConfiguration | None:
    if requested.payer not in (OWNER, REQUESTER):
        raise S3Error("MalformedXML")
    return requested if requested.payer == REQUESTER else None


REQUEST_PAYMENT = Configuration(
    name=REQUESTER_PAYS,
    shape=RequestPaymentConfiguration,
    absent=RequestPaymentConfiguration(payer=OWNER),
    check=_check,
)
