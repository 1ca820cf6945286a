"""Repeated imports from an S3 server that changes, lists badly, or has locks."""

import re
import secrets
from datetime import UTC, datetime, timedelta

import boto3
import pytest
from bleepstore.metadata import Lock
from bleepstore_transfer.copied_locks import missing_lock
from bleepstore_transfer.copy_records import FILE
from bleepstore_transfer.settings_import import _own_client

from tests.support.commands import run
from tests.support.emulators.faulty_http import after, faulty, refused, said

pytestmark = pytest.mark.system
LAST_PASS = ("--overwrite", "--delete", "--verify")
IDENTICAL = "source and copy are identical: "
ALWAYS = 1000
KEYS = {"AWS_ACCESS_KEY_ID": "bleepstore", "AWS_SECRET_ACCESS_KEY": "bleepstore-secret"}


class Old:
    """A bucket of the old server, and the proxy through which the import reads it."""

    def __init__(self, s3, proxy, place):
        self.s3 = s3
        self.proxy = proxy
        self.place = place
        self.name = f"old-{secrets.token_hex(4)}"
        s3.create_bucket(Bucket=self.name)

    def call(self, operation, key, **more):
        return getattr(self.s3, operation)(Bucket=self.name, Key=key, **more)

    def put(self, key, body=b"data", **more):
        return self.call("put_object", key, Body=body, **more)

    def put_parts(self, key, body):
        upload = self.call("create_multipart_upload", key)["UploadId"]
        part = self.call("upload_part", key, UploadId=upload, PartNumber=1, Body=body)
        parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
        self.call("complete_multipart_upload", key, UploadId=upload, MultipartUpload=parts)

    def enable_locks(self):
        self.s3.put_bucket_versioning(Bucket=self.name, VersioningConfiguration={"Status": "Enabled"})
        self.s3.put_object_lock_configuration(
            Bucket=self.name, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"}
        )

    def edit_listings(self, pattern, replacement):
        def act(request):
            status, headers, body = request.forward()
            headers = {name: value for name, value in headers.items() if name != "content-length"}
            request.answer(status, headers, re.sub(pattern, replacement, body))

        self.proxy.arm(act, times=ALWAYS, target="list-type")

    def run(self, *options, path=""):
        self.proxy.seen.clear()
        url = f"s3://{self.name}{path}"
        return self.place.run("import", url, "--into", "new", "--endpoint", self.proxy.endpoint, *options)

    def lock(self, key):
        row = self.place.row("new", key)
        return self.place.do(lambda services: services.metadata.lock(row))


@pytest.fixture
def old(shared_server, make_place, monkeypatch):
    for name, value in KEYS.items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("AWS_PROFILE", raising=False)
    url = f"http://127.0.0.1:{shared_server.port}"
    s3 = boto3.Session().client("s3", endpoint_url=url, region_name="us-east-1")
    with faulty(url) as proxy:
        yield Old(s3, proxy, make_place("store", "local"))
    s3.close()


@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.parametrize("put", [Old.put, Old.put_parts])
def test_new_bytes_with_the_old_size_and_date_are_copied(old, put, has_record):
    old.edit_listings(rb"<LastModified>[^<]*", b"<LastModified>2026-01-01T00:00:00.000Z")
    put(old, "key", b"old")
    old.run("--verify")
    put(old, "key", b"new")
    if not has_record:
        (old.place.folder / FILE).unlink()
    assert "changed new/key" in old.run().out
    assert old.run(*LAST_PASS).lines[-1] == f"{IDENTICAL}1 object, 3 bytes"
    assert old.place.data("new", "key") == b"new"


def test_new_metadata_is_copied(old):
    old.put("key", ContentType="text/old")
    old.run()
    old.edit_listings(rb"<LastModified>[^<]*", b"<LastModified>2036-01-01T00:00:00.000Z")
    old.put("key", ContentType="text/new")
    assert "different headers" in old.run().out
    assert old.run(*LAST_PASS).code == 0
    assert old.place.row("new", "key").properties.attributes.headers["content-type"] == "text/new"


