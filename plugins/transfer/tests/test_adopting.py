"""``bleepstore import`` of objects that are already in the cloud: it only adds metadata."""

import hashlib
import re
from dataclasses import replace
from unittest.mock import Mock

import pytest
from bleepstore.storage import Unavailable
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend
from bleepstore_testing.memory_backends.memory_upstream import Upstream

HEADERS = {"content-type": "text/plain", "cache-control": "no-store"}


@pytest.fixture(params=[False, True], ids=["generations", "ETags"])
def upstream(request) -> Upstream:
    return Upstream(content_tokens=request.param, page=2)


def calls(upstream: Upstream, *points: str) -> list[str]:
    return [name for point, name in upstream.calls if point in points]


def test_import_writes_rows_with_all_properties_of_upstream(cloud, upstream):
    held = upstream.put("photos", "a/b c", b"bytes", headers=HEADERS, metadata={"who": "me"})
    upstream.put("photos", "empty", b"")
    upstream.put("music", "song", b"la")
    ran = cloud.run("import")
    assert ran.code == 0
    assert ran.out == "3 objects, 3 imported: clean\n"
    assert ran.err == ""
    row = cloud.row("photos", "a/b c")
    assert row.size == 5
    assert row.etag == hashlib.md5(b"bytes").hexdigest()
    assert row.token == held.token
    assert row.modified == held.modified
    assert row.blob == "photos/a/b c"
    assert dict(row.properties.attributes.headers) == HEADERS
    assert dict(row.properties.attributes.metadata) == {"who": "me"}
    owner = cloud.do(lambda services: services.metadata.bucket("photos"))
    assert row.properties.owner == owner.owner
    assert cloud.data("photos", "empty") == b""
    assert cloud.data("music", "song") == b"la"
    assert calls(upstream, "write", "publish", "delete") == []


def test_etag_is_computed_where_upstream_knows_none(cloud, upstream, monkeypatch):
    stat = NativeMemoryBackend.stat

    async def knows_none(self, name):
        found = await stat(self, name)
        return None if found is None else replace(found, etag=None)

    monkeypatch.setattr(NativeMemoryBackend, "stat", knows_none)
    upstream.put("photos", "a", b"x" * 3_000_000)
    assert cloud.run("import").code == 0
    assert cloud.row("photos", "a").etag == hashlib.md5(b"x" * 3_000_000).hexdigest()


def test_interrupted_import_continues_with_missing_objects(cloud, upstream):
    for n in range(9):
        upstream.put("photos", f"{n}", b"x")
    upstream.when("objects answered", lambda: None)
    pages = iter([None, None, Unavailable("upstream is down")])

    def third_page_fails():
        if fault := next(pages):
            raise fault

    upstream.when("objects", third_page_fails, times=3)
    ran = cloud.run("import")
    assert ran.code == 2
    assert "bleepstore: upstream is down" in ran.err
    assert "4 imported" in ran.out
    assert len(cloud.keys("photos")) == 4
    upstream.calls.clear()
    ran = cloud.run("import")
    assert sorted(ran.out.removesuffix(": clean\n").split(", ")) == [
        "4 here already",
        "5 imported",
        "9 objects",
    ]
    assert len(calls(upstream, "stat")) == 5  # only for new objects
    assert cloud.run("import").out == "9 objects, 9 here already: clean\n"


def test_dry_run_changes_nothing(cloud, upstream):
    upstream.put("photos", "a", b"x")
    ran = cloud.run("import", "--dry-run")
    assert ran.code == 2
    assert "there is no store" in ran.err
    assert not cloud.folder.exists()
    cloud.run("import", "--bucket", "photos")
    upstream.put("music", "song", b"x")
    assert sorted(cloud.run("import", "--dry-run").out.removesuffix(": clean\n").split(", ")) == [
        "1 here already",
        "1 to import",
        "2 objects",
    ]
    assert cloud.do(lambda services: services.metadata.bucket("music")) is None
    ran = cloud.run("import", "--dry-run", "--claim")
    assert ran.code == 2
    assert "cannot be used together" in ran.err


def test_import_is_limited_to_the_buckets_and_prefix_named(cloud, upstream):
    for bucket in ("photos", "music"):
        for key in ("a/1", "b/1"):
            upstream.put(bucket, key, b"x")
    assert cloud.run("import", "--bucket", "photos", "--prefix", "a/").code == 0
    assert cloud.keys("photos") == ["a/1"]
    assert cloud.keys("music") == []
    ran = cloud.run("import", "--bucket", "films")
    assert ran.code == 1
    assert ran.lines[0].startswith("missing films: ")


