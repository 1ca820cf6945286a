"""Exported and imported objects are equal to the originals, through a directory or another S3 server."""

import base64
import hashlib
import itertools
from argparse import Namespace
from dataclasses import dataclass, field, replace

import pytest
from bleepstore.metadata import Attributes, Checksum
from bleepstore.objects.checksums import ALGORITHMS, checksummer
from bleepstore.objects.file_tree import Spelling, _folded
from bleepstore.upkeep.findings import is_key
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore_transfer.import_sources import Item, ItemReader, Opened
from bleepstore_transfer.object_import import Importer
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.tree_names import INDEX
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import rounds

pytestmark = pytest.mark.system  # for minutes
OPTIONS = Namespace(overwrite=True, verify=False, dry_run=False, settings_too=False)


@dataclass(frozen=True)
class Made:
    """One object."""

    key: str
    data: bytes = b"data"
    attributes: Attributes = field(default_factory=lambda: Attributes(headers={"content-type": "text/x"}))
    tags: bytes | None = None
    etag: str = ""
    modified: int = 1_000_123


class Given(ItemReader):
    """A source for objects that the test generates."""

    def __init__(self, objects):
        self._objects = {made.key: made for made in objects}

    async def open(self, item):
        made = self._objects[item.key]

        async def pieces():
            yield made.data

        return Opened(attributes=made.attributes, tags=made.tags, etag=made.etag), pieces()


def filled(bucket, *objects):
    """A function for :meth:`Place.do` that creates a bucket with the objects."""

    async def fill(services):
        report = Report.silent()
        importer = Importer(services, Given(objects), report, OPTIONS)
        row = await find_bucket(services, bucket, make=True)
        for made in objects:
            item = Item(
                bucket=bucket,
                key=made.key,
                size=len(made.data),
                modified=made.modified,
                etag=made.etag,
                place="",
            )
            await importer._copy(row, item)
        assert not report.found, report.found

    return fill


def known(place, bucket) -> dict:
    """The properties of each object that must be equal, by key."""
    return {
        key: (row.size, row.etag, row.modified, row.properties.tags, row.properties.attributes, data)
        for key, (row, data) in place.contents(bucket).items()
    }


# --- what there can be ----------------------------------------------------------------------------------

LETTERS = st.sampled_from([*"/.aAbBK~%+ -\x01\n\u00e9\u00c9\U0001f600\u212a", "E\u0301"])
LONG = ["n" * 1024, "\u00e9" * 512, "x/" * 512]
KEYS = st.one_of(
    st.lists(LETTERS, min_size=1, max_size=8).map("".join),
    st.sampled_from(["..", "../..", "/", "//", "a/", "a", "a/b", "A", *LONG]),
    st.text(st.characters(exclude_categories=("Cs",)), min_size=1, max_size=20),
).filter(is_key)
VALUES = st.just(" spaces ") | st.text(st.characters(exclude_categories=("Cs",)), max_size=20)
HEADERS = st.fixed_dictionaries(
    {"content-type": st.sampled_from(["text/x", "text/html; charset=utf-8"])},
    optional={
        "cache-control": st.just("no-store"),
        "content-disposition": st.sampled_from(
            ['attachment; filename="a b"', "attachment; filename*=UTF-8''%c3"]
        ),
        "content-encoding": st.just("gzip"),
        "content-language": st.just("de, en"),
        "expires": st.sampled_from(["0", "-1", "never", "Thu, 01 Dec 1994 16:00:00 GMT"]),
        "x-amz-website-redirect-location": st.just("/other"),
    },
)
METADATA = st.dictionaries(st.from_regex(r"[a-z0-9_.-]{1,10}", fullmatch=True), VALUES, max_size=3)
DATA = st.sampled_from([b"", b"data", b"x" * 100_000])


