"""BeginCopy and CopyRows, and the step before every command of a store that has snapshots or forks."""

from __future__ import annotations

import json

from bleepstore.metadata import Reason, Refused, Usage
from bleepstore.metadata import commands as c
from bleepstore.metadata._default_class import TIERING_BY_DEFAULT
from bleepstore.metadata.bucket_copies import (
    COPY_OF,
    FORK,
    HIDDEN,
    MAX_RUNNING,
    MAX_SNAPSHOTS,
    SNAPSHOT,
    BeginCopy,
    CopyOf,
    CopyRows,
)
from bleepstore.metadata.encryption import ENCRYPTION
from bleepstore.metadata.object_annotations import RekeyAnnotation
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.metadata.restore_commands import SettleRestores
from bleepstore.metadata.watch_commands import BUCKET_CREATED
from bleepstore.sqlite.apply import bucket_commands, copied_rows, overhead
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check, check_where
from bleepstore.sqlite.ddl.copy_tables import IS_SNAPSHOT_OF

INHERITED = (ENCRYPTION, "ownership", "public-access", TIERING_BY_DEFAULT)
"""The documents that a fork gets from its source."""
_FOR_HIDDEN_BUCKETS = (
    c.RekeyVersion,
    RekeyAnnotation,
    c.CountUsage,
    c.AddOverhead,
    c.AbortUpload,
    SettleRestores,
)
"""The server's own work. Some of it was chosen before a fork was dropped."""
LATEST = f"""SELECT count(*), coalesce(sum(size + :overhead * ({overhead.OF_VERSION})), 0)
        + :overhead * (SELECT coalesce(sum({overhead.OF_ANNOTATION}), 0) FROM annotations
        WHERE (bucket_id, key, seq) IN (SELECT bucket_id, key, seq FROM current WHERE {{0}}))
    FROM current WHERE {{0}}"""
"""The objects and bytes that a copy of some latest versions adds. ``{0}`` is the condition for them."""
_COUNT = LATEST.format("bucket_id = :source")


def prepare(transaction: Transaction, command: c.Command) -> None:
    """Keep the rows that a command may change for running copies. This stays if the command is refused.

    Raises Refused NO_SUCH_BUCKET if the command would change a hidden bucket.
    """
    bucket = getattr(command, "bucket", 0)
    if not bucket:
        return
    if transaction.is_hidden(bucket) and not isinstance(command, _FOR_HIDDEN_BUCKETS):
        raise Refused(Reason.NO_SUCH_BUCKET)
    if bucket in transaction.copied_buckets and (key := getattr(command, "key", None)):
        copied_rows.keep_key(transaction, bucket, key.encode())
        if isinstance(command, RenameObject):
            copied_rows.keep_key(transaction, bucket, command.source.encode())


def begin_copy(transaction: Transaction, command: BeginCopy) -> int:
    db = transaction.connection
    source = command.source
    bucket, snapshot = _checked_source(transaction, command)
    if HIDDEN in command.name or (command.is_fork and not command.name):
        raise Refused(Reason.BUCKET_STATE, f"{command.name!r} is not a valid name.")
    target = transaction.seq + 1
    if command.is_fork:
        origin = CopyOf(FORK, bucket, command.name, "", snapshot)
        name = command.name + HIDDEN
        bucket_commands.check_free(transaction, command.name)
    else:
        version = f"{command.at:013}{target % 1_000_000:06}"
        origin = CopyOf(SNAPSHOT, bucket, command.name or version, command.label, version)
        name = bucket + HIDDEN + origin.name
        bucket_commands.check_free(transaction, name)
    objects, size = _reserve(transaction, source)

    documents = {COPY_OF: json.dumps(origin._asdict(), sort_keys=True).encode()}
    check_where(db, "buckets", "name = ?1", (bucket,))
    check_where(db, "current", "bucket_id = ?1 ORDER BY key DESC LIMIT 1", (source,))  # the copy ends there
    live, owner, region = db.execute(
        "SELECT id, owner, region FROM buckets WHERE name = ?", (bucket,)
    ).fetchone()
    if command.is_fork:
        inherited = {
            document: body
            for document in INHERITED
            if (body := transaction.document(live, document)) is not None
        }
        documents = {**inherited, **command.documents, **documents}
    creation = c.CreateBucket(
        id=command.id, at=command.at, name=name, owner=owner, region=region, documents=documents
    )
    bucket_commands.insert_bucket(transaction, creation)
    db.execute(
        "INSERT INTO bucket_copies (target, source, cursor, last, objects, bytes) "
        "SELECT ?1, ?2, X'', coalesce(max(key), X''), ?3, ?4 FROM current WHERE bucket_id = ?2",
        (target, source, objects, size),
    )
    transaction.load_copies()
    return target


