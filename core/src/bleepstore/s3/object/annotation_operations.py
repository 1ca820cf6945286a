"""PutObjectAnnotation, GetObjectAnnotation, ListObjectAnnotations and DeleteObjectAnnotation.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectAnnotation.html
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.conditions import etags
from bleepstore.http.dates import http_date, iso_time
from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.object_annotations import (
    Annotation,
    AnnotationReads,
    DeleteAnnotation,
    PutAnnotation,
)
from bleepstore.objects.annotation_values import decrypt_value, encrypt_value
from bleepstore.objects.store import DEFAULT_ALGORITHM
from bleepstore.s3.annotation_rules import check_encryption, requested_name, requested_prefix
from bleepstore.s3.authorization import authorize_again
from bleepstore.s3.content_range import CONTENT_RANGE, check_content_range
from bleepstore.s3.documents import document, in_time
from bleepstore.s3.event_origin import event_origin
from bleepstore.s3.headers.checksum_headers import checksum_headers
from bleepstore.s3.headers.encryption_headers import ALGORITHM, encryption_headers
from bleepstore.s3.headers.lock_headers import bypasses
from bleepstore.s3.headers.version_headers import read_version
from bleepstore.s3.listing.paging import make_token, page_size, read_token
from bleepstore.s3.object.object_changes import change_object
from bleepstore.s3.other_servers.minio_calls import is_minio_sdk
from bleepstore.s3.requested_version import VERSION_ID
from bleepstore.xml.shapes import AnnotationEntry, ListObjectAnnotationsOutput, PutObjectAnnotationOutput

MAX_VALUE_BYTES = 1024 * 1024
IF_MATCH = "x-amz-object-if-match"


async def put_object_annotation(x: Exchange) -> Reply:
    _reads(x)
    name, text = requested_name(x), await _read_text(x)
    objects = x.services.objects
    attempts = []

    async def command(record: ObjectRecord) -> PutAnnotation:
        _check_etag(x, record)
        encryption = record.properties.attributes.encryption
        now = x.services.clock()
        check_encryption(x, encryption)
        key = await objects.annotation_key(encryption)
        plain = Annotation(
            name=name,
            size=len(text),
            etag=x.body.md5 if key is None else key.etag(x.body.md5),
            modified=now,
            blob=x.services.new_id(),
            checksum=x.body.checksum,
        )
        annotation, data = await encrypt_value(objects, plain, text, encryption)
        attempts.append(annotation)
        return PutAnnotation(
            id=x.services.new_id(),
            at=now,
            bucket=record.bucket,
            key=record.key,
            seq=record.seq,
            annotation=annotation,
            data=data,
            latest="versionId" not in x.query,
            bypass=await bypasses(x, record.key, x.query.get("versionId")),
            origin=event_origin(x),
        )

    await change_object(x, command)
    reply = document(PutObjectAnnotationOutput(key=x.key, annotation_name=name))
    reply.headers |= _headers(x, attempts[-1]) | checksum_headers(x.body.checksum)
    return reply


async def get_object_annotation(x: Exchange) -> Reply:
    stored = await _reads(x).get(x.loaded_object, requested_name(x))
    if stored is None:
        raise S3Error("NoSuchAnnotation")
    annotation, data = stored
    headers = _headers(x, annotation)
    headers |= {"content-type": "application/octet-stream", "last-modified": http_date(annotation.modified)}
    if x.headers.get("x-amz-checksum-mode", "").upper() == "ENABLED":
        headers |= checksum_headers(annotation.checksum)
    return Reply(headers=headers, body=await decrypt_value(x.services.objects, annotation, data))


async def list_object_annotations(x: Exchange) -> Reply:
    prefix = requested_prefix(x)
    limit = page_size(x.query, "max-annotation-results")
    after = read_token(x.query) or ""
    listed = await _reads(x).page(x.loaded_object, prefix=prefix, after=after, limit=limit + 1)
    entries = tuple(
        AnnotationEntry(
            annotation_name=annotation.name,
            last_modified=iso_time(annotation.modified),
            e_tag=f'"{annotation.etag}"',
            checksum_algorithm=() if annotation.checksum is None else (annotation.checksum.algorithm,),
            size=annotation.size,
        )
        for annotation in listed[:limit]
    )
    reply = document(
        ListObjectAnnotationsOutput(
            annotations=entries,
            bucket=x.bucket_name,
            key=x.key,
            annotation_prefix=prefix or None,
            max_annotation_results=limit,
            annotation_count=len(entries),
            continuation_token=x.query.get("continuation-token"),
            next_continuation_token=make_token(listed[limit - 1].name) if len(listed) > limit > 0 else None,
        )
    )
    if is_minio_sdk(x, "go"):
        # minio-go expects a flat list of <Annotation>, and reads AWS's form as an empty list.
        assert isinstance(reply.body, bytes)
        flat = reply.body.replace(b"<Annotations>", b"").replace(b"</Annotations>", b"")
        reply.body = flat.replace(b"AnnotationEntry>", b"Annotation>")
    reply.headers |= _version_header(x)
    return reply


async def delete_object_annotation(x: Exchange) -> Reply:
    _reads(x)
    name = requested_name(x)

    async def command(record: ObjectRecord) -> DeleteAnnotation:
        _check_etag(x, record)
        return DeleteAnnotation(
            **x.services.stamp(),
            bucket=record.bucket,
            key=record.key,
            seq=record.seq,
            name=name,
            latest="versionId" not in x.query,
            bypass=await bypasses(x, record.key, x.query.get("versionId")),
            origin=event_origin(x),
        )

    await change_object(x, command)
    return Reply(status=204, headers=_version_header(x))


def _reads(x: Exchange) -> AnnotationReads:
    reads = x.services.metadata.annotation_reads
    if reads is None:
        raise S3Error("NotImplemented", "The server's metadata engine does not store annotations.")
    return reads


async def _read_text(x: Exchange) -> bytes:
    """The verified body. The request is authorized again after it."""
    x.body.require_checksum(DEFAULT_ALGORITHM)
    text = await in_time(x.body.read(MAX_VALUE_BYTES), min(x.body.length or MAX_VALUE_BYTES, MAX_VALUE_BYTES))
    if x.headers.get(CONTENT_RANGE):
        check_content_range(x.headers[CONTENT_RANGE], len(text))
    if not text:
        raise S3Error("InvalidRequest", "The annotation payload must be between 1 byte and 1 MiB in size.")
    try:
        text.decode()
    except UnicodeDecodeError:
        raise S3Error("UnsupportedMediaType") from None
    await authorize_again(x)
    return text


def _check_etag(x: Exchange, record: ObjectRecord) -> None:
    if IF_MATCH in x.headers and {"*", record.etag}.isdisjoint(etags(x.headers[IF_MATCH])):
        raise S3Error("PreconditionFailed", Condition=IF_MATCH)


def _version_header(x: Exchange) -> dict[str, str]:
    version = read_version(x, x.loaded_object).get(VERSION_ID)
    return {} if version is None else {"x-amz-object-version-id": version}


def _headers(x: Exchange, annotation: Annotation) -> dict[str, str]:
    headers = {"etag": f'"{annotation.etag}"', **_version_header(x)}
    if algorithm := encryption_headers(x, annotation.encryption).get(ALGORITHM):
        headers[ALGORITHM] = algorithm
    return headers
