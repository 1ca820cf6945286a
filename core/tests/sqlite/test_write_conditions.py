"""A command overwrites or deletes data only if its conditions hold. A refused command changes no row."""

from dataclasses import replace
from typing import NamedTuple

import pytest
from bleepstore.metadata import Attributes, Lock, Reason
from bleepstore.metadata._file_commands import AdoptFile, CommitRename, ReserveRename
from bleepstore.metadata.bucket_copies import DropBucket, DropRows
from bleepstore.metadata.commands import (
    AbortUpload,
    AdoptObject,
    CommitObject,
    CompleteUpload,
    Condition,
    Content,
    CopyObject,
    DeleteBucket,
    DeleteObject,
    Release,
)
from bleepstore.metadata.object_annotations import DeleteAnnotation, RekeyAnnotation
from bleepstore.metadata.rename_commands import TOKEN_LIFETIME, RenameCondition, RenameObject
from bleepstore.metadata.replication import Replica

from core.tests.sqlite.scripted_store import NOW, OWNER, PROPERTIES, SIZE, ScriptedStore

SECOND = NOW // 1000
"""The time of each command, in seconds."""
NEW = {"etag": "new", "content": Content(size=0), "properties": PROPERTIES}
UPSTREAM = Content(size=SIZE, blob="b/key", token="old")


@pytest.fixture
def bucket(scripted):
    return scripted.bucket("b")


@pytest.fixture
def versioned(scripted):
    return scripted.bucket("versioned", versioning=b"Enabled")


class Precondition(NamedTuple):
    key_exists: bool
    condition: Condition
    refusal: Reason | None


# An existing object has the ETag "etag".
PRECONDITIONS = [
    Precondition(key_exists=True, condition=Condition(if_none_match=True), refusal=Reason.IF_NONE_MATCH),
    Precondition(key_exists=True, condition=Condition(if_match=("other",)), refusal=Reason.IF_MATCH),
    Precondition(key_exists=True, condition=Condition(if_match=()), refusal=Reason.IF_MATCH),
    Precondition(key_exists=True, condition=Condition(if_match=("other", "etag")), refusal=None),
    Precondition(key_exists=True, condition=Condition(if_match=("*",)), refusal=None),
    Precondition(key_exists=False, condition=Condition(if_none_match=True), refusal=None),
    Precondition(key_exists=False, condition=Condition(if_match=("*",)), refusal=Reason.NO_SUCH_KEY),
]


@pytest.mark.parametrize(
    ("send", "kind"),
    [
        (ScriptedStore.apply, CommitObject),
        (ScriptedStore.apply, CopyObject),
        (ScriptedStore.apply, CompleteUpload),
        (ScriptedStore.apply, DeleteObject),
        (ScriptedStore.reserve, CommitObject),
        (ScriptedStore.reserve, CompleteUpload),
        (ScriptedStore.reserve, DeleteObject),
    ],
)
def test_write_needs_its_precondition(scripted, bucket, send, kind):
    source = scripted.put(bucket, "source", etag="other").source
    for case in PRECONDITIONS:
        key = scripted.new_name()
        if case.key_exists:
            scripted.put(bucket, key)
        fields = {"bucket": bucket, "key": key, "condition": case.condition}
        if kind is CommitObject:
            fields |= NEW
        elif kind is CopyObject:
            fields |= {"source": source, "etag": "new", "properties": PROPERTIES}
        elif kind is CompleteUpload:
            fields |= scripted.completion(scripted.begin(bucket, key, 1))

        with scripted.expecting(case.refusal):
            send(scripted, kind, **fields)


@pytest.mark.parametrize("target", ["object", "intent", "latest version", "older version"])
def test_delete_needs_each_fact_of_its_match(scripted, bucket, versioned, target):
    version = scripted.put(versioned if "version" in target else bucket, "key", modified=NOW + 999)
    if target == "older version":
        scripted.put(versioned, "key", **NEW)
    send = scripted.reserve if target == "intent" else scripted.apply
    fields = {"bucket": version.bucket, "version": version.id}
    facts = {"size": SIZE, "modified": SECOND, "seq": version.seq, "latest": target != "older version"}

    for name, value in facts.items():
        for wrong in (value - 1, value + 1):
            with scripted.expecting(Reason.IF_MATCH):
                send(DeleteObject, **fields, key="key", match=facts | {name: wrong})
    with scripted.expecting(Reason.NO_SUCH_KEY):
        send(DeleteObject, **fields, key="missing", match=facts)
    with scripted.expecting(None):
        send(DeleteObject, **fields, key="key", match=facts)


