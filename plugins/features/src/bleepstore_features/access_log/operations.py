"""GetBucketLogging and PutBucketLogging."""

from bleepstore.app.feature import lazy
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml.shapes import BucketLoggingStatus

from bleepstore_features.access_log import LOGGING

CONFIGURATION = Configuration(
    name=LOGGING,
    shape=BucketLoggingStatus,
    absent=BucketLoggingStatus(),
    skipped=(),  # if a misspelled element were ignored, the log would be off
    check=lazy("bleepstore_features.access_log.checks.check"),
)
