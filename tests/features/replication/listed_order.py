"""The versions of a bucket in the order of the server's replies, which boto3 and whole seconds lose."""

from urllib.parse import unquote_plus
from xml.etree import ElementTree

EVENT = "after-call.s3.ListObjectVersions"


def listed_histories(s3, bucket):
    """The ETags of each key's versions, or ``marker``, the latest first."""
    by_key = {}

    def read(http_response, **_):
        for entry in ElementTree.fromstring(http_response.content):
            kind = entry.tag.rpartition("}")[2]
            if kind in ("Version", "DeleteMarker"):
                content = entry.findtext("{*}ETag") if kind == "Version" else "marker"
                by_key.setdefault(unquote_plus(entry.findtext("{*}Key")), []).append(content)

    s3.meta.events.register(EVENT, read)
    try:
        list(s3.get_paginator("list_object_versions").paginate(Bucket=bucket))
    finally:
        s3.meta.events.unregister(EVENT, read)
    return by_key
