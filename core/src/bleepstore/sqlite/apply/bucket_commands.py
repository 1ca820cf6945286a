"""CreateBucket, DeleteBucket, PutBucketDocument and SetQuota."""

from __future__ import annotations

from bleepstore.events import NOTIFICATION
from bleepstore.metadata import BucketRecord, Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.bucket_copies import HIDDEN
from bleepstore.metadata.replication import REPLICATION
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.metadata.watch_commands import BUCKET_CREATED, BUCKET_REMOVED
from bleepstore.sqlite.apply import replication_progress, upload_parts, version_locks
from bleepstore.sqlite.apply.transaction import Facts, Transaction
from bleepstore.sqlite.checksums.row_checksums import check, checked_rows, delete_all
from bleepstore.sqlite.ddl.copy_tables import IS_SNAPSHOT_OF
from bleepstore.sqlite.rows import BUCKET_COLUMNS, bucket_record


def create_bucket(transaction: Transaction, command: c.CreateBucket) -> BucketRecord:
    """Create a bucket. Raises Refused BUCKET_EXISTS."""
    check_free(transaction, command.name)
    bucket = insert_bucket(transaction, command)
    transaction.bucket_event(BUCKET_CREATED, command.name, command.at)
    query = f"SELECT {BUCKET_COLUMNS} FROM buckets b WHERE id = ?"
    return bucket_record(transaction.connection.execute(query, (bucket,)).fetchone())


def check_free(transaction: Transaction, name: str) -> None:
    """Check that no bucket or unfinished fork has the name. Raises Refused BUCKET_EXISTS."""
    names = name, name + HIDDEN
    if rows := checked_rows(transaction.connection, "owner", "buckets", "name IN (?1, ?2)", names):
        raise Refused(Reason.BUCKET_EXISTS, rows[0][0])


def insert_bucket(transaction: Transaction, command: c.CreateBucket) -> int:
    """Insert a bucket and return its id."""
    # The id is the next seq, so commands for a deleted bucket never match a new one.
    db = transaction.connection
    bucket = transaction.next()
    transaction.bucket_seq = transaction.seq
    documents = " ".join(sorted(command.documents))
    db.execute(
        "INSERT INTO buckets (id, name, owner, region, created, acl, documents) VALUES (?, ?, ?, ?, ?, ?, ?)",
        (bucket, command.name, command.owner, command.region, command.at, command.acl, documents),
    )
    db.executemany(
        "INSERT INTO bucket_documents (bucket_id, name, body) VALUES (?, ?, ?)",
        [(bucket, name, body) for name, body in command.documents.items()],
    )
    return bucket


def delete_bucket(transaction: Transaction, command: c.DeleteBucket) -> None:
    """Delete an empty bucket. Raises Refused NO_SUCH_BUCKET, BUCKET_NOT_EMPTY."""
    db = transaction.connection
    bucket = command.bucket
    facts = transaction.facts(bucket)
    for table in ("current", "history", "intents"):
        if checked_rows(db, "1", table, "bucket_id = ?1 LIMIT 1", (bucket,)):
            raise Refused(Reason.BUCKET_NOT_EMPTY)
    check_no_snapshots(transaction, facts.name)
    if bucket in transaction.copied_buckets:
        raise Refused(Reason.BUCKET_NOT_EMPTY, "A fork of the bucket is being copied. Try again later.")
    transaction.next()
    end_events(transaction, bucket, command.at)
    remove_bucket(transaction, bucket)


def check_no_snapshots(transaction: Transaction, name: str) -> None:
    """Check that a bucket has no snapshots. Raises Refused BUCKET_NOT_EMPTY."""
    first = f"{IS_SNAPSHOT_OF.replace('b.', '')} ORDER BY name LIMIT 1"
    if checked_rows(transaction.connection, "1", "buckets", first, {"source": name}):
        text = "The bucket has snapshots. Delete them first, with `bleepstore snapshot remove`."
        raise Refused(Reason.BUCKET_NOT_EMPTY, text)


def end_events(transaction: Transaction, bucket: int, at: int) -> None:
    """Store the event of a bucket's deletion, and end its watches. Call it after ``Transaction.next``."""
    db = transaction.connection
    facts = transaction.facts(bucket)
    if facts.followed:
        _keep_rules(transaction, bucket, facts.name)
    transaction.bucket_event(BUCKET_REMOVED, facts.name, at)
    if facts.watched:
        db.execute("DELETE FROM watches WHERE bucket_id = ?", (bucket,))
        db.execute("DELETE FROM watched_events WHERE bucket_id = ?", (bucket,))


