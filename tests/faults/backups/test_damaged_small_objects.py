"""Objects whose bytes in the database are damaged: ``restore`` names them, and ``--missing`` mends them."""

import contextlib
import re
import shutil
import sqlite3

import pytest
from bleepstore.problems import Problems

from tests.faults.backups.printed import printed
from tests.faults.backups.saved_store import FILES, SavedStore
from tests.support.commands import run
from tests.support.encryption import encrypting_server, key_file, refused
from tests.support.server import ServerProcess
from tests.support.status_client import wait_for_problem, wait_until_resolved

OF_KEY = "WHERE blob IN (SELECT blob FROM current WHERE key = CAST(? AS BLOB))"
BYTES = "UPDATE inline SET data = zeroblob(length(data))"


def sql(data, statement, *values):
    with contextlib.closing(sqlite3.connect(data / "metadata.db")) as database, database:
        return database.execute(statement, values).fetchall()


def damage(data, key="small", how=BYTES):
    sql(data, f"{how} {OF_KEY}", key)


def level(data):
    return sql(data, "SELECT feature_level FROM state")[0][0]


def test_restore_names_the_last_intact_backup_and_its_command_fixes_the_object(aging):
    aging.back_up()
    aging.later(1)
    damage(aging.data)
    aging.later(1, status=1)
    new = aging.folder / "new data"
    output, _ = aging.command("restore", new, aging.url, "--key-file", aging.key, status=1)
    assert re.search("1 object .*backup 3 .*cannot be read", output)
    assert re.search("photos/small: backup 2 .*intact copy", output)
    (problem,) = Problems(new).recorded("damaged-object")
    assert f"{aging.url} --key-file {aging.key} --missing" in problem.remedy
    assert level(new) < 20
    assert "1 small object repaired" in aging.command(*printed(output, "--missing"))[0]
    assert Problems(new).recorded("damaged-object") == []
    assert level(new) == 20
    assert aging.objects(new).items() >= FILES.items()


@pytest.mark.parametrize("how", [BYTES, "UPDATE inline SET crc = crc + 1", "DELETE FROM inline"])
@pytest.mark.parametrize("kind", ["url", "folder"])
def test_missing_fixes_each_kind_of_damage_and_names_the_rest(aging, kind, how):
    backup = aging.url if kind == "url" else aging.folder / "plain"
    aging.run("backup", aging.data, backup)
    aging.put({"photos/newer": b"in no backup"})
    for key in ("small", "newer"):
        damage(aging.data, key, how)
    facts = aging.json("restore", aging.data, backup, "--missing", status=1)
    assert facts["small_objects"] == 1
    assert [one["key"] for one in facts["lacking"]] == ["newer"]
    assert [one.subject for one in Problems(aging.data).recorded("damaged-object")] == ["photos/newer"]
    aging.run("export", aging.data, aging.folder / "out", "--prefix", "small")
    assert (aging.folder / "out/photos/small").read_bytes() == FILES["photos/small"]


def test_missing_refuses_bytes_with_another_checksum(aging):
    aging.run("backup", aging.data, plain := aging.folder / "plain")
    damage(plain, how="UPDATE inline SET data = x'', crc = 0")
    damage(aging.data)
    assert "photos/small" in aging.run("restore", aging.data, plain, "--missing", status=1)
    assert level(aging.data) < 20


def test_earlier_state_of_a_folder_fixes_what_its_restore_names(aging):
    plain = aging.folder / "plain backup"
    new = aging.folder / "new"
    aging.run("backup", aging.data, plain)
    state = shutil.move(shutil.copytree(plain, aging.folder / "copy"), plain / "earlier-20260131T030000Z")
    damage(plain)
    next(plain.glob("objects/blobs/*/*")).unlink()
    output, _ = aging.command("restore", new, plain, status=1)
    assert re.search(f"photos/small: {re.escape(str(state))} .*intact copy", output)
    assert len(Problems(new).recorded("damaged-object")) == 2
    aging.command(*printed(output, "--missing"))
    assert aging.objects(new) == FILES
    assert Problems(new).recorded("damaged-object") == []


@pytest.mark.full
def test_remedy_of_a_restored_server_names_its_backup_after_a_failed_read(aging, tmp_path):
    aging.back_up()
    damage(aging.data)
    aging.later(1, status=1)
    server = ServerProcess(tmp_path / "server")
    aging.run("restore", server.data, aging.url, status=1)
    try:
        with refused(500, "InternalError"):
            server.start().read("photos", "small")
        (problem,) = Problems(server.data).recorded("damaged-object")
        assert aging.url in problem.remedy
        run(*printed(wait_for_problem(server, "damaged-object")["remedy"], "--missing"))
        assert server.read("photos", "small") == FILES["photos/small"]
    finally:
        server.kill()


def test_printed_remedy_fixes_shared_locked_and_encrypted_objects_while_the_server_runs(tmp_path):
    store = SavedStore(tmp_path)
    root = key_file(tmp_path / "root.key")
    server = encrypting_server(tmp_path, encryption={"root_key_file": str(root)}).start()
    try:
        s3 = server.s3
        body = b"small" * 400
        s3.create_bucket(Bucket="photos", ObjectLockEnabledForBucket=True)
        s3.put_object(Bucket="photos", Key="a", Body=body, ObjectLockLegalHoldStatus="ON")
        s3.copy_object(Bucket="photos", Key="copy", CopySource="photos/a")
        upload = {"Bucket": "photos", "Key": "parts"}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        part = s3.upload_part_copy(**upload, PartNumber=1, CopySource="photos/a")["CopyPartResult"]
        parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
        s3.complete_multipart_upload(**upload, MultipartUpload=parts)
        server.run("backup", then=(store.url, "--key-file", store.key))
        assert server.stop() == 0
        sql(server.data, BYTES)
        server.start()
        with refused(500, "InternalError"):
            server.read("photos", "a")
        assert "repaired" in run(*printed(wait_for_problem(server, "damaged-object")["remedy"], "--missing"))
        assert [server.read("photos", key) for key in ("a", "copy", "parts")] == [body] * 3
        wait_until_resolved(server, "damaged-object")
    finally:
        server.kill()
