"""A server with a root key, and what it does if the key is missing or wrong."""

import base64
import csv
import gzip
import json
import re
import sqlite3
import stat
import zlib
from contextlib import closing

import pytest
from bleepstore_backend_local.blobs.format import BlockSums, trailer_size
from botocore.exceptions import BotoCoreError

from tests.support.commands import run
from tests.support.encryption import (
    KIB,
    MIB,
    MODES,
    content,
    key_file,
    mode_of,
    refused,
    to_read,
    upload_in_parts,
)
from tests.support.status_client import wait_for_problem
from tests.support.waiting import wait_for

OBJECTS = {"inline": content(KIB), "file": content(MIB), "large": content(5 * MIB + 1)}
UNAVAILABLE = "encrypted objects cannot be read or written"


@pytest.fixture
def root(tmp_path):
    return {"root_key_file": str(key_file(tmp_path / "root.key"))}


def admin(server, *words):
    return run("admin", *words, "--endpoint", server.url, "--config", server.configure())


def test_key_create_writes_a_private_file_and_never_replaces_one(tmp_path):
    file = tmp_path / "root.key"
    output = run("key", "create", file)
    key = file.read_text()
    assert len(base64.b64decode(key)) == 32
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert "lost" in output
    assert key.strip() not in output
    assert "exists and was not changed" in run("key", "create", file, status=2)
    assert "No such file or directory" in run("key", "create", tmp_path / "missing" / "root.key", status=2)
    assert file.read_text() == key
    assert list(tmp_path.iterdir()) == [file]


@pytest.mark.full
def test_root_key_encrypts_every_new_object_and_leaves_no_plain_byte(start, root, tmp_path):
    """Wire trap 157"""
    server = start(encryption=root, workers=2)
    s3 = server.s3
    (rule,) = s3.get_bucket_encryption(Bucket="vault")["ServerSideEncryptionConfiguration"]["Rules"]
    assert rule["ApplyServerSideEncryptionByDefault"] == {"SSEAlgorithm": "AES256"}
    for key, data in OBJECTS.items():
        assert mode_of(s3.put_object(Bucket="vault", Key=key, Body=data)) == "s3"
        assert (
            mode_of(s3.copy_object(Bucket="vault", Key="copy", CopySource=f"vault/{key}", **MODES["kms"]))
            == "kms"
        )
    parts = [content(5 * MIB, "part"), content(KIB, "part")]
    assert mode_of(upload_in_parts(server, "vault", "parts", parts)) == "s3"
    upload = s3.create_multipart_upload(Bucket="vault", Key="unfinished")["UploadId"]
    s3.upload_part(Bucket="vault", Key="unfinished", UploadId=upload, PartNumber=1, Body=parts[0])
    key = (tmp_path / "root.key").read_text().strip()
    secrets = (key.encode(), base64.b64decode(key))
    samples = [one for data in (*OBJECTS.values(), *parts) for one in (data[:12], data[500:512], data[-12:])]
    assert (server.directory / "data" / "metadata.db-wal").stat().st_size
    assert server.files_with(*samples, *secrets) == []
    shown = admin(server, "server") + admin(server, "configuration") + server.log.read_text()
    assert "all new objects are encrypted" in shown
    assert key not in shown
    server.kill()
    assert server.files_with(*samples, *secrets) == []
    server.start()
    assert {key: server.read("vault", key) for key in OBJECTS} == OBJECTS


def test_server_without_a_root_key_says_that_its_keys_are_unprotected(start):
    server = start()
    assert server.log_lines("root key") == []
    for mode in ("s3", "s3", "kms"):
        server.s3.put_object(Bucket="vault", Key="k", **MODES[mode])
    assert len(server.log_lines("there is no root key")) == 1
    assert "anyone with the data directory" in admin(server, "server")
    server.restart()
    wait_for(lambda: server.log_lines("there is no root key"))


