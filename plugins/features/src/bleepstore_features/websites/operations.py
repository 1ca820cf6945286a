"""The operations for the website configuration of a bucket."""

from bleepstore.app.feature import lazy
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.xml.shapes import WebsiteConfiguration

WEBSITE = Configuration(
    name="website",
    shape=WebsiteConfiguration,
    absent="NoSuchWebsiteConfiguration",
    check=lazy("bleepstore_features.websites.checks.check"),
)
CONFIGURATION = WEBSITE
