"""The access log of a bucket: which bucket receives it.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLogging.html
:mod:`bleepstore_features.access_log.collector` writes the log.
"""

from __future__ import annotations

from bleepstore.auth.regions import region_of
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.objects.name_rules import check_key
from bleepstore.xml.shapes import BucketLoggingStatus

from bleepstore_features.access_log import LOGGING
from bleepstore_features.access_log.plugin import Observer
from bleepstore_features.access_log.target import DATE_SOURCES, Target, acl_of_logs
from bleepstore_features.shared.author_permissions import Author

GRANTS = ("FULL_CONTROL", "READ", "WRITE")


async def check(x: Exchange, requested: BucketLoggingStatus) -> BucketLoggingStatus | None:
    source = x.loaded_bucket
    observer = x.services.shared.get(Observer)
    if observer is not None and LOGGING in source.documents:
        await observer.collector.find_target(source)  # the old target receives the line of this request
    enabled = requested.logging_enabled
    if enabled is None:
        return None
    if observer is None:
        message = "This server's metadata engine provides no directory for access logs."
        raise S3Error("NotImplemented", message)
    form = enabled.target_object_key_format
    if form is not None:
        simple = form.simple_prefix
        partitioned = form.partitioned_prefix
        if (simple is None) == (partitioned is None):
            raise S3Error("MalformedXML")
        if partitioned is not None and partitioned.partition_date_source not in (None, *DATE_SOURCES):
            raise S3Error("MalformedXML")
    if any(grant.grantee is None or grant.permission not in GRANTS for grant in enabled.target_grants or ()):
        raise S3Error("MalformedXML")
    target = await x.services.metadata.bucket(enabled.target_bucket or "")
    if target is None or target.owner != source.owner:
        raise S3Error("InvalidTargetBucketForLogging", TargetBucket=enabled.target_bucket or "")
    logs = Target(source.name, source.owner, region_of(x.services.settings, source), enabled)
    check_key(logs.key(x.now, x.now, x.request_id))
    acl = await acl_of_logs(x.services, target, enabled.target_grants or ())
    await Author(x, "InvalidTargetBucketForLogging").require_reports(
        logs.caller, target, logs.prefix, acl=acl
    )
    return requested
