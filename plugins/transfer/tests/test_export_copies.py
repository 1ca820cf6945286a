"""When an export takes an object at the destination for a copy, and what it reports as missing from one."""

import json
import os
import time
import uuid
from dataclasses import replace

import pytest
from bleepstore.metadata import Attributes, Lock
from bleepstore.metadata.commands import LockVersion, PutBucketDocument
from bleepstore.metadata.object_annotations import Annotation, PutAnnotation
from bleepstore_transfer import tree_index
from bleepstore_transfer.endpoint_target import PART
from bleepstore_transfer.remote_copies import other_properties
from bleepstore_transfer.s3_endpoint import Endpoint, Failed
from bleepstore_transfer.tree_names import INDEX

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

DATE = 1_000_000_000_000
UNTIL = (int(time.time()) + 3600) * 1000 + 123


@pytest.fixture
def store(make_place, tmp_path):
    """``store(DATA, **fields)``: a new store with the object ``music/song``, which always has one date."""

    def make(data, **fields):
        name = uuid.uuid4().hex
        file = tmp_path / f"{name}-files/music/song"
        file.parent.mkdir(parents=True)
        file.write_bytes(data)
        os.utime(file, ns=(DATE * 1_000_000,) * 2)
        line = {"bucket": "music", "key": "song", "path": "music/song", "size": len(data), "modified": DATE}
        line |= {"etag": "", "headers": {}, "metadata": {}, **fields}
        (file.parent.parent / INDEX).write_text(json.dumps(line))
        place = make_place(name, backend="local")
        assert place.run("import", file.parent.parent).code == 0
        return place

    return make


def lock(place, **fields):
    async def apply(services):
        bucket, row = await services.metadata.object("music", "song")
        for name, body in (("versioning", b"Enabled"), ("object-lock", b"")):
            document = PutBucketDocument(**services.stamp(), bucket=bucket.id, name=name, body=body)
            await services.metadata.apply(document)
        version = {"bucket": bucket.id, "key": "song", "version": row.version, "seq": row.seq}
        await services.metadata.apply(LockVersion(**services.stamp(), **version, **fields))

    place.do(apply)


# --- to a directory -----------------------------------------------------------------------------------


@pytest.mark.parametrize("has_index", [True, False])
def test_file_with_equal_size_and_date_is_not_taken_for_another_object(store, tmp_path, has_index):
    out = tmp_path / "out"
    store(b"la").run("export", out)
    if not has_index:
        (out / INDEX).write_text("")
    index = (out / INDEX).read_text()
    second = store(b"lo")

    assert second.run("export", out, "--dry-run").code == 1
    assert second.run("export", out).lines[0].startswith("differs music/song: ")
    assert (out / INDEX).read_text() == index
    assert second.run("export", out, "--overwrite").code == 0
    assert (out / "music/song").read_bytes() == b"lo"


def test_file_with_the_right_bytes_gets_its_date_and_line(store, tmp_path):
    file = tmp_path / "out/music/song"
    file.parent.mkdir(parents=True)
    file.write_bytes(b"la")

    ran = store(b"la").run("export", tmp_path / "out")

    assert "1 there already: clean" in ran.out
    assert file.stat().st_mtime_ns == DATE * 1_000_000
    assert [entry.key for entry in tree_index.entries(tmp_path / "out" / INDEX)] == ["song"]


@pytest.mark.parametrize("has_digest", [True, False])
def test_verify_with_overwrite_replaces_a_damaged_file(cloud, upstream, tmp_path, has_digest):
    held = upstream.put("music", "song", b"la")
    if not has_digest:
        upstream.objects["music/song"] = replace(held, etag=f"{'a' * 32}-2")
    cloud.run("import")
    cloud.run("export", tmp_path / "out")
    file = tmp_path / "out/music/song"
    written = file.stat().st_mtime_ns
    file.write_bytes(b"lo")
    os.utime(file, ns=(written, written))

    assert cloud.run("export", tmp_path / "out", "--verify").lines[0].startswith("damaged music/song: ")
    assert cloud.run("export", tmp_path / "out", "--verify", "--overwrite").code == 0
    assert file.read_bytes() == b"la"