def test_last_pass_asks_only_for_what_has_changed(old):
    old.put("same")
    old.put_parts("parts", b"data")
    old.put("changed")
    old.run()
    old.put("changed", b"other data")
    assert old.run(*LAST_PASS).code == 0
    paths = {request.target.partition("?")[0].removeprefix(f"/{old.name}") for request in old.proxy.seen}
    assert paths - {"/"} == {"", "/changed"}


def test_object_that_the_listing_omits_is_compared_and_not_deleted(old):
    old.put("listed")
    old.put("omitted", b"old")
    old.run()
    old.put("omitted", b"newer")
    old.edit_listings(rb"<Contents><Key>omitted<.*?</Contents>", b"")
    assert old.run(*LAST_PASS).lines[-1] == f"{IDENTICAL}2 objects, 9 bytes"
    assert old.place.data("new", "omitted") == b"newer"


def test_object_that_the_listing_repeats_is_counted_once(old):
    old.put("key")
    old.edit_listings(rb"<Contents>.*?</Contents>", rb"\g<0>\g<0>")
    assert old.run("--verify").lines[-1] == f"{IDENTICAL}1 object, 4 bytes"


def test_nothing_is_deleted_without_a_confirmation(old):
    old.put("kept")
    old.put("gone")
    old.run()
    old.call("delete_object", "gone")
    old.proxy.arm(refused(403), method="HEAD")
    assert old.run(*LAST_PASS).code == 1
    assert old.place.keys("new") == ["gone", "kept"]


def test_another_prefix_is_another_source(old):
    for key in ("a/1", "b/2"):
        old.put(key)
    old.run(path="/a/")
    assert old.run(*LAST_PASS, path="/b/").lines[-1] == "source and copy differ: 1 extra"
    assert old.place.keys("new") == ["1", "2"]
    assert "end it with a slash" in old.run(path="/a").err


def test_mistyped_source_proves_nothing(old, shared_server):
    old.put("key")
    assert old.run(*LAST_PASS, path="/typo/").lines[-1] == "source and copy differ: 1 not found"
    assert old.run(*LAST_PASS, "--prefix", "typo").code == 1
    assert "not found" in old.run("--replica", "--verify", "--into", "versions", path="/typo/").out
    own_store = shared_server.folder / "bleepstore-data"
    itself = (own_store, f"s3://{old.name}", "--endpoint", old.proxy.endpoint, "--verify")
    assert "differ: 1 same bucket" in run("import", *itself, environ=KEYS, status=1)


def test_object_that_changes_or_vanishes_during_the_pass(old):
    for key in ("changing", "vanishing"):
        old.put(key, b"1")
    old.run()
    for key in ("changing", "vanishing"):
        old.put(key, b"22")
    old.proxy.arm(after(lambda: old.put("changing", b"333")), target="/changing")
    old.proxy.arm(after(lambda: old.call("delete_object", "vanishing")), target="/vanishing")
    assert old.run(*LAST_PASS).lines[-1] == f"{IDENTICAL}1 object, 3 bytes"
    assert old.place.keys("new") == ["changing"]


def test_listed_object_that_cannot_be_read_has_not_vanished(old):
    old.put("hidden")
    old.proxy.arm(refused(404, "NoSuchKey"), times=ALWAYS, target="/hidden")
    assert old.run("--verify").lines[-1] == "source and copy differ: 1 unreadable"


def test_excess_metadata_is_named_in_each_pass(old):
    def add_metadata(request):
        status, headers, body = request.forward()
        request.answer(status, headers | {"x-amz-meta-long": "x" * 3000}, body)

    old.put("key", Metadata={"short": "kept"})
    old.proxy.arm(add_metadata, times=ALWAYS, target="/key")
    for _ in range(2):
        ran = old.run()
        assert ran.code == 1
        assert re.fullmatch("incomplete new/key: .* not copied: long", ran.lines[0])
    assert old.place.row("new", "key").properties.attributes.metadata == {"short": "kept"}


