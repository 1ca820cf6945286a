"""Applies the commands of multipart uploads: create one, add a part, and complete or abort it."""

# A refusal is not rolled back, so each command makes all its checks before its first change. The reasons:
#
#   NO_SUCH_BUCKET     Raised by `transaction.facts`, which is sometimes called only for this.
#   NO_SUCH_UPLOAD     The upload is unknown, or a part arrives after the completion.
#   QUOTA_EXCEEDED     The upload, the part or the object does not fit a quota.
#   SOURCE_CHANGED     The source of a copied part is no longer the version that the request has read.
#   UPLOAD_CHANGED     A part was written after the caller read the upload. Its *generation* counts these.
#   HELD               An upload cannot be aborted while an intent is completing it.
#   RESERVATION_LOST   The intent of a completion no longer exists.
#
# A completion is also refused if its If-Match or If-None-Match fails, or if its replica is not accepted.
#
# Terms:
#
#   seq             The sequence number of a command that changes the store. `transaction.next` assigns it.
#   span            A range of bytes in a *blob*, which is stored bytes with a name. The `drop` functions
#                   release blobs, and a background task removes the unused ones.
#   overhead        The bytes of metadata that a quota counts in addition to sizes: ENTRY for each part.
#   replica         A version that is replicated from another bucket. It need not become the latest one.
#   native layout   The backend, such as a cloud, joins the parts itself. Before it does, the completion is
#                   checked and recorded as an *intent*, whose name is the `reservation`.

from __future__ import annotations

from bleepstore.metadata import Committed, Reason, Refused, UploadRecord
from bleepstore.metadata import commands as c
from bleepstore.metadata.codec import encode
from bleepstore.sqlite.apply import key_versions, replica_versions, upload_parts, write_intents
from bleepstore.sqlite.apply.overhead import ENTRY, of_properties, of_upload
from bleepstore.sqlite.apply.preconditions import check
from bleepstore.sqlite.apply.references import CurrentRow, drop_list, drop_upload, share, spans
from bleepstore.sqlite.apply.transaction import Transaction


def create_upload(transaction: Transaction, command: c.CreateUpload) -> UploadRecord:
    transaction.facts(command.bucket)
    usage = transaction.usage
    properties = command.properties

    if usage.limited(command.bucket):
        # Refuse early if the object would be one too many. It is counted only at the completion.
        old = transaction.current(command.bucket, command.key.encode())
        objects, _ = key_versions.growth(transaction, command, 0, properties, old)
        overhead = of_properties(properties) if usage.counts_overhead(command.bucket) else 0
        usage.check(command.bucket, objects, overhead)
        usage.add(command.bucket, overhead=overhead)

    return upload_parts.create(transaction.connection, transaction.next(), command)


def commit_part(transaction: Transaction, command: c.CommitPart) -> Committed:
    transaction.facts(command.bucket)
    upload = upload_parts.pending(transaction.connection, command.bucket, command.key, command.upload)
    _count_part(transaction, upload, command.number, command.content.size)

    seq = transaction.next()
    content = command.content
    if content.data is not None and content.blob is not None:
        transaction.put_inline(content.blob, content.data)  # a small part is stored in the database
    part_spans = upload_parts.whole(content, upload)
    return upload_parts.put_part(transaction.connection, seq, upload, command, content.size, part_spans)


def copy_part(transaction: Transaction, command: c.CopyPart) -> Committed:
    """Add or replace a part that shares bytes of an object."""
    db = transaction.connection
    transaction.facts(command.bucket)
    upload = upload_parts.pending(db, command.bucket, command.key, command.upload)
    encryption = upload.properties.attributes.encryption
    source = key_versions.find_source(transaction, command.source, encryption)
    _count_part(transaction, upload, command.number, command.length)

    seq = transaction.next()
    part_spans = spans(db, source, encryption, command.start, command.length)
    for span in part_spans:
        share(db, span)
    return upload_parts.put_part(db, seq, upload, command, command.length, part_spans)


def _count_part(transaction: Transaction, upload: UploadRecord, number: int, size: int) -> None:
    """Add a part to the usage, and subtract the part that it replaces. Raises Refused QUOTA_EXCEEDED."""
    usage = transaction.usage
    bucket = upload.bucket
    replaced_parts, replaced_bytes = upload_parts.held(transaction.connection, upload, number)
    added_parts = 1 - replaced_parts
    added_bytes = size - replaced_bytes
    overhead = ENTRY * added_parts if usage.counts_overhead(bucket) else 0

    usage.check(bucket, 0, added_bytes + overhead)
    usage.add(bucket, parts=added_parts, part_bytes=added_bytes, overhead=overhead)


