"""The target of an access log: the bucket, the keys and the ACL of its objects.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/ServerLogs.html and
https://docs.aws.amazon.com/AmazonS3/latest/API/API_PartitionedPrefix.html
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import lru_cache

from bleepstore._time_units import DAY
from bleepstore.access import ServiceCaller, account_number
from bleepstore.auth.policies import acl
from bleepstore.auth.policies.acl_controls import ENFORCED, ownership, public_access
from bleepstore.auth.refusal_reasons import access_denied
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.xml.shapes import AccessControlPolicy, Grant, Grantee, LoggingEnabled, Owner, TargetGrant

from bleepstore_features.shared.report_writes import put_report

EVENT_TIME = "EventTime"
DELIVERY_TIME = "DeliveryTime"
DATE_SOURCES = (EVENT_TIME, DELIVERY_TIME)


class Target:
    """The target of the log of one bucket."""

    def __init__(self, bucket: str, owner: str, region: str, enabled: LoggingEnabled) -> None:
        # `bucket`, `owner` and `region` describe the bucket that is logged.
        self.bucket = enabled.target_bucket or ""
        self.owner = owner
        self.source = bucket
        # Policies that were written for AWS name its service for logs.
        self.caller = ServiceCaller(bucket, owner, ("s3.amazonaws.com", "logging.s3.amazonaws.com"))
        self._grants = enabled.target_grants or ()
        self._prefix = enabled.target_prefix or ""
        self._by_event_time = False
        self._days = "%Y-%m-%d"
        form = enabled.target_object_key_format
        if form is not None and form.partitioned_prefix is not None:
            self._prefix += f"{account_number(owner)}/{region}/{bucket}/"
            self._by_event_time = form.partitioned_prefix.partition_date_source != DELIVERY_TIME
            self._days = "%Y/%m/%d/%Y-%m-%d"

    @property
    def prefix(self) -> str:
        """The beginning of all keys, up to the first digit of the year."""
        return f"{self._prefix}2"

    def key(self, at: int, delivered: int, unique: str) -> str:
        """The key of the log object for a request.

        ``at``, ``delivered``: times of the request and of the delivery, in milliseconds since 1970.
        """
        if self._by_event_time:
            return f"{self._prefix}{_time(self._days, at // DAY * DAY)}-00-00-00-{unique}"
        return f"{self._prefix}{_time(f'{self._days}-%H-%M-%S', delivered)}-{unique}"

    async def put(self, services: Services, key: str, content: bytes) -> None:
        """Store a log object. Raises S3Error and the errors of :func:`put_report`."""
        bucket = await services.metadata.bucket(self.bucket)
        if bucket is None or bucket.owner != self.owner:  # it may have been deleted and created again
            raise S3Error("NoSuchBucket")
        grants = () if acl.dialect_ignores_acls(services) else self._grants  # they are older than the dialect
        stored = await acl_of_logs(services, bucket, grants)
        await put_report(services, self.caller, bucket, key, content, "text/plain", acl=stored)


async def acl_of_logs(
    services: Services, bucket: BucketRecord, grants: Sequence[TargetGrant]
) -> bytes | None:
    """The ACL of log objects in a target bucket; ``None`` without grants.

    Raises S3Error AccessControlListNotSupported, AccessDenied (a public ACL that is blocked), and the errors
    of :func:`bleepstore.auth.policies.acl.from_document`.
    """
    if not grants:
        return None
    if await ownership(services, bucket) == ENFORCED:
        raise S3Error("AccessControlListNotSupported")
    own = Grant(grantee=Grantee(type="CanonicalUser", id=bucket.owner), permission="FULL_CONTROL")
    added = (Grant(grantee=one.grantee, permission=one.permission) for one in grants)
    document = AccessControlPolicy(owner=Owner(id=bucket.owner), grants=(own, *added))
    stored = acl.encode(acl.from_document(document, services.accounts, bucket.owner))
    if acl.is_public(stored) and (await public_access(services, bucket)).block_public_acls:
        raise access_denied("the target bucket's public access block refuses public ACLs (BlockPublicAcls)")
    return stored


@lru_cache(maxsize=64)
def _time(form: str, at: int) -> str:
    return time.strftime(form, time.gmtime(at // 1000))
