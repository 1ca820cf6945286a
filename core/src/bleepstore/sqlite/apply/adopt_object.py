"""AdoptObject: updates the row of a key after other programs have changed the object upstream."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.metadata import ObjectProperties
from bleepstore.metadata import commands as c
from bleepstore.metadata._adoption_commands import AdoptNewBytes, AdoptSameBytes
from bleepstore.metadata._file_commands import AdoptFile
from bleepstore.sqlite.apply import annotation_rows, key_versions, write_intents
from bleepstore.sqlite.apply.references import CurrentRow
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.rows import PROPERTY_COLUMNS, dump_attributes, load_properties


def adopt(transaction: Transaction, command: c.AdoptObject) -> bool:
    """Adopt the object, if the key has not changed since upstream was read. Raises Refused NO_SUCH_BUCKET."""
    db = transaction.connection
    bucket = command.bucket
    key = command.key.encode()
    facts = transaction.facts(bucket)
    row = transaction.current(bucket, key)
    if (0 if row is None else row.seq) != command.seq:
        return False
    if write_intents.find(db, bucket, key) != command.reservation:
        return False
    properties = ObjectProperties(owner=command.owner, attributes=command.attributes)
    if row is not None:
        existing = db.execute(
            f"SELECT {PROPERTY_COLUMNS} FROM current WHERE bucket_id = ? AND key = ?", (bucket, key)
        ).fetchone()
        properties = load_properties(existing)
    if isinstance(command, AdoptNewBytes):
        if properties.tags != command.old_tags:
            return False
        properties = ObjectProperties(owner=command.owner, tags=command.tags, attributes=command.attributes)

    if command.reservation is not None:
        write_intents.end(db, bucket, key, command.reservation)
    content = command.content
    if content is None:
        if row is not None:
            key_versions.delete_latest(transaction, command, row)
        return True
    if row is not None:
        attributes = replace(command.attributes, storage_class=properties.attributes.storage_class)
        known = replace(properties.attributes, checksum=attributes.checksum)
        has_same_attributes = dump_attributes(known) == dump_attributes(attributes)
        if has_same_attributes and _has_only_new_token(row, command, content):
            db.execute(
                "UPDATE current SET token = ? WHERE bucket_id = ? AND key = ?", (content.token, bucket, key)
            )
            transaction.next()
            return True
        properties = replace(properties, attributes=attributes)
    seq = transaction.next()
    if isinstance(command, AdoptSameBytes) and row is not None and facts.annotated:
        annotation_rows.copy(transaction, (bucket, key, row.seq), (bucket, key, seq))
    adopted = CurrentRow(seq, command.etag, content.size, command.modified, content.blob, content.token)
    key_versions.put_latest(transaction, command, adopted, properties, row)
    transaction.event("s3:ObjectCreated:Put", command, content.size, command.etag)
    return True


def _has_only_new_token(row: CurrentRow, command: c.AdoptObject, content: c.Content) -> bool:
    """Whether a file has its bytes and its date, as after ``chmod``."""
    is_same = (row.etag, row.size, row.modified) == (command.etag, content.size, command.modified)
    return isinstance(command, AdoptFile) and is_same and row.blob == content.blob
