"""A blob stays while any version, part or annotation uses it, and is deleted with its last reference.

``collect_garbage`` fails if a used blob is deleted, if an unused one stays, or if a count is wrong.
"""

import pytest
from bleepstore.metadata import Reason
from bleepstore.metadata._inline_repair import MendInline
from bleepstore.metadata.bucket_copies import CopyRows
from bleepstore.metadata.commands import (
    AbortUpload,
    CommitPart,
    Content,
    CopyPart,
    DeleteBucket,
    ForgetGarbage,
)
from bleepstore.metadata.object_annotations import DeleteAnnotation, RekeyAnnotation
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED

from core.tests.sqlite.filled_store import RULES, filled_store
from core.tests.sqlite.scripted_store import LARGE, SIZE, ScriptedStore, Version

SHAPES = ("file", "inline", "parts", "one blob twice")


def new_object(store: ScriptedStore, bucket: int, key: str, shape: str = "parts") -> Version:
    """An object with a small and a large annotation."""
    if shape == "parts":
        version = store.complete(store.begin(bucket, key, 1, 2, 3))
    elif shape == "one blob twice":
        source = store.put(bucket, "source")
        upload = store.begin(bucket, key)
        store.copy_part(upload, 1, source)
        store.copy_part(upload, 2, source)
        store.delete_version(source)
        version = store.complete(upload)
    else:
        version = store.put(bucket, key, inline=shape == "inline")
    store.annotate(version, "small")
    store.annotate(version, "large", LARGE)
    return version


def share(store: ScriptedStore, version: Version, method: str) -> Version:
    """Create another version with the same bytes."""
    bucket = version.bucket
    match method:
        case "copy":
            return store.copy(version, bucket, store.new_name())
        case "copy onto itself":
            copy = share(store, version, "copy")
            return store.copy(copy, bucket, copy.key)
        case "renamed copy":
            return store.rename(share(store, version, "copy"), store.new_name())
        case "copied part":
            upload = store.begin(bucket, store.new_name())
            store.copy_part(upload, 1, version)
            return store.complete(upload)
        case "fork":
            return store.latest(store.fork(bucket), version.key)
        case "restored version":
            store.configure(bucket, "versioning", b"Enabled")
            return store.restore(version)
    raise AssertionError(method)


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize(
    "method", ["copy", "copy onto itself", "renamed copy", "copied part", "fork", "restored version"]
)
def test_shared_bytes_stay_until_their_last_version_is_deleted(scripted, method, shape):
    original = new_object(scripted, scripted.bucket("b"), "key", shape)
    first = share(scripted, original, method)
    second = share(scripted, original, method)
    expected = scripted.all_data()
    assert expected[first].spans == expected[second].spans == expected[original].spans
    if method != "copied part":
        assert expected[first].annotations == expected[original].annotations

    for version in (first, original, second):
        remaining_blobs = scripted.collect_garbage()
        assert remaining_blobs
        scripted.delete_version(version)
        del expected[version]
        assert scripted.all_data() == expected

    remaining_blobs = scripted.collect_garbage()
    assert not remaining_blobs


@pytest.mark.parametrize("shape", SHAPES)
def test_renamed_object_keeps_its_data_when_its_copy_is_deleted(scripted, shape):
    original = new_object(scripted, scripted.bucket("b"), "key", shape)
    data = scripted.data(original)
    copy = share(scripted, original, "copy")

    renamed = scripted.rename(original, "renamed")
    scripted.delete_version(copy)
    scripted.collect_garbage()

    assert scripted.all_data() == {renamed: data}


