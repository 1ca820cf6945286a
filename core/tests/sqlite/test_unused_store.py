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


def discard(folder):
    """Run ``discard_new_store``. Returns the names of the files that it has removed."""
    before = set(folder.rglob("*"))
    discard_new_store(folder / "metadata.db", folder, Settings(buckets=("configured",)))
    return {path.name for path in before if not path.exists()}


@pytest.mark.parametrize(
    ("store_id", "expected"),
    [
        pytest.param("store", {"metadata.db", "store-id"}, id="its own id"),
        pytest.param("other", {"metadata.db"}, id="id of another store"),
    ],
)
def test_unused_store_is_removed_with_only_its_own_id(scripted, bucket, tmp_path, store_id, expected):
    save(scripted, tmp_path)
    (tmp_path / "store-id").write_text(store_id)
    removed = discard(tmp_path)
    assert removed == expected


@pytest.mark.parametrize("use", USES.values(), ids=USES)
def test_used_store_is_kept(scripted, bucket, tmp_path, use):
    use(scripted, bucket)
    save(scripted, tmp_path)
    removed = discard(tmp_path)
    assert removed == set()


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
    removed = discard(tmp_path)
    assert removed == set()


def test_database_of_another_program_is_kept(scripted, tmp_path):
    save(scripted, tmp_path, application_id=1)
    removed = discard(tmp_path)
    assert removed == set()


def test_store_of_a_running_server_is_kept(scripted, tmp_path):
    save(scripted, tmp_path)
    with directory_locks.take_store(lock_path(tmp_path / "metadata.db")):
        removed = discard(tmp_path)
    assert removed == set()
