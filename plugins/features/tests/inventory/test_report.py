"""Inventory reports: their rows, files and manifest."""

import asyncio
import csv
import gzip
import hashlib
import io
import json
import os
import sqlite3
import subprocess
import sys
from base64 import b64decode
from contextlib import closing
from urllib.parse import unquote, unquote_plus

import duckdb
import pytest
from bleepstore import xml
from bleepstore.access import account_number
from bleepstore.auth.policies.actions import POLICY
from bleepstore.auth.policies.bucket_policy import check
from bleepstore.metadata import Attributes, Checksum, Lock, MetadataEngine, ObjectProperties
from bleepstore.metadata.commands import PutBucketDocument, SetQuota
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.lifecycle_rules import LIFECYCLE
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.storage import Unavailable
from bleepstore.xml.shapes import (
    LifecycleConfiguration,
    LifecycleExpiration,
    LifecycleRule,
    LifecycleRuleFilter,
)
from bleepstore_features.inventory import configuration as inventory_configuration
from bleepstore_features.inventory import files as inventory_files
from bleepstore_features.inventory import report as reports_module
from bleepstore_features.inventory.checks import FIELDS
from bleepstore_features.inventory.configuration import Inventory
from bleepstore_features.inventory.files import OPTIONAL, ReportSpec, columns_of, write_files
from bleepstore_features.inventory.report import FOLDER, ReportFailed, last_report, write_report
from bleepstore_testing.kits.metadata.kit_store import OWNER
from pyarrow import parquet

pytestmark = pytest.mark.anyio
ODD = ("a b", "a+b", "c%20d", "folder/ö/日本", 'quote"comma,', "line\nbreak\r", "~", "\x7f")


@pytest.fixture
async def reports(store):
    return await store.make_bucket("reports")


@pytest.fixture
def read(services, reports):
    """The bytes of an object in the destination."""

    async def read(key: str) -> bytes:
        _, found = await services.metadata.object("reports", key, data=True)
        assert found is not None, key
        return b"".join([piece async for piece in services.objects.read(found)])

    return read


@pytest.fixture
def rows_of(read):
    """The rows of a CSV report, by column."""

    async def rows_of(report) -> list[dict[str, str]]:
        manifest = json.loads(await read(report.manifest))
        columns = manifest["fileSchema"].split(", ")
        rows = []
        for file in manifest["files"]:
            content = await read(file["key"])
            assert len(content) == file["size"]
            assert hashlib.md5(content).hexdigest() == file["MD5checksum"]
            text = io.StringIO(gzip.decompress(content).decode(), newline="")
            rows += [dict(zip(columns, row, strict=True)) for row in csv.reader(text)]
        return rows

    return rows_of


def inventory(**values) -> Inventory:
    return Inventory(**{"id": "daily", "destination": "reports"} | values)


async def test_manifest_names_the_files_and_its_checksum_comes_last(
    services_of, store, bucket, read, keys_of
):
    """Wire trap 144"""
    await store.put(bucket, "a")
    services = services_of(clock=lambda: now)
    now = store.now
    report = await write_report(services, bucket, inventory(destination_prefix="inv", fields=("Size",)))
    assert report.manifest == "inv/bucket/daily/2026-01-02T03-04Z/manifest.json"
    content = await read(report.manifest)
    manifest = json.loads(content)
    (file,) = manifest.pop("files")
    assert manifest == {
        "sourceBucket": "bucket",
        "destinationBucket": "arn:aws:s3:::reports",
        "version": "2016-11-30",
        "creationTimestamp": str(now),
        "fileFormat": "CSV",
        "fileSchema": "Bucket, Key, Size",
    }
    assert file["key"].startswith("inv/bucket/daily/data/")
    assert file["key"].endswith(".csv.gz")
    folder = report.manifest.removesuffix("manifest.json")
    assert await read(f"{folder}manifest.checksum") == hashlib.md5(content).hexdigest().encode()
    hive = "inv/bucket/daily/hive/dt=2026-01-02-03-04/symlink.txt"
    assert await read(hive) == f"s3://reports/{file['key']}".encode()
    by_age = [key async for key in keys_of("reports")]
    assert by_age[-2:] == [report.manifest, f"{folder}manifest.checksum"]


@pytest.fixture
def keys_of(services):
    """The keys of a bucket, the oldest object first."""

    async def keys_of(name: str):
        found = await services.metadata.bucket(name)
        page = await services.metadata.list_versions(
            found.id, prefix="", delimiter="", after=("", ""), limit=1000
        )
        for entry in sorted(page.entries, key=lambda entry: entry.seq):
            yield entry.key

    return keys_of