def test_index_follows_the_lock(store, tmp_path):
    place = store(b"la")
    retention = {"mode": "GOVERNANCE", "until": UNTIL}
    for change, expected in [
        ({"hold": True}, Lock(hold=True)),
        (retention, Lock(**retention, hold=True)),
        ({"hold": False}, Lock(**retention)),
    ]:
        lock(place, **change)
        assert place.run("export", tmp_path / "out").code == 0
        *_, entry = tree_index.entries(tmp_path / "out" / INDEX)
        assert entry.opened.lock == expected


def test_metadata_that_an_import_would_refuse_is_reported(store, tmp_path):
    place = store(b"la", tags="a=b")
    row = place.row("music", "song")
    attributes = replace(row.properties.attributes, metadata={"long": "x" * 3000})
    row = replace(row, properties=replace(row.properties, attributes=attributes))

    line, refused = tree_index.line_of("music", "music/song", row, None)

    (tmp_path / INDEX).write_text(line)
    (entry,) = tree_index.entries(tmp_path / INDEX)
    assert refused == ["its user metadata"]
    assert entry.opened.tags == b"a=b"
    assert json.loads(line)["refused"] == {"metadata": attributes.metadata}


def test_object_with_annotations_is_incomplete(store, tmp_path):
    async def annotate(services):
        bucket, row = await services.metadata.object("music", "song")
        annotation = Annotation(name="note", size=1, etag="a" * 32, modified=1, blob=services.new_id())
        version = {"bucket": bucket.id, "key": "song", "seq": row.seq}
        command = PutAnnotation(**services.stamp(), **version, annotation=annotation, data=b"x")
        await services.metadata.apply(command)

    place = store(b"la")
    place.do(annotate)
    ran = place.run("export", tmp_path / "out")

    assert ran.code == 1
    assert ran.lines[0].startswith("incomplete music/song: the copy lacks 1 annotation")


# --- to a server --------------------------------------------------------------------------------------


class Remote:
    """An unused bucket name at a server, and the requests that exports send there."""

    def __init__(self, server, monkeypatch):
        self.s3 = server.s3
        self.bucket = uuid.uuid4().hex
        self.song = {"Bucket": self.bucket, "Key": "song"}
        self.arguments = ("export", f"s3://{self.bucket}", "--endpoint", server.url)
        self.requests = []
        self.hidden = ()
        """Fields that are removed from requests and replies."""
        self.denied = ()
        call = Endpoint.call

        def visible(fields):
            return {name: value for name, value in fields.items() if not name.startswith(self.hidden)}

        async def observed(endpoint, operation, **arguments):
            self.requests.append(operation.__name__)
            if operation.__name__ in self.denied:
                raise Failed("denied", "403")
            answer = await call(endpoint, operation, **visible(arguments))
            return visible(answer) if isinstance(answer, dict) else answer

        monkeypatch.setattr(Endpoint, "call", observed)
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", FIRST.access_key)
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", FIRST.secret_key)
        for name in ("AWS_PROFILE", "AWS_REGION", "AWS_DEFAULT_REGION"):
            monkeypatch.delenv(name, raising=False)

    def read(self):
        return self.s3.get_object(**self.song)["Body"].read()


@pytest.fixture(scope="module")
def destination(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("destination")).start()
    yield server
    server.kill()


@pytest.fixture
def remote(destination, monkeypatch):
    return Remote(destination, monkeypatch)


@pytest.mark.ci
@pytest.mark.parametrize("hidden", [(), ("Checksum",)], ids=["by checksum", "by ETag of parts"])
def test_large_object_is_compared_without_a_download(store, remote, hidden):
    remote.hidden = hidden
    first = store(bytes(PART) + b"a")
    second = store(bytes(PART) + b"b")
    assert first.run(*remote.arguments).code == 0

    assert "1 there already: clean" in first.run(*remote.arguments).out
    assert "get_object" not in remote.requests
    assert second.run(*remote.arguments).lines[0].startswith("differs music/song: ")
    assert second.run(*remote.arguments, "--overwrite").code == 0
    assert remote.read().endswith(b"b")


