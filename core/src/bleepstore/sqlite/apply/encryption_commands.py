"""PutDataKey and RekeyVersion."""

from __future__ import annotations

from dataclasses import replace

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.encryption import blob_key, stored_size
from bleepstore.metadata.write_times import time_in_name
from bleepstore.sqlite.apply import key_versions, overhead, write_times
from bleepstore.sqlite.apply.references import Span, add_segments, drop_bytes, release
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.damaged_values import DamagedRow
from bleepstore.sqlite.checksums.row_checksums import checked_rows
from bleepstore.sqlite.rows import KEY_CHECKSUM, dump_attributes, key_checksum

NO_PART = 0
"""Part number of segments that do not end where the parts of their object end."""


def put_data_key(transaction: Transaction, command: c.PutDataKey) -> None:
    db = transaction.connection
    key = command.key
    seq = transaction.next()
    transaction.bucket_seq = seq  # makes all processes look for a new generation
    wrapping = (key.provider, key.provider_key, key.wrapped, key.id)
    updated = db.execute("UPDATE keys SET provider = ?, provider_key = ?, wrapped = ? WHERE id = ?", wrapping)
    if not updated.rowcount:
        updated = db.execute(
            "INSERT OR IGNORE INTO keys (provider, provider_key, wrapped, id, kms_key, generation, seq) "
            "VALUES (?, ?, ?, ?, ?, ?, ?)",
            (*wrapping, key.kms_key, key.generation, seq),
        )
    if updated.rowcount:
        db.execute("INSERT OR REPLACE INTO notes VALUES (?, ?)", (KEY_CHECKSUM + key.id, key_checksum(key)))


def rekey_version(transaction: Transaction, command: c.RekeyVersion) -> None:
    """Replace the blobs of a version. Raises Refused NO_SUCH_BUCKET, OBJECT_CHANGED."""
    db = transaction.connection
    bucket = command.bucket
    key = command.key.encode()
    transaction.facts(bucket)
    version = key_versions.find_state(transaction, bucket, key, command.seq)
    if version is None or version.marker:
        raise Refused(Reason.OBJECT_CHANGED)
    row = version.row
    before = key_versions.properties(transaction, bucket, key, version)[0].attributes
    if before.encryption != command.replaces or sum(size for _, size in command.blobs) != row.size:
        raise Refused(Reason.OBJECT_CHANGED)
    seq = transaction.next()
    inline = int(command.data is not None)
    if blob_key(before.encryption) is None and (written := time_in_name(row.blob)) is not None:
        write_times.record_before_encryption(transaction, command, row, written)
    if command.data is not None:
        transaction.put_inline(command.blobs[0][0], command.data)
    if row.blob is not None:
        release(db, seq, row.blob, row.token, row.inline)
    place: tuple[str | None, int, int | None]
    if row.segments is None and len(command.blobs) <= 1:
        place = next((name for name, _ in command.blobs), None), inline, None
    else:
        # The list gets a new id, so that a reader with the old key never finds the new blobs.
        if row.segments is not None:
            drop_bytes(db, seq, row.segments)
            ((count,),) = checked_rows(db, "count(*)", "parts", "list = ?1", (row.segments,))
            if db.execute("UPDATE parts SET list = ? WHERE list = ?", (seq, row.segments)).rowcount != count:
                raise DamagedRow("parts")  # a damaged key can hide rows during the update
        spans = [
            Span(name, stored_size(n, command.encryption), None, inline, 0, n) for name, n in command.blobs
        ]
        add_segments(db, seq, NO_PART, spans, start=0)
        place = None, 0, seq
    attributes = dump_attributes(replace(before, encryption=command.encryption))
    if transaction.usage.counts_overhead(bucket):
        more = overhead.stored_size(attributes) - overhead.stored_size(dump_attributes(before))
        transaction.usage.add(bucket, overhead=more)
    db.execute(
        f"UPDATE {'current' if version.is_current else 'history'} "
        "SET blob = ?, inline = ?, segments = ?, attributes = ? WHERE bucket_id = ? AND key = ? AND seq = ?",
        (*place, attributes, bucket, key, row.seq),
    )
