"""Imports from a directory, with both kinds of storage backends."""

import hashlib
import io
import os
import shutil
import time
from pathlib import Path

import pytest
from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.commands import CreateBucket, DeleteObject
from bleepstore.upkeep.missing_buckets import find_bucket

from tests.support.system_files import strew
from tests.support.waiting import wait_for


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """Two buckets, and files that belong to no bucket."""
    root = tmp_path / "tree"
    for path, data in {
        "photos/2024/a.jpg": b"jpg" * 100_000,
        "photos/empty": b"",
        "photos/small.txt": b"text",
        "music/song": b"la",
    }.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_bytes(data)
        os.utime(root / path, ns=(1_700_000_000_123_000_000, 1_700_000_000_123_000_000))
    return root


def traces(place) -> list[str]:
    """Data of failed writes in the backend."""
    return [*place.upstream.staged, *place.upstream.uploads, *place.upstream.parts]


def test_import_creates_a_bucket_for_each_folder(place, tree):
    ran = place.run("import", tree, "--verify")
    assert ran.code == 0
    assert ran.err == ""
    assert ran.lines[-2].endswith("4 imported: clean")
    assert ran.lines[-1] == "source and copy are identical: 4 objects, 300,006 bytes"
    rows = place.rows("photos")
    assert sorted(rows) == ["2024/a.jpg", "empty", "small.txt"]
    row = rows["2024/a.jpg"]
    assert row.etag == hashlib.md5(b"jpg" * 100_000).hexdigest()
    assert row.size == 300_000
    assert row.modified == 1_700_000_000_123
    assert dict(row.properties.attributes.headers) == {"content-type": "image/jpeg"}
    assert row.properties.attributes.checksum.algorithm == "CRC64NVME"
    assert place.data("photos", "2024/a.jpg") == b"jpg" * 100_000
    assert place.data("photos", "small.txt") == b"text"
    assert place.data("photos", "empty") == b""
    assert place.keys("music") == ["song"]
    assert traces(place) == []


def test_second_run_copies_nothing(place, tree):
    place.run("import", tree)
    (tree / "photos/new").write_bytes(b"new")
    ran = place.run("import", tree)
    assert ran.code == 0
    assert "4 here already" in ran.out
    assert "1 imported" in ran.out


def test_objects_in_front_of_s3_have_the_time_of_their_import(cloud, upstream, tree):
    """The age counts from the date in the cloud. A second run still skips the objects."""
    upstream.content_tokens = True
    begun = time.time() * 1000
    cloud.run("import", tree)
    assert cloud.row("music", "song").modified >= int(begun)
    assert cloud.run("rescan").code == 0
    assert "4 here already" in cloud.run("import", tree).out
    os.utime(tree / "music/song", (begun, begun))  # in the far future
    assert "4 here already" in cloud.run("import", tree).out


def test_older_file_of_the_same_size_is_noticed_in_front_of_s3(cloud, upstream, tree):
    """This happens after ``mv`` or ``cp -p`` of an earlier version."""
    upstream.content_tokens = True
    cloud.run("import", tree)
    song = tree / "music/song"
    count = "4 here already"
    older = tree.parent / "older"
    older.write_bytes(bytes(reversed(song.read_bytes())))
    os.utime(older, (1_000_000_000, 1_000_000_000))
    imported = cloud.row("music", "song").modified
    # times of files have a resolution of some milliseconds
    wait_for(lambda: time.time() * 1000 >= imported + 100)
    song.chmod(0o600)
    assert count in cloud.run("import", tree).out
    older.replace(song)
    song.chmod(0o600)
    assert "changed music/song" in cloud.run("import", tree).out
    cloud.run("import", tree, "--overwrite")
    assert upstream.objects["music/song"].data == song.read_bytes()


def test_changed_file_is_imported_only_with_overwrite(place, tree):
    place.run("import", tree)
    (tree / "music/song").write_bytes(b"la la")
    ran = place.run("import", tree)
    assert ran.code == 1
    assert ran.lines[0].startswith("changed music/song: ")
    assert "--overwrite" in ran.lines[0]
    assert place.data("music", "song") == b"la"
    assert place.run("import", tree, "--overwrite").code == 0
    assert place.data("music", "song") == b"la la"


def test_folder_becomes_the_bucket_that_is_named(place, tree):
    ran = place.run("import", tree / "photos", "--into", "pictures", "--prefix", "2024/")
    assert ran.code == 0
    assert place.keys("pictures") == ["2024/a.jpg"]
    ran = place.run("import", tree, "--into", "No")
    assert ran.code == 2
    (line,) = ran.err.splitlines()
    assert line.startswith("bleepstore: --into No: ")
    assert "valid bucket name" in line


def test_dry_run_of_a_tree_changes_nothing(place, tree):
    place.do(lambda services: services.metadata.bucket("photos"))
    assert place.run("import", tree, "--dry-run").out == "4 objects, 4 to import: clean\n"
    assert place.do(lambda services: services.metadata.bucket("photos")) is None


