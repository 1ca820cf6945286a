"""Imports from and exports to another S3 server, which is BleepStore in a process of its own."""

import builtins
import hashlib
import importlib.util
from collections.abc import Iterator
from typing import Any

import boto3
import pytest
from bleepstore_transfer import endpoint_target
from bleepstore_transfer.s3_endpoint import Failed
from botocore.config import Config

from tests.support.emulators.faulty_http import faulty
from tests.support.emulators.faulty_http import said as answered

pytestmark = [pytest.mark.system, pytest.mark.full]  # for minutes

PAIR = {"AWS_ACCESS_KEY_ID": "bleepstore", "AWS_SECRET_ACCESS_KEY": "bleepstore-secret"}
BIG = bytes(range(256)) * 50_000


@pytest.fixture
def url(shared_server, monkeypatch) -> Iterator[str]:
    """An empty server. boto3 finds the credentials for it."""
    for name, value in {**PAIR, "AWS_EC2_METADATA_DISABLED": "true"}.items():
        monkeypatch.setenv(name, value)
    for name in ("AWS_PROFILE", "AWS_REGION", "AWS_DEFAULT_REGION"):
        monkeypatch.delenv(name, raising=False)
    url = f"http://127.0.0.1:{shared_server.port}"
    yield url
    client = client_of(url)
    for bucket in client.list_buckets()["Buckets"]:
        name = bucket["Name"]
        while keys := client.list_objects_v2(Bucket=name).get("Contents"):
            client.delete_objects(Bucket=name, Delete={"Objects": [{"Key": key["Key"]} for key in keys]})
        client.delete_bucket(Bucket=name)
    client.close()


def client_of(url: str) -> Any:
    keys = {name.lower(): value for name, value in PAIR.items()}
    config = Config(s3={"addressing_style": "path"})
    return boto3.client("s3", endpoint_url=url, region_name="us-east-1", config=config, **keys)


@pytest.fixture
def s3(url) -> Any:
    client = client_of(url)
    yield client
    client.close()


