"""Declares a sub-resource of a bucket that consists of one document.

Example::

    REQUEST_PAYMENT = Configuration(
        noun="BucketRequestPayment",
        query="requestPayment",
        name=REQUESTER_PAYS,
        shape=RequestPaymentConfiguration,
        absent=RequestPaymentConfiguration(payer="BucketOwner"),
        check=_check,
    )

This creates GetBucketRequestPayment and PutBucketRequestPayment with their rows. To generate the shape, add
its document to ``tools/xml_shapes.py`` and run ``make schemas``. Then add the declaration to
``CONFIGURATIONS`` in :mod:`bleepstore.s3.table` or in ``operations.py`` of its feature. Remove its rows from
:mod:`bleepstore.s3.unimplemented`, unless it belongs to a feature. Describe both operations in
``specs/s3-bucket-operations.md``. Other code reads the document with :meth:`Configuration.stored`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, replace
from typing import Any

from bleepstore import xml
from bleepstore._values import HashableValue
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Operation, Reply
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.s3.documents import XML_TYPE, document, read_text, translate_dialect
from bleepstore.s3.minio_calls import follows_minio
from bleepstore.s3.router import BUCKET, row
from bleepstore.xml.document_reader import Extensions


async def put_bucket_document(x: Exchange, name: str, body: bytes | None) -> None:
    """Set the document ``name`` of ``x.bucket``; ``None`` removes it."""
    bucket = x.loaded_bucket.id
    command = PutBucketDocument(id=x.services.new_id(), at=x.now, bucket=bucket, name=name, body=body)
    await x.services.metadata.apply(command)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class Configuration(HashableValue):
    """The document and its operations."""

    noun: str
    """The names of the operations without Get, Put and Delete."""
    query: str
    """The query parameter of the sub-resource."""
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
    deletes: bool = False
    """Whether there is a Delete operation."""
    put_status: int = 200
    action: str | None = None
    """The IAM actions without Get and Put, if they differ from the noun. Delete then needs the action of
    Put."""
    old_noun: str | None = None
    """The noun in an older version of the API. The Delete operation still has it."""

    async def stored(self, x: Exchange) -> bytes | None:
        """The stored document of the requested bucket."""
        if self.name not in x.loaded_bucket.documents:
            return None
        return await x.services.metadata.bucket_document(x.loaded_bucket.id, self.name)

    async def get(self, x: Exchange) -> Reply:
        """Raises S3Error with the code in ``absent``."""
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
        """Raises the errors of ``read`` and ``check``."""
        validated = await self.check(x, await self.read(x))
        stored = validated if validated is None or isinstance(validated, bytes) else xml.write(validated)
        await put_bucket_document(x, self.name, stored)
        return Reply(status=self.put_status)

    async def delete(self, x: Exchange) -> Reply:
        """The status is 204 even if there was no document."""
        await put_bucket_document(x, self.name, None)
        if follows_minio(x) and x.operation.name == "DeleteBucketReplication":
            return Reply(status=200)  # minio-go takes 204 for an error
        return Reply(status=204)

    def without_put(self, refusal: Callable[[], S3Error]) -> Configuration:
        """Refuse Put for a disabled feature. If there is no Delete, an empty document still deletes."""

        async def check(x: Exchange, requested: Any) -> None:
            if self.deletes or xml.write(requested) != xml.write(self.absent):
                raise refusal()

        return replace(self, check=check)

    @property
    def rows(self) -> tuple[Operation, ...]:
        read = None if self.action is None else f"Get{self.action}"
        change = None if self.action is None else f"Put{self.action}"
        get, put = ((f"{verb}{self.old_noun}",) if self.old_noun else () for verb in ("Get", "Put"))
        rows = (
            row(f"Get{self.noun}", "GET", BUCKET, self.query, action=read, handler=self.get, aliases=get),
            row(f"Put{self.noun}", "PUT", BUCKET, self.query, action=change, handler=self.put, aliases=put),
        )
        if not self.deletes:
            return rows
        delete = row(f"Delete{self.noun}", "DELETE", BUCKET, self.query, action=change, handler=self.delete)
        return (*rows, replace(delete, name=f"Delete{self.old_noun or self.noun}"))
