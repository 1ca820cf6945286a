"""The S3 Intelligent-Tiering configurations of a bucket. They are stored, but this server moves no objects.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketIntelligentTieringConfiguration.html
and its relatives.
"""

from __future__ import annotations

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.s3.bucket.identified_configurations import IdentifiedConfigurations, check_filter
from bleepstore.xml.configuration_set import INTELLIGENT_TIERING
from bleepstore.xml.shapes import (
    IntelligentTieringConfiguration,
    ListBucketIntelligentTieringConfigurationsOutput,
)

MINIMUM_DAYS = {"ARCHIVE_ACCESS": 90, "DEEP_ARCHIVE_ACCESS": 180}
"""The minimum days without access, by access tier."""
MAXIMUM_DAYS = 730


async def _check(x: Exchange, requested: IntelligentTieringConfiguration) -> None:
    check_filter(requested.filter)
    tiers = [tiering.access_tier for tiering in requested.tierings]
    if (
        requested.status not in ("Enabled", "Disabled")
        or not tiers
        or len(set(tiers)) < len(tiers)
        or not MINIMUM_DAYS.keys() >= set(tiers)
    ):
        raise S3Error("MalformedXML")
    for tiering in requested.tierings:
        minimum = MINIMUM_DAYS[tiering.access_tier or ""]
        days = tiering.days or 0
        if not minimum <= days <= MAXIMUM_DAYS:
            message = f"Days for {tiering.access_tier} must be between {minimum} and {MAXIMUM_DAYS}."
            raise invalid_argument(message, "Days", str(days))


INTELLIGENT_TIERING_CONFIGURATIONS = IdentifiedConfigurations(
    name=INTELLIGENT_TIERING,
    shape=IntelligentTieringConfiguration,
    listing=ListBucketIntelligentTieringConfigurationsOutput,
    check=_check,
)
