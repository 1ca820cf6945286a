"""``restore --missing`` brings back the files that a store lacks."""

import json
import re
import shutil

import pytest
from bleepstore.problems import MAX_RECORDS, MORE
from bleepstore_backend_local.blobs.label_attribute import read_label
from bleepstore_backend_local.disk_commands.adding import add_disk

from tests.faults.disks.disk_server import content, files_on, lose, move_file
from tests.faults.disks.stored_disks import DiskStore, damage, run, store_fixture, unmounted  # noqa: F401
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run_command
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

PART = content("part", 5 * 1024 * 1024)
DELETE_BEFORE_COPY = """
from bleepstore_backup.restores import copy_to_disks
from tests.support.wire.s3_client import S3Client
copy = copy_to_disks.copy_blob
async def delete_and_copy(*arguments):
    with S3Client({port}) as client:
        assert client.ask("DELETE", "/photos/b").status == 204
    await copy(*arguments)
copy_to_disks.copy_blob = delete_and_copy
"""
OVERWRITE_BEFORE_COPY = """
import asyncio, pathlib
from bleepstore_backup.restores import copy_to_disks
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client
copy = copy_to_disks.copy_blob
def files():
    return set(pathlib.Path({folder!r}).glob("**/blobs/*/*"))
async def overwrite_and_copy(*arguments):
    before = files()
    with S3Client({port}) as client:
        for _ in range(3):
            assert client.ask("PUT", "/photos/later", bytes(100_000)).status == 200
    await asyncio.to_thread(wait_for, lambda: len(files() - before) == 1)
    await copy(*arguments)
copy_to_disks.copy_blob = overwrite_and_copy
"""
BAD_SECTOR = """
import errno, os
pread = os.pread
def read_or_fail(file, *span):
    if os.fstat(file).st_ino == {inode}:
        raise OSError(errno.EIO, os.strerror(errno.EIO))
    return pread(file, *span)
os.pread = read_or_fail
"""


def put_parts(store, key):
    upload = re.search(rb"<UploadId>(.*?)<", store.ask("POST", f"/photos/{key}?uploads").body)[1].decode()
    parts = ""
    for number in (1, 2):
        reply = store.ask("PUT", f"/photos/{key}?partNumber={number}&uploadId={upload}", PART)
        parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{reply.headers['etag']}</ETag></Part>"
    document = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
    assert store.ask("POST", f"/photos/{key}?uploadId={upload}", document).status == 200


@pytest.mark.ci
def test_restore_missing_fixes_damage_and_lists_the_objects_that_the_backup_lacks(store):
    store.put("bad-copy", store.root)
    store.run("backup", store.backup)
    store.put("newer", store.root)
    saved = store.backup / "objects"
    good = store.file("a", store.root).stat()
    damage(store.file("c", store.disks["c"]))
    store.scrub("--quarantine")
    damage(store.file("b", store.disks["b"]))
    damage(store.file("bad-copy", saved))
    for key in ("newer", "bad-copy"):
        store.file(key, store.root).unlink()
    store.scrub()
    outcome = json.loads(store.run("restore", store.backup, "--missing", "--json", code=1))
    assert outcome["files"] == 2
    assert {one["key"] for one in outcome["lacking"]} == {"newer", "bad-copy"}
    assert store.problems() == {"photos/newer", "photos/bad-copy"}
    assert store.blob("bad-copy") not in store.files()
    assert store.file("a", store.root).stat().st_ino == good.st_ino
    for key in "bc":
        assert store.ask("GET", f"/photos/{key}").body == content(key)
    (file,) = (path for disk in store.disks.values() if (path := store.file("c", disk)).exists())
    assert read_label(file, file.name) == read_label(store.file("c", saved), file.name)
    output = store.run("restore", store.backup, "--missing", code=1)
    assert "0 files restored" in output
    assert f"photos/newer: blob {store.blob('newer')} " in output
    assert "not in the backup" in output


def test_restore_missing_fixes_all_parts_of_a_recorded_object_and_other_damage_with_verify(store):
    others = store.files()
    put_parts(store, "parts")
    store.run("backup", store.backup)
    store.server.stop()
    for disk in store.disks.values():
        for name in files_on(disk) - others:
            damage(disk / "blobs" / name[-2:] / name)
    store.scrub()
    damage(store.file("a", store.root))
    assert "2 files restored" in store.run("restore", store.backup, "--missing")
    assert not store.problems()
    assert "1 file restored" in store.run("restore", store.backup, "--missing", "--verify")
    store.scrub(code=0)


def test_file_with_a_bad_sector_does_not_block_backups_and_is_restored(store):
    file = store.file("b", store.disks["b"])
    other = store.folder / "other"
    store.run("backup", store.backup)
    shutil.copy(file, store.folder / "copy").replace(file)  # the backup has a hard link
    prelude = BAD_SECTOR.format(inode=file.stat().st_ino)
    assert "photos/b: " in store.run("backup", other, "--verify", prelude=prelude, code=1)
    assert "1 file restored" in store.run("restore", store.backup, "--missing", prelude=prelude)
    assert store.ask("GET", "/photos/b").body == content("b")


def test_scrub_records_the_object_of_a_file_with_a_bad_sector(store):
    prelude = BAD_SECTOR.format(inode=store.file("b", store.disks["b"]).stat().st_ino)
    assert "photos/b" in store.run("scrub", prelude=prelude, code=1)
    assert store.problems() == {"photos/b"}
    store.scrub(code=0)
    assert not store.problems()