def remove_bucket(transaction: Transaction, bucket: int) -> None:
    """Delete the rows of a bucket that has no versions. Call it after ``Transaction.next``."""
    db = transaction.connection
    facts = transaction.facts(bucket)
    transaction.bucket_seq = transaction.seq
    transaction.usage.drop(bucket)
    upload_parts.drop_bucket(db, transaction.seq, bucket, facts.name)
    if facts.tracked:
        db.execute("DELETE FROM replication_targets WHERE bucket_id = ?", (bucket,))
        db.execute("DELETE FROM replicas WHERE bucket_id = ?", (bucket,))  # the ids of deleted versions
    # Release 0.3 and earlier ones deleted versions without their rows in this table.
    db.execute("DELETE FROM write_times WHERE bucket_id = ?", (bucket,))
    check(db, "bucket_documents", bucket)
    delete_all(db, "bucket_documents", bucket)
    db.execute("DELETE FROM buckets WHERE id = ?", (bucket,))
    transaction.forget_facts(bucket)


def _keep_rules(transaction: Transaction, bucket: int, name: str) -> None:
    """Keep the notification rules that end with this command, if events since the last change still wait."""
    db = transaction.connection
    (since,) = db.execute(
        "SELECT coalesce(max(until), ?) FROM notified_buckets WHERE name = ?", (bucket, name)
    ).fetchone()
    if db.execute("SELECT 1 FROM events WHERE seq > ? LIMIT 1", (since,)).fetchone():
        db.execute(
            "INSERT INTO notified_buckets (until, id, name, owner, region, created, acl, documents, body) "
            f"SELECT ?, {BUCKET_COLUMNS}, d.body FROM buckets b JOIN bucket_documents d "
            "ON d.bucket_id = b.id AND d.name = ? WHERE b.id = ?",
            (transaction.seq, NOTIFICATION, bucket),
        )


def put_bucket_document(transaction: Transaction, command: c.PutBucketDocument) -> None:
    """Set or remove a document. Raises Refused NO_SUCH_BUCKET, BUCKET_STATE, DOCUMENT_CHANGED."""
    db = transaction.connection
    bucket = command.bucket
    facts = transaction.facts(bucket)
    version_locks.check_bucket_document(facts, command.name, command.body)
    _check_replication(facts, command)
    if command.replaces is not None and command.replaces != c.digest(
        transaction.document(bucket, command.name)
    ):
        raise Refused(Reason.DOCUMENT_CHANGED)
    transaction.next()
    if command.name == NOTIFICATION and facts.followed:
        _keep_rules(transaction, bucket, facts.name)
    if command.name == "acl":
        transaction.bucket_seq = transaction.seq
        db.execute("UPDATE buckets SET acl = ? WHERE id = ?", (command.body, bucket))
        return
    transaction.put_document(bucket, command.name, command.body)
    if command.name == REPLICATION and (command.body is not None or facts.tracked):
        transaction.track(bucket)
        replication_progress.configure(transaction, bucket)


def _check_replication(facts: Facts, command: c.PutBucketDocument) -> None:
    """Check that a bucket with replication has versioning. Raises Refused BUCKET_STATE."""
    if command.name == REPLICATION and command.body is not None and facts.versioning != "Enabled":
        text = "Versioning must be 'Enabled' on the bucket to apply a replication configuration"
        raise Refused(Reason.BUCKET_STATE, text)
    if command.name == VERSIONING and command.body != b"Enabled" and facts.rules is not None:
        raise Refused(
            Reason.BUCKET_STATE,
            "A replication configuration is present on this bucket, so you cannot change the versioning "
            "state. To change the versioning state, first delete the replication configuration.",
        )


def set_quota(transaction: Transaction, command: c.SetQuota) -> None:
    """Set the quota of a bucket or an account. Raises Refused NO_SUCH_BUCKET."""
    if command.bucket:
        transaction.facts(command.bucket)
    seq = transaction.next()
    if command.level > transaction.level:
        transaction.set_level(command.level)
    transaction.usage.set_quota(command.owner, command.bucket, command.max_objects, command.max_bytes, seq)
