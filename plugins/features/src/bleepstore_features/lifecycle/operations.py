"""The lifecycle configuration of a bucket.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLifecycleConfiguration.html and the
pages of the Get and Delete operations. :mod:`bleepstore_features.lifecycle` applies the rules. The document
is stored unchanged, because provisioning tools compare it with the document that they sent.
"""

from __future__ import annotations

from bleepstore import xml
from bleepstore.auth.refusal_reasons import refuse_session
from bleepstore.exchange import Exchange, Reply
from bleepstore.metadata.document_names import LIFECYCLE
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.s3.documents import read_text, translate_dialect
from bleepstore.xml.shapes import LifecycleConfiguration

from bleepstore_features.lifecycle.stored_form import MINIMUM, MINIMUMS, checked_minimum, stored_document

_MINIO_ELEMENTS = {
    "AllVersionsExpiration": ("",),
    "Compression": (),
    "DelMarkerExpiration": ("",),
    "ExpiredObjectAllVersions": ("", "false"),
    "NoncurrentVersionCompression": (),
}
"""Elements of MinIO's clients that S3 does not have. If they were ignored, the disk could become full."""


class _BucketLifecycle(Configuration):
    async def get(self, x: Exchange) -> Reply:
        reply = await super().get(x)
        assert isinstance(reply.body, bytes)
        minimum, _, reply.body = reply.body.partition(b"\n")
        reply.headers[MINIMUM] = minimum.decode()
        return reply

    async def put(self, x: Exchange) -> Reply:
        minimum = _minimum(x)
        reply = await super().put(x)
        reply.headers[MINIMUM] = minimum
        return reply

    async def read(self, x: Exchange) -> tuple[LifecycleConfiguration, bytes]:
        # If a misspelled element were ignored, the filter could match all objects, which would be deleted.
        text = await read_text(x, digest=True, long=True)
        text = await translate_dialect(x, LifecycleConfiguration, text, _MINIO_ELEMENTS)
        return await xml.read_in_turns(LifecycleConfiguration, text, (), _MINIO_ELEMENTS), text


def _minimum(x: Exchange) -> str:
    return checked_minimum(x.headers.get(MINIMUM, MINIMUMS[0]))


async def _check(x: Exchange, requested: tuple[LifecycleConfiguration, bytes]) -> bytes:
    from bleepstore_features.lifecycle.checks import check_for_store

    refuse_session(x.identity, "configure lifecycle rules")
    configuration, text = requested
    check_for_store(x.services, configuration)
    if not all(rule.id for rule in configuration.rules):
        for rule in configuration.rules:
            rule.id = rule.id or x.services.new_id()
        text = xml.write(configuration)
    return stored_document(_minimum(x), text)


CONFIGURATION = _BucketLifecycle(
    name=LIFECYCLE,
    shape=LifecycleConfiguration,
    absent="NoSuchLifecycleConfiguration",
    check=_check,
)