async def test_odd_keys_are_url_encoded_in_csv(services, store, bucket, reports, rows_of):
    """Wire trap 143"""
    for key in ODD:
        await store.put(bucket, key)
    rows = await rows_of(await write_report(services, bucket, inventory()))
    assert [unquote(row["Key"]) for row in rows] == sorted(ODD, key=str.encode)
    assert [unquote_plus(row["Key"]) for row in rows] == sorted(ODD, key=str.encode)
    assert all(row["Key"].isascii() and " " not in row["Key"] for row in rows)


async def test_key_is_no_formula_in_a_spreadsheet(services, store, bucket, reports, rows_of):
    keys = ["\t=A1", "+A1", "-A1", "=A1", "@A1"]
    for key in keys:
        await store.put(bucket, key)
    rows = await rows_of(await write_report(services, bucket, inventory()))
    assert [(row["Key"][0], unquote(row["Key"])) for row in rows] == [("%", key) for key in keys]


@pytest.mark.full
async def test_duckdb_and_pyarrow_read_parquet(services, store, bucket, read, tmp_path):
    """Wire trap 147"""
    for key in ODD:
        await store.put(bucket, key, size=7)
    fields = tuple(OPTIONAL)
    report = await write_report(services, bucket, inventory(format="Parquet", older=True, fields=fields))
    manifest = json.loads(await read(report.manifest))
    (file,) = manifest["files"]
    path = tmp_path / "report.parquet"
    path.write_bytes(await read(file["key"]))
    table = parquet.read_table(path)
    assert table["key"].to_pylist() == sorted(ODD, key=str.encode)
    assert table["size"].to_pylist() == [7] * len(ODD)
    assert table["is_latest"].to_pylist() == [True] * len(ODD)
    # The manifest describes the schema as the file has it.
    described = " ".join(str(parquet.ParquetFile(path).schema).split())
    for line in manifest["fileSchema"].partition("{")[2].rstrip("}").split(";")[:-1]:
        kind, name, *_ = line.split()[1:]
        assert f"{kind} field_id=-1 {name}" in described, line
    found = duckdb.sql(f"SELECT key, size, last_modified_date FROM '{path}' WHERE key = 'a b'").fetchall()
    assert [(key, size) for key, size, _ in found] == [("a b", 7)]
    assert found[0][2].timestamp() == table["last_modified_date"][0].as_py().timestamp()


@pytest.mark.parametrize("format", ["CSV", "Parquet"])
async def test_empty_bucket_has_a_report_without_rows(services, bucket, reports, format):
    report = await write_report(services, bucket, inventory(format=format))
    assert report.rows == 0
    assert report.files == 1


async def test_versions_and_delete_markers_are_listed_on_request(services, store, bucket, reports, rows_of):
    """Wire trap 145"""
    await store.put(bucket, "a", size=1)
    await store.apply(PutBucketDocument, bucket=bucket.id, name=VERSIONING, body=b"Enabled")
    second = await store.put(bucket, "a", size=2)
    await store.delete(bucket, "a")
    await store.put(bucket, "b", size=3)
    fields = ("Size", "LastModifiedDate", "ETag")
    rows = await rows_of(await write_report(services, bucket, inventory(older=True, fields=fields)))
    shown = [(row["Key"], row["IsLatest"], row["IsDeleteMarker"], row["Size"]) for row in rows]
    assert shown == [
        ("a", "true", "true", ""),
        ("a", "false", "false", "2"),
        ("a", "false", "false", "1"),
        ("b", "true", "false", "3"),
    ]
    assert [row["VersionId"] for row in rows[1:3]] == [second.version, ""]
    assert rows[0]["LastModifiedDate"]
    assert rows[0]["ETag"] == ""
    rows = await rows_of(await write_report(services, bucket, inventory(fields=fields)))
    assert [(row["Key"], row["Size"]) for row in rows] == [("b", "3")]
    assert "VersionId" not in rows[0]


def test_all_fields_of_the_model_have_a_column():
    assert OPTIONAL.keys() == FIELDS