def test_locks_are_reported_until_the_bucket_can_keep_them(old):
    until = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)
    old.enable_locks()
    old.put("held", ObjectLockLegalHoldStatus="ON")
    old.put("retained", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    old.put("later")
    for _ in range(2):
        assert old.run("--verify").lines[-1] == "source and copy differ: 2 incomplete"
    assert old.run("--settings", "--verify").code == 0
    assert old.lock("held").hold
    assert old.lock("retained") == Lock(mode="GOVERNANCE", until=until.timestamp() * 1000)

    old.call("put_object_legal_hold", "later", LegalHold={"Status": "ON"})  # no listing shows this
    old.put("new", ObjectLockLegalHoldStatus="ON")
    old.call("delete_object", "held")
    ran = old.run(*LAST_PASS)
    assert old.lock("later").hold
    assert old.lock("new").hold
    assert "extra new/held: the source does not have it, but it has a legal hold" in ran.out
    assert "held" in old.place.keys("new")

    old.call("put_object_legal_hold", "later", LegalHold={"Status": "OFF"})
    assert "still held new/later" in old.run(*LAST_PASS).out
    assert old.lock("later").hold


@pytest.mark.parametrize(("query", "name", "code"), [("legal-hold", "locks", 1), ("tagging", "tags", 0)])
def test_missing_permission_that_hides_locks_or_tags_is_reported(old, query, name, code):
    old.enable_locks()
    old.put("key")
    old.proxy.arm(refused(403, "AccessDenied"), target=f"/key?{query}")
    ran = old.run()
    assert ran.code == code
    assert f"not copied new: {name} of objects" in ran.out


@pytest.mark.parametrize("has_locks", [True, False])
def test_hidden_locks_fail_each_proof_unless_the_bucket_cannot_have_any(old, has_locks):
    if has_locks:
        old.enable_locks()
    old.put("key")
    for query in ("?object-lock", "?legal-hold"):
        old.proxy.arm(refused(403, "AccessDenied"), times=ALWAYS, target=query)
    assert [old.run(*LAST_PASS).code for _ in range(2)] == [has_locks, has_locks]


def test_hidden_tags_are_copied_when_the_credentials_can_read_them(old):
    def hide_tags():
        old.proxy.arm(refused(403, "AccessDenied"), times=ALWAYS, target="/key?tagging")
        old.proxy.arm(said(x_amz_tagging_count="0"), times=ALWAYS, target="/key")

    old.put("key", Tagging="a=b")
    hide_tags()
    for _ in range(2):
        assert "tags of objects" in old.run().out
    old.proxy.disarm()
    assert old.run(*LAST_PASS).code == 0
    hide_tags()
    (old.place.folder / FILE).unlink()
    old.run(*LAST_PASS)
    assert old.place.row("new", "key").properties.tags == b"a=b"


def test_delete_keeps_an_object_with_annotations(old):
    old.put("kept")
    old.put("gone")
    old.run()
    old.call("delete_object", "gone")

    async def annotate(services):
        client = _own_client(services)
        await client.document("PUT", "/new/gone", {"annotation": "", "annotationName": "note"}, b"mine")

    old.place.do(annotate)
    assert "it was changed in this store" in old.run(*LAST_PASS).out
    assert old.place.keys("new") == ["gone", "kept"]


@pytest.mark.parametrize(
    ("wanted", "existing", "missing"),
    [
        (("GOVERNANCE", 5), (None, None), (None, None)),
        (("GOVERNANCE", 30), ("GOVERNANCE", 40), (None, None)),
        (("GOVERNANCE", 30), ("COMPLIANCE", 20), ("COMPLIANCE", 30)),
        (("GOVERNANCE", 30), ("COMPLIANCE", 5), ("GOVERNANCE", 30)),
        (("COMPLIANCE", 30), ("GOVERNANCE", 40), ("COMPLIANCE", 40)),
    ],
)
def test_retention_is_never_weakened(wanted, existing, missing):
    wanted, existing, missing = (Lock(mode=mode, until=until) for mode, until in (wanted, existing, missing))
    assert missing_lock(wanted, existing, now=10) == missing