def test_delete_of_a_version_compares_the_etag_of_the_latest_one(scripted, versioned):
    older = scripted.put(versioned, "key", etag="older")
    latest = scripted.put(versioned, "key", etag="latest")
    with scripted.expecting(Reason.IF_MATCH):
        scripted.delete_version(older, condition=Condition(if_match=("older",)))
    scripted.delete_version(older, condition=Condition(if_match=("latest",)))
    assert scripted.versions() == [latest]


def test_delete_with_a_foreign_version_id_deletes_nothing(scripted, bucket, versioned):
    scripted.put(bucket, "key")
    older = scripted.put(versioned, "key")
    scripted.put(versioned, "key")
    versions = scripted.versions()
    similar_id = older.id[:-1] + ("1" if older.id.endswith("0") else "0")

    for change in ({"bucket": bucket}, {"key": "other"}, {"id": similar_id}, {"id": "null"}):
        deleted = scripted.delete_version(older._replace(**change))
        assert not deleted.was_there, change
    intent = scripted.reserve(DeleteObject, bucket=bucket, key="key", version=older.id)

    assert intent.blob is None
    assert scripted.versions() == versions


@pytest.mark.parametrize("side", ["condition", "source_condition"])
@pytest.mark.parametrize(
    ("condition", "holds"),
    [
        ({"if_match": ("named",)}, True),
        ({"if_match": ("*",)}, True),
        ({"if_match": ("other",)}, False),
        ({"if_none_match": ("other",)}, True),
        ({"if_none_match": ("named",)}, False),
        ({"if_none_match": ("*",)}, False),
        ({"if_unmodified_since": SECOND}, True),
        ({"if_unmodified_since": SECOND - 1}, False),
        ({"if_modified_since": SECOND - 1}, True),
        ({"if_modified_since": SECOND}, False),
        ({"if_match": ("named",), "if_unmodified_since": 0}, True),
        ({"if_none_match": ("other",), "if_modified_since": SECOND}, True),
    ],
    ids=str,
)
def test_rename_needs_the_conditions_of_both_keys(scripted, bucket, side, condition, holds):
    """Only the object that the condition applies to has the ETag "named"."""
    source_etag = "named" if side == "source_condition" else "other"
    destination_etag = "named" if side == "condition" else "other"
    source = scripted.put(bucket, "source", etag=source_etag, modified=NOW + 999)
    scripted.put(bucket, "key", etag=destination_etag, modified=NOW + 999)

    with scripted.expecting(None if holds else Reason.IF_MATCH):
        scripted.rename(source, "key", **{side: RenameCondition(**condition)})


CHANGES = {
    "bytes": lambda store, version: store.put(version.bucket, version.key, etag="new"),
    "size": lambda store, version: store.put(version.bucket, version.key, content=Content(size=0)),
    "owner": lambda store, version: store.put(
        version.bucket, version.key, properties=replace(PROPERTIES, owner="other")
    ),
    "deletion": ScriptedStore.delete_version,
    "tags": lambda store, version: store.tag(version, b"a=1"),
    "acl": lambda store, version: store.tag(version, b"[]", "acl"),
    "class": lambda store, version: store.tag(version, b"GLACIER", "class"),
    "annotation": lambda store, version: store.annotate(version, "note"),
}


@pytest.mark.parametrize("change", ["bytes", "deletion", "tags", "acl", "annotation"])
def test_rename_of_a_changed_source_is_refused(scripted, bucket, change):
    version = scripted.put(bucket, "key")
    CHANGES[change](scripted, version)
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.rename(version, "new", annotations=False)


def test_rename_is_a_retry_only_with_the_same_recent_token(scripted, bucket):
    """A retry renames nothing, so its source stays."""
    source = scripted.put(bucket, "source")
    scripted.rename(source, "key", token=b"first", at=NOW)
    assert source not in scripted.versions()

    source = scripted.put(bucket, "source")
    scripted.rename(source, "key", token=b"second", at=NOW)
    assert source not in scripted.versions()

    source = scripted.put(bucket, "source")
    scripted.rename(source, "key", token=b"first", at=NOW + TOKEN_LIFETIME - 1)
    assert source in scripted.versions()

    source = scripted.put(bucket, "source")
    scripted.rename(source, "key", token=b"first", at=NOW + TOKEN_LIFETIME)
    assert source not in scripted.versions()


