"""``bleepstore rescan`` reports differences between metadata and cloud, and ``--fix`` removes them."""

import json
from dataclasses import replace

import pytest
from bleepstore.dialects import Dialect
from bleepstore.metadata import ObjectProperties
from bleepstore.metadata.commands import CommitObject, Content, CreateBucket, DeleteObject, Reserve
from bleepstore.storage import Unavailable
from bleepstore.upkeep import upstream_listing
from bleepstore_testing.memory_backends.memory_upstream import Upstream
from bleepstore_transfer import rescan_command


@pytest.fixture(params=[False, True], ids=["generations", "ETags"])
def upstream(request) -> Upstream:
    return Upstream(content_tokens=request.param, page=2)


@pytest.fixture
def filled(cloud, upstream):
    """A store with three objects, whose metadata matches the cloud."""
    for key in ("a", "b", "c"):
        upstream.put("photos", key, key.encode(), metadata={"n": key})
    assert cloud.run("import").code == 0
    return cloud


def agree(cloud, upstream) -> bool:
    """Whether the metadata matches the cloud."""
    held = {name.partition("/")[2]: found for name, found in upstream.objects.items()}
    if cloud.keys("photos") != sorted(held):
        return False
    rows = {key: cloud.row("photos", key) for key in held}
    return all((rows[key].token, rows[key].etag) == (held[key].token, held[key].etag) for key in held)


def test_rescan_without_differences_is_clean(filled):
    assert filled.run("rescan").out == "3 objects: clean\n"
    assert filled.run("rescan", "--verify", "--fix").out == "3 objects, 0.0 MiB read: clean\n"


def test_foreign_changes_are_reported_and_then_fixed(filled, upstream):
    upstream.put("photos", "a", b"other")
    upstream.remove("photos", "b")
    upstream.put("photos", "new", b"new")
    before = dict(upstream.objects)
    ran = filled.run("rescan")
    assert ran.code == 1
    assert sorted(line.split(":")[0] for line in ran.lines[:-1]) == [
        "changed photos/a",
        "removed photos/b",
        "unknown photos/new",
    ]
    assert ran.lines[-1].startswith("4 objects: 1 ")
    assert not agree(filled, upstream)
    ran = filled.run("rescan", "--fix")
    assert ran.code == 1
    results = {line.rpartition("; ")[2] for line in ran.lines[:-1]}
    assert results == {"metadata updated", "removed from the metadata", "added"}
    assert agree(filled, upstream)
    assert upstream.objects == before  # nothing is written to the cloud
    assert filled.run("rescan").code == 0


def test_object_written_again_with_the_same_bytes_is_changed(filled, upstream):
    before = filled.row("photos", "a")
    hour = 3_600_000
    theirs = upstream.put("photos", "a", b"a", metadata={"n": "2"}, modified=before.modified + hour)
    (line, _) = filled.run("rescan", "--fix").lines
    assert line.startswith("changed photos/a: ")
    row = filled.row("photos", "a")
    assert row.modified == theirs.modified
    assert row.etag == before.etag
    assert row.properties.attributes.metadata == {"n": "2"}
    assert filled.run("rescan").code == 0


def test_rescan_finds_deleted_and_new_buckets(filled, upstream):
    for key in ("a", "b", "c"):
        upstream.remove("photos", key)
    upstream.put("music", "song", b"la")
    ran = filled.run("rescan")
    assert ran.lines[-1] == "4 objects: 1 unknown, 3 removed"
    assert filled.do(lambda services: services.metadata.bucket("music")) is None
    filled.run("rescan", "--fix")
    assert filled.keys("photos") == []
    assert filled.keys("music") == ["song"]


def test_rescan_of_one_bucket_leaves_the_others_alone(filled, upstream):
    upstream.remove("photos", "a")
    upstream.put("music", "song", b"la")
    assert filled.run("rescan", "--bucket", "music", "--fix").lines[-1] == "1 object: 1 unknown"
    assert filled.keys("photos") == ["a", "b", "c"]


def test_json_is_an_object_a_line(filled, upstream):
    upstream.put("photos", "new", b"new")
    finding, summary = map(json.loads, filled.run("rescan", "--fix", "--json").lines)
    detail = finding.pop("detail")
    assert "no record" in detail
    assert detail.endswith("; added")
    assert finding == {"kind": "unknown", "bucket": "photos", "key": "new", "fixed": True}
    assert summary == {"kind": "summary", "objects": 4, "bytes_read": 0, "unknown": 1}


def test_fix_gives_new_bytes_no_acl_and_no_tags(filled, upstream):
    async def tag(services):
        bucket = await services.metadata.bucket("photos")
        row = (await services.metadata.object("photos", "a"))[1]
        from bleepstore.metadata.commands import PutObjectDocument

        for name, body in (("acl", b"<acl/>"), ("tags", b"a=b")):
            await services.metadata.apply(
                PutObjectDocument(
                    id=name, at=1, bucket=bucket.id, key="a", version=row.version, name=name, body=body
                )
            )

    filled.do(tag)
    upstream.put("photos", "a", b"other")
    filled.run("rescan", "--fix")
    row = filled.row("photos", "a")
    assert row.properties.acl is None
    assert row.properties.tags is None
    assert row.size == 5