def test_links_pipes_and_loose_files_are_not_imported(place, tree, tmp_path):
    (tmp_path / "secret").write_text("secret")
    (tree / "photos/link").symlink_to(tmp_path / "secret")
    (tree / "photos/folder").symlink_to(tmp_path)
    (tree / "linked").symlink_to(tmp_path)
    (tree / "loose").write_text("in no bucket")
    os.mkfifo(tree / "photos/pipe")
    ran = place.run("import", tree)
    assert ran.code == 1
    assert {line.split(":")[0] for line in ran.lines[:-1]} == {
        "unusable photos/link",
        "unusable photos/folder",
        "unusable photos/pipe",
        "unusable linked",
        "unusable loose",
    }
    assert place.keys("photos") == ["2024/a.jpg", "empty", "small.txt"]


def test_invalid_file_names_and_bucket_names_are_reported(place, tree):
    (tree / "photos" / os.fsdecode(b"\xff")).write_bytes(b"x")
    (tree / "Not a bucket").mkdir()
    ran = place.run("import", tree)
    assert ran.code == 1
    (line,) = [line for line in ran.lines if line.startswith("unusable Not a bucket: ")]
    assert "valid bucket name" in line
    assert "--into BUCKET" in line
    assert ran.lines[-1].endswith("2 unusable")


def test_file_that_changes_while_it_is_read_leaves_nothing(place, tree, monkeypatch):
    from bleepstore_transfer import tree_source

    async def shorter(file, path):
        with file:
            yield file.read(100)

    monkeypatch.setattr(tree_source, "_pieces", shorter)
    ran = place.run("import", tree, "--bucket", "photos")
    assert ran.code == 1
    (line,) = [line for line in ran.lines if line.startswith("damaged photos/2024/a.jpg: ")]
    assert " 100 bytes" in line
    assert "of 300000" in line
    assert "not imported" in line
    assert place.keys("photos") == ["empty", "small.txt"]
    assert traces(place) == []


@pytest.mark.parametrize("size", [300_000, 100])
def test_file_that_is_overwritten_while_it_is_read_is_read_again(place, tree, monkeypatch, size):
    """The first read has the right size, but parts of two states."""
    victim = tree / "photos/2024/a.jpg"
    victim.write_bytes(b"1" * size)
    from bleepstore_transfer import tree_source

    real = tree_source._open

    class Overwritten(io.FileIO):
        def read(self, amount: int = -1) -> bytes:
            data = super().read(amount)
            victim.write_bytes(b"2" * size)
            os.utime(victim, ns=(1, 1))
            return data

    def opened(item):
        return Overwritten(item.place) if item.place == str(victim) and item.modified else real(item)

    monkeypatch.setattr(tree_source, "_open", opened)
    ran = place.run("import", tree, "--bucket", "photos")
    assert ran.code == 0
    assert place.data("photos", "2024/a.jpg") == b"2" * size
    assert traces(place) == []


def test_compressed_files_have_the_type_of_the_compression(place, tree):
    (tree / "photos/a.tar.gz").write_bytes(b"x")
    (tree / "photos/b.csv.xz").write_bytes(b"x")
    place.run("import", tree, "--bucket", "photos")
    types = {
        key: row.properties.attributes.headers["content-type"] for key, row in place.rows("photos").items()
    }
    assert types["a.tar.gz"] == "application/gzip"
    assert types["b.csv.xz"] == "application/x-xz"


def test_repeated_import_with_another_guess_changes_no_object(place, tree, monkeypatch):
    place.run("import", tree)
    before = place.rows("photos")
    monkeypatch.setattr("bleepstore_transfer.tree_source.guess_content_type", lambda key: "text/x-new")
    assert place.run("import", tree).code == 0
    assert place.run("import", tree, "--overwrite").code == 0
    assert place.rows("photos") == before


def test_file_that_may_not_be_read_does_not_end_the_run(place, tree, monkeypatch):
    real = os.open

    def refused(path, *more):
        if str(path).endswith("small.txt"):
            raise PermissionError(13, "Permission denied")
        return real(path, *more)

    monkeypatch.setattr(os, "open", refused)
    ran = place.run("import", tree, "--bucket", "photos")
    assert ran.code == 1
    assert ran.lines[0] == f"unreadable photos/small.txt: {tree}/photos/small.txt: Permission denied"
    assert place.keys("photos") == ["2024/a.jpg", "empty"]


def test_data_directories_are_neither_sources_nor_destinations(make_place, tree, tmp_path):
    place = make_place(backend="local")
    place.run("import", tree)
    other = make_place("other", backend="local")
    ran = other.run("import", place.folder)
    assert ran.code == 2
    assert "is a BleepStore data directory" in ran.err
    ran = place.run("export", place.folder)
    assert ran.code == 2
    assert "is a BleepStore data directory" in ran.err
    (tree / "old-store").mkdir()
    shutil.copy(place.folder / "metadata.db", tree / "old-store")
    (tree / "old-bucket").mkdir()
    for name in ("metadata.db", "store-id"):
        (tree / "old-bucket" / name).write_bytes(b"an object")
    ran = other.run("import", tree)
    (line,) = [line for line in ran.lines if line.startswith("unusable old-store: ")]
    assert "data directory" in line
    assert other.keys("old-store") == []
    assert other.keys("old-bucket") == ["metadata.db", "store-id"]