def test_new_root_key_wraps_existing_data_keys_and_retires_them(start, root):
    server = start()
    server.s3.put_object(Bucket="vault", Key="old", Body=b"old", **MODES["s3"])
    server.s3.put_object(Bucket="vault", Key="old-kms", Body=b"old", **MODES["kms"])
    exposed = dict(server.rows("SELECT id, wrapped FROM keys"))
    assert server.files_with(*exposed.values())
    server.restart(encryption=root)
    wait_for(lambda: server.log_lines("protects 2 data keys"))
    server.s3.put_object(Bucket="vault", Key="new", Body=b"new")
    ((attributes,),) = server.rows("SELECT attributes FROM current WHERE key = CAST('new' AS BLOB)")
    assert json.loads(attributes)[4][2] not in exposed
    server.restart()  # until then, the write-ahead log has older pages
    assert server.files_with(*exposed.values()) == []
    assert server.read("vault", "old") == server.read("vault", "old-kms") == b"old"


def test_variable_of_minio_is_a_root_key(start, tmp_path):
    server = start()
    key = key_file(tmp_path / "root.key").read_text().strip()
    server.environ = {"MINIO_KMS_SECRET_KEY": f"my-minio-key:{key}"}
    server.restart()
    assert mode_of(server.s3.put_object(Bucket="vault", Key="k", Body=b"data")) == "s3"
    server.s3.put_object(
        Bucket="vault", Key="kms", ServerSideEncryption="aws:kms", SSEKMSKeyId="my-minio-key"
    )
    assert key not in admin(server, "configuration", "--json")
    server.environ = {}
    server.restart(encryption={"root_key_file": str(tmp_path / "root.key")})
    assert server.read("vault", "k") == b"data"
    output = run("config", "check", environ={"MINIO_KMS_SECRET_KEY": f"name:{key[:30]}"}, status=2)
    assert "MINIO_KMS_SECRET_KEY" in output
    assert key[:30] not in output


@pytest.mark.full
@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("missing", "No such file or directory"),
        ("wrong", "is not this store's root key"),
        ("truncated", "line 1 is not a key"),
        ("readable", "others can read"),
    ],
)
def test_unusable_key_file_fails_only_encrypted_objects_until_it_is_restored(
    start, root, tmp_path, fault, reason
):
    """Wire trap 172"""
    server = start()
    file = tmp_path / "root.key"
    server.s3.put_object(Bucket="vault", Key="plain", Body=b"plain")
    server.restart(encryption=root)
    server.s3.put_object(Bucket="vault", Key="encrypted", Body=b"secret")
    key = file.read_text()
    keys = server.rows("SELECT * FROM keys")
    file.unlink()
    if fault != "missing":
        key_file(file).write_text({"wrong": file.read_text(), "truncated": key[:20], "readable": key}[fault])
        file.chmod(0o644 if fault == "readable" else 0o600)
    s3 = server.restart().s3
    wait_for(lambda: server.log_lines(UNAVAILABLE))
    wait_for_problem(server, "root-key")
    assert s3.list_objects_v2(Bucket="vault")["KeyCount"] == 2
    assert server.read("vault", "plain") == b"plain"
    for request, more in (
        (s3.get_object, {}),
        (s3.put_object, {}),
        (s3.put_object, MODES["kms"]),
        (s3.create_multipart_upload, {}),
    ):
        with refused(500, "InternalError", "key is not available"):
            request(Bucket="vault", Key="encrypted", **more)
    (line,) = (line for line in server.log_lines(" ERROR ") if "bleepstore.problems" not in line)
    assert f"{file}: {reason}" in line
    assert key[:20] not in server.log.read_text()
    assert server.rows("SELECT * FROM keys") == keys
    file.unlink(missing_ok=True)
    key_file(file).write_text(key)
    assert server.read("vault", "encrypted") == b"secret"