@pytest.mark.ci
def test_restore_missing_refuses_a_missing_disk_and_the_backup_of_another_store(store, tmp_path):
    store.run("backup", store.backup)
    assert "--missing" in store.run("restore", store.backup, code=2)
    assert "without --missing" in run("restore", tmp_path / "none", store.backup, "--missing", code=2)
    with unmounted(store.disks["b"]):
        assert "disks forget" in store.run("restore", store.backup, "--missing", code=2)
    (store.backup / "objects" / "store-id").write_text(f"{'0' * 32} 1\n")
    assert "backup of another store" in store.run("restore", store.backup, "--missing", code=2)


def test_all_objects_are_read_after_a_dead_disk_is_forgotten_and_its_files_are_restored(store):
    dead = store.disks["b"]
    client(store.server).put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    first = store.ask("PUT", "/photos/versions", content("first")).headers["x-amz-version-id"]
    assert store.ask("PUT", "/photos/versions", content("second")).status == 200
    assert store.ask("PUT", "/photos/copy", headers={"x-amz-copy-source": "/photos/b"}).status == 200
    encrypted = {"x-amz-server-side-encryption": "AES256"}
    assert store.ask("PUT", "/photos/secret", content("secret"), headers=encrypted).status == 200
    put_parts(store, "parts")
    for name in store.files() - {store.blob("a"), store.blob("c")}:
        store.move(name, dead)
    store.run("backup", store.backup)
    lost = files_on(dead)
    lose(dead)
    run_command("disks", "forget", store.data, dead, "--yes")
    assert store.ask("GET", "/photos/b").status == 500
    assert "photos/b" in store.problems()

    assert f"{len(lost)} files restored" in store.run("restore", store.backup, "--missing")
    expected = {key: content(key) for key in ("a", "b", "c", "secret")}
    expected |= {"copy": content("b"), "parts": 2 * PART, "versions": content("second")}
    for key, body in {**expected, f"versions?versionId={first}": content("first")}.items():
        assert store.ask("GET", f"/photos/{key}").body == body
    assert not store.problems()
    store.scrub(code=0)


def test_restore_missing_ends_the_problem_that_stands_for_many_objects(store):
    for number in range(MAX_RECORDS + 2):
        assert store.ask("PUT", f"/photos/{number}", headers={"x-amz-copy-source": "/photos/b"}).status == 200
    store.run("backup", store.backup)
    store.file("b", store.disks["b"]).unlink()
    store.scrub()
    assert MORE in store.problems()
    assert "1 file restored" in store.run("restore", store.backup, "--missing")
    assert not store.problems()


@pytest.mark.ci
def test_file_of_an_object_that_is_deleted_during_the_restore_does_not_stay(tmp_path):
    store = DiskStore(tmp_path, settings={"upkeep": {"interval": 1}})
    try:
        store.fill().run("backup", store.backup)
        name = store.blob("b")
        store.file("b", store.disks["b"]).unlink()
        prelude = DELETE_BEFORE_COPY.format(port=store.server.port)
        assert "1 file restored" in store.run("restore", store.backup, "--missing", prelude=prelude)
        wait_for(lambda: name not in store.files())
    finally:
        store.server.kill()


@pytest.mark.ci
def test_server_removes_the_garbage_of_later_writes_during_the_restore(tmp_path):
    store = DiskStore(tmp_path, settings={"upkeep": {"interval": 1}})
    try:
        store.fill().run("backup", store.backup)
        store.file("b", store.disks["b"]).unlink()
        prelude = OVERWRITE_BEFORE_COPY.format(port=store.server.port, folder=str(tmp_path))
        assert "1 file restored" in store.run("restore", store.backup, "--missing", prelude=prelude)
    finally:
        store.server.kill()


def test_objects_that_were_rekeyed_after_the_backup_are_listed(store):
    encrypted = {"x-amz-server-side-encryption": "AES256"}
    assert store.ask("PUT", "/photos/secret", content("secret"), headers=encrypted).status == 200
    store.run("backup", store.backup)
    store.run("key rotate")
    store.run("rekey")
    store.move(store.blob("secret"), store.root)
    store.file("secret", store.root).unlink()
    assert "photos/secret: blob" in store.run("restore", store.backup, "--missing", code=1)


def test_node_backs_up_without_its_disk_and_restores_only_files_that_no_node_has(tmp_path):
    disk = tmp_path / "second"
    backup = tmp_path / "backup"
    disk.mkdir()
    with running(tmp_path, None, storage={"replicas": 3, "sync": 3}) as nodes:
        s3 = client(nodes[0])
        data = nodes[0].directory / "data"
        config = ("--config", nodes[0].configure())
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="lost", Body=content("lost"))
        (lost,) = files_on(data / "objects")
        s3.put_object(Bucket="photos", Key="kept", Body=content("kept"))
        add_disk(data / "objects", disk)
        for name in files_on(data / "objects"):
            move_file(name, data / "objects", disk)
        with unmounted(disk):
            assert "2 new files" in run("backup", data, backup, *config)
        for is_running in (True, False):
            for file in (*disk.glob("blobs/*/*"), *tmp_path.glob(f"node-*/data/objects/blobs/*/{lost}")):
                file.unlink()
            output = run("restore", data, backup, "--missing", *config)
            assert lost in files_on(disk) | files_on(data / "objects")
            if is_running:
                assert "1 file restored" in output
                assert client(nodes[1]).get_object(Bucket="photos", Key="lost")["Body"].read() == content(
                    "lost"
                )
                for node in nodes:
                    node.kill()