@pytest.mark.full
async def test_every_optional_field_has_its_column(services, store, bucket, reports, rows_of):
    attributes = Attributes(storage_class="GLACIER", checksum=Checksum(algorithm="SHA256", value="x"))
    await store.put(
        bucket, "a", size=5, etag="0-2", properties=ObjectProperties(owner=OWNER, attributes=attributes)
    )
    (row,) = await rows_of(await write_report(services, bucket, inventory(fields=tuple(OPTIONAL))))
    assert row.pop("LastModifiedDate").endswith(".000Z")
    assert json.loads(b64decode(row.pop("ObjectAccessControlList"))) == {
        "version": "2022-11-10",
        "status": "AVAILABLE",
        "grants": [{"canonicalId": OWNER, "permission": "FULL_CONTROL", "type": "CanonicalUser"}],
    }
    assert {name: value for name, value in row.items() if value} == {
        "Bucket": "bucket",
        "Key": "a",
        "Size": "5",
        "ETag": "0-2",
        "StorageClass": "GLACIER",
        "IsMultipartUploaded": "true",
        "EncryptionStatus": "NOT-SSE",
        "BucketKeyStatus": "DISABLED",
        "ObjectLockLegalHoldStatus": "Off",
        "ChecksumAlgorithm": "SHA256",
        "ObjectOwner": OWNER,
    }


@pytest.mark.full
async def test_locks_and_expiration_are_listed(services, store, reports, rows_of):
    locked = await store.make_bucket("locked", documents={VERSIONING: b"Enabled", OBJECT_LOCK: b""})
    lock = Lock(mode="GOVERNANCE", until=4_102_444_800_000, hold=True)
    await store.put(locked, "logs/a", properties=ObjectProperties(owner=OWNER, lock=lock))
    await store.put(locked, "other")
    rule = LifecycleRule(
        id="r",
        status="Enabled",
        filter=LifecycleRuleFilter(prefix="logs/"),
        expiration=LifecycleExpiration(days=1),
    )
    body = b"\n" + xml.write(LifecycleConfiguration(rules=(rule,)))
    await store.apply(PutBucketDocument, bucket=locked.id, name=LIFECYCLE, body=body)
    fields = (
        "ObjectLockRetainUntilDate",
        "ObjectLockMode",
        "ObjectLockLegalHoldStatus",
        "LifecycleExpirationDate",
    )
    locked = await services.metadata.bucket("locked")
    rows = await rows_of(await write_report(services, locked, inventory(fields=fields)))
    assert [list(row.values())[2:] for row in rows] == [
        ["2100-01-01T00:00:00.000Z", "GOVERNANCE", "On", "2026-01-04T00:00:00.000Z"],
        ["", "", "Off", ""],
    ]


@pytest.mark.parametrize("prefix", ["lists", "lists/"])
async def test_prefix_of_the_destination_is_followed_by_one_slash(services, bucket, reports, prefix):
    """Wire trap 156"""
    report = await write_report(services, bucket, inventory(destination_prefix=prefix))
    assert report.manifest.startswith("lists/bucket/")


async def test_filter_keeps_other_prefixes_out(services, store, bucket, reports, rows_of):
    for key in ("logs", "logs/a", "logs/b", "logs0", "other"):
        await store.put(bucket, key)
    rows = await rows_of(await write_report(services, bucket, inventory(prefix="logs/")))
    assert [row["Key"] for row in rows] == ["logs/a", "logs/b"]


@pytest.mark.full
async def test_writes_during_the_report_are_not_in_it(services, store, bucket, reports, rows_of, monkeypatch):
    """The source is the destination here, so that the report also changes the bucket itself. Wire trap 146"""
    await store.put(bucket, "a", size=1)
    run = reports_module._run

    async def change_first(job: bytes):
        await store.put(bucket, "a", size=2)
        await store.put(bucket, "b")
        return await run(job)

    monkeypatch.setattr(reports_module, "_run", change_first)
    rows = await rows_of(await write_report(services, bucket, inventory(fields=("Size",))))
    assert [(row["Key"], row["Size"]) for row in rows] == [("a", "1")]
    monkeypatch.undo()
    report = await write_report(services, bucket, inventory(destination="bucket"))
    assert report.rows == 2


@pytest.mark.full
@pytest.mark.parametrize("older", [False, True])
async def test_engine_that_cannot_copy_is_read_by_pages(
    services_of, store, bucket, reports, rows_of, monkeypatch, older
):
    await store.apply(PutBucketDocument, bucket=bucket.id, name=VERSIONING, body=b"Enabled")
    for number in range(7):
        await store.put(bucket, f"k{number % 4}", size=number)
    await store.delete(bucket, "k1")
    fields = ("Size", "LastModifiedDate", "ETag", "StorageClass", "ObjectOwner")
    requested = inventory(older=older, fields=fields)
    copied = await rows_of(await write_report(services_of(), bucket, requested))
    monkeypatch.setattr(reports_module, "VERSIONS_PER_PAGE", 2)
    monkeypatch.setattr(type(store.engine), "copy_versions", MetadataEngine.copy_versions)
    assert await rows_of(await write_report(services_of(), bucket, requested)) == copied
    assert len(copied) == (8 if older else 3)