WRITES = {
    "put": lambda store, bucket: store.put(bucket, "key"),
    "copy": lambda store, bucket: store.copy(store.put(bucket, "new"), bucket, "key"),
    "rename": lambda store, bucket: store.rename(store.put(bucket, "new"), "key"),
    "complete": lambda store, bucket: store.complete(store.begin(bucket, "key", 1)),
    "delete": lambda store, bucket: store.delete(bucket, "key"),
}


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
@pytest.mark.parametrize(
    ("history", "replaced"),
    [
        pytest.param("put", 0, id="never versioned"),
        pytest.param("put Enabled", None, id="enabled, null is the latest"),
        pytest.param("put Enabled put", None, id="enabled, null is older"),
        pytest.param("put Suspended", 0, id="suspended, null is the latest"),
        pytest.param("put Enabled put Suspended", 0, id="suspended, null is older"),
        pytest.param("Enabled put Suspended", None, id="suspended, no null"),
        pytest.param("Enabled put Suspended put", 1, id="suspended, null follows a version"),
    ],
)
def test_write_replaces_only_the_version_null_and_only_without_versioning(scripted, write, history, replaced):
    """``history`` lists puts and changes of versioning. ``replaced`` is the index of the put to replace."""
    bucket = scripted.bucket("b")
    other_bucket = scripted.bucket("other")
    versions = []
    for step in history.split():
        if step == "put":
            scripted.put(bucket, "a")
            scripted.put(other_bucket, "key")
            versions.append(scripted.put(bucket, "key"))
        else:
            scripted.configure(bucket, "versioning", step.encode())
            scripted.configure(other_bucket, "versioning", step.encode())
    expected = scripted.all_data()
    seq = scripted.state.seq
    if replaced is not None:
        del expected[versions[replaced]]

    write(scripted, bucket)
    scripted.collect_garbage()

    older_data = {version: scripted.data(version) for version in scripted.versions() if version.seq <= seq}
    assert older_data == expected


RELEASES = {
    "put": lambda store, version: store.put(version.bucket, version.key),
    "delete": lambda store, version: store.delete(version.bucket, version.key),
    "delete version": ScriptedStore.delete_version,
    "rekey": ScriptedStore.rekey,
}


@pytest.mark.parametrize("release", RELEASES.values(), ids=RELEASES)
@pytest.mark.parametrize("shape", ["file", "parts"])
@pytest.mark.parametrize("documents", [{}, {"versioning": b"Suspended"}], ids=["plain", "suspended"])
def test_garbage_is_newer_than_the_last_state_that_uses_it(scripted, release, shape, documents):
    """Otherwise it would be removed while that state is being read."""
    version = new_object(scripted, scripted.bucket("b", **documents), "key", shape)
    blobs = {blob for blob, _, _ in scripted.data(version).spans}
    seq = scripted.state.seq

    release(scripted, version)

    new_garbage = scripted.column(
        "SELECT blob FROM garbage WHERE seq > ? AND seq <= ?", seq, scripted.state.seq
    )
    assert set(new_garbage) == blobs
    stored_blobs = scripted.files.union(scripted.column("SELECT blob FROM inline"))
    assert blobs <= stored_blobs
    remaining_blobs = scripted.collect_garbage()
    assert blobs.isdisjoint(remaining_blobs)


