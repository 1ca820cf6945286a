"""The metrics configurations of a bucket: which of its requests are counted separately.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketMetricsConfiguration.html and its
relatives.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.s3.bucket.identified_configurations import IdentifiedConfigurations, check_filter
from bleepstore.xml.configuration_set import METRICS
from bleepstore.xml.shapes import ListMetricsConfigurationsResult, MetricsConfiguration


async def _check(x: Exchange, requested: MetricsConfiguration) -> None:
    filter = requested.filter
    check_filter(filter)
    if filter is not None and (filter.access_point_arn or (filter.and_ and filter.and_.access_point_arn)):
        message = "This server has no access points. Remove AccessPointArn from the filter."
        raise S3Error("NotImplemented", message)


METRICS_CONFIGURATIONS = IdentifiedConfigurations(
    name=METRICS,
    shape=MetricsConfiguration,
    listing=ListMetricsConfigurationsResult,
    check=_check,
)
