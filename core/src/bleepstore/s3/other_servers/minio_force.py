"""MinIO's headers that force a creation or a deletion. Each has MinIO's result, or gets 501.

Authority: the sources of mc and minio-go 7.4.1, and the replies of MinIO's server.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.s3.error_replies import FAULTS, s3_error
from bleepstore.s3.other_servers.foreign_names import FORCE_CREATE, FORCE_DELETE, HEADERS, refusal

_FORCING = {"CreateBucket": FORCE_CREATE, "DeleteBucket": FORCE_DELETE, "DeleteObject": FORCE_DELETE}
"""The header of each operation that often asks for no more than the operation does."""
_NEEDS_FORCE = {
    "BucketAlreadyOwnedByYou": "The bucket already exists and was not changed.",
    "BucketNotEmpty": "Delete the objects in the bucket first, as `mc rb --force` does.",
}
"""The errors that these headers prevent at MinIO, with the remedy."""


async def forced(handler: Handler, x: Exchange) -> Reply:
    """Call the handler if its result equals MinIO's. Otherwise raise S3Error NotImplemented."""
    force = _FORCING.get(x.operation.name)
    if force is None or x.headers.get(force, "false").lower() == "false":
        return await handler(x)
    if x.key is not None and "versionId" not in x.query:
        await _refuse_purge(x, x.key)
    try:
        return await handler(x)
    except (S3Error, *FAULTS) as fault:
        code = (fault if isinstance(fault, S3Error) else s3_error(fault, x)).code
        if code in _NEEDS_FORCE:
            raise _refused(force, _NEEDS_FORCE[code]) from fault
        raise


async def _refuse_purge(x: Exchange, key: str) -> None:
    """MinIO deletes all versions of the key, and all keys in the folder of that name.

    Many programs send the header with each deletion. That works as long as there is nothing else to delete.
    """
    bucket = x.loaded_bucket
    folder = key.removesuffix("/") + "/"
    list_versions = x.services.objects.list_versions
    below = await list_versions(bucket, prefix=folder, delimiter="", after=(key, ""), limit=1)
    if below.entries:
        raise _refused(FORCE_DELETE, "Delete each key in the folder, as `mc rm --recursive` does.")
    if VERSIONING in bucket.documents:
        raise _refused(FORCE_DELETE, "Delete each version of the key, as `mc rm --versions` does.")


def _refused(name: str, remedy: str) -> S3Error:
    return refusal(HEADERS[name]._replace(remedy=remedy), "header", name)