def test_missing_destination_of_a_rename_has_no_etag_and_no_date(scripted, bucket):
    source = scripted.put(bucket, "source")
    for condition in (RenameCondition(if_match=("*",)), RenameCondition(if_modified_since=0)):
        with scripted.expecting(Reason.IF_MATCH):
            scripted.rename(source, "key", condition=condition)
    with scripted.expecting(None):
        scripted.rename(source, "key", condition=RenameCondition(if_none_match=("*",), if_unmodified_since=0))


def test_rename_onto_itself_is_refused(scripted, bucket):
    version = scripted.put(bucket, "key")
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.rename(version, "key")


@pytest.mark.parametrize("change", CHANGES)
def test_undo_keeps_an_object_that_differs_from_its_snapshot(scripted, bucket, change):
    scripted.put(bucket, "a")
    version = scripted.put(bucket, "key")
    snapshot = scripted.snapshot(bucket)
    CHANGES[change](scripted, version)

    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.delete(bucket, "key", kept_in=snapshot)
    latest = 0 if change == "deletion" else scripted.latest(bucket, "key").seq
    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.restore(version, snapshot=snapshot, kept_in=snapshot, latest=latest)

    newer_snapshot = scripted.snapshot(bucket)
    with scripted.expecting(None):
        scripted.delete(bucket, "key", kept_in=newer_snapshot)


def test_undo_needs_versioning_or_a_finished_snapshot_of_its_bucket(scripted, bucket, versioned):
    version = scripted.put(bucket, "key")
    scripted.snapshot(bucket)
    dropped = scripted.snapshot(bucket)
    scripted.apply(DropBucket, target=dropped)
    running = scripted.begin_copy(bucket)
    scripted.tag(version, b"")  # the running snapshot gets its row now
    scripted.configure(bucket, "versioning", b"Suspended")
    fork = scripted.fork(bucket)
    other_snapshot = scripted.snapshot(versioned)

    for kept_in in (bucket, dropped, running, fork, other_snapshot):
        with scripted.expecting(Reason.BUCKET_STATE):
            scripted.delete(bucket, "key", kept_in=kept_in)
    with scripted.expecting(Reason.BUCKET_STATE):
        scripted.restore(version)

    scripted.configure(bucket, "versioning", b"Enabled")
    deleted = scripted.delete(bucket, "key", kept_in=bucket)
    assert deleted.marker


def test_command_for_the_latest_version_is_refused_after_a_newer_write(scripted, versioned):
    older = scripted.put(versioned, "key")
    scripted.annotate(older, "note", latest=True)
    scripted.put(versioned, "key")

    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.restore(older, latest=older.seq)
    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.annotate(older, "note", latest=True)
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.copy(older, versioned, "copy", source=replace(older.source, version=None))
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.copy(older._replace(etag="other"), versioned, "copy")
    with scripted.expecting(None):
        scripted.copy(older, versioned, "copy")


@pytest.mark.parametrize("is_marker", [False, True])
def test_deleted_version_and_delete_marker_are_neither_copied_nor_changed(scripted, versioned, is_marker):
    version = scripted.put(versioned, "key")
    scripted.delete_version(version)
    scripted.delete(versioned, "key")
    if is_marker:
        version = scripted.latest(versioned, "key")

    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.copy(version, versioned, "copy")
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.restore(version)
    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.rekey(version)
    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.annotate(version, "note")
    with scripted.expecting(Reason.NO_SUCH_VERSION):
        scripted.tag(version, b"a=1")


def test_command_with_the_data_key_from_before_a_rekey_is_refused(scripted, bucket):
    version = scripted.put(bucket, "key")
    scripted.rekey(version)
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.copy(version, bucket, "copy")
    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.rekey(version)
    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.annotate(version, "note")


def test_change_that_expects_other_data_overwrites_nothing(scripted, bucket):
    version = scripted.put(bucket, "key")
    scripted.annotate(version, "note")
    scripted.tag(version, b"a=1", expected=b"")
    data = scripted.data(version)

    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.tag(version, b"b=2", expected=b"")
    with scripted.expecting(Reason.OBJECT_CHANGED):
        scripted.rekey(version, SIZE - 1)
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.put(bucket, "key", annotations_of=version._replace(key="deleted").source)
    scripted.annotate(version, "note", kind=RekeyAnnotation, replaces="an older value")

    assert scripted.data(version) == data


def test_annotation_of_a_locked_version_is_neither_overwritten_nor_deleted(scripted, versioned):
    scripted.configure(versioned, "object-lock", b"")
    version = scripted.put(versioned, "key", properties=replace(PROPERTIES, lock=Lock(hold=True)))
    scripted.annotate(version, "note")
    with scripted.expecting(Reason.LOCKED):
        scripted.annotate(version, "note")
    with scripted.expecting(Reason.LOCKED):
        scripted.apply(DeleteAnnotation, **version.place, name="note")
    with scripted.expecting(Reason.LOCKED):
        scripted.delete_version(version)


