"""The analytics configurations of a bucket: which storage class analyses are written, and where.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketAnalyticsConfiguration.html and its
relatives.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.s3.bucket.identified_configurations import check_filter
from bleepstore.xml.object_filter import ObjectFilter
from bleepstore.xml.shapes import AnalyticsConfiguration

from bleepstore_features.analytics.export import NOT_COUNTED, export_key
from bleepstore_features.shared.author_permissions import Author, check_destination


async def check(x: Exchange, requested: AnalyticsConfiguration) -> None:
    if x.services.objects._lists_cloud:
        raise S3Error("NotImplemented", f"Storage class analyses are not available, because {NOT_COUNTED}.")
    author = Author(x)
    check_filter(requested.filter)
    assert requested.storage_class_analysis is not None
    export = requested.storage_class_analysis.data_export
    if export is None:
        return  # on AWS its result is in the console only
    assert export.destination is not None
    destination = export.destination.s3bucket_destination
    assert destination is not None
    if export.output_schema_version != "V_1" or destination.format != "CSV":
        raise S3Error("MalformedXML")
    source = x.loaded_bucket
    filter = ObjectFilter(requested.filter)
    key = export_key(destination.prefix, source.name, requested.id or "")
    await check_destination(x, destination.bucket or "", key, owner=destination.bucket_account_id)
    await author.require_listing(source, filter.prefix, versions=False)
    await author.require_objects(source, filter.prefix, ["s3:GetObjectTagging"] if filter.tags else [])