def test_store_whose_root_key_is_no_longer_configured_stores_nothing_unprotected(start, root, tmp_path):
    server = start(encryption=root)
    server.s3.put_object(Bucket="vault", Key="k", Body=b"secret")
    s3 = server.restart(encryption={}).s3
    for request, more in ((s3.get_object, {}), *((s3.put_object, MODES[m]) for m in ("plain", "s3", "kms"))):
        with refused(500, "InternalError"):
            request(Bucket="vault", Key="k", **more)
    (line,) = server.log_lines(UNAVAILABLE)
    assert "set encryption.root_key_file" in line
    assert "not usable" in admin(server, "server")
    (tmp_path / "files" / "vault").mkdir(parents=True)
    assert "set encryption.root_key_file" in server.run("import", then=[tmp_path / "files"], status=2)
    assert "there is no root key" in server.run("key", "rotate", then=["--force"])
    assert mode_of(server.restart().s3.put_object(Bucket="vault", Key="new")) == "plain"


def test_encrypting_disk_answers_the_header_and_nothing_is_encrypted_twice(start):
    """Wire trap 159"""
    server = start(storage={"encrypted_at_rest": True})
    data = OBJECTS["inline"]
    assert mode_of(server.s3.put_object(Bucket="vault", Key="k", Body=data, **MODES["s3"])) == "s3"
    assert mode_of(upload_in_parts(server, "vault", "parts", [data], "s3")) == "s3"
    assert (
        mode_of(server.s3.copy_object(Bucket="vault", Key="copy", CopySource="vault/k", **MODES["s3"]))
        == "s3"
    )
    assert mode_of(server.s3.head_object(Bucket="vault", Key="copy")) == "s3"
    assert server.files_with(data)
    assert server.rows("SELECT feature_level, (SELECT count(*) FROM keys) FROM state") == [(4, 0)]


def test_local_kms_has_only_the_configured_keys(start):
    server = start(encryption={"kms_key": "one", "kms_keys": ["alias/two"]})
    s3 = server.s3
    assert mode_of(s3.put_object(Bucket="vault", Key="k", ServerSideEncryption="aws:kms")) == "kms"
    assert mode_of(s3.put_object(Bucket="vault", Key="k", **MODES["other-kms"])) == "other-kms"
    other = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "arn:aws:kms:eu-west-1:123456789012:key/three"}
    with refused(400, "KMS.NotFoundException", "encryption.kms_keys"):
        s3.put_object(Bucket="vault", Key="k", **other)
    s3 = server.restart(encryption={"kms_keys": ["*"]}).s3
    assert s3.put_object(Bucket="vault", Key="k", **other)["SSEKMSKeyId"] == other["SSEKMSKeyId"]


def test_changed_and_replayed_ciphertext_with_valid_checksums_is_never_sent(start, root):
    """Someone with the disk can compute the checksums of the storage, but not the tags."""
    server = start(encryption=root)
    keys = {"flipped": MIB, "late": 3 * MIB, "old": MIB, "replayed": MIB, "inline": KIB, "old-inline": KIB}
    for key, size in keys.items():
        server.s3.put_object(Bucket="vault", Key=key, Body=content(size, key))
    names = {key.decode(): blob for key, blob in server.rows("SELECT key, blob FROM current")}
    assert server.stop() == 0

    def path(key):
        return server.directory / "data" / "objects" / "blobs" / names[key][-2:] / names[key]

    def forge(key, source, flip=None):
        size = keys[source] + keys[source] // (64 * KIB) * 16
        data = bytearray(path(source).read_bytes()[: -trailer_size(size)])
        sums = BlockSums()
        if flip is not None:
            data[flip] ^= 1
        sums.update(data)
        path(key).write_bytes(data + sums.trailer(names[key]))

    forge("flipped", "flipped", 5)
    forge("late", "late", -20)
    forge("replayed", "old")
    forge("old", "old")
    with closing(sqlite3.connect(server.directory / "data" / "metadata.db")) as database, database:
        ((data,),) = database.execute("SELECT data FROM inline WHERE blob = ?", (names["old-inline"],))
        change = "UPDATE inline SET data = ?, crc = ? WHERE blob = ?"
        database.execute(change, (data, zlib.crc32(data), names["inline"]))
    server.start()
    assert server.read("vault", "old") == content(MIB, "old")
    for key in ("flipped", "replayed", "inline"):
        with refused(500, "InternalError"):
            server.read("vault", key)
    with pytest.raises(BotoCoreError):  # the connection is closed after the status
        server.read("vault", "late")
    # The line is logged after the close.
    wait_for(lambda: len(server.log_lines("does not match the data")) >= 4)
    assert len(server.log_lines("does not match the data")) == 4


