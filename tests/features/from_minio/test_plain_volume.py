"""The import of a volume with the format ``fs``.

No release of MinIO that writes it is available to the tests, so they write the files that
specs/minio/volume.md describes.
"""

from __future__ import annotations

import gzip
import hashlib
import json
import os
import struct
from pathlib import Path

import msgpack
import pytest

from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.stored_versions import Command
from tests.support.wire.s3_client import S3Client

PAGE = gzip.compress(b"<p>", mtime=0)
PARTS = (b"a" * (5 << 20), b"end")
RANDOM_ETAG = "fabb9fc910f1292044d6e328998ff3d3-1"
HEADERS = {
    "content-type": "text/html",
    "content-encoding": "gzip",
    "cache-control": "max-age=60",
    "content-disposition": "inline",
    "X-Amz-Meta-Color": "blue",
}
REFUSED = {
    "cut": (
        b'{"version":"1.0.2","me',
        "invalid metadata: .minio.sys/buckets/app/cut/fs.json: it is not JSON",
    ),
    "future": (b'{"version":"2"}', "version '2'; restore"),
    "header": ({"content-type": "a\r\nb: c"}, "has control characters"),
    "sealed": ({"X-Minio-Internal-Server-Side-Encryption-Sealed-Key": "a"}, "encrypted with SSE-C"),
    "squeezed": ({"X-Minio-Internal-compression": "klauspost/compress/s2"}, "MinIO compressed the data"),
}


def md5(data: bytes) -> str:
    return hashlib.md5(data).hexdigest()


PARTS_ETAG = md5(bytes.fromhex("".join(map(md5, PARTS)))) + "-2"


def write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def add(root: Path, path: str, data: bytes, meta: dict[str, str] | bytes, **more: object) -> None:
    write(root / path, data)
    checksum = {"algorithm": "", "blocksize": 0, "hashes": None}
    fields = {"version": "1.0.2", "checksum": checksum, "meta": meta, **more}
    document = meta if isinstance(meta, bytes) else json.dumps(fields).encode()
    write(root / ".minio.sys/buckets" / path / "fs.json", document)


def public(bucket: str) -> bytes:
    statement = {"Sid": "", "Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:GetObject"]}
    statement["Resource"] = [f"arn:aws:s3:::{bucket}/*"]
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()


def bucket_metadata(name: str, **documents: bytes) -> bytes:
    created = msgpack.ExtType(5, struct.pack(">qI", 1_600_000_000, 0))
    return b"\1\0\1\0" + msgpack.packb({"Name": name, "Created": created, "LockEnabled": False, **documents})


def write_volume(root: Path) -> Path:
    write(root / ".minio.sys/format.json", b'{"version":"1","format":"fs","id":"9a","fs":{"version":"2"}}')
    add(root, "app/a/page", PAGE, {**HEADERS, "etag": md5(PAGE), "X-Amz-Tagging": "team=a+b"})
    os.utime(root / "app/a/page", (1_600_000_000, 1_600_000_000))
    parts = [{"number": number, "size": len(part)} for number, part in enumerate(PARTS, 1)]
    add(root, "app/parts", b"".join(PARTS), {"etag": PARTS_ETAG}, parts=parts)
    add(root, "app/parts-edited", b"new", {"etag": PARTS_ETAG}, parts=parts)
    add(root, "app/edited", b"new", {"etag": md5(b"old"), "content-type": "text/csv"})
    add(root, "app/random", b"data", {"etag": RANDOM_ETAG})
    add(root, "app/oldest", b"data", {"md5Sum": md5(b"data"), "content-type": "a/b"}, version="1.0.0")
    add(root, "app/empty.png", b"data", b"")
    add(root, "app/deleted", b"data", {})
    (root / "app/deleted").unlink()
    write(root / "app/copied.png", b"data")
    (root / "app/folder/empty").mkdir(parents=True)
    (root / "app/link").symlink_to(root / ".minio.sys/format.json")
    for key, (meta, _) in REFUSED.items():
        add(root, f"app/{key}", b"data", meta)
    settings = {
        "app/.metadata.bin": bucket_metadata("app", PolicyConfigJSON=public("app")),
        "private/.metadata.bin": bucket_metadata("private"),
        "private/policy.json": public("private"),
        "damaged/.metadata.bin": bucket_metadata("damaged")[:20],
        "older/policy.json": public("older"),
        "older/other.xml": b"<Other/>",
    }
    for path, document in settings.items():
        write(root / ".minio.sys/buckets" / path, document)
        write(root / path.partition("/")[0] / "policy.json", b"an object")
    return root