def test_import_source_never_becomes_a_data_directory(files, make_place, tree, monkeypatch):
    place = make_place(backend="local")
    from bleepstore_transfer import importing

    for given, says in (
        (str(tree), "is not a data directory"),
        ("s3://bucket", "the data directory must come first"),
    ):
        before = files(tree)
        parse = importing.configure

        def configure(parser, given=given, parse=parse):
            parse(parser)
            parser.set_defaults(directory=given)

        with monkeypatch.context() as patch:
            patch.setattr(importing, "configure", configure)
            ran = place.run("import")
        assert ran.code == 2
        assert says in ran.err
        assert files(tree) == before
        assert not place.folder.exists()


def test_object_that_is_upstream_without_a_row_is_not_overwritten(cloud, upstream, tree):
    cloud.run("import", tree, "--bucket", "music")
    cloud.do(lambda services: find_bucket(services, "photos", make=True))
    upstream.put("photos", "small.txt", b"of others")
    ran = cloud.run("import", tree)
    assert ran.code == 1
    assert ran.lines[0].startswith("changed photos/small.txt: ")
    assert upstream.objects["photos/small.txt"].data == b"of others"
    assert cloud.run("import", tree, "--overwrite").code == 0
    assert upstream.objects["photos/small.txt"].data == b"text"


def test_empty_buckets_are_imported_and_exported(make_place, tmp_path):
    first = make_place("first", backend="local")
    first.do(lambda services: find_bucket(services, "empty", make=True))
    assert first.run("export", tmp_path / "out").code == 0
    second = make_place("second", backend="local")
    assert second.run("import", tmp_path / "out", "--prefix", "x").code == 0
    assert second.do(lambda services: services.metadata.bucket("empty")) is None
    assert second.run("import", tmp_path / "out").lines == ["0 objects: clean"]
    assert second.do(lambda services: services.metadata.bucket("empty")) is not None


def test_import_over_a_locked_object_makes_a_version_that_is_locked_from_now_on(make_place, tree):
    """This holds for all times that files can have."""
    place = make_place(backend="local")
    documents = {"versioning": b"Enabled", "object-lock": b"COMPLIANCE 30 Days"}

    async def create(services):
        stamp = {"id": services.new_id(), "at": services.clock()}
        await services.metadata.apply(
            CreateBucket(**stamp, name="music", owner="o", region="us-east-1", documents=documents)
        )

    async def removals(services):
        bucket = await services.metadata.bucket("music")
        page = await services.metadata.list_versions(
            bucket.id, prefix="", delimiter="", after=("", ""), limit=10
        )
        reasons = []
        for one in page.entries:
            stamp = {"id": services.new_id(), "at": services.clock()}
            with pytest.raises(Refused) as refused:
                await services.metadata.apply(
                    DeleteObject(**stamp, bucket=bucket.id, key=one.key, version=one.version, bypass=True)
                )
            reasons.append(refused.value.reason)
        return reasons

    place.do(create)
    assert place.run("import", tree).code == 0
    assert place.row("music", "song").modified == 1_700_000_000_123
    (tree / "music/song").write_bytes(b"la la")
    os.utime(tree / "music/song", (1_700_000_001, 1_700_000_001))
    assert place.run("import", tree, "--overwrite").code == 0
    assert place.data("music", "song") == b"la la"
    assert place.do(removals) == [Reason.LOCKED] * 2


def test_import_of_a_bucket_without_folder_points_to_into(place, tree):
    ran = place.run("import", tree, "--bucket", "films", "--bucket", "music")
    assert ran.code == 1
    assert ran.lines[0].startswith("not found films: ")
    assert "--into films" in ran.lines[0]
    assert place.keys("music") == ["song"]


@pytest.mark.parametrize("source", [["."], ["music", "--into", "music"]])
def test_import_of_an_export_takes_only_the_system_files_of_its_index(place, tree, monkeypatch, source):
    for key in (".DS_Store", "._song", ".Trashes/501/mine"):
        (tree / "music" / key).parent.mkdir(parents=True, exist_ok=True)
        (tree / "music" / key).write_bytes(b"object")
    place.run("import", tree)
    export = tree.with_name("export")
    place.run("export", export)
    strew(export / "music")
    for key in (".Trashes/501/mine", "new"):
        (export / "music" / key).write_bytes(b"written by hand")

    monkeypatch.chdir(export)
    ran = place.run("import", *source, "--overwrite")
    assert sorted(place.rows("music")) == [".DS_Store", ".Trashes/501/mine", "._song", "new", "song"]
    assert place.data("music", ".Trashes/501/mine") == b"written by hand"
    assert ran.code == 0
    assert "ignored" in ran.lines[-1]