@pytest.mark.parametrize("change", ["headers", "metadata", "data"])
def test_rescan_with_verify_finds_changes_with_equal_tokens(filled, upstream, change):
    held = upstream.objects["photos/a"]
    other = {"headers": {"content-type": "text/x"}, "metadata": {"n": "z"}, "data": b"z"}
    upstream.objects["photos/a"] = replace(held, **{change: other[change]})
    assert filled.run("rescan").code == 0
    ran = filled.run("rescan", "--verify", "--fix")
    assert ran.code == 1
    assert ran.lines[0].split(":")[0] == f"{'damaged' if change == 'data' else 'changed'} photos/a"
    if change != "data":
        row = filled.row("photos", "a")
        assert dict(getattr(row.properties.attributes, change)) == other[change]
        assert filled.run("rescan", "--verify").code == 0


# --- writes that were cut off -----------------------------------------------------------------------


async def cut_off(services, key: str, *, fingerprint: str, delete: bool = False) -> None:
    """Record the intent of an ended process."""
    bucket = await services.metadata.bucket("photos")
    common = {"id": services.new_id(), "at": services.clock(), "bucket": bucket.id, "key": key}
    command = (
        DeleteObject(**common)
        if delete
        else CommitObject(
            **common, content=Content(size=4), etag="e" * 32, properties=ObjectProperties(owner="me")
        )
    )
    await services.metadata.apply(
        Reserve(
            id=services.new_id(),
            at=services.clock(),
            reservation=f"of {key}",
            holder="somebody dead",
            fingerprint=fingerprint,
            command=command,
        )
    )


def test_rescan_resolves_interrupted_writes_by_upstream_state(filled, upstream):
    async def crash(services):
        held = upstream.put("photos", "written", b"data")
        await cut_off(services, "written", fingerprint=held.etag)
        await cut_off(services, "not-written", fingerprint="f" * 32)
        upstream.remove("photos", "a")
        await cut_off(services, "a", fingerprint="", delete=True)
        await cut_off(services, "b", fingerprint="", delete=True)

    filled.do(crash)
    ran = filled.run("rescan")
    # and nothing else about those keys
    assert ran.code == 1
    assert ran.lines[-1] == "3 objects: 4 pending"
    ran = filled.run("rescan", "--fix")
    for key, line in zip(("a", "b", "not-written", "written"), sorted(ran.lines[:-1]), strict=True):
        assert line.startswith(f"pending photos/{key}: ")
        assert "interrupted" in line
        assert line.endswith("; resolved")
    assert filled.keys("photos") == ["b", "c", "written"]
    assert filled.row("photos", "written").etag == "e" * 32  # the ETag that the client would have received
    assert filled.run("rescan").code == 0


def test_import_resolves_interrupted_writes_first(filled, upstream):
    async def crash(services):
        held = upstream.put("photos", "written", b"data")
        await cut_off(services, "written", fingerprint=held.etag)

    filled.do(crash)
    assert filled.run("import").out == "4 objects, 4 here already: clean\n"


def test_intent_that_cannot_be_resolved_yet_is_kept(filled, upstream):
    async def crash(services):
        await cut_off(services, "x", fingerprint="f" * 32)

    filled.do(crash)
    upstream.fail("stat", Unavailable("not now"))
    ran = filled.run("rescan", "--fix")
    assert ran.lines[0].startswith("pending photos/x: ")
    assert "not known" in ran.lines[0]
    assert ran.lines[0].endswith(": not now")
    assert filled.run("rescan", "--fix").lines[0].endswith("; resolved")


def test_name_of_an_object_that_cannot_be_read_is_printed_once(filled, upstream):
    upstream.fail("open", Unavailable("photos/a: no answer"), times=3)  # any object can be read first
    assert "unreadable photos/a: no answer" in filled.run("rescan", "--verify").lines


# --- what cannot be rescanned -----------------------------------------------------------------------


def test_local_disk_is_for_scrub(make_place):
    place = make_place("disk", backend="local")

    async def make(services):
        await services.metadata.apply(CreateBucket(id="b", at=1, name="bucket", owner="me", region="r"))

    place.do(make)
    ran = place.run("rescan")
    assert ran.code == 2
    assert ran.out == ""
    assert "`bleepstore scrub`" in ran.err


def test_rescan_does_not_create_a_missing_store(cloud):
    ran = cloud.run("rescan")
    assert ran.code == 2
    assert "there is no store" in ran.err
    assert not cloud.folder.exists()


def test_rescan_ends_if_upstream_is_down(filled, upstream):
    upstream.fail("buckets", Unavailable("upstream is down"))
    ran = filled.run("rescan")
    assert ran.code == 2
    assert ran.out == ""
    assert ran.err == "bleepstore: upstream is down\n"


def test_rescan_checks_rows_that_the_listing_omits(filled, upstream, monkeypatch):
    """If a listing omits an object, its row is not deleted."""
    held = upstream.objects.pop("photos/b")
    upstream.when("stat", lambda: upstream.objects.update({"photos/b": held}))
    assert filled.run("rescan", "--fix").out == "3 objects: clean\n"
    assert agree(filled, upstream)


def test_key_that_the_dialect_would_change_is_reported_and_not_added(filled, upstream, monkeypatch):
    monkeypatch.setattr(rescan_command, "upstream_of", with_dialect)
    upstream.put("photos", "/a", b"other")
    assert "no request can address this key" in filled.run("rescan", "--fix").out
    assert filled.keys("photos") == ["a", "b", "c"]


def with_dialect(services, *arguments):
    class WithoutSlash(Dialect):
        def stored_key(self, spelled):
            return spelled.lstrip("/")

    return upstream_listing.Upstream(replace(services, dialect=WithoutSlash()), *arguments)
