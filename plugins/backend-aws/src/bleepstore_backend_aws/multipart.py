"""Multipart uploads of clients. Each is a multipart upload of S3 with the same parts.

The handle of an upload is its UploadId, and the token of a part is its ETag. S3 keeps only the last part that
was sent for a number. So a part waits here (see ``spooling``) until its digests are verified, and ``publish``
sends it with one UploadPart. A part that was replaced cannot be completed any more.
"""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.storage import Blob, BlobMissing, Buffer, Unsupported, UploadConflict
from bleepstore.storage.native import NativePart, NativeUpload
from botocore.exceptions import ClientError

from bleepstore_backend_aws import uploading
from bleepstore_backend_aws.bucket import AwsBucket
from bleepstore_backend_aws.client import MIB
from bleepstore_backend_aws.encryption import part_parameters
from bleepstore_backend_aws.faults import CONFLICT, code
from bleepstore_backend_aws.publishing import Wanted
from bleepstore_backend_aws.spooling import Spool
from bleepstore_backend_aws.staging import AwsStaged, etag_of_parts, keep

SMALLEST_SOURCE = 5 * MIB
"""UploadPartCopy copies a range only if the source has more bytes than this."""


def arguments(backend: AwsBucket, upload: NativeUpload) -> dict[str, str]:
    """Arguments of the SDK that select the upload."""
    blob_name = backend.name_of(upload.target.bucket, upload.target.key)
    return {**backend.upstream.at(blob_name), "UploadId": upload.handle}


class AwsPart(AwsStaged):
    """A write of a part. S3 deletes parts only at the end of their upload."""

    def __init__(self, backend: AwsBucket, upload: NativeUpload, number: int, name: str) -> None:
        super().__init__(backend, name, name)
        self._upload = arguments(backend, upload) | part_parameters(upload.target)
        self._number = number
        self._spool = Spool(backend.budget)

    async def write(self, data: Buffer) -> None:
        await self.finish()
        await keep(self, self._spool, bytes(data))
        self.size = self._spool.size

    def seal_blocking(self) -> str:
        """Return the MD5. Nothing is sent before the core has compared it."""
        return self._spool.body()[1].hex()

    def publish_blocking(self, expect: str | None) -> str:
        return uploading.send(self.backend, self._upload, self._number, *self._spool.body())

    def has_traces(self) -> bool:
        return False

    def release(self) -> None:
        self._spool.close()


class AwsPartCopy(AwsStaged):
    """A copy of a range of an object to a part, which the service does itself."""

    long = True

    def __init__(
        self,
        backend: AwsBucket,
        upload: NativeUpload,
        number: int,
        name: str,
        source: Blob,
        start: int,
        end: int,
    ) -> None:
        super().__init__(backend, name, name)
        whole = (start, end) == (0, source.size)
        if not backend.honoured.copy or source.token is None:
            raise Unsupported("the service ignores preconditions on copies")
        if not whole and source.size <= SMALLEST_SOURCE:
            raise Unsupported("the service copies parts of large objects only")
        span = None if whole else (start, end)
        self._source = uploading.copy_source(backend.upstream, source.name, source.token, span)
        self._upload = arguments(backend, upload)
        self._number = number
        self.size = end - start

    def seal_blocking(self) -> str:
        """Return no fingerprint: the MD5 is unknown before the copy."""
        return ""

    def publish_blocking(self, expect: str | None) -> str:
        return uploading.copy(self._upstream, self._upload, self._number, self._source)

    def has_traces(self) -> bool:
        return False


class AwsAssembly(AwsStaged):
    """The completion of an upload."""

    long = True

    def __init__(self, backend: AwsBucket, upload: NativeUpload, parts: Sequence[NativePart]) -> None:
        target = upload.target
        super().__init__(backend, upload.name, backend.name_of(target.bucket, target.key))
        self._target = target
        self._upload = arguments(backend, upload)
        self.size = sum(part.blob.size for part in parts)
        self._parts = []
        for part in parts:
            if not part.blob.token:
                raise BlobMissing(f"part {part.number} of {self.blob_name} has no token")
            self._parts.append((part.number, part.blob.token))

    def seal_blocking(self) -> str:
        """Return the ETag that the object will have."""
        return etag_of_parts(self._parts)

    def publish_blocking(self, expect: str | None) -> str:
        assert self.fingerprint is not None
        wanted = Wanted(name=self.blob_name, fingerprint=self.fingerprint, target=self._target, expect=expect)
        try:
            return uploading.complete(self.backend, self._upload, self._parts, wanted)
        except ClientError as error:
            if code(error) != CONFLICT:
                raise
            raise UploadConflict(
                f"{self.blob_name}: another write finished first; upload all parts again"
            ) from error
