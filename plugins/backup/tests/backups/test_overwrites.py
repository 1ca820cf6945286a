"""Neither a backup nor a restore replaces intact data with damaged or foreign data."""

import asyncio
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.sqlite.unused_store import is_unused
from bleepstore.testing.memory import Memory, MemoryBackend
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backup.blobs import BlobCopy, started
from bleepstore_backup.restores.restore import NewStore
from bleepstore_testing.kits.metadata.version_tests import set_versioning

from tests.support.stopped_store import StoppedStore, blob_paths, objects_in
from tests.support.stored_snapshots import LARGE, on_store

pytestmark = pytest.mark.usefixtures("other_disk")
each_place = pytest.mark.parametrize("place", ["folder", "url"], indirect=True)


def damage(path, how="changed"):
    content = path.read_bytes()
    path.unlink()
    if how == "changed":
        path.write_bytes(bytes([content[0] ^ 1]) + content[1:])
    elif how == "cut":
        path.write_bytes(content[:100])
    elif how == "folder":
        path.mkdir()


def replace_in(path, old, new):
    assert old in path.read_bytes()
    path.write_bytes(path.read_bytes().replace(old, new))


def data_in(directory):
    return {path: (directory / path).read_bytes() for path in ("metadata.db", *blob_paths(directory))}


@pytest.mark.parametrize("how", ["changed", "cut", "missing"])
def test_damaged_new_version_keeps_the_previous_backup_for_ever(stopped, how):
    stopped.put_file("photo")
    stopped.back_up()
    before = data_in(stopped.folder)
    damage(stopped.data / stopped.put_file("photo"), how)
    stopped.back_up("--keep-days", 0, status=1)
    (state,) = stopped.back_up(status=1)["states"]
    assert state["expires"] is None
    assert data_in(Path(state["directory"])) == before
    stopped.command("restore", stopped.new, stopped.folder, status=1)


def test_damaged_new_object_keeps_no_state_for_the_version_of_another_key(stopped):
    stopped.put(["note"], b"first")
    stopped.back_up()
    stopped.put(["note"], b"second")
    damage(stopped.data / stopped.put_file("photo"))
    assert stopped.back_up("--keep-days", 0, status=1)["states"] == []


def test_copy_is_replaced_only_with_an_intact_file(stopped):
    blob = stopped.put_file("photo")
    original = stopped.data / blob
    copy = stopped.folder / blob
    stopped.back_up()
    damage(copy, "cut")
    stopped.back_up()
    assert copy.read_bytes() == original.read_bytes()
    replace_in(original, bytes(LARGE), b"x" * LARGE)
    damage(copy)
    less_damaged = copy.read_bytes()
    stopped.back_up("--verify", status=1)
    assert copy.read_bytes() == less_damaged
    copy.write_bytes(less_damaged[:-1])
    damage(original, "cut")
    stopped.back_up(status=1)
    assert copy.read_bytes() == less_damaged[:-1]


def test_damaged_small_object_keeps_its_intact_copy(stopped, capsys):
    stopped.put(["note"], b"the good text")
    stopped.back_up()
    replace_in(stopped.data / "metadata.db", b"the good text", b"the gold text")
    assert main(["backup", str(stopped.data), str(stopped.folder)]) == 1
    assert "intact copy of 1 small object" in capsys.readouterr().out
    assert stopped.restored(stopped.folder) == {"note": b"the good text"}


def test_damaged_database_is_neither_saved_nor_restored(stopped):
    stopped.put_file("photo")
    stopped.back_up()
    before = data_in(stopped.folder)
    replace_in(stopped.data / "metadata.db", b"photo", b"phony")
    assert "is damaged" in stopped.back_up(status=2)
    assert data_in(stopped.folder) == before
    replace_in(stopped.folder / "metadata.db", b"photo", b"phony")
    assert "is damaged" in stopped.command("restore", stopped.new, stopped.folder, status=2)
    assert not stopped.new.exists()


@each_place
def test_backup_refuses_a_folder_with_other_files(stopped, place):
    stopped.put("a")
    stopped.folder.mkdir()
    (stopped.folder / "letter").touch()
    assert "holds other" in stopped.command("backup", stopped.data, *place, status=2)
    assert [path.name for path in stopped.folder.iterdir()] == ["letter"]


@each_place
def test_other_store_neither_replaces_a_backup_nor_is_replaced_by_it(stopped, place, tmp_path):
    stopped.put_file("photo")
    stopped.command("backup", stopped.data, *place)
    other = StoppedStore(tmp_path / "other")
    other.put_file("other")
    before = data_in(other.data)
    assert "of another store" in other.command("backup", other.data, *place, status=2)
    assert "a store already exists" in other.command("restore", other.data, *place, status=2)
    assert "another store" in other.command("restore", other.data, *place, "--missing", status=2)
    assert data_in(other.data) == before
    (other.data / "metadata.db").unlink()
    other.command("restore", other.data, *place, status=2)
    assert blob_paths(other.data) == before.keys() - {"metadata.db"}


