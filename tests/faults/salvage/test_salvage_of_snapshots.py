"""``salvage`` keeps finished snapshots hidden, and drops unfinished copies."""

import json
import shutil

import pytest
from bleepstore.metadata import Encryption
from bleepstore.s3.other_servers.replica_protocol import REPLICA
from bleepstore_upkeep.keys.rekey_command import Rekey

from tests.faults.salvage.database_damage import all_rows, change, leaves_of, root_page, zero_page
from tests.support.commands import run, run_command
from tests.support.server import ServerProcess
from tests.support.stored_snapshots import LARGE, on_store

OLD = {"a": b"small", "b": b"b" * LARGE, "gone": b"g" * LARGE}
NEW = {"a": b"newer", "b": OLD["b"]}
NAMES = ("buckets", "buckets_by_owner", "sqlite_autoindex_buckets_1")
SNAPSHOT = "(SELECT id FROM buckets WHERE name = 'photos@monday')"


async def fill(store):
    await store.put("photos", OLD)
    await store.copy("photos", "monday")
    await store.put("photos", {"a": NEW["a"]})
    await store.delete("photos", "gone")


class Salvage:
    def __init__(self, folder):
        self.data = folder / "data"
        self.new = folder / "new"
        self.backup = folder / "backup"
        self.database = self.data / "metadata.db"

    def zero(self, *tables):
        pages = [(root_page(self.database, name), *leaves_of(self.database, name)) for name in tables]
        for page in {page for of_table in pages for page in of_table}:
            zero_page(self.database, page)

    def run(self, status=1):
        backup = ["--backup", self.backup] if self.backup.exists() else []
        done = run_command("salvage", self.data, self.new, "--json", *backup)
        assert done.returncode == status, done.stdout + done.stderr
        *self.findings, _ = map(json.loads, done.stdout.splitlines())
        self.rows = all_rows(self.new / "metadata.db")
        self.names = sorted(row["name"] for row in self.rows["buckets"])

    def buckets_with(self, text):
        return [finding.get("bucket") for finding in self.findings if text in finding["text"]]

    def snapshot(self, source="photos", name="monday"):
        """The objects of a snapshot, which the server must find by its source."""

        async def read(store):
            found = await store.metadata.copy_reads.snapshot(await store.bucket(source), name)
            assert found.state == "ready"
            assert found.origin.source == source
            assert found.origin.name == name
            return await store.read(found.bucket.name)

        return on_store(self.new, read)


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    on_store(data := tmp_path_factory.mktemp("template"), fill)
    return data


@pytest.fixture
def salvage(template, tmp_path):
    shutil.copytree(template, tmp_path / "data")
    return Salvage(tmp_path)


def test_unfinished_and_removed_copies_are_dropped_with_their_references(salvage):
    async def begin(store):
        await store.copy("photos", "trial", is_fork=True)
        await store.put("trial", {"own": b"o" * LARGE})
        await store.drop("trial", releases=False)
        await store.copy("photos", "running", rows=1)
        await store.copy("photos@monday", "second", is_fork=True, rows=2)
        await store.put("photos", {"b": NEW["b"]})

    on_store(salvage.data, begin)
    salvage.run()
    assert salvage.names == ["photos", "photos@monday"]
    assert sorted(salvage.buckets_with("was not finished")) == ["photos@running", "second"]
    assert salvage.buckets_with("trial of photos was being removed")
    assert len(salvage.findings) == 3
    assert salvage.rows["bucket_copies"] == salvage.rows["copied_keys"] == salvage.rows["blobs"] == []
    assert salvage.snapshot() == OLD
    run("scrub", salvage.new)


def test_intact_store_keeps_its_snapshot_and_the_shared_blobs(salvage):
    before = all_rows(salvage.database)
    salvage.run(status=0)
    for table in ("buckets", "bucket_documents", "current", "blobs"):
        assert salvage.rows[table] == before[table] != []


@pytest.mark.parametrize(
    ("tables", "names"),
    [
        pytest.param(["buckets"], ["photos", "photos@monday"], marks=pytest.mark.full),
        pytest.param(["bucket_documents"], ["photos", "photos@monday"], marks=pytest.mark.full),
        (NAMES, ["photos", "photos@monday", "salvaged-N"]),
        ([*NAMES, "bucket_documents"], ["salvaged-N", "salvaged-N", "salvaged-N@salvaged"]),
    ],
)
def test_snapshot_stays_hidden_without_its_row_or_its_documents(salvage, tables, names):
    salvage.zero(*tables)
    salvage.run()
    assert sorted("".join(filter(lambda c: not c.isdigit(), name)) for name in salvage.names) == [
        name.replace("N", "") for name in names
    ]
    (hidden,) = (name for name in salvage.names if "@" in name)
    assert salvage.snapshot(*hidden.split("@")) == OLD


def test_snapshot_does_not_go_to_a_bucket_of_another_account(salvage):
    change(salvage.database, f"UPDATE buckets SET owner = 'other' WHERE id = {SNAPSHOT}")
    salvage.run()
    (source,) = salvage.buckets_with("an empty private bucket")
    assert {row["owner"] for row in salvage.rows["buckets"] if row["name"] != "photos"} == {"other"}
    assert salvage.snapshot(source) == OLD


