"""The operations for the replication configuration of a bucket."""

from bleepstore.app.feature import lazy
from bleepstore.metadata.replication import REPLICATION
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml.shapes import ReplicationConfiguration

CONFIGURATION = Configuration(
    name=REPLICATION,
    shape=ReplicationConfiguration,
    absent="ReplicationConfigurationNotFoundError",
    long=True,
    skipped=(),  # if a misspelled filter were ignored, all objects would leave the server
    extensions={"DeleteReplication": ("", "Disabled")},  # minio-go sends it in each rule
    check=lazy("bleepstore_features.replication.checks.check"),
)