async def test_large_report_has_several_files(tmp_path, store, bucket, monkeypatch):
    for number in range(5):
        await store.put(bucket, f"k{number}")
    await store.engine.copy_versions(bucket.id, tmp_path / "versions.db")
    monkeypatch.setattr(inventory_files, "FILE_ROWS", 2)
    monkeypatch.setattr(inventory_files, "GROUP_ROWS", 1)
    for format in ("CSV", "Parquet"):
        job = ReportSpec(
            versions=str(tmp_path / "versions.db"),
            folder=str(tmp_path),
            format=format,
            bucket="bucket",
            columns=columns_of((), older=False),
            encryption="NOT-SSE",
            rules=None,
            day=1,
        )
        assert [file.rows for file in write_files(job)] == [2, 2, 1]
    assert parquet.read_table(tmp_path / "3.parquet")["key"].to_pylist() == ["k4"]


async def test_reports_of_the_same_minute_have_different_names(services, store, bucket, reports):
    first, second = [await write_report(services, bucket, inventory()) for _ in range(2)]
    assert first.manifest < second.manifest
    assert await last_report(services, bucket, inventory()) == second.manifest
    assert await last_report(services, bucket, inventory(id="other")) is None


async def test_failed_report_leaves_no_objects(services, store, bucket, reports, keys_of, monkeypatch):
    """Wire trap 144"""
    await store.put(bucket, "a")
    put = type(services.objects).put

    async def fail_at_checksum(self, bucket, key, *args, **values):
        if key.endswith("checksum"):
            raise Unavailable("the disk is gone")
        return await put(self, bucket, key, *args, **values)

    monkeypatch.setattr(type(services.objects), "put", fail_at_checksum)
    with pytest.raises(ReportFailed, match="the disk is gone"):
        await write_report(services, bucket, inventory())
    assert [key async for key in keys_of("reports")] == []


async def test_full_destination_is_reported(services, store, bucket, reports, keys_of):
    await store.apply(SetQuota, bucket=reports.id, max_objects=2)
    with pytest.raises(ReportFailed, match="may have 2 objects"):
        await write_report(services, bucket, inventory())
    assert [key async for key in keys_of("reports")] == []


async def test_destination_must_exist_and_have_the_same_owner(services, store, bucket):
    with pytest.raises(ReportFailed, match="reports does not exist"):
        await write_report(services, bucket, inventory())
    await store.make_bucket("reports", owner="other")
    with pytest.raises(ReportFailed, match="another account"):
        await write_report(services, bucket, inventory())


