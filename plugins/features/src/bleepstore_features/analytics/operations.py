"""The operations for the analytics configurations of a bucket."""

from bleepstore.app.feature import lazy
from bleepstore.s3.bucket.identified_configurations import IdentifiedConfigurations
from bleepstore.xml.shapes import AnalyticsConfiguration, ListBucketAnalyticsConfigurationResult

from bleepstore_features.analytics import ANALYTICS

CONFIGURATION = IdentifiedConfigurations(
    name=ANALYTICS,
    shape=AnalyticsConfiguration,
    listing=ListBucketAnalyticsConfigurationResult,
    check=lazy("bleepstore_features.analytics.checks.check"),
)