@pytest.fixture(scope="module")
def volume(tmp_path_factory):
    return write_volume(tmp_path_factory.mktemp("volume"))


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("server"))
    yield server
    server.kill()


@pytest.fixture(scope="module")
def findings(server, volume):
    """The details of the output, by kind and path."""
    output = Command(server, "import", then=[volume, "--json", "--verify"]).finish(1)
    lines = [json.loads(line) for line in output.splitlines() if line.startswith("{")][:-1]
    return {(line["kind"], f"{line['bucket']}/{line['key']}"): line["detail"] for line in lines}


@pytest.fixture(scope="module")
def port(server, findings):
    return server.start().port


@pytest.fixture
def s3(port):
    with S3Client(port) as client:
        yield client


def test_object_keeps_headers_metadata_tags_and_time(s3):
    answer = s3.ask("GET", "/app/a/page")
    assert {name: answer.headers[name.lower()] for name in HEADERS} == HEADERS
    assert answer.body == PAGE
    assert answer.headers["last-modified"] == "Sun, 13 Sep 2020 12:26:40 GMT"
    assert b"<Key>team</Key><Value>a b</Value>" in s3.ask("GET", "/app/a/page?tagging").body
    assert s3.ask("GET", "/app/oldest").headers["content-type"] == "a/b"


def test_etags_that_are_not_an_md5_are_kept(s3):
    assert s3.ask("HEAD", "/app/random").etag == RANDOM_ETAG
    last = s3.ask("GET", "/app/parts?partNumber=2")
    assert last.etag == PARTS_ETAG
    assert last.body == PARTS[1]


@pytest.mark.parametrize("key", ["copied.png", "empty.png"])
def test_file_without_metadata_gets_the_type_of_its_name(s3, key):
    answer = s3.ask("GET", f"/app/{key}")
    assert answer.etag == md5(b"data")
    assert answer.headers["content-type"] == "image/png"


@pytest.mark.parametrize("key", ["edited", "parts-edited"])
def test_edited_file_is_imported_with_its_md5_and_reported(s3, findings, key):
    answer = s3.ask("GET", f"/app/{key}")
    assert answer.body == b"new"
    assert answer.etag == md5(b"new")
    assert "changed the file" in findings["new ETag", f"app/{key}"]


def test_unreadable_objects_are_reported_and_not_imported(server, port, findings):
    for key, (_, cause) in {**REFUSED, "link": (None, "link is a symbolic link")}.items():
        assert cause in findings["unreadable", f"app/{key}"]
    assert " ".join(server.keys("app")) == (
        "a/page copied.png edited empty.png folder/empty/ oldest parts parts-edited policy.json random"
    )


def test_settings_come_from_metadata_bin_or_else_from_separate_files(s3, findings):
    statuses = [s3.ask("GET", f"/{name}?policy").status for name in ("app", "older", "private", "damaged")]
    assert statuses == [200, 200, 404, 404]
    assert s3.ask("GET", "/older/policy.json").body == b"an object"
    assert "'other.xml'" in findings["unreadable", "older/"]
    assert "damaged: .metadata.bin" in findings["unreadable", "damaged/"]