@pytest.fixture
def there(s3) -> Any:
    """A bucket with objects of all kinds, and a second one."""
    for bucket in ("photos", "music"):
        s3.create_bucket(Bucket=bucket)
    s3.put_object(
        Bucket="photos",
        Key="a/\u00e9 ~",
        Body=b"bytes",
        ContentType="text/x",
        CacheControl="no-store",
        Metadata={"who": "me"},
        Tagging="k=v%20w",
        StorageClass="STANDARD_IA",
    )
    s3.put_object(Bucket="photos", Key="a/empty", Body=b"")
    s3.put_object(Bucket="music", Key="song", Body=b"la")
    upload = {"Bucket": "photos", "Key": "big"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    cut = 6 * 1024 * 1024
    parts = [
        {"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=body)["ETag"]}
        for n, body in ((1, BIG[:cut]), (2, BIG[cut:]))
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    return s3


# --- import -----------------------------------------------------------------------------------------


def test_imported_objects_keep_all_their_properties(place, there, url):
    ran = place.run("import", "s3://photos", "--endpoint", url, "--verify")
    assert ran.code == 0
    assert ran.err == ""
    assert place.keys("photos") == ["a/empty", "a/\u00e9 ~", "big"]
    row = place.row("photos", "a/\u00e9 ~")
    assert dict(row.properties.attributes.headers) == {"content-type": "text/x", "cache-control": "no-store"}
    assert dict(row.properties.attributes.metadata) == {"who": "me"}
    assert row.properties.tags == b"k=v%20w"
    assert row.etag == hashlib.md5(b"bytes").hexdigest()
    found = there.head_object(Bucket="photos", Key="a/\u00e9 ~")
    assert row.modified // 1000 == found["LastModified"].timestamp()
    big = there.head_object(Bucket="photos", Key="big", ChecksumMode="ENABLED")
    assert place.row("photos", "big").etag == big["ETag"].strip('"')  # that of a multipart object
    assert place.row("photos", "big").properties.attributes.checksum.value == big["ChecksumCRC64NVME"]
    assert row.properties.attributes.checksum.algorithm == "CRC32"  # the default of boto3
    assert place.data("photos", "big") == BIG


def test_second_import_asks_for_no_object_again(place, there, url, monkeypatch):
    place.run("import", "s3://", "--endpoint", url)
    assert place.keys("photos") == ["a/empty", "a/\u00e9 ~", "big"]
    assert place.keys("music") == ["song"]
    there.put_object(Bucket="music", Key="new", Body=b"new")
    from bleepstore_transfer.endpoint_source import EndpointSource

    opened = []
    open_item = EndpointSource.open

    async def noted(self, item):
        opened.append(item.key)
        return await open_item(self, item)

    monkeypatch.setattr(EndpointSource, "open", noted)
    assert place.run("import", "s3://", "--endpoint", url).code == 0
    assert opened == ["new"]


def test_keys_are_imported_without_the_prefix_of_the_source(place, there, url):
    assert place.run("import", "s3://photos/a/", "--endpoint", url, "--into", "other").code == 0
    assert place.keys("other") == ["empty", "\u00e9 ~"]
    there.create_bucket(Bucket="empty")
    assert place.run("import", "s3://empty", "--endpoint", url).code == 0
    assert place.do(lambda services: services.metadata.bucket("empty")) is not None
    assert place.run("import", "s3://photos", "--endpoint", url, "--prefix", "a/e").code == 0
    assert place.keys("photos") == ["a/empty"]


def test_object_removed_during_the_run_is_only_counted(place, there, url, monkeypatch):
    from bleepstore_transfer.endpoint_source import EndpointSource

    open_item = EndpointSource.open

    async def gone(self, item):
        there.delete_object(Bucket="music", Key="song")
        return await open_item(self, item)

    monkeypatch.setattr(EndpointSource, "open", gone)
    ran = place.run("import", "s3://music", "--endpoint", url)
    assert ran.code == 0
    assert ran.lines == ["1 object, 1 deleted during the import: clean"]
    assert place.keys("music") == []


@pytest.mark.parametrize("breaks", [1, 3, 4])
def test_interrupted_download_is_resumed(place, there, url, monkeypatch, breaks):
    from bleepstore_transfer.s3_endpoint import Endpoint

    call = Endpoint.call
    broken = []
    spans = []
    fresh = True

    async def breaking(self, operation, **arguments):
        nonlocal fresh
        if operation.__name__ == "read" and len(broken) < breaks and not fresh:
            broken.append(True)
            raise Failed("the connection was reset")
        fresh = operation.__name__ != "read"  # the first piece of a reply arrives
        if "Range" in arguments:
            spans.append(arguments["Range"])
        return await call(self, operation, **arguments)

    monkeypatch.setattr(Endpoint, "call", breaking)
    ran = place.run("import", "s3://photos", "--prefix", "big", "--endpoint", url)
    assert spans == [f"bytes={n * 1024 * 1024}-" for n in (1, 2, 3)][:breaks]
    if breaks < 4:
        assert ran.code == 0
        assert place.data("photos", "big") == BIG
    else:
        assert ran.code == 1
        assert ran.lines[0] == "unreadable photos/big: the connection was reset"
        assert place.keys("photos") == []


def test_resumed_download_fails_if_the_source_ignores_the_range(place, there, url, monkeypatch):
    from bleepstore_transfer.s3_endpoint import Endpoint

    call = Endpoint.call
    operations = []

    async def breaking(self, operation, **arguments):
        operations.append(operation.__name__)
        if operations[-1] == "read" and operations.count("read") == 2:
            raise Failed("the connection was reset")
        arguments.pop("Range", None)
        return await call(self, operation, **arguments)

    monkeypatch.setattr(Endpoint, "call", breaking)
    ran = place.run("import", "s3://photos", "--prefix", "big", "--endpoint", url)
    assert "ignored the range" in ran.lines[0]
    assert place.keys("photos") == []


@pytest.mark.ci
def test_endpoint_that_is_down_ends_the_run(make_place, s3, url, monkeypatch):
    from bleepstore_transfer.s3_endpoint import Endpoint

    s3.create_bucket(Bucket="photos")
    for n in range(40):
        s3.put_object(Bucket="photos", Key=f"{n:02}", Body=b"x")
    place = make_place(backend="local")
    assert place.run("import", "s3://photos", "--endpoint", url).code == 0
    call = Endpoint.call

    async def down(self, operation, **arguments):
        if operation.__name__ in ("get_object", "head_object"):
            raise Failed("nobody answers")
        return await call(self, operation, **arguments)

    monkeypatch.setattr(Endpoint, "call", down)
    for run in (
        make_place("other", backend="local").run("import", "s3://photos", "--endpoint", url),
        place.run("export", "s3://photos", "--endpoint", url),
    ):
        assert run.code == 2
        assert run.err == "bleepstore: nobody answers\n"
        assert 16 <= int(run.lines[-1].partition(" ")[0]) < 40


def test_inaccessible_bucket_ends_the_run_with_one_error(filled, s3, url, monkeypatch):
    s3.create_bucket(Bucket="music")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    for arguments in (
        ("export", "s3://", "--bucket", "music"),
        ("import", "s3://music"),
        ("import", "s3://"),
    ):
        ran = filled.run(*arguments, "--endpoint", url)
        assert ran.code == 2
        assert ran.out == ""
        assert ran.err.count("\n") == 1
        assert "403" in ran.err or "SignatureDoesNotMatch" in ran.err


@pytest.mark.ci
@pytest.mark.parametrize(
    ("source", "options", "says"),
    [
        ("s3://nobody", [], "NoSuchBucket"),
        ("s3://", ["--into", "other"], "--into needs a single bucket"),
        ("s3://photos", ["--profile", "nobody"], "nobody"),
        ("s3://photos", ["--endpoint", "no url"], "no url"),
    ],
)
def test_invalid_source_is_reported_in_one_line(place, url, source, options, says):
    ran = place.run("import", source, "--endpoint", url, *options)
    assert ran.code == 2
    assert says in ran.err
    assert ran.err.count("\n") == 1


@pytest.mark.ci
def test_missing_boto3_is_named_in_the_error(place, monkeypatch):
    find = importlib.util.find_spec
    monkeypatch.setattr(
        importlib.util, "find_spec", lambda name, *more: None if name == "boto3" else find(name, *more)
    )
    place.do(lambda services: services.metadata.bucket("x"))
    for command in ("import", "export"):
        ran = place.run(command, "s3://photos")
        assert ran.code == 2
        (line,) = ran.err.splitlines()
        assert line.startswith("bleepstore: s3:// ")
        assert line.endswith("pip install boto3")


@pytest.mark.ci
def test_trees_need_no_boto3(place, tmp_path, monkeypatch):
    real = builtins.__import__

    def refuse(name, *more):
        assert not name.startswith("boto")
        return real(name, *more)

    monkeypatch.setattr(builtins, "__import__", refuse)
    (tmp_path / "tree/photos").mkdir(parents=True)
    (tmp_path / "tree/photos/a").write_bytes(b"x")
    assert place.run("import", tmp_path / "tree").code == 0
    assert place.run("export", tmp_path / "out").code == 0


# --- export -----------------------------------------------------------------------------------------


@pytest.fixture
def filled(place, there, url, make_place):
    """A store with copies of all objects of the server, which is then emptied."""
    assert place.run("import", "s3://", "--endpoint", url).code == 0
    for bucket in ("photos", "music"):
        for entry in there.list_objects_v2(Bucket=bucket)["Contents"]:
            there.delete_object(Bucket=bucket, Key=entry["Key"])
        there.delete_bucket(Bucket=bucket)
    return place


def test_exported_objects_keep_all_their_properties(filled, s3, url):
    ran = filled.run("export", "s3://", "--endpoint", url, "--verify")
    assert ran.code == 0
    assert ran.err == ""
    got = s3.get_object(Bucket="photos", Key="a/\u00e9 ~")
    assert got["Body"].read() == b"bytes"
    assert got["ContentType"] == "text/x"
    assert got["CacheControl"] == "no-store"
    assert got["Metadata"] == {"who": "me"}
    tags = s3.get_object_tagging(Bucket="photos", Key="a/\u00e9 ~")["TagSet"]
    assert tags == [{"Key": "k", "Value": "v w"}]
    assert s3.get_object(Bucket="photos", Key="big")["Body"].read() == BIG
    assert s3.get_object(Bucket="music", Key="song")["Body"].read() == b"la"
    assert filled.run("export", "s3://", "--endpoint", url).out == "4 objects, 4 there already: clean\n"


def test_export_below_a_prefix_needs_one_bucket(filled, s3, url):
    ran = filled.run("export", "s3://all/of it/", "--endpoint", url)
    assert ran.code == 2
    assert "is for one bucket" in ran.err
    assert filled.run("export", "s3://all/of it/", "--endpoint", url, "--bucket", "music").code == 0
    assert [e["Key"] for e in s3.list_objects_v2(Bucket="all")["Contents"]] == ["of it/song"]


@pytest.mark.ci
def test_export_keeps_existing_objects_without_overwrite(filled, s3, url):
    s3.create_bucket(Bucket="music")
    s3.put_object(Bucket="music", Key="song", Body=b"lo")
    arguments = ("export", "s3://", "--endpoint", url, "--bucket", "music")
    assert filled.run(*arguments).code == 1
    assert s3.get_object(Bucket="music", Key="song")["Body"].read() == b"lo"
    assert filled.run(*arguments, "--dry-run", "--overwrite").out == "1 object, 1 to export: clean\n"
    assert filled.run(*arguments, "--overwrite").code == 0
    assert s3.get_object(Bucket="music", Key="song")["Body"].read() == b"la"


def test_etag_of_an_object_encrypted_by_kms_is_no_digest(filled, url):
    """The ETag looks like an MD5, but would never match that of the same bytes in this store."""
    with faulty(url) as endpoint:
        arguments = ("export", "s3://", "--endpoint", endpoint.endpoint, "--bucket", "music")
        assert filled.run(*arguments).code == 0
        encrypted = answered(etag=f'"{"0" * 32}"', x_amz_server_side_encryption="aws:kms")
        endpoint.arm(encrypted, method="HEAD", target="/music/song")
        assert filled.run(*arguments).code == 0
        endpoint.arm(answered(etag=f'"{"0" * 32}"'), method="HEAD", target="/music/song")
        assert filled.run(*arguments).code == 1


@pytest.mark.parametrize("field", [b"<Size>", b"<LastModified>"])
def test_import_reports_a_malformed_entry_and_continues(make_place, s3, url, field):
    s3.create_bucket(Bucket="music")
    for key in ("odd", "song"):
        s3.put_object(Bucket="music", Key=key, Body=b"la")
    place = make_place("other", backend="local")

    with faulty(url) as endpoint:
        spoil_first = answered(lambda body: body.replace(field, field + b"?", 1))
        endpoint.arm(spoil_first, times=10, target="list-type")
        ran = place.run("import", "s3://music", "--endpoint", endpoint.endpoint)

    assert ran.code == 1
    assert ran.lines[0].startswith("unreadable music/odd")
    assert "1 imported" in ran.out


def test_upload_that_fails_leaves_nothing_there(filled, s3, url, monkeypatch):
    monkeypatch.setattr(endpoint_target, "PART", 1024 * 1024)  # S3 refuses such small parts at the end
    ran = filled.run("export", "s3://", "--endpoint", url, "--bucket", "photos")
    assert ran.code == 1
    assert ran.lines[0].split(":")[0] == "unwritable photos/big"
    assert "EntityTooSmall" in ran.lines[0]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="photos")


def test_export_and_import_give_an_equal_store(filled, make_place, url):
    filled.run("export", "s3://", "--endpoint", url)
    other = make_place("other", backend="local")
    assert other.run("import", "s3://", "--endpoint", url).code == 0
    for bucket in ("photos", "music"):
        ours = filled.rows(bucket)
        theirs = other.rows(bucket)
        assert {key: said(row) for key, row in theirs.items()} == {
            key: said(row) for key, row in ours.items()
        }
        assert [other.data(bucket, key) for key in theirs] == [filled.data(bucket, key) for key in ours]


def said(row) -> tuple:
    """The properties that another server keeps. The ETags of multipart objects differ."""
    return row.size, row.etag if "-" not in row.etag else "", row.properties.tags, row.properties.attributes


@pytest.mark.parametrize("refused", ["StorageClass", "Checksum"])
def test_export_omits_storage_class_and_checksums_that_the_server_refuses(
    filled, s3, url, monkeypatch, refused
):
    from bleepstore_transfer.s3_endpoint import Endpoint

    call = Endpoint.call
    refusals = []

    async def knowing_less(self, operation, **arguments):
        if unknown := [name for name in arguments if name.startswith(refused) and name != "ChecksumMode"]:
            refusals.append(unknown)
            code = "InvalidStorageClass" if refused == "StorageClass" else "NotImplemented"
            raise Failed("this is not known here", code)
        return await call(self, operation, **arguments)

    monkeypatch.setattr(Endpoint, "call", knowing_less)
    assert filled.run("export", "s3://", "--endpoint", url, "--verify").code == 0
    assert refusals
    found = s3.head_object(Bucket="photos", Key="a/\u00e9 ~", ChecksumMode="ENABLED")
    assert (found.get("StorageClass"), "ChecksumCRC32" in found) == (
        (None, True) if refused == "StorageClass" else ("STANDARD_IA", False)
    )
    assert s3.get_object(Bucket="photos", Key="big")["Body"].read() == BIG
