"""Commands of multipart uploads, from CreateUpload to AbortUpload. See ``upload_parts`` for their rows."""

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
        old = transaction.current(command.bucket, command.key.encode())
        objects, _ = key_versions.growth(transaction, command, 0, properties, old)
        more = of_properties(properties) if usage.counts_overhead(command.bucket) else 0
        usage.check(command.bucket, objects, more)
        usage.add(command.bucket, overhead=more)
    return upload_parts.create(transaction.connection, transaction.next(), command)


def commit_part(transaction: Transaction, command: c.CommitPart) -> Committed:
    transaction.facts(command.bucket)
    upload = upload_parts.pending(transaction.connection, command.bucket, command.key, command.upload)
    _count_part(transaction, upload, command.number, command.content.size)
    seq = transaction.next()
    content = command.content
    if content.data is not None and content.blob is not None:
        transaction.put_inline(content.blob, content.data)
    found = upload_parts.whole(content, upload)
    return upload_parts.put_part(transaction.connection, seq, upload, command, content.size, found)


def copy_part(transaction: Transaction, command: c.CopyPart) -> Committed:
    """Add or replace a part that shares bytes of an object."""
    db = transaction.connection
    transaction.facts(command.bucket)
    upload = upload_parts.pending(db, command.bucket, command.key, command.upload)
    encryption = upload.properties.attributes.encryption
    source = key_versions.find_source(transaction, command.source, encryption)
    _count_part(transaction, upload, command.number, command.length)
    seq = transaction.next()
    found = spans(db, source, encryption, command.start, command.length)
    for span in found:
        share(db, span)
    return upload_parts.put_part(db, seq, upload, command, command.length, found)


def _count_part(transaction: Transaction, upload: UploadRecord, number: int, size: int) -> None:
    """Add a part to the usage, and subtract the part that it replaces. Raises Refused QUOTA_EXCEEDED."""
    usage = transaction.usage
    bucket = upload.bucket
    count, replaced = upload_parts.held(transaction.connection, upload, number)
    overhead = ENTRY * (1 - count) if usage.counts_overhead(bucket) else 0
    usage.check(bucket, 0, size - replaced + overhead)
    usage.add(bucket, parts=1 - count, part_bytes=size - replaced, overhead=overhead)


def _overhead(transaction: Transaction, upload: UploadRecord, held: int) -> int:
    """The overhead of an upload with ``held`` parts; 0 if overhead is not counted for the bucket."""
    return of_upload(upload.properties, held) if transaction.usage.counts_overhead(upload.bucket) else 0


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
    held, held_bytes = upload_parts.held(db, upload)
    overhead = _overhead(transaction, upload, held)
    properties = upload_parts.finished(upload, command)
    if command.reservation is None:
        if upload.generation != command.generation:
            raise Refused(Reason.UPLOAD_CHANGED)
        check(command.condition, old)
        key_versions.check_quota(transaction, command, command.size, properties, old, held_bytes + overhead)
    else:
        write_intents.end(transaction.connection, command.bucket, key, command.reservation)
    transaction.usage.add(command.bucket, parts=-held, part_bytes=-held_bytes, overhead=-overhead)
    (seq, modified) = key_versions.next_version(transaction, command, old)
    content = command.content
    if content is None:
        count = upload_parts.adopt(db, seq, upload, command.parts)
    else:
        count = upload_parts.replace_parts(db, seq, upload, command.parts)
        drop_upload(db, seq, upload.id, upload.handle, facts.name, key)
    row = CurrentRow(seq, command.etag, command.size, modified, segments=upload.segments)
    if content is not None:
        row = row._replace(blob=content.blob, token=content.token)
    if command.replica is None:
        version = key_versions.put_latest(transaction, command, row, properties, old, count)
    else:
        row = replica_versions.put_object(transaction, command, command.replica, row, properties, count)
        version = row.version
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
    deleted = upload_parts.deleted_bucket(db, command.bucket)
    name = deleted or transaction.facts(command.bucket).name
    upload = upload_parts.find(db, command.bucket, command.key, command.upload)
    if command.generation not in (None, upload.generation):
        raise Refused(Reason.UPLOAD_CHANGED)
    if upload.completed is None:
        write_intents.check_upload(db, command.bucket, key, upload.id)
    seq = transaction.next()
    if upload.completed is None:
        if deleted is None:
            count, size = upload_parts.held(db, upload)
            overhead = _overhead(transaction, upload, count)
            transaction.usage.add(command.bucket, parts=-count, part_bytes=-size, overhead=-overhead)
        drop_list(db, seq, upload.segments)
        drop_upload(db, seq, upload.id, upload.handle, name, key)
    db.execute("DELETE FROM uploads WHERE id = ?", (upload.id,))
    if deleted is not None:
        upload_parts.forget_bucket(db, command.bucket)