@each_place
def test_restore_replaces_an_unused_store_but_not_the_log_of_a_lost_database(stopped, place):
    stopped.put("a")
    stopped.command("backup", stopped.data, *place)
    stopped.new.mkdir()
    log = stopped.new / "metadata.db-wal"
    log.write_text("commits")
    stopped.command("restore", stopped.new, *place, status=2)
    assert log.read_text() == "commits"
    log.unlink()
    on_store(stopped.new, lambda store: store.bucket("none"))
    stopped.command("restore", stopped.new, *place)
    assert objects_in(stopped.new) == {"a": b"small"}


def test_restore_keeps_a_store_that_is_created_while_it_checks_the_backup(stopped, monkeypatch):
    stopped.put("a")
    stopped.back_up()
    stopped.put("b")
    monkeypatch.setattr(NewStore, "exclusion_lines", lambda _: stopped.data.rename(stopped.new) and [])
    stopped.command("restore", stopped.new, stopped.folder, status=2)
    assert objects_in(stopped.new).keys() == {"a", "b"}


@pytest.mark.anyio
@pytest.mark.parametrize(
    "content", ["nothing", "object", "old version", "upload", "user", "bucket", "file", "cluster"]
)
async def test_store_is_unused_only_without_any_content(store, tmp_path, content):
    await store.switch_to(tmp_path)
    metadata = store.metadata
    bucket = await metadata.make_bucket("configured")
    objects = tmp_path / "objects"
    (objects / "blobs/00").mkdir(parents=True)
    (objects / "store-id").write_text(metadata.engine.store_id)
    if content == "object":
        await metadata.put(bucket, "key")
    elif content == "old version":
        await set_versioning(metadata, bucket)
        await metadata.put(bucket, "key")
        await metadata.delete(bucket, "key")
    elif content == "upload":
        await metadata.begin(bucket, "key")
    elif content == "user":
        await metadata.apply(PutIamDocuments, documents={"user/alice": b"{}"}, unchanged={})
    elif content == "bucket":
        await metadata.make_bucket("other")
    elif content == "file":
        (objects / "blobs/00/file").touch()
    elif content == "cluster":
        (tmp_path / "metadata.db-cluster").touch()
    await store.switch_to(tmp_path / "data")
    assert is_unused(tmp_path / "metadata.db", objects, ["configured"]) == (content == "nothing")


def test_missing_replaces_only_bad_files_and_only_with_intact_ones(stopped):
    intact, missing, changed, bad_in_both = [stopped.put_file(key) for key in "abcd"]
    stopped.back_up()
    damage(stopped.data / bad_in_both)
    before = data_in(stopped.data)
    damage(stopped.data / missing, "missing")
    damage(stopped.data / changed)
    for blob in (intact, bad_in_both):
        replace_in(stopped.folder / blob, bytes(LARGE), b"x" * LARGE)
    result = stopped.command("restore", stopped.data, stopped.folder, "--missing", "--verify", status=1)
    assert [entry["key"] for entry in result["lacking"]] == ["d"]
    for blob in (intact, missing, changed, bad_in_both):
        assert (stopped.data / blob).read_bytes() == before[blob]


async def copy_as_node(stopped, blobs_of_other_nodes):
    """Returns the number of faults."""
    cluster = MemoryBackend(Memory(blobs=blobs_of_other_nodes))
    source = LocalBackend(stopped.data / "objects")
    async with started(stopped.folder / "objects", "store") as target:
        copy = BlobCopy(stopped.data / "metadata.db", source, target, verify=True, elsewhere=cluster)
        return await copy.run()


@pytest.mark.parametrize("has_damaged_copy", [False, True])
@pytest.mark.parametrize("how", ["changed", "missing", "folder"])
def test_node_takes_a_bad_file_from_another_node(stopped, how, has_damaged_copy):
    blob = stopped.put_file("photo")
    intact = (stopped.data / blob).read_bytes()
    if has_damaged_copy:
        asyncio.run(copy_as_node(stopped, {}))
        damage(stopped.folder / blob)
    damage(stopped.data / blob, how)
    assert asyncio.run(copy_as_node(stopped, {blob.name: bytes(LARGE)})) == 0
    assert (stopped.folder / blob).read_bytes() == intact


def test_node_with_an_intact_file_repairs_its_copy_without_other_nodes(stopped):
    blob = stopped.put_file("photo")
    asyncio.run(copy_as_node(stopped, {}))
    damage(stopped.folder / blob)
    assert asyncio.run(copy_as_node(stopped, {})) == 0
    assert (stopped.folder / blob).read_bytes() == (stopped.data / blob).read_bytes()


def test_damaged_small_object_is_not_replaced_by_a_damaged_copy(stopped):
    stopped.put(["note"], b"the good text")
    stopped.back_up()
    replace_in(stopped.data / "metadata.db", b"the good text", b"the gold text")
    replace_in(stopped.folder / "metadata.db", b"the good text", b"something bad")
    stopped.back_up(status=1)
    assert b"the gold text" in (stopped.folder / "metadata.db").read_bytes()