CHANGES = {
    "rekey": ScriptedStore.rekey,
    "rekey to two blobs": lambda store, version: store.rekey(version, 1, version.size - 1),
    "tag": lambda store, version: store.tag(version, b"a=1"),
    "put annotation": lambda store, version: store.annotate(version, "small"),
    "delete annotation": lambda store, version: store.apply(DeleteAnnotation, **version.place, name="small"),
    "rekey annotation": lambda store, version: store.annotate(
        version, "small", kind=RekeyAnnotation, replaces=store.data(version).annotations["small"]
    ),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
@pytest.mark.parametrize("shape", ["inline", "parts"])
def test_change_of_a_version_leaves_its_copies_unchanged(scripted, change, shape):
    version = new_object(scripted, scripted.bucket("b"), "key", shape)
    forked = share(scripted, version, "fork")
    for older in (version, version, forked):
        share(scripted, older, "restored version")
    before = scripted.all_data()

    change(scripted, version)
    scripted.collect_garbage()

    after = scripted.all_data()
    changed_versions = [candidate for candidate in before if before[candidate] != after[candidate]]
    assert changed_versions == [version]
    assert after[version].part_sizes == before[version].part_sizes
    assert after[version].annotations["large"] == before[version].annotations["large"]
    assert sum(length for _, _, length in after[version].spans) == version.size


DURING_COPY = {**RELEASES, **CHANGES, "rename": lambda store, version: store.rename(version, "b")}


@pytest.mark.parametrize("change", DURING_COPY.values(), ids=DURING_COPY)
def test_running_snapshots_keep_the_data_that_a_command_changes(scripted, change):
    bucket = scripted.bucket("b")
    versions = [new_object(scripted, bucket, key) for key in "abc"]
    expected = [scripted.data(version) for version in versions]
    snapshots = [scripted.begin_copy(bucket) for _ in range(3)]
    scripted.apply(CopyRows, target=snapshots[0], rows=1)

    # One cursor is at the first key, and all of them end at the last key.
    change(scripted, versions[0])
    change(scripted, versions[-1])
    scripted.put(bucket, "added")
    scripted.put(bucket, "later")
    scripted.drop(snapshots.pop())
    scripted.collect_garbage()

    for snapshot in snapshots:
        scripted.finish_copy(snapshot, rows=1)
        assert scripted.data_in(snapshot) == expected
    scripted.collect_garbage()


@pytest.mark.parametrize("shape", SHAPES)
def test_object_restored_from_a_snapshot_outlives_it(scripted, shape):
    bucket = scripted.bucket("b")
    version = new_object(scripted, bucket, "key", shape)
    data = scripted.data(version)
    snapshot = scripted.snapshot(bucket)
    scripted.put(bucket, "key")

    restored = scripted.restore(version, snapshot=snapshot)
    scripted.drop(snapshot)
    scripted.collect_garbage()

    assert scripted.all_data() == {restored: data}


def test_dropped_fork_releases_only_its_own_versions_and_uploads(scripted):
    bucket = scripted.bucket("b", versioning=b"Enabled")
    scripted.put(bucket, "key")
    new_object(scripted, bucket, "key")
    scripted.begin(bucket, "key", 1)
    blobs = scripted.collect_garbage()
    data = scripted.all_data()
    uploads = scripted.rows("SELECT * FROM uploads")

    fork = scripted.fork(bucket)
    scripted.configure(fork, "versioning", b"Enabled")
    scripted.delete(fork, "key")
    new_object(scripted, fork, "key")
    scripted.begin(fork, "key", 1)

    scripted.drop(fork)

    remaining_blobs = scripted.collect_garbage()
    assert remaining_blobs == blobs
    assert scripted.all_data() == data
    assert scripted.rows("SELECT * FROM uploads") == uploads
    assert scripted.column("SELECT id FROM buckets") == [bucket]


ENDS_OF_PARTS = {
    "replace": lambda store, upload: [store.part(upload, number) for number in (1, 2, 3)],
    "leave out": lambda store, upload: store.complete(upload, 4),
    "abort": lambda store, upload: store.apply(AbortUpload, **upload),
    "delete bucket": lambda store, upload: store.apply(DeleteBucket, bucket=upload["bucket"]),
    "join in the cloud": lambda store, upload: store.complete(upload, 4, content=store.content()),
}


@pytest.mark.parametrize("end_parts", ENDS_OF_PARTS.values(), ids=ENDS_OF_PARTS)
def test_ended_parts_become_garbage_unless_an_object_shares_them(scripted, end_parts):
    source_upload = scripted.begin(scripted.bucket("other"), "key", 1, 2, 3, 4)
    source = scripted.complete(source_upload)
    data = scripted.data(source)
    shared = scripted.collect_garbage()
    upload = scripted.begin(scripted.bucket("b"), "key", 1, 2)
    unshared = scripted.collect_garbage() - shared
    scripted.copy_part(upload, 3, source)
    scripted.part(upload, 4)
    seq = scripted.state.seq

    end_parts(scripted, upload)

    new_garbage = scripted.column("SELECT blob FROM garbage WHERE seq > ?", seq)
    assert unshared <= set(new_garbage)
    scripted.collect_garbage()
    assert scripted.data(source) == data


def test_abort_of_a_completed_upload_keeps_its_object_and_other_uploads(scripted):
    bucket = scripted.bucket("b")
    other = scripted.begin(bucket, "key", 1)
    upload = scripted.begin(bucket, "key", 1, 2)
    scripted.complete(upload)
    blobs = scripted.collect_garbage()

    scripted.apply(AbortUpload, **upload)

    remaining_blobs = scripted.collect_garbage()
    assert remaining_blobs == blobs
    assert scripted.column("SELECT id FROM uploads") == [other["upload"]]


def test_blob_with_a_token_is_never_garbage(scripted):
    """Its name belongs to the object or part that has replaced it in the cloud."""
    bucket = scripted.bucket("b")
    upload = scripted.begin(bucket, "key")
    for token in ("first", "second"):
        content = Content(size=SIZE, blob="b/key", token=token)
        scripted.put(bucket, "key", content=content)
        scripted.apply(CommitPart, **upload, number=1, content=content, etag="part")
    scripted.apply(AbortUpload, **upload)
    assert scripted.rows("SELECT * FROM garbage") == []


def test_forget_garbage_keeps_used_bytes_and_other_garbage(scripted):
    bucket = scripted.bucket("b")
    scripted.put(bucket, "key")
    content = scripted.content(inline=True)
    scripted.put(bucket, "key", content=content)

    scripted.apply(ForgetGarbage, blobs=(content.blob,))

    remaining_blobs = scripted.collect_garbage()
    assert remaining_blobs == {content.blob}


def test_repair_overwrites_only_damaged_and_missing_inline_bytes(scripted):
    bucket = scripted.bucket("b")
    for name in ("intact", "damaged", "missing"):
        scripted.put(bucket, name, content=Content(size=3, blob=name, data=b"old"))
    scripted.put(bucket, "file", content=Content(size=3, blob="file"))
    scripted.rows("UPDATE inline SET data = x'00' WHERE blob = 'damaged'")
    scripted.rows("DELETE FROM inline WHERE blob = 'missing'")

    names = ("intact", "damaged", "missing", "file", "unused")
    scripted.apply(MendInline, blobs=dict.fromkeys(names, b"new"))

    stored = dict(scripted.rows("SELECT blob, data FROM inline"))
    assert stored == {"intact": b"old", "damaged": b"new", "missing": b"new"}


def test_copy_with_new_bytes_shares_the_annotations_of_the_object_that_it_replaces(scripted):
    version = new_object(scripted, scripted.bucket("b"), "key")
    annotations = scripted.data(version).annotations
    copy = scripted.put(version.bucket, "key", annotations_of=version.source)
    scripted.collect_garbage()
    assert scripted.data(copy).annotations == annotations


@pytest.mark.parametrize("has_checksums", [True, False], ids=["checksums", "store of an older release"])
def test_copied_range_keeps_exactly_the_blobs_that_it_covers(scripted, has_checksums):
    bucket = scripted.bucket("b")
    parts = scripted.complete(scripted.begin(bucket, "parts", 2, 3, 5, 6))
    spans = scripted.data(parts).spans[1:3]
    source = share(scripted, parts, "copied part")
    if not has_checksums:
        scripted.rows("UPDATE seal_progress SET tables = 0")
        scripted.rows("DELETE FROM segments_seals")
        scripted.rows("DELETE FROM blobs_seals")

    upload = scripted.begin(bucket, "range")
    scripted.apply(CopyPart, **upload, number=1, source=source.source, start=SIZE, length=2 * SIZE, etag="e")
    scripted.delete_version(parts)
    scripted.delete_version(source)

    remaining_blobs = scripted.collect_garbage()
    assert remaining_blobs == {blob for blob, _, _ in spans}
    completed = scripted.complete(upload)
    assert scripted.data(completed).spans == spans


@pytest.mark.parametrize("has_parts", [False, True])
def test_concurrent_snapshots_each_get_their_own_bucket_at_their_own_moment(scripted, has_parts):
    def write(bucket, key):
        if has_parts:
            return scripted.data(scripted.complete(scripted.begin(bucket, key, 1)))
        return scripted.data(scripted.put(bucket, key))

    first = scripted.bucket("first")
    second = scripted.bucket("second")
    expected = {}
    for bucket, keys in [(first, "ab"), (second, "abcd"), (first, "abc")]:
        data = [write(bucket, key) for key in keys]
        expected[scripted.begin_copy(bucket)] = data
    write(first, "b")

    for snapshot, data in reversed(expected.items()):
        scripted.finish_copy(snapshot, rows=3)
        assert scripted.data_in(snapshot) == data
    assert scripted.rows("SELECT * FROM copied_keys") == []
    scripted.collect_garbage()


def test_snapshot_still_gets_replaced_objects_after_a_restart(scripted):
    version = scripted.put(scripted.bucket("b"), "key")
    data = scripted.data(version)
    snapshot = scripted.begin_copy(version.bucket)

    scripted.state = State(scripted.db)  # a restart
    scripted.put(version.bucket, "key")
    scripted.finish_copy(snapshot)

    assert scripted.data(scripted.latest(snapshot, "key")) == data


def test_forked_version_is_independent_of_the_source_version_with_the_same_seq(scripted):
    bucket = scripted.bucket("b", versioning=b"Enabled")
    scripted.put(bucket, "key")
    fork = scripted.fork(bucket)
    forked = scripted.latest(fork, "key")
    scripted.configure(fork, "versioning", b"Enabled")
    scripted.tag(forked, b"of=fork")
    scripted.put(bucket, "key")
    expected = scripted.all_data()

    newer = scripted.put(fork, "key")
    restored = scripted.restore(forked)
    assert scripted.data(restored) == expected[forked]

    scripted.delete_version(restored)
    scripted.delete_version(newer)
    assert scripted.all_data() == expected

    scripted.delete_version(forked)
    with scripted.expecting(Reason.SOURCE_CHANGED):
        scripted.copy(forked, fork, "copy")


def test_only_replaced_versions_have_the_date_from_which_they_expire(scripted):
    def dates():
        return scripted.column("SELECT since FROM history ORDER BY seq")

    bucket = scripted.bucket("b", versioning=b"Enabled")
    scripted.put(bucket, "key", at=1)
    scripted.delete(bucket, "key", at=2)
    scripted.delete(bucket, "other", at=3)
    scripted.delete(scripted.bucket("other", versioning=b"Enabled"), "key", at=4)
    assert dates() == [2, None, None, None]

    newest = scripted.put(bucket, "key", at=5)
    assert dates() == [2, 5, None, None]

    scripted.delete_version(newest)
    assert dates() == [2, None, None, None]

    marker = scripted.latest(bucket, "key")
    scripted.delete_version(marker)
    assert dates() == [None, None]
    assert scripted.column("SELECT modified FROM current") == [1]


def test_deletion_of_a_bucket_and_its_documents_leaves_the_rows_of_other_buckets():
    with filled_store().rolled_back() as store:
        before = {table: store.rows(f"SELECT * FROM {table}") for table in CHECKSUMMED}

        bucket = store.bucket("new", versioning=b"Enabled", policy=b"{}")
        store.configure(bucket, "replication", RULES)
        store.configure(bucket, "acl", b"[]")
        store.configure(bucket, "policy", None)
        store.delete_version(store.put(bucket, "key", inline=True, modified=1))
        store.apply(DeleteBucket, bucket=bucket)

        for table in CHECKSUMMED:
            assert store.rows(f"SELECT * FROM {table}") == before[table], table
