"""``bleepstore salvage`` puts files without rows into the bucket ``lost-and-found``."""

import contextlib
import gzip
import hashlib
import json
import os
import shutil
import sqlite3
from pathlib import Path

import pytest

from tests.support.accounts import SECOND
from tests.support.encryption import (
    KIB,
    MODES,
    content,
    encrypting_server,
    key_file,
    refused,
    to_read,
    upload_in_parts,
)
from tests.support.server import ServerProcess
from tests.support.stored_versions import SMALL_BLOBS, SMALL_PARTS

pytestmark = pytest.mark.full

FOUND = "lost-and-found"
PARTS = [content(70 * KIB, number) for number in range(4)] + [b"the end"]
RANDOM = content(200 * KIB)
TEXT = b"plain text\n" * 10_000
WITHOUT_LABELS = {"storage": {"local": {"labels": False}}}
"""Files without labels are the same as the files of earlier releases."""


class Store(ServerProcess):
    """A server whose data directory is replaced by the salvaged one."""

    def put(self, key, body, mode="plain", **more):
        self.s3.put_object(Bucket="photos", Key=key, Body=body, **MODES[mode], **more)

    def newest_file(self) -> Path:
        return max(self.data.glob("objects/blobs/*/*"), key=lambda path: path.name)

    def begin(self, key):
        at = {"Bucket": "photos", "Key": key}
        return {**at, "UploadId": self.s3.create_multipart_upload(**at)["UploadId"]}

    def back_up(self):
        self.run("backup", then=[self.directory / "backup"])

    def go_back(self):
        """Stop, and replace the database by that of the backup."""
        assert self.stop() == 0
        for name in ("metadata.db", "metadata.db-wal", "metadata.db-shm"):
            (self.data / name).unlink(missing_ok=True)
        shutil.copy(self.directory / "backup/metadata.db", self.data)

    def lose(self, *tables):
        """Stop, and fill the first page of each table with zeros."""
        assert self.stop() == 0
        with contextlib.closing(sqlite3.connect(self.data / "metadata.db")) as database:
            (size,) = database.execute("PRAGMA page_size").fetchone()
            roots = dict(database.execute("SELECT name, rootpage FROM sqlite_schema"))
        with (self.data / "metadata.db").open("r+b") as file:
            for table in tables:
                os.pwrite(file.fileno(), bytes(size), (roots[table] - 1) * size)

    def salvage(self, *options):
        """Salvage, scrub, and start with the result."""
        self.run("salvage", then=[self.directory / "new", *options], status=1)
        self.data.rename(self.directory / "damaged")
        (self.directory / "new").rename(self.data)
        self.run("scrub")
        self.start()

    def findings(self, kind):
        lines = map(json.loads, (self.data / "salvage-report.jsonl").read_text().splitlines())
        return [f"{line.get('key')}: {line['text']}" for line in lines if line["kind"] == kind]

    def keys(self, bucket=FOUND):
        return [entry["Key"] for entry in self.s3.list_objects_v2(Bucket=bucket).get("Contents", ())]

    def contents(self):
        return {key: self.read(FOUND, key) for key in self.keys()}


@pytest.fixture
def start(tmp_path):
    servers = []

    def start(**sections):
        servers.append(store := encrypting_server(tmp_path, kind=Store, **sections))
        store.prelude = SMALL_PARTS + SMALL_BLOBS
        store.start().s3.create_bucket(Bucket="photos")
        return store

    yield start
    for server in servers:
        server.kill()


def test_files_after_the_backup_get_their_names_in_all_modes(start, tmp_path):
    store = start(encryption={"root_key_file": str(key_file(tmp_path / "root.key"))})
    context = {"SSEKMSEncryptionContext": "eyJhIjoiYiJ9"}
    for mode in ("s3", "kms"):
        store.put(f"before/{mode}", RANDOM, mode)
    store.back_up()
    for mode in ("s3", "kms", "customer"):
        store.put(mode, RANDOM, mode, ContentType="image/png", **(context if mode == "kms" else {}))
        upload_in_parts(store, "photos", f"{mode}-parts", PARTS, mode)
    store.put("new key", RANDOM, "other-kms")
    store.go_back()
    (store.data / "metadata.db").unlink()
    store.salvage("--backup", tmp_path / "backup")

    assert len(store.keys()) == 6
    for mode in ("s3", "kms", "customer"):
        reply = store.s3.get_object(Bucket=FOUND, Key=f"photos/{mode}", **to_read(mode))
        assert reply["Body"].read() == RANDOM
        assert reply["ContentType"] == "image/png"
        assert (reply["ETag"].strip('"') == hashlib.md5(RANDOM).hexdigest()) == (mode == "s3")
        assert store.read(FOUND, f"photos/{mode}-parts", **to_read(mode)) == b"".join(PARTS)
    with refused(400, "InvalidRequest"):
        store.read(FOUND, "photos/customer")
    (lost,) = (line for line in store.findings("lost") if line.startswith("new key: "))
    assert "its data key" in lost
    assert sum("SSE-C" in line for line in store.findings("found")) == 2


def test_labelled_file_is_readable_when_the_root_key_is_back(start, tmp_path):
    key = key_file(tmp_path / "root.key")
    store = start(encryption={"root_key_file": str(key)})
    store.put("secret", RANDOM)
    store.lose("current")
    store.settings["encryption"] = {}
    store.salvage()
    with refused(500, "InternalError"):
        store.read(FOUND, "photos/secret")
    store.restart(encryption={"root_key_file": str(key)})
    assert store.contents() == {"photos/secret": RANDOM}


