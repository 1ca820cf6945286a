"""A refused start removes the store that it has created, but never one that may have data."""

import contextlib
import sqlite3

import pytest
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.metadata.job_commands import CreateJob
from bleepstore.settings import Settings
from bleepstore.sqlite import directory_locks
from bleepstore.sqlite.schema import APPLICATION_ID
from bleepstore.sqlite.unused_store import discard_new_store, lock_path

from core.tests.sqlite.filled_store import JOB

USES = {
    "object": lambda store, bucket: store.put(bucket, "key"),
    "delete marker": lambda store, bucket: store.delete(bucket, "key"),
    "upload": lambda store, bucket: store.begin(bucket, "key"),
    "inline bytes": lambda store, _: store.state.put_inline("blob", b"data"),
    "bucket": lambda store, _: store.bucket("other"),
    "user": lambda store, _: store.apply(PutIamDocuments, documents={"user/ann": b"{}"}, unchanged={}),
    "job": lambda store, _: store.apply(CreateJob, **JOB, token="t"),
    "damage": lambda store, _: store.rows("UPDATE buckets_seals SET seal = 0"),
}


@pytest.fixture
def bucket(scripted):
    return scripted.bucket("configured", versioning=b"Enabled")


def save(store, folder, application_id=APPLICATION_ID):
    (folder / "store-id").write_text("store")
    (folder / "metadata.db").write_bytes(store.db.serialize())
    with contextlib.closing(sqlite3.connect(folder / "metadata.db")) as db:
        db.executescript(f"PRAGMA synchronous = OFF; PRAGMA application_id = {application_id}")


def removed_files(folder):
    before = set(folder.rglob("*"))
    discard_new_store(folder / "metadata.db", folder, Settings(buckets=("configured",)))
    return {path.name for path in before if not path.exists()}


@pytest.mark.parametrize(
    ("store_id", "removed"), [("store", {"metadata.db", "store-id"}), ("other", {"metadata.db"})]
)
def test_unused_store_is_removed_with_only_its_own_id(scripted, bucket, tmp_path, store_id, removed):
    save(scripted, tmp_path)
    (tmp_path / "store-id").write_text(store_id)
    assert removed_files(tmp_path) == removed


@pytest.mark.parametrize("use", USES)
def test_used_store_is_kept(scripted, bucket, tmp_path, use):
    USES[use](scripted, bucket)
    save(scripted, tmp_path)
    assert not removed_files(tmp_path)


@pytest.mark.parametrize(
    "files",
    [
        {"blobs/00/blob": b"data"},
        {"metadata.db-copy": b"data"},
        {"metadata.db": b"unreadable" * 100},
        {"metadata.db": b"", "metadata.db-wal": b"data"},
    ],
    ids=" ".join,
)
def test_store_whose_files_may_have_data_is_kept(scripted, tmp_path, files):
    save(scripted, tmp_path)
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    assert not removed_files(tmp_path)


def test_database_of_another_program_is_kept(scripted, tmp_path):
    save(scripted, tmp_path, application_id=1)
    assert not removed_files(tmp_path)


def test_store_of_a_running_server_is_kept(scripted, tmp_path):
    save(scripted, tmp_path)
    with directory_locks.take_store(lock_path(tmp_path / "metadata.db")):
        assert not removed_files(tmp_path)