def test_older_replica_is_locked_and_hides_no_newer_version(scripted, versioned):
    scripted.configure(versioned, "object-lock", b"COMPLIANCE 1 Days")
    newer = scripted.put(versioned, "key")
    replica = Replica(version="f" * 32, modified=1)

    scripted.put(versioned, "key", replica=replica)

    assert scripted.latest(versioned, "key") == newer
    with scripted.expecting(Reason.LOCKED):
        scripted.delete(versioned, "key", version=replica.version)


def test_replica_overwrites_no_version(scripted, bucket, versioned):
    scripted.put(bucket, "key")
    existing = scripted.put(versioned, "key")
    replica = Replica(version=existing.id, modified=NOW + 1)

    for target, reason in [(bucket, Reason.BUCKET_STATE), (versioned, Reason.REPLICA_EXISTS)]:
        upload = scripted.begin(target, "key", 1)
        with scripted.expecting(reason):
            scripted.complete(upload, replica=replica)
        with scripted.expecting(reason):
            scripted.put(target, "key", replica=replica)
        with scripted.expecting(reason):
            scripted.delete(target, "key", replica=replica)


def test_upload_is_aborted_only_with_its_bucket_and_key(scripted, bucket, versioned):
    upload = scripted.begin(bucket, "key", 1)
    for change in ({"bucket": versioned}, {"key": "other"}, {"upload": "other"}):
        with scripted.expecting(Reason.NO_SUCH_UPLOAD):
            scripted.apply(AbortUpload, **upload | change)


def test_upload_with_a_newer_part_is_neither_completed_nor_expired(scripted, bucket):
    upload = scripted.begin(bucket, "key", 1)
    completion = scripted.completion(upload)
    scripted.part(upload, 1)
    for send in (scripted.apply, scripted.reserve):
        with scripted.expecting(Reason.UPLOAD_CHANGED):
            send(CompleteUpload, **completion)
    with scripted.expecting(Reason.UPLOAD_CHANGED):
        scripted.apply(AbortUpload, **upload, generation=completion["generation"])


def test_completed_upload_takes_no_part_and_overwrites_no_later_object(scripted, bucket):
    upload = scripted.begin(bucket, "key", 1)
    completion = scripted.completion(upload)
    committed = scripted.apply(CompleteUpload, **completion)
    later = scripted.put(bucket, "key")

    with scripted.expecting(Reason.NO_SUCH_UPLOAD):
        scripted.part(upload, 1)
    with scripted.expecting(Reason.NO_SUCH_UPLOAD):
        scripted.copy_part(upload, 1, later)
    with scripted.expecting(Reason.UPLOAD_CHANGED):
        scripted.reserve(CompleteUpload, **completion)
    repeated = scripted.apply(CompleteUpload, **completion)

    assert repeated == committed
    assert scripted.versions() == [later]


@pytest.mark.parametrize("content", ["object", "delete marker", "intent", "snapshot", "running fork"])
def test_bucket_with_any_content_is_not_deleted(scripted, versioned, content):
    match content:
        case "object":
            scripted.put(versioned, "key")
        case "delete marker":
            scripted.delete(versioned, "key")
        case "intent":
            scripted.reserve(CommitObject, bucket=versioned, key="key", **NEW)
        case "snapshot":
            scripted.snapshot(versioned)
        case "running fork":
            scripted.begin_copy(versioned, is_fork=True)
    with scripted.expecting(Reason.BUCKET_NOT_EMPTY):
        scripted.apply(DeleteBucket, bucket=versioned)


@pytest.mark.parametrize("protection", ["object lock", "replication", "snapshot"])
def test_protected_fork_is_not_dropped(scripted, bucket, protection):
    fork = scripted.fork(bucket)
    scripted.configure(fork, "versioning", b"Enabled")
    reason = Reason.BUCKET_STATE
    match protection:
        case "object lock":
            scripted.configure(fork, "object-lock", b"")
        case "replication":
            scripted.state.track(fork)
        case "snapshot":
            scripted.snapshot(fork)
            reason = Reason.BUCKET_NOT_EMPTY
    with scripted.expecting(reason):
        scripted.apply(DropBucket, target=fork)


def test_cancellation_that_arrives_after_the_last_row_keeps_the_snapshot(scripted, bucket):
    snapshot = scripted.snapshot(bucket)
    scripted.begin_copy(bucket)
    scripted.apply(DropBucket, target=snapshot, only_unfinished=True)
    with scripted.expecting(Reason.BUCKET_STATE):
        scripted.apply(DropRows, target=snapshot, rows=1)