@pytest.mark.full
def test_scrub_backup_and_restore_need_no_key(start, root, tmp_path):
    server = start(encryption=root)
    backup = tmp_path / "backup"
    for key, data in OBJECTS.items():
        server.s3.put_object(Bucket="vault", Key=key, Body=data)
    upload_in_parts(server, "vault", "parts", [OBJECTS["large"], OBJECTS["inline"]], "customer")
    data = server.directory / "data"
    run("scrub", data)
    assert re.search("root key .*not in the backup", run("backup", data, backup, "--verify"))
    stored = b"".join(path.read_bytes() for path in backup.rglob("*") if path.is_file())
    assert not any(data[:12] in stored for data in OBJECTS.values())
    assert server.stop() == 0
    data.rename(tmp_path / "lost")
    assert re.search("root key .*not in the backup", run("restore", data, backup, "--verify"))
    server.start()
    assert {key: server.read("vault", key) for key in OBJECTS} == OBJECTS
    assert server.read("vault", "parts", **to_read("customer")) == OBJECTS["large"] + OBJECTS["inline"]
    file = max((data / "objects" / "blobs").glob("*/*"))
    file.write_bytes(b"damage" + file.read_bytes()[6:])
    assert "vault/" in run("scrub", data, status=1)


def test_export_decrypts_and_import_encrypts(start, root, tmp_path):
    server = start(encryption=root)
    folder = tmp_path / "files"
    for mode in ("s3", "kms", "customer"):
        server.s3.put_object(Bucket="vault", Key=mode, Body=content(MIB, mode), **MODES[mode])
    output = server.run("export", then=[folder, "--verify"], status=1)
    assert "vault/customer" in output
    assert "SSE-C" in output
    assert {path.name: path.read_bytes() for path in (folder / "vault").iterdir()} == {
        mode: content(MIB, mode) for mode in ("s3", "kms")
    }
    other = start(encryption=root)
    other.run("import", then=[folder, "--verify"])
    assert other.read("vault", "kms") == content(MIB, "kms")
    assert other.files_with(content(MIB, "kms")[:12]) == []


def test_inventory_names_the_encryption_and_is_encrypted_as_configured(server, s3, bucket):
    for mode in ("plain", "s3", "kms", "customer"):
        s3.put_object(Bucket=bucket, Key=mode, BucketKeyEnabled=mode == "kms", **MODES[mode])
    destination = {
        "Bucket": f"arn:aws:s3:::{bucket}",
        "Format": "CSV",
        "Encryption": {"SSEKMS": {"KeyId": "two"}},
    }
    configuration = {
        "Id": "all",
        "IsEnabled": False,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "OptionalFields": ["EncryptionStatus", "BucketKeyStatus"],
        "Destination": {"S3BucketDestination": destination},
    }
    s3.put_bucket_inventory_configuration(Bucket=bucket, Id="all", InventoryConfiguration=configuration)
    admin(server, "inventory", "run", bucket, "all")
    (file,) = s3.list_objects_v2(Bucket=bucket, Prefix=f"{bucket}/all/data/")["Contents"]
    report = s3.get_object(Bucket=bucket, Key=file["Key"])
    assert mode_of(report) == "other-kms"
    assert [row[1:] for row in csv.reader(gzip.decompress(report["Body"].read()).decode().splitlines())] == [
        ["customer", "SSE-C", "DISABLED"],
        ["kms", "SSE-KMS", "ENABLED"],
        ["plain", "NOT-SSE", "DISABLED"],
        ["s3", "SSE-S3", "DISABLED"],
    ]