def test_second_import_copies_nothing(server, volume, findings):
    summary = Command(server, "import", then=[volume]).finish(1).splitlines()[-1]
    assert "13 here already" in summary, summary
    assert " imported" not in summary, summary


def test_second_import_sets_a_removed_policy_or_lifecycle_only_with_overwrite(tmp_path):
    volume = tmp_path / "volume"
    rule = b"<Rule><Status>Enabled</Status><Filter/><Expiration><Days>3</Days></Expiration></Rule>"
    lifecycle = b"<LifecycleConfiguration>%s</LifecycleConfiguration>" % rule
    settings = bucket_metadata("app", PolicyConfigJSON=public("app"), LifecycleConfigXML=lifecycle)
    small_volume(volume)
    write(volume / ".minio.sys/buckets/app/.metadata.bin", settings)
    server = ServerProcess(tmp_path / "server")
    Command(server, "import", then=[volume]).finish()
    try:
        with S3Client(server.start().port) as s3:
            s3.ask("DELETE", "/app?policy")
            s3.ask("DELETE", "/app?lifecycle")

            output = Command(server, "import", then=[volume]).finish()

            assert s3.ask("GET", "/app?policy").status == 404
            assert s3.ask("GET", "/app?lifecycle").status == 404
            assert "--overwrite" in output

            Command(server, "import", then=[volume, "--overwrite"]).finish()

            assert s3.ask("GET", "/app?policy").status == 200
    finally:
        server.kill()


def small_volume(root: Path) -> Path:
    write(root / ".minio.sys/format.json", b'{"version":"1","format":"fs","fs":{"version":"2"}}')
    add(root, "app/kept", b"kept", {"etag": md5(b"kept")})
    return root


def test_overwrite_and_verify_find_each_change_that_keeps_size_and_date(tmp_path):
    volume = small_volume(tmp_path / "volume")
    server = ServerProcess(tmp_path / "server")

    def put(key, data, meta):
        add(volume, f"app/{key}", data, meta)
        os.utime(volume / "app" / key, (1_600_000_000, 1_600_000_000))

    def run_import(*options, status=0):
        return Command(server, "import", then=[volume, *options]).finish(status)

    for key in ("rewritten", "edited", "retyped", "gone"):
        put(key, b"old", {"etag": md5(b"old")})
    run_import()
    put("rewritten", b"new", {"etag": md5(b"new")})
    put("edited", b"new", {"etag": md5(b"old")})
    put("retyped", b"old", {"etag": md5(b"old"), "content-type": "a/b"})
    (volume / "app/gone").unlink()
    assert "changed app/rewritten" in run_import(status=1)

    output = run_import("--verify", status=1)
    assert "extra app/gone" in output
    assert output.endswith("source and copy differ: 3 changed, 1 extra\n")

    put("gone", b"old", {"etag": md5(b"old")})
    assert "3 imported" in run_import("--overwrite", "--verify", status=1)  # for the new ETag
    assert run_import("--verify").endswith("identical: 5 objects, 16 bytes\n")


def test_excess_metadata_is_left_out_and_named_by_every_run(tmp_path):
    volume = small_volume(tmp_path / "volume")
    add(volume, "app/large", b"data", {"X-Amz-Meta-Long": "x" * 3000, "X-Amz-Meta-Color": "blue"})
    server = ServerProcess(tmp_path / "server")
    for counted in ("2 imported", "2 here already"):
        output = Command(server, "import", then=[volume]).finish(1)
        assert "incomplete app/large" in output
        assert "not copied: long" in output
        assert counted in output


@pytest.mark.full
@pytest.mark.parametrize(("folder", "status"), [("older", 0), (".", 1)])
def test_import_as_directory_warns_that_metadata_is_lost(volume, tmp_path, folder, status):
    output = run("import", tmp_path / "store", volume / folder, "--into", "all", status=status)
    assert "as a directory" in output
    assert "content types" in output