@pytest.mark.parametrize(
    ("change", "keeps_version"),
    [
        pytest.param({}, True, id="nothing"),
        pytest.param({"etag": "new"}, False, id="etag"),
        pytest.param({"modified": 1}, False, id="date"),
        pytest.param({"attributes": Attributes(metadata={"a": "1"})}, False, id="attributes"),
    ],
)
def test_adopted_file_keeps_its_version_if_only_its_token_is_new(
    scripted, bucket, versioned, change, keeps_version
):
    version = scripted.put(bucket, "key", content=UPSTREAM)
    scripted.put(bucket, "other", content=UPSTREAM)
    scripted.put(versioned, "key", content=UPSTREAM)
    fields = {"etag": "etag", "modified": NOW, "attributes": Attributes(), "owner": OWNER, **change}

    scripted.apply(AdoptFile, **version.place, **fields, content=replace(UPSTREAM, token="new"))

    assert (version in scripted.versions()) == keeps_version
    assert scripted.column("SELECT token FROM current") == ["new", "old", "old"]


def test_adopted_object_keeps_its_own_tags(scripted, bucket, versioned):
    scripted.put(bucket, "key")
    scripted.put(versioned, "a")
    version = scripted.put(versioned, "key")
    scripted.tag(version, b"a=1")
    fields = {"etag": "new", "modified": NOW, "attributes": Attributes(), "owner": OWNER}

    is_adopted = scripted.apply(AdoptObject, **version.place, **fields, content=UPSTREAM)

    assert is_adopted
    assert scripted.data(scripted.latest(versioned, "key")).tags == b"a=1"


def test_intent_belongs_to_one_bucket(scripted, bucket, versioned):
    for holder in (bucket, versioned):
        scripted.reserve(CommitObject, bucket=holder, key="key", **NEW)
    scripted.put(bucket, "key", reservation="held")
    assert scripted.column("SELECT bucket_id FROM intents") == [versioned]


@pytest.fixture
def file_rename(scripted, bucket):
    """The common fields of the two commands that rename a file of a served folder."""
    source = scripted.put(bucket, "source", content=UPSTREAM)
    command = scripted.command(
        RenameObject, bucket=bucket, source="source", key="key", seq=source.seq, token=b"t"
    )
    return {"reservation": "rename", "command": command}


@pytest.mark.parametrize("key", ["source", "key"])
def test_rename_of_a_file_needs_the_intents_of_both_keys(scripted, bucket, file_rename, key):
    scripted.reserve(CommitObject, bucket=bucket, key=key, **NEW)
    with scripted.expecting(Reason.HELD):
        scripted.apply(ReserveRename, **file_rename, holder="h", fingerprint="")

    scripted.apply(Release, bucket=bucket, key=key, reservation="held")
    scripted.apply(ReserveRename, **file_rename, holder="h", fingerprint="")
    is_released = scripted.apply(Release, bucket=bucket, key=key, reservation="rename")
    assert is_released
    assert len(scripted.rows("SELECT * FROM intents")) == 1
    with scripted.expecting(Reason.RESERVATION_LOST):
        scripted.apply(CommitRename, **file_rename, content=UPSTREAM)


@pytest.mark.parametrize("change", ["bytes", "deletion"])
def test_rename_of_a_file_is_not_recorded_for_another_source(scripted, bucket, file_rename, change):
    scripted.apply(ReserveRename, **file_rename, holder="h", fingerprint="")
    CHANGES[change](scripted, scripted.latest(bucket, "source"))
    with scripted.expecting(Reason.RESERVATION_LOST):
        scripted.apply(CommitRename, **file_rename, content=UPSTREAM)


@pytest.mark.parametrize(("keeps_source", "keys"), [(False, ["key"]), (True, ["source", "key"])])
def test_renamed_file_keeps_its_old_row_only_if_both_names_exist(scripted, file_rename, keeps_source, keys):
    scripted.apply(ReserveRename, **file_rename, holder="h", fingerprint="")
    scripted.apply(CommitRename, **file_rename, content=UPSTREAM, keeps_source=keeps_source)
    assert [version.key for version in scripted.versions()] == keys
    assert scripted.rows("SELECT 1 FROM intents UNION SELECT 1 FROM garbage") == []

    retry = scripted.apply(ReserveRename, **file_rename, holder="h", fingerprint="")
    assert (retry is not None) == keeps_source
