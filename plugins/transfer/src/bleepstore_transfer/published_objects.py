"""Finds objects that a copied policy would publish, although the source refuses anonymous readers.

An import without ``--settings`` makes plain copies of SSE-KMS objects, and later runs skip them.
"""

from __future__ import annotations

from bleepstore.auth.policies.bucket_policy import compile_policy
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import VersionEntry
from bleepstore.metadata.encryption import DSSE_KMS, SSE_KMS
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import all_versions

from bleepstore_transfer.s3_endpoint import AT_ONCE, Endpoint, Failed

IS_PLAIN_HERE = (
    "the source protects it with SSE-KMS, but its copy is plain: delete all its versions, and import again"
)


async def objects_at_risk(services: Services, endpoint: Endpoint, source: str, name: str) -> dict[str, str]:
    """The keys in the bucket ``name`` that must not become public, each with the reason."""
    bucket = await services.metadata.bucket(name)
    found: dict[str, str] = {}

    async def check(entry: VersionEntry) -> None:
        _, row = await services.metadata.object(name, entry.key, entry.version or NULL_VERSION)
        encryption = row.properties.attributes.encryption if row else None
        if encryption is not None and encryption.algorithm in (SSE_KMS, DSSE_KMS):
            return
        try:
            answer = await endpoint.call(endpoint.client.head_object, Bucket=source, Key=entry.key)
        except Failed as error:
            if error.code not in ("404", "NoSuchKey"):
                found[entry.key] = f"cannot tell whether the source protects it with SSE-KMS: {error}"
            return
        if answer.get("ServerSideEncryption") in (SSE_KMS, DSSE_KMS):
            found[entry.key] = IS_PLAIN_HERE

    if bucket is not None:
        await for_each(all_versions(services, bucket), check, at_once=AT_ONCE)
    return found


async def could_publish_earlier_copies(services: Services, name: str, policy: bytes) -> bool:
    """Whether a policy is public, and its bucket has objects. Call this before the objects are imported."""
    try:
        is_public = compile_policy(policy, name, services.accounts, dialect=services.dialect).public
    except S3Error:
        return False  # the store refuses it
    bucket = await services.metadata.bucket(name)
    return is_public and bucket is not None and await anext(all_versions(services, bucket), None) is not None