def test_several_files_of_a_key_gaps_and_damage(start):
    store = start()
    store.back_up()
    store.s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    expected = {}
    long = "ü" * 512
    store.put("twice", TEXT)
    expected[f"_older/{store.newest_file().name}/photos/twice"] = TEXT
    store.put("twice", RANDOM)
    expected["photos/twice"] = RANDOM
    store.put(long, TEXT)
    expected[f"photos/{long[:492]}~{store.newest_file().name}"] = TEXT
    store.put("damaged", TEXT)
    with store.newest_file().open("r+b") as file:
        file.write(b"x")
    upload = store.begin("gap")
    names = {}
    for number in (4, 2, 1):
        store.s3.upload_part(**upload, PartNumber=number, Body=PARTS[number - 1])
        names[number] = store.newest_file().name
    expected[f"_incomplete/{names[1]}/parts-1-2/photos/gap"] = PARTS[0] + PARTS[1]
    expected[f"_incomplete/{names[4]}/parts-4-4/photos/gap"] = PARTS[3]
    upload = store.begin("again")
    store.s3.upload_part(**upload, PartNumber=1, Body=TEXT)
    expected[f"_older/{store.newest_file().name}/parts-1-1/photos/again"] = TEXT
    for number in (2, 1):
        store.s3.upload_part(**upload, PartNumber=number, Body=PARTS[number - 1])
    expected["photos/again"] = PARTS[0] + PARTS[1]
    store.go_back()
    store.salvage()

    assert store.contents() == expected
    (lost,) = store.findings("lost")
    assert lost.startswith("damaged: ")
    assert any(long in line for line in store.findings("found"))


def test_upload_that_began_before_the_backup_is_joined_and_shares_its_parts(start):
    store = start()
    upload = store.begin("film")
    store.s3.upload_part(**upload, PartNumber=1, Body=PARTS[0])
    store.back_up()
    store.s3.upload_part(**upload, PartNumber=2, Body=PARTS[1])
    store.go_back()
    store.salvage()
    store.s3.abort_multipart_upload(**upload)
    assert store.rows("SELECT * FROM garbage") == []
    assert store.contents() == {"photos/film": PARTS[0] + PARTS[1]}


def test_completed_upload_without_its_last_file_is_incomplete(start):
    store = start()
    upload_in_parts(store, "photos", "whole", PARTS)
    upload_in_parts(store, "photos", "cut", PARTS[:3])
    store.newest_file().unlink()
    store.lose("current")
    store.salvage()
    cut, whole = store.contents().items()
    assert whole == ("photos/whole", b"".join(PARTS))
    assert cut[0].split("/", 2)[2] == "parts-1-2/photos/cut"
    assert cut[1] == PARTS[0] + PARTS[1]


@pytest.mark.ci
def test_bucket_is_new_and_private_and_has_no_deleted_objects(start):
    store = start()
    other = store.client(SECOND)
    other.create_bucket(Bucket=FOUND)
    other.put_object(Bucket=FOUND, Key="theirs", Body=RANDOM)
    store.put("deleted", RANDOM)
    store.s3.delete_object(Bucket="photos", Key="deleted")
    store.lose("current")
    store.salvage()
    other = store.client(SECOND)
    assert store.keys(f"{FOUND}-2") == [f"{FOUND}/theirs"]
    assert other.list_objects_v2(Bucket=FOUND)["KeyCount"] == 0
    with refused(403, "AccessDenied"):
        other.get_object(Bucket=f"{FOUND}-2", Key=f"{FOUND}/theirs")


def test_nameless_files_of_a_store_without_encryption_keep_their_file_names(start):
    store = start(**WITHOUT_LABELS)
    store.put("file", RANDOM)
    name = store.newest_file().name
    store.put("small", RANDOM[:100])
    store.lose("current")
    store.salvage()
    contents = store.contents()
    assert (contents.pop(name), *contents.values()) == (RANDOM, RANDOM[:100])


@pytest.mark.parametrize("has_keys", [True, False])
def test_nameless_ciphertext_is_decrypted_or_listed(start, has_keys):
    """If ``has_keys`` is false, the database is older than the first encrypted write."""
    store = start(**WITHOUT_LABELS)
    store.back_up()
    plain = [TEXT, gzip.compress(RANDOM)]
    for body in plain:
        store.put(f"plain-{len(body)}", body)
    secrets = {mode: TEXT + mode.encode() for mode in ("s3", "kms", "customer")}
    for mode, body in secrets.items():
        store.put(mode, body, mode)
    store.put("small", b"x" * 100, "customer")
    if has_keys:
        store.lose("current")
    else:
        store.go_back()
    store.salvage()
    readable = [secrets["s3"], secrets["kms"]] if has_keys else []
    assert sorted(store.contents().values()) == sorted(plain + readable)
    assert sum("look random" in line for line in store.findings("lost")) == (2 if has_keys else 3)


def test_pieces_of_a_rekeyed_object_are_joined(start):
    store = start()
    store.put("large", RANDOM, "s3")
    arn = "arn:aws:kms:us-east-1:000000000000:key/one"
    store.s3.update_object_encryption(
        Bucket="photos", Key="large", ObjectEncryption={"SSEKMS": {"KMSKeyArn": arn}}
    )
    assert store.rows("SELECT count(*) > 1 FROM segments") == [(1,)]
    store.lose("current", "segments")
    store.salvage()
    assert store.contents() == {"photos/large": RANDOM}
