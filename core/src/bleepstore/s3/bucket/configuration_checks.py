"""Checks that are common to the configurations of buckets: their filters and their targets."""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.objects.name_rules import check_key
from bleepstore.s3.minio_calls import follows_minio
from bleepstore.s3.tags import object_tags
from bleepstore.xml.shapes import AnalyticsFilter, IntelligentTieringFilter, MetricsFilter, Tag


def check_filter(filter: AnalyticsFilter | IntelligentTieringFilter | MetricsFilter | None) -> None:
    """A filter has one condition, or ``And`` with several. Raises S3Error MalformedXML, InvalidTag."""
    if filter is None:
        return
    conditions = [filter.prefix, filter.tag, filter.and_, getattr(filter, "access_point_arn", None)]
    if sum(condition is not None for condition in conditions) != 1:
        raise S3Error("MalformedXML")
    tags: tuple[Tag, ...] = () if filter.tag is None else (filter.tag,)
    prefix = filter.prefix
    several = filter.and_
    if several is not None:
        prefix = several.prefix
        tags = several.tags
        access_point = getattr(several, "access_point_arn", None) is not None
        if len(tags) + (prefix is not None) + access_point < 2:
            raise S3Error("MalformedXML")
    object_tags(tags)
    if prefix:
        check_key(prefix)


def accepts_invented_targets(x: Exchange) -> bool:
    """Whether a notification rule may name a queue, topic or function that does not exist."""
    return is_lenient(x.services)


def accepts_minio_rules(x: Exchange) -> bool:
    """Whether lifecycle and notification rules may exceed the limits that AWS has and MinIO does not."""
    return follows_minio(x)