def test_invalid_buckets_and_keys_are_reported_and_skipped(cloud, upstream):
    upstream.put("Not A Bucket", "a", b"x")
    upstream.objects["loose.txt"] = upstream.objects["Not A Bucket/a"]
    upstream.put("photos", "k" * 1025, b"x")
    upstream.put("photos", "esc\x1b[2J" + "k" * 1025, b"x")
    upstream.put("photos", "fine", b"x")
    ran = cloud.run("import")
    assert ran.code == 1
    causes = dict(line.split(": ", 1) for line in ran.lines)
    assert "valid bucket name" in causes["unusable Not A Bucket"]
    assert "outside bucket folders" in causes["unusable /"]
    assert "valid key" in causes[f"unusable photos/{'k' * 1025}"]
    assert "1,024 bytes" in causes[f"unusable photos/{'k' * 1025}"]
    assert "\x1b" not in ran.out
    assert ran.lines[-1] == "3 objects, 1 imported: 4 unusable"
    assert cloud.keys("photos") == ["fine"]


def test_existing_row_is_kept_without_overwrite(cloud, upstream):
    upstream.put("photos", "a", b"old")
    cloud.run("import")
    upstream.put("photos", "a", b"newer")
    ran = cloud.run("import")
    assert ran.code == 1
    assert ran.lines[0].split(":")[0] == "changed photos/a"
    assert cloud.row("photos", "a").size == 3
    assert cloud.run("import", "--overwrite").out == "1 object, 1 imported: clean\n"
    assert cloud.data("photos", "a") == b"newer"


def test_object_removed_during_its_import_has_no_row(cloud, upstream):
    upstream.put("photos", "a", b"x")
    upstream.when("stat", lambda: upstream.remove("photos", "a"))
    assert cloud.run("import").out == "1 object, 1 deleted during the import: clean\n"
    assert cloud.keys("photos") == []


def test_verify_reads_new_and_existing_objects(cloud, upstream):
    upstream.put("photos", "a", b"x" * 2000)
    upstream.objects["photos/b"] = replace(upstream.put("photos", "b", b"good"), data=b"evil")
    for _ in range(2):
        ran = cloud.run("import", "--verify")
        assert ran.code == 1
        assert re.fullmatch("damaged photos/b: .*has the MD5 .* instead of .*", ran.lines[0])
        assert ran.lines[-1].endswith(": 1 damaged")


def test_object_that_cannot_be_read_does_not_end_the_run(cloud, upstream):
    upstream.put("photos", "a", b"x")
    upstream.put("photos", "b", b"x")
    upstream.fail("stat", Unavailable("not now"))
    ran = cloud.run("import")
    assert ran.code == 1
    assert ran.lines[0].endswith(": not now")
    assert ran.lines[-1] == "2 objects, 1 imported: 1 unreadable"


def test_progress_is_for_terminals_only(cloud, upstream):
    upstream.put("photos", "a", b"x")
    assert "\r" in cloud.run("import", terminal=True).err
    assert cloud.run("import").err == ""


# --- lost metadata ----------------------------------------------------------------------------------


def test_lost_metadata_is_created_again_only_with_claim(make_place, upstream):
    upstream.put("photos", "a", b"x")
    assert make_place("first").run("import").code == 0
    second = make_place("second")
    ran = second.run("import")
    assert ran.code == 2
    assert "upstream belongs to store" in ran.err
    assert "`bleepstore import --claim " in ran.err
    assert second.run("import", "--claim").out == "1 object, 1 imported: clean\n"
    assert second.run("import", "--claim").out == "1 object, 1 here already: clean\n"
    assert make_place("first").run("import").code == 2
    assert make_place("first").run("import", "--claim").code == 0
    assert second.run("import").code == 2


def test_local_disk_cannot_be_adopted_or_claimed(make_place):
    place = make_place("disk", backend="local")
    assert "without a SOURCE" in place.run("import").err
    ran = place.run("import", "--claim")
    assert ran.code == 2
    (line,) = ran.err.splitlines()
    assert line.startswith("bleepstore: --claim ")
    assert "only for gateways" in line


@pytest.mark.parametrize(
    ("bucket", "key", "finding"),
    [
        ("photos", "later", "unknown photos/later: "),
        ("photos", "dog", "unknown photos/dog: "),
        ("music", "later", "unknown music/later: "),
        ("Not_a_bucket", "later", "unusable Not_a_bucket: "),
    ],
)
def test_export_names_what_another_program_has_written(cloud, upstream, tmp_path, bucket, key, finding):
    upstream.put("photos", "cat", b"imported")
    upstream.put("photos", "dog", b"imported")
    cloud.run("import")
    assert cloud.run("export", tmp_path / "out").code == 0

    upstream.put(bucket, key, b"not imported")
    ran = cloud.run("export", tmp_path / "out")

    assert ran.code == 1
    assert ran.lines[0].startswith(finding)
    assert cloud.run("export", tmp_path / "out", "--bucket", "photos/cat").code == 0


def test_export_fails_if_the_cloud_cannot_be_searched(cloud, upstream, tmp_path, monkeypatch):
    upstream.put("photos", "cat", b"imported")
    cloud.run("import")
    monkeypatch.setattr(NativeMemoryBackend, "objects", Mock(side_effect=Unavailable("down")))

    ran = cloud.run("export", tmp_path / "out")

    assert ran.code == 1
    assert ran.lines[0].startswith("unreadable *: ")