def _overhead(transaction: Transaction, upload: UploadRecord, part_count: int) -> int:
    """The overhead of an upload with ``part_count`` parts; 0 if overhead is not counted for the bucket."""
    if not transaction.usage.counts_overhead(upload.bucket):
        return 0
    return of_upload(upload.properties, part_count)


def complete_upload(transaction: Transaction, command: c.CompleteUpload) -> Committed:
    """Make an object of the parts. A completed upload returns the same result again."""
    db = transaction.connection
    facts = transaction.facts(command.bucket)
    key = command.key.encode()
    upload = upload_parts.find(db, command.bucket, command.key, command.upload)
    if upload.completed is not None:
        return upload.completed
    if command.replica is not None:
        replica_versions.check(transaction, command, command.replica)

    old = transaction.current(command.bucket, key)
    part_count, part_bytes = upload_parts.held(db, upload)
    overhead = _overhead(transaction, upload, part_count)
    properties = upload_parts.finished(upload, command)

    if command.reservation is None:
        if upload.generation != command.generation:
            raise Refused(Reason.UPLOAD_CHANGED)
        check(command.condition, old)
        freed = part_bytes + overhead  # the object takes the place of the upload in the usage
        key_versions.check_quota(transaction, command, command.size, properties, old, freed)
    else:
        # These checks were made for the intent. Now it is too late: the backend already has the object.
        write_intents.end(db, command.bucket, key, command.reservation)

    transaction.usage.add(command.bucket, parts=-part_count, part_bytes=-part_bytes, overhead=-overhead)
    seq, modified = key_versions.next_version(transaction, command, old)
    row = CurrentRow(seq, command.etag, command.size, modified, segments=upload.segments)

    # Both branches delete the parts that the command does not list.
    content = command.content
    if content is None:
        kept_count = upload_parts.adopt(db, seq, upload, command.parts)
    else:  # native layout: the object has its own blob, and needs the bytes of no part
        kept_count = upload_parts.replace_parts(db, seq, upload, command.parts)
        drop_upload(db, seq, upload.id, upload.handle, facts.name, key)
        row = row._replace(blob=content.blob, token=content.token)

    if command.replica is None:
        version = key_versions.put_latest(transaction, command, row, properties, old, kept_count)
    else:
        row = replica_versions.put_object(transaction, command, command.replica, row, properties, kept_count)
        version = row.version

    # The row of the upload stays with the result, for a client that repeats its request.
    committed = Committed(
        seq=row.seq,
        etag=command.etag,
        size=command.size,
        modified=row.modified,
        version=version,
        checksum=command.checksum,
    )
    db.execute("UPDATE uploads SET completed = ? WHERE id = ?", (encode(committed), upload.id))

    event = "s3:ObjectCreated:CompleteMultipartUpload"
    transaction.event(event, command, command.size, command.etag, version)
    return committed


def abort_upload(transaction: Transaction, command: c.AbortUpload) -> None:
    """Delete an upload with its parts. If it is completed, delete only its row."""
    db = transaction.connection
    key = command.key.encode()

    # Deleting a bucket with many uploads leaves some behind, which a background task then aborts.
    deleted_name = upload_parts.deleted_bucket(db, command.bucket)
    is_bucket_deleted = deleted_name is not None
    bucket_name = deleted_name or transaction.facts(command.bucket).name

    upload = upload_parts.find(db, command.bucket, command.key, command.upload)
    if command.generation is not None and command.generation != upload.generation:
        raise Refused(Reason.UPLOAD_CHANGED)
    is_unfinished = upload.completed is None
    if is_unfinished:
        write_intents.check_upload(db, command.bucket, key, upload.id)

    seq = transaction.next()
    if is_unfinished:  # otherwise the parts belong to the object
        if not is_bucket_deleted:
            # Measure the parts while they still exist.
            count, size = upload_parts.held(db, upload)
            overhead = _overhead(transaction, upload, count)
            transaction.usage.add(command.bucket, parts=-count, part_bytes=-size, overhead=-overhead)
        drop_list(db, seq, upload.segments)
        drop_upload(db, seq, upload.id, upload.handle, bucket_name, key)

    db.execute("DELETE FROM uploads WHERE id = ?", (upload.id,))
    if is_bucket_deleted:
        upload_parts.forget_bucket(db, command.bucket)  # last: it does nothing while an upload is left
