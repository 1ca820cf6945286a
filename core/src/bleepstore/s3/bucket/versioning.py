"""GetBucketVersioning and PutBucketVersioning.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/Versioning.html
:mod:`bleepstore.sqlite.apply.key_versions` creates the versions.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.object_headers import reject_mfa
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.s3.other_servers.replica_headers import identity_header
from bleepstore.xml.shapes import VersioningConfiguration

NO_VERSIONING = "The storage backend of this server does not support versioning."


class _BucketVersioning(Configuration):
    async def get(self, x: Exchange) -> Reply:
        reply = await super().get(x)
        reply.headers |= identity_header(x)
        return reply


async def _check(x: Exchange, requested: VersioningConfiguration) -> bytes:
    reject_mfa(x.headers)
    if requested.mfa_delete == "Enabled":
        # If the server accepted it, the client would rely on a protection that does not exist.
        raise S3Error("NotImplemented", "MFA delete is not implemented.")
    if requested.mfa_delete not in (None, "", "Disabled"):
        raise S3Error("MalformedXML", "MfaDelete must be Enabled or Disabled.")
    if requested.status not in ("Enabled", "Suspended"):
        raise S3Error("IllegalVersioningConfigurationException")
    if not x.services.objects.keeps_versions:
        raise S3Error("NotImplemented", NO_VERSIONING)
    return requested.status.encode()


def _show(x: Exchange, stored: bytes | None) -> VersioningConfiguration | None:
    return None if stored is None else VersioningConfiguration(status=stored.decode())


BUCKET_VERSIONING = _BucketVersioning(
    name=VERSIONING,
    shape=VersioningConfiguration,
    absent=VersioningConfiguration(),
    skipped=(),
    extensions={
        "ExcludedPrefixes": ("",),
        "ExcludeFolders": ("", "false"),
        "PurgeOnDelete": ("", "false", "Disabled"),
        "MFADelete": ("", "Disabled"),  # the spelling of minio-py
    },
    check=_check,
    show=_show,
)