@pytest.mark.ci
def test_object_without_a_digest_is_downloaded(store, remote):
    remote.hidden = ("Checksum", "ETag")
    first = store(b"la")
    first.run(*remote.arguments)

    assert "1 there already: clean" in first.run(*remote.arguments).out
    assert store(b"lo").run(*remote.arguments).lines[0].startswith("differs music/song: ")


@pytest.mark.ci
def test_object_that_cannot_be_read_is_not_taken_for_a_missing_one(store, remote):
    remote.denied = ("head_object",)
    assert store(b"la").run(*remote.arguments).lines[0].startswith("unwritable music/song: ")
    assert "put_object" not in remote.requests


@pytest.mark.ci
@pytest.mark.parametrize(
    ("fields", "argument"),
    [
        ({"headers": {"cache-control": "no-store"}}, "CacheControl"),
        ({"metadata": {"who": "m\u00e9"}}, "Metadata"),
        ({"tags": "a=b"}, "Tagging"),
    ],
)
def test_dropped_added_and_removed_metadata_is_reported(store, remote, fields, argument):
    described = store(b"la", **fields)
    remote.hidden = (argument,)
    assert described.run(*remote.arguments).lines[0].startswith("incomplete music/song: ")

    remote.hidden = ()
    assert described.run(*remote.arguments).lines[0].startswith("differs music/song: ")
    assert described.run(*remote.arguments, "--overwrite").code == 0
    assert described.run(*remote.arguments).code == 0
    assert store(b"la").run(*remote.arguments).lines[0].startswith("differs music/song: ")


@pytest.mark.parametrize(
    ("headers", "head"),
    [
        ({"content-type": "Text/HTML;  a=b"}, {"ContentType": "text/html;a=b"}),
        ({"content-type": "text/plain"}, {"ContentType": "text/plain; charset=UTF-8"}),
        ({"content-type": "binary/octet-stream"}, {"ContentType": "application/octet-stream"}),
        ({"expires": "Tue, 1 Jan 2030 01:00:00 +0100"}, {"ExpiresString": "Tue, 01 Jan 2030 00:00:00 GMT"}),
        ({}, {"CacheControl": "private, max-age=0", "ExpiresString": "Tue, 01 Jan 2030 00:00:00 GMT"}),
        ({}, {"ContentDisposition": 'inline; filename="song"', "ContentEncoding": "aws-chunked"}),
    ],
)
def test_spelling_of_a_server_is_not_a_difference(headers, head):
    attributes = Attributes(headers=headers, metadata={"who": "m\u00e9"})
    assert other_properties(attributes, head | {"Metadata": {"Who": "=?utf-8?q?m=C3=A9?="}}) == []


@pytest.mark.ci
def test_new_bucket_gets_object_lock_and_its_copies_follow_the_locks(store, remote):
    place = store(b"la")
    lock(place, mode="GOVERNANCE", until=UNTIL)
    assert place.run(*remote.arguments).code == 0
    assert remote.s3.head_object(**remote.song)["ObjectLockMode"] == "GOVERNANCE"

    lock(place, mode="GOVERNANCE", until=UNTIL + 5000)
    lock(place, hold=True)
    assert place.run(*remote.arguments, "--dry-run").code == 0
    assert "put_object_legal_hold" not in remote.requests
    assert "1 there already: clean" in place.run(*remote.arguments).out
    head = remote.s3.head_object(**remote.song)
    assert head["ObjectLockRetainUntilDate"].timestamp() == (UNTIL + 5000) // 1000 + 1
    assert head["ObjectLockLegalHoldStatus"] == "ON"


@pytest.mark.ci
def test_locked_object_in_a_bucket_without_object_lock_is_incomplete(store, remote):
    place = store(b"la")
    lock(place, hold=True)
    remote.s3.create_bucket(Bucket=remote.bucket)

    for _ in range(2):
        ran = place.run(*remote.arguments)
        assert ran.code == 1
        assert ran.lines[0].startswith("incomplete music/song: the copy lacks its legal hold")
    assert remote.read() == b"la"
