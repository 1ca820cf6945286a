"""Account-regional bucket names: ``PREFIX-ACCOUNT-REGION-an``, which no other account can use.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/gpbucketnamespaces.html
The error for a missing header is from https://github.com/ansible-collections/amazon.aws/issues/2935
"""

from __future__ import annotations

import re

from bleepstore.access import Account
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange

HEADER = "x-amz-bucket-namespace"
_ACCOUNT_REGIONAL = re.compile(r".+-[0-9]{12}-[a-z]+(?:-[a-z]+)+-[0-9]+-an")


def check_namespace(x: Exchange, account: Account, region: str) -> None:
    """Check that the name of a new bucket matches the requested namespace.

    Raises S3Error InvalidArgument, InvalidBucketName, MissingNamespaceHeader.
    """
    namespace = x.headers.get(HEADER, "global")
    name = x.bucket_name or ""
    if namespace == "account-regional":
        ending = f"-{account.number}-{region}-an"
        if not name.removesuffix(ending) or not name.endswith(ending):
            message = f"The name of a bucket in your account regional namespace must end in {ending}"
            raise S3Error("InvalidBucketName", message, BucketName=name)
    elif namespace != "global":
        raise invalid_argument(f"Invalid {HEADER}", HEADER, namespace)
    elif _ACCOUNT_REGIONAL.fullmatch(name):
        raise S3Error("MissingNamespaceHeader", Header=HEADER)