@pytest.mark.full
async def test_policy_allows_reports_of_another_account(services, store, bucket):
    """The policy is AWS's example. The destination is another account's."""
    await store.make_bucket("reports", owner="other")
    statement = {
        "Sid": "InventoryAndAnalyticsExamplePolicy",
        "Effect": "Allow",
        "Principal": {"Service": "s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": ["arn:aws:s3:::reports/*"],
        "Condition": {
            "ArnLike": {"aws:SourceArn": "arn:aws:s3:::bucket"},
            "StringEquals": {
                "aws:SourceAccount": account_number(OWNER),
                "s3:x-amz-acl": "bucket-owner-full-control",
            },
        },
    }
    destination = await services.metadata.bucket("reports")

    async def accepts(**changes) -> bool:
        more = changes.pop("more", [])
        policy = {"Version": "2012-10-17", "Statement": [{**statement, **changes}, *more]}
        check(json.dumps(policy).encode(), "reports", FewAccounts())
        await store.apply(
            PutBucketDocument, bucket=destination.id, name=POLICY, body=json.dumps(policy).encode()
        )
        try:
            await write_report(services, bucket, inventory())
        except ReportFailed:
            return False
        return True

    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::reports/*"}
    insecure = {"Condition": {"Bool": {"aws:SecureTransport": "false"}}}
    assert await accepts()
    assert await accepts(Condition={})
    assert await accepts(Resource="arn:aws:s3:::reports/bucket/*", more=[deny | insecure])
    assert not await accepts(more=[deny])
    assert not await accepts(Resource="arn:aws:s3:::reports/other/*")
    assert not await accepts(Principal={"Service": "logging.s3.amazonaws.com"})
    assert not await accepts(Action="s3:GetObject", Condition={})
    assert not await accepts(Condition={"ArnLike": {"aws:SourceArn": "arn:aws:s3:::else"}})
    assert not await accepts(Condition={"StringEquals": {"aws:SourceAccount": "000000000000"}})
    assert not await accepts(Condition={"StringEquals": {"aws:SourceVpc": "vpc-1"}})


class FewAccounts:
    """Accounts for the check of a policy, which names none."""

    def by_id(self, name: str) -> None: ...

    by_number = by_email = credentials = by_id


async def test_parquet_without_its_library_names_the_remedy(services, bucket, reports, monkeypatch):
    """Wire trap 147"""
    monkeypatch.setattr(inventory_configuration, "find_spec", lambda name: None)
    with pytest.raises(ReportFailed, match="pip install pyarrow"):
        await write_report(services, bucket, inventory(format="Parquet"))


async def test_report_does_not_fill_the_disk(services_of, store, bucket, reports, tmp_path, monkeypatch):
    await store.put(bucket, "a")
    monkeypatch.setattr(reports_module, "ROW_BYTES", 10**18)
    with pytest.raises(ReportFailed, match="MB of free disk space"):
        await write_report(services_of(directory=tmp_path), bucket, inventory())


async def test_temporary_files_are_removed(services_of, store, bucket, reports, tmp_path):
    services = services_of(directory=tmp_path)
    (tmp_path / f"{FOLDER}killed").mkdir()
    (tmp_path / f"{FOLDER}killed" / "versions.db").write_bytes(b"")
    with reports_module._temporary_folder(tmp_path) as used:
        await write_report(services, bucket, inventory())
        assert list(tmp_path.glob(f"{FOLDER}*")) == [used]
    assert list(tmp_path.glob(f"{FOLDER}*")) == []


def test_folder_of_a_user_with_the_same_prefix_is_kept(tmp_path):
    notes = tmp_path / f"{FOLDER}20261231/notes.csv"
    notes.parent.mkdir()
    notes.write_text("notes")
    with reports_module._temporary_folder(tmp_path):
        pass
    assert notes.read_text() == "notes"


def test_other_folders_of_the_data_directory_are_kept(tmp_path):
    folders = [tmp_path / name for name in ("objects", f"objects/{FOLDER}1", "inventory", f"old-{FOLDER}1")]
    for folder in folders:
        folder.mkdir()
    with reports_module._temporary_folder(tmp_path):
        pass
    assert set(tmp_path.rglob("*")) == set(folders)


async def test_program_gets_no_secrets_and_does_not_outlive_its_report(
    services, store, bucket, reports, keys_of, monkeypatch, tmp_path
):
    monkeypatch.setenv("BLEEPSTORE_SECRET_KEY", "secret")
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    stand_in = "import os, time; print(*os.environ, flush=True); time.sleep(60)"
    started = asyncio.Queue()
    popen = subprocess.Popen

    def start(command, **options):
        process = popen((sys.executable, "-c", stand_in), **options)
        variables = process.stdout.readline().decode().split()
        started.put_nowait((command, process, variables))
        return process

    monkeypatch.setattr(subprocess, "Popen", start)
    running = asyncio.create_task(write_report(services, bucket, inventory()))
    command, process, variables = await started.get()
    group = os.getpgid(process.pid)
    running.cancel()
    await asyncio.wait((running,))
    assert "BLEEPSTORE_SECRET_KEY" not in variables
    assert "TMPDIR" in variables
    assert group != os.getpgrp()
    assert running.cancelled()
    assert process.returncode is not None
    assert [key async for key in keys_of("reports")] == []

    # If the server is killed, the system closes its end of the program's output.
    with popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
        program.stdout.close()
        assert program.wait(timeout=30) == 1


async def test_imported_version_has_no_status_of_a_replica(tmp_path, store, bucket):
    await store.apply(PutBucketDocument, bucket=bucket.id, name=VERSIONING, body=b"Enabled")
    for key in ("imported", "replica"):
        await store.put(
            bucket, key, replica=Replica(version="1" * 32, modified=1, imported=key == "imported")
        )
    await store.engine.copy_versions(bucket.id, tmp_path / "versions.db")
    with closing(sqlite3.connect(tmp_path / "versions.db")) as copy:
        assert [(row[0], row[-1]) for row in copy.execute("SELECT * FROM statuses")] == [
            (b"replica", "REPLICA")
        ]