@st.composite
def objects(draw) -> Made:
    data = draw(DATA)
    algorithm = draw(st.sampled_from(["CRC64NVME", *ALGORITHMS]))
    sums = checksummer(algorithm)
    sums.update(data)
    attributes = Attributes(
        headers=draw(HEADERS),
        metadata=draw(METADATA),
        storage_class=draw(st.sampled_from(["STANDARD", "STANDARD_IA"])),
        checksum=Checksum(algorithm=algorithm, value=sums.base64()),
    )
    return Made(
        key=draw(KEYS),
        data=data,
        attributes=attributes,
        tags=draw(st.sampled_from([None, b"a=b%20c"])),
        etag=draw(st.sampled_from(["", f"{hashlib.md5(b'').hexdigest()}-12"])),
        modified=draw(st.integers(0, 4_000_000_000_000)),
    )


STORES = settings(
    max_examples=rounds(3, 15),
    phases=[Phase.explicit, Phase.reuse, Phase.generate],  # shrinking would create too many stores
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
numbers = itertools.count()


@pytest.mark.full
@STORES
@given(made=st.lists(objects(), min_size=1, max_size=5, unique_by=lambda made: made.key), folds=st.booleans())
def test_import_of_an_exported_tree_is_the_same_store(make_place, tmp_path, monkeypatch, made, folds):
    number = next(numbers)
    first = make_place(f"first-{number}", backend="local")
    first.do(filled("photos", *made))
    held = known(first, "photos")
    assert held == {
        one.key: (
            len(one.data),
            one.etag or hashlib.md5(one.data).hexdigest(),
            one.modified,
            one.tags,
            one.attributes,
            one.data,
        )
        for one in made
    }
    out = tmp_path / f"out-{number}"
    with monkeypatch.context() as patch:
        if folds:  # like a case-insensitive file system
            patch.setattr(Spelling, "probe", lambda self, name: setattr(self, "folds", True))
        assert first.run("export", out, "--verify").code == 0
        assert first.run("export", out).lines[-1].endswith(f"{len(made)} there already: clean")
    paths = [path.relative_to(out).as_posix() for path in out.rglob("*") if path.is_file()]
    assert len(paths) == len(made) + 1
    if folds:
        assert len(set(map(_folded, paths))) == len(paths)
    second = make_place(f"second-{number}", backend="local")
    ran = second.run("import", out, "--verify")
    assert ran.code == 0
    assert ran.err == ""
    assert known(second, "photos") == held
    (out / INDEX).unlink()  # the names are enough to restore all keys
    third = make_place(f"third-{number}", backend="local")
    assert third.run("import", out).code == 0
    assert third.keys("photos") == first.keys("photos")


@pytest.fixture
def url(shared_server, monkeypatch) -> str:
    """A server. boto3 finds the credentials for it."""
    pair = {"AWS_ACCESS_KEY_ID": "bleepstore", "AWS_SECRET_ACCESS_KEY": "bleepstore-secret"}
    for name, value in {**pair, "AWS_EC2_METADATA_DISABLED": "true"}.items():
        monkeypatch.setenv(name, value)
    for name in ("AWS_PROFILE", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL"):
        monkeypatch.delenv(name, raising=False)
    return f"http://127.0.0.1:{shared_server.port}"


@pytest.mark.full
@settings(parent=STORES, max_examples=rounds(3, 6))
@given(made=st.lists(objects(), min_size=3, max_size=8, unique_by=lambda made: made.key))
def test_objects_exported_to_s3_are_imported_unchanged(make_place, url, caplog, made):
    number = next(numbers)
    bucket = f"bucket-{number}"
    made = [replace(one, etag="", modified=one.modified // 1000 * 1000) for one in made]
    first = make_place(f"first-{number}", backend="local")
    first.do(filled(bucket, *made))
    ran = first.run("export", f"s3://{bucket}", "--endpoint", url, "--bucket", bucket, "--verify")
    assert ran.code == 0, ran.out
    assert ran.err == "", ran.out
    second = make_place(f"second-{number}", backend="local")
    ran = second.run("import", f"s3://{bucket}", "--endpoint", url, "--verify")
    assert ran.code == 0, ran.out
    assert ran.err == "", ran.out
    assert endured(second, bucket) == endured(first, bucket)
    assert [record.getMessage() for record in caplog.records if record.name.startswith("botocore")] == []


def endured(place, bucket: str) -> dict:
    """The properties that another S3 server keeps. It has its own times, checksums and storage classes."""
    return {
        key: (size, etag, tags, dict(attributes.headers), dict(attributes.metadata), data)
        for key, (size, etag, _, tags, attributes, data) in known(place, bucket).items()
    }


def test_keys_with_equivalent_file_names_get_separate_files(make_place, tmp_path, monkeypatch):
    """The export assumes a case-insensitive file system, so no two names may differ only in case."""
    keys = ["A", "a", "B//", "b//", "Dir/x", "dir/x", "dir/y", "\u00e9", "E\u0301", "\u00c9", "K", "\u212a"]
    first = make_place("first", backend="local")
    second = make_place("second", backend="local")
    monkeypatch.setattr(Spelling, "probe", lambda self, name: setattr(self, "folds", True))
    out = tmp_path / "out"
    first.do(filled("photos", Made("a", b"a")))  # it was exported first, and keeps its file name
    assert first.run("export", out).code == 0
    first.do(filled("photos", *(Made(key, key.encode()) for key in keys)))
    for _ in range(2):
        assert first.run("export", out, "--verify").code == 0
    paths = [path.relative_to(out).as_posix() for path in (out / "photos").rglob("*") if path.is_file()]
    assert len(paths) == len(keys), paths
    assert len(set(map(_folded, paths))) == len(paths)
    assert (out / "photos/.bleepstore-escaped/b%2F%2F").read_bytes() == b"b//"
    assert second.run("import", out).code == 0
    assert known(second, "photos") == known(first, "photos")


def test_object_whose_file_name_changed_is_imported_in_its_new_state(make_place, tmp_path):
    first = make_place("first", backend="local")
    second = make_place("second", backend="local")
    out = tmp_path / "out"
    first.do(filled("photos", Made("a", b"old")))
    assert first.run("export", out).code == 0
    first.do(filled("photos", Made("a", b"newer"), Made("a/b", b"below")))
    ran = first.run("export", out)
    assert ran.code == 1  # the old file has the name of the new folder, and is kept
    told = {line.split(":")[0] for line in ran.lines[:-1]}
    assert told == {"escaped photos/a", "unwritable photos/a/b"}
    assert second.run("import", out).lines[-1] == "1 object, 0.0 MiB read, 1 imported: clean"
    assert second.data("photos", "a") == b"newer"
    (out / "photos/a").unlink()
    assert first.run("export", out).code == 0
    assert second.run("import", out).code == 0
    assert known(second, "photos") == known(first, "photos")


def test_probe_detects_case_insensitive_file_systems(tmp_path):
    spelling = Spelling(tmp_path)
    spelling.probe("x")
    assert spelling.folds is (tmp_path / tmp_path.name.upper()).exists()
    assert list(tmp_path.iterdir()) == []


def test_checksum_of_the_index_must_be_that_of_the_bytes(make_place, tmp_path):
    first = make_place("first", backend="local")
    right = base64.b64encode(hashlib.sha256(b"data").digest()).decode()
    attributes = Attributes(
        headers={"content-type": "text/x"}, checksum=Checksum(algorithm="SHA256", value=right)
    )
    etag = f"{hashlib.md5(b'').hexdigest()}-2"  # not a digest of the bytes
    first.do(filled("photos", Made("k", attributes=attributes, etag=etag)))
    out = tmp_path / "out"
    first.run("export", out)
    wrong = base64.b64encode(hashlib.sha256(b"other").digest()).decode()
    (out / INDEX).write_text((out / INDEX).read_text().replace(right, wrong))
    ran = make_place("second", backend="local").run("import", out)
    assert ran.code == 1
    assert ran.lines[0].startswith("damaged photos/k: ")
    assert f"SHA256 {wrong}" in ran.lines[0]
    assert "not imported" in ran.lines[0]