def _checked_source(transaction: Transaction, command: BeginCopy) -> tuple[str, str]:
    """The name of the bucket, and the version of its snapshot if that is the source. Raises Refused."""
    db = transaction.connection
    source = command.source
    bucket, hidden, snapshot = transaction.facts(source).name.partition(HIDDEN)
    if hidden and not (bucket and snapshot and command.is_fork):
        raise Refused(Reason.NO_SUCH_BUCKET)
    if hidden and is_running(transaction, source):
        raise Refused(Reason.BUCKET_STATE, f"The snapshot {snapshot} is not finished yet.")
    if source in transaction.copied_buckets:
        (running,) = db.execute("SELECT count(*) FROM bucket_copies WHERE source = ?", (source,)).fetchone()
        if running >= MAX_RUNNING:
            text = (
                f"{running} snapshots or forks of {bucket} are being copied. Try again when one is finished."
            )
            raise Refused(Reason.BUCKET_STATE, text)
    if not command.is_fork:
        query = f"SELECT count(*) FROM buckets b WHERE {IS_SNAPSHOT_OF}"
        if db.execute(query, {"source": bucket}).fetchone()[0] >= MAX_SNAPSHOTS:
            text = f"{bucket} has {MAX_SNAPSHOTS} snapshots, which is the limit. Remove one first."
            raise Refused(Reason.BUCKET_STATE, text)
    return bucket, json.loads(transaction.document(source, COPY_OF) or b"")["version"] if hidden else ""


def _reserve(transaction: Transaction, source: int) -> tuple[int, int]:
    """The objects and bytes that a copy adds at most. Raises Refused QUOTA_EXCEEDED.

    The counters of the source also have its older versions. Other writes wait while the latest ones are
    counted, so that happens only if the account is near its quota. ``feature_reads/copy_quota.py`` makes
    the same decision in a reader first.
    """
    usage = transaction.usage
    account = next((used for used in usage.limited(source) if not used.bucket), None)
    used = usage.of_bucket(source)
    if account is None:
        return used.objects, used.bytes
    has_overhead = account.max_bytes is not None
    objects = used.objects
    size = used.bytes + (usage.overhead_of(source) if has_overhead else 0)
    is_exact = transaction.facts(source).versioning is None and not used.parts
    if not (is_exact or has_ample_room(account, objects, size)):
        values = {"source": source, "overhead": has_overhead}
        objects, size = transaction.connection.execute(_COUNT, values).fetchone()
    account.check(objects, size)
    return objects, size


def has_ample_room(account: Usage, objects: int, size: int) -> bool:
    """Whether a copy may reserve the counters of its source, although it could need less."""
    try:
        account.check(2 * objects, 2 * size)
    except Refused:
        return False
    return True


def is_running(transaction: Transaction, target: int) -> bool:
    check(transaction.connection, "bucket_copies", target)
    query = "SELECT 1 FROM bucket_copies WHERE target = ?"
    return transaction.connection.execute(query, (target,)).fetchone() is not None


def copy_rows(transaction: Transaction, command: CopyRows) -> bool:
    db = transaction.connection
    target = command.target
    name = transaction.facts(target).name
    if name.startswith(HIDDEN):
        raise Refused(Reason.NO_SUCH_BUCKET)
    if not is_running(transaction, target):
        return True
    transaction.next()
    if not copied_rows.copy_page(transaction, target, max(command.rows, 1)):
        return False
    db.execute("DELETE FROM bucket_copies WHERE target = ?", (target,))
    transaction.load_copies()
    transaction.bucket_seq = transaction.seq
    if name.endswith(HIDDEN):
        rename_bucket(transaction, target, name.removesuffix(HIDDEN))
        transaction.bucket_event(BUCKET_CREATED, name.removesuffix(HIDDEN), command.at)
    return True


def rename_bucket(transaction: Transaction, bucket: int, name: str) -> None:
    """Open or hide a bucket. Call it after ``Transaction.next``."""
    transaction.connection.execute("UPDATE buckets SET name = ? WHERE id = ?", (name, bucket))
    transaction.bucket_seq = transaction.seq
    transaction.forget_facts(bucket)
