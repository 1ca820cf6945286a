"""Declares a sub-resource of a bucket that consists of one document.

Example::

    REQUEST_PAYMENT = Configuration(
        name=REQUESTER_PAYS,
        shape=RequestPaymentConfiguration,
        absent=RequestPaymentConfiguration(payer="BucketOwner"),
        check=_check,
    )

Its methods ``get``, ``put`` and ``delete`` are the handlers. To generate the shape, add its document to
``tools/xml_shapes.py`` and run ``make schemas``. Then move its rows from :mod:`bleepstore.s3.unimplemented`
to ``CONFIGURATION_ROWS`` in :mod:`bleepstore.s3.table`. A feature leaves the rows where they are, and has the
declaration as ``CONFIGURATION`` in its ``operations.py``. Describe the operations in
``specs/s3-bucket-operations.md``. Other code reads the document with :meth:`Configuration.stored`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, replace
from typing import Any

from bleepstore import xml
from bleepstore._values import HashableValue
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply, Services
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.s3.dialect_check import follows_minio
from bleepstore.s3.documents import XML_TYPE, document, read_text, translate_dialect
from bleepstore.xml.document_reader import Extensions


async def put_bucket_document(x: Exchange, name: str, body: bytes | None) -> None:
    """Set the document ``name`` of ``x.bucket``; ``None`` removes it."""
    bucket = x.loaded_bucket.id
    command = PutBucketDocument(id=x.services.new_id(), at=x.now, bucket=bucket, name=name, body=body)
    await x.services.metadata.apply(command)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class Configuration(HashableValue):
    """The document and its operations."""

    name: str
    """The name of the document in the metadata of the bucket."""
    shape: type | None
    """The shape of the XML document; ``None`` for JSON."""
    absent: Any
    """The reply of Get if nothing is stored: a document, or an error code."""
    check: Callable[[Exchange, Any], Awaitable[Any]]
    """Validates the document of a Put and returns what to store: a document, bytes, or ``None`` to store
    nothing. Raises S3Error. ``x.bucket`` was loaded after the document was received."""
    show: Callable[[Exchange, bytes | None], Any] | None = None
    """Converts the stored bytes to the document for Get, if these differ. ``None`` means that nothing is
    stored."""
    skipped: Collection[str] | None = None
    """The unknown elements that are ignored: see :func:`read_document`."""
    extensions: Extensions | None = None
    """The elements of other servers that get 501 if they are turned on."""
    digest: bool = True
    """Whether a Put needs Content-MD5 or a checksum."""
    long: bool = False
    """Whether the document may be longer than others: see :func:`read_document`."""
    put_status: int = 200

    async def stored(self, x: Exchange) -> bytes | None:
        """The stored document of the requested bucket."""
        if self.name not in x.loaded_bucket.documents:
            return None
        return await x.services.metadata.bucket_document(x.loaded_bucket.id, self.name)

    async def get(self, x: Exchange) -> Reply:
        """Return the configuration. Raises S3Error with the code in ``absent``."""
        stored = await self.stored(x)
        content = stored if self.show is None else self.show(x, stored)
        if content is None:
            content = self.absent
        if isinstance(content, str):
            raise S3Error(content, BucketName=x.bucket_name or "")
        if not isinstance(content, bytes):
            return document(content)
        return Reply(headers={"content-type": XML_TYPE if self.shape else "application/json"}, body=content)

    async def read(self, x: Exchange) -> Any:
        """The document of a Put, for ``check``. Raises S3Error."""
        assert self.shape is not None
        text = await read_text(x, digest=self.digest, long=self.long)
        text = await translate_dialect(x, self.shape, text, self.extensions)
        return await xml.read_in_turns(self.shape, text, self.skipped, self.extensions)

    async def put(self, x: Exchange) -> Reply:
        """Check and store the configuration. Raises the errors of ``read`` and ``check``."""
        validated = await self.check(x, await self.read(x))
        stored = validated if validated is None or isinstance(validated, bytes) else xml.write(validated)
        await put_bucket_document(x, self.name, stored)
        return Reply(status=self.put_status)

    async def delete(self, x: Exchange) -> Reply:
        """Delete the configuration. The status is 204 even if there was no document."""
        await put_bucket_document(x, self.name, None)
        if follows_minio(x) and x.operation.name == "DeleteBucketReplication":
            return Reply(status=200)  # minio-go takes 204 for an error
        return Reply(status=204)

    def without_put(self, refusal: Callable[[], S3Error]) -> Configuration:
        """Refuse Put for a disabled feature. If there is no Delete, an empty document still deletes."""
        has_empty_document = not isinstance(self.absent, str)

        async def check(x: Exchange, requested: Any) -> None:
            if not has_empty_document or xml.write(requested) != xml.write(self.absent):
                raise refusal()

        return replace(self, check=check)


def accepts_minio_rules(services: Services) -> bool:
    """Whether lifecycle and notification rules may exceed the limits that AWS has and MinIO does not."""
    return services.dialect is not None and services.dialect.name == "minio"