@pytest.mark.parametrize(
    "damage",
    ["attributes = 'Z'", "size = size + 1"],
    ids=["unreadable row", "wrong row"],
)
def test_snapshot_that_lost_a_row_is_reported(salvage, damage):
    change(salvage.database, f"UPDATE current SET {damage} WHERE bucket_id = {SNAPSHOT} AND key = x'62'")
    salvage.run()
    assert salvage.buckets_with("the snapshot is incomplete") == ["photos@monday"]
    assert salvage.snapshot().keys() == OLD.keys() - {"b"}


@pytest.mark.full
def test_snapshot_may_be_unfinished_without_the_table_of_copies(salvage):
    on_store(salvage.data, lambda store: store.copy("photos", "trial", is_fork=True, rows=1))
    salvage.zero("bucket_copies", "bucket_copies_seals")
    salvage.run()
    assert salvage.buckets_with("may be unfinished") == ["photos@monday"]
    assert salvage.names == ["photos", "photos@monday"]


def test_backup_gives_a_lost_row_to_both_buckets_that_have_its_seq(salvage):
    run("backup", salvage.data, salvage.backup)
    change(salvage.database, "UPDATE current SET attributes = 'Z' WHERE key = x'62'")
    salvage.run()
    assert salvage.snapshot() == OLD
    assert on_store(salvage.new, lambda store: store.read("photos")) == NEW


@pytest.mark.parametrize("has_rows", [True, False])
def test_fork_that_was_finished_after_the_backup_is_kept_if_it_has_its_own_rows(salvage, has_rows):
    async def finish(store):
        await Rekey(store.services, None).run([], "")
        await store.put("trial", {"own": b"written later"})

    on_store(salvage.data, lambda store: store.copy("photos", "trial", is_fork=True, rows=1))
    run("backup", salvage.data, salvage.backup)
    on_store(salvage.data, finish)
    salvage.zero(
        *NAMES, "bucket_copies", "bucket_copies_seals", *([] if has_rows else ["current", "current_seals"])
    )
    salvage.run()
    assert ("trial" in salvage.names) == has_rows
    assert "trial@" not in salvage.names
    assert salvage.snapshot() == OLD


@pytest.mark.full
def test_file_with_the_label_of_a_snapshot_creates_no_bucket_with_its_name(tmp_path):
    async def rekey(store):
        await store.put("photos", {"b": OLD["b"]}, encryption=Encryption("AES256"))
        await store.copy("photos", "monday")
        await store.services.objects.keyring.rotate()
        await Rekey(store.services, None).run([], "")

    on_store((salvage := Salvage(tmp_path)).data, rekey)
    salvage.zero("current")
    salvage.run()
    assert salvage.names == ["lost-and-found", "photos", "photos@monday"]
    assert salvage.buckets_with("the snapshot is incomplete") == ["photos@monday"]
    found = on_store(salvage.new, lambda store: store.read("lost-and-found"))
    assert found["photos@monday/b"] == OLD["b"]


@pytest.mark.full
def test_lock_of_a_lost_version_is_not_attached_to_its_copy(salvage):
    of_source = f"current WHERE key = x'62' AND bucket_id != {SNAPSHOT}"
    change(salvage.database, f"INSERT INTO locks SELECT bucket_id, key, seq, NULL, NULL, 1 FROM {of_source}")
    change(salvage.database, f"DELETE FROM {of_source}")
    salvage.run()
    assert salvage.buckets_with("lock is missing") == ["photos"]
    assert salvage.rows["locks"] == []


def put_replica(server, bucket, key, version, etag):
    """A replica in one part, with a checksum of the type COMPOSITE and the ETag of its source."""
    s3 = server.client()
    at = {"Bucket": bucket, "Key": key}
    s3.meta.events.register(
        "before-sign.s3.CompleteMultipartUpload",
        lambda request, **_: request.headers.add_header(REPLICA, f"{version} 1000 {etag}"),
    )
    at["UploadId"] = s3.create_multipart_upload(**at, ChecksumAlgorithm="SHA256")["UploadId"]
    reply = s3.upload_part(**at, PartNumber=1, Body=OLD["b"], ChecksumAlgorithm="SHA256")
    part = {"PartNumber": 1, "ETag": reply["ETag"], "ChecksumSHA256": reply["ChecksumSHA256"]}
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [part]})


@pytest.mark.full
def test_snapshot_keeps_the_copies_of_replicas_with_foreign_etags(tmp_path):
    server = ServerProcess(tmp_path)
    foreign = f"{'f' * 32}-1"
    try:
        bucket = server.start().bucket(versions=True)
        for key, version in {"kept": "a" * 32, "deleted": "b" * 32}.items():
            put_replica(server, bucket, key, version, foreign)
        on_store(server.data, lambda store: store.copy(bucket, "monday"))
        server.s3.delete_object(Bucket=bucket, Key="deleted", VersionId="b" * 32)
        server.stop()
    finally:
        server.kill()
    (salvage := Salvage(tmp_path)).run()
    assert salvage.snapshot(bucket) == {"kept": OLD["b"], "deleted": OLD["b"]}
    assert salvage.buckets_with("its ETag was wrong") == [f"{bucket}@monday"]
    assert [row["key"] for row in salvage.rows["current"] if row["etag"] == foreign] == [b"kept"] * 2
