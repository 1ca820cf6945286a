"""The reader on volumes with damaged, missing, unknown and special files."""

import gc
import os
import shutil
import sys
import tracemalloc
from itertools import islice
from uuid import uuid4

import msgpack
import pytest
from bleepstore_minio_compat.volume.format import (
    Bucket,
    Reason,
    UnreadableError,
    Volume,
    version_bodies,
    xl_meta,
)
from bleepstore_minio_compat.volume.format.bucket_metadata import parse_bucket
from bleepstore_minio_compat.volume.volume_source import open_volume

from tests.support.system_files import strew

from .recorded_volumes import LATEST, content_or_problem, extract, objects_by_key, packed, unpacked
from .volume_contents import MIB, content

METADATA = ".minio.sys/buckets/settings/.metadata.bin/xl.meta"


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    names = ("plain/small", "plain/large", ".minio.sys/format.json", METADATA)
    return extract(LATEST, tmp_path_factory.mktemp("original"), *(f"volume/{name}" for name in names))


@pytest.fixture
def root(original, tmp_path):
    return shutil.copytree(original, tmp_path / "volume")


def result(root, key):
    volume = Volume.open(root)
    stored = objects_by_key(volume, "plain")[key]
    return stored.problem or content_or_problem(volume, stored.versions[0])


def change(path, edit):
    document = unpacked(path.read_bytes())
    edit(document, *document["versions"][0])
    path.write_bytes(packed(document))


def part_file(root):
    return next(root.glob("plain/large/*/part.1"))


@pytest.mark.parametrize(
    ("document", "reason"),
    [
        ('{"version":"2","format":"xl-single","xl":{"version":"3","sets":[["a"]]}}', Reason.UNKNOWN_FORMAT),
        ('{"version":"1","format":"xl-single","xl":{"version":"4","sets":[["a"]]}}', Reason.UNKNOWN_FORMAT),
        ('{"format":"xl","xl":{"sets":[1]}}', Reason.UNKNOWN_FORMAT),
        ("[]", Reason.UNKNOWN_FORMAT),
        ('{"version":"1","for', Reason.DAMAGED),
        pytest.param("[" * 100_000, Reason.DAMAGED, id="nested"),
        (None, Reason.NOT_A_VOLUME),
    ],
)
def test_other_format_json_is_refused(tmp_path, document, reason):
    if document:
        (tmp_path / ".minio.sys").mkdir()
        (tmp_path / ".minio.sys/format.json").write_text(document)
    with pytest.raises(UnreadableError) as raised:
        Volume.open(tmp_path)
    assert raised.value.problem.reason == reason


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        (lambda file, _, __: file.update(start=[4, 3, 1]), "unknown format: xl.meta has header version 4"),
        (lambda file, _, __: file.update(start=[3, 3, 1 << 40]), "more than the limit"),
        (lambda file, _, __: file.update(start=[3, 3, 2], versions=file["versions"] * 2), "the same id"),
        (lambda _, header, __: header.__setitem__(4, 14), "unknown format: a version has the flags 14"),
        (lambda _, __, body: body["V2Obj"].update(MTime=5), "different ids or times"),
        (lambda _, __, body: body["V2Obj"].update(New=1), "unknown format: a version has the field 'New'"),
        (lambda _, __, body: body["V2Obj"].update(EcBSize=1024), "unknown format: the version has EcBSize"),
        (lambda _, __, body: body["V2Obj"].update(DDir=b"../../small"), "not a UUID"),
        (lambda _, __, body: body["V2Obj"]["MetaSys"].update(new=b"1"), "the internal key 'new'"),
        (lambda _, __, body: body["V2Obj"]["MetaUsr"].update(new="1"), "the header 'new'"),
        (lambda _, __, body: body["V2Obj"]["MetaUsr"].update(etag="abc"), "not verifiable"),
        (lambda _, __, body: body["V2Obj"]["MetaUsr"].update(etag="0" * 32 + "-2"), "not verifiable"),
        (lambda _, __, body: body["V2Obj"]["MetaUsr"].update(ETag="0" * 32), "two values"),
        (lambda _, __, body: body["V2Obj"]["MetaUsr"].update(expires="a\r\nb: c"), "control characters"),
        (lambda _, __, body: body["V2Obj"]["MetaUsr"].update({"x-amz-object-lock-mode": "A"}), "retention"),
    ],
)
def test_unknown_or_contradictory_xl_meta_is_reported(root, edit, expected):
    change(root / "plain/large/xl.meta", edit)
    assert expected in str(result(root, "large"))
    assert result(root, "small") == content(5)


@pytest.mark.parametrize("offset", [32, 2 * MIB + 100])
def test_changed_part_fails_before_the_last_piece(root, offset):
    with part_file(root).open("r+b") as file:
        file.seek(offset)
        file.write(b"\xff")
    volume = Volume.open(root)
    pieces = volume.read(objects_by_key(volume, "plain")["large"].versions[0])
    assert len(next(pieces) + next(pieces)) == 2 * MIB
    with pytest.raises(UnreadableError, match="damaged: the data has the ETag"):
        next(pieces)


@pytest.mark.parametrize("size", [0, MIB + 32, 3 * MIB])
def test_part_of_wrong_size_is_reported(root, size):
    os.truncate(part_file(root), size)
    assert f"part.1 has {size} bytes" in result(root, "large").detail


@pytest.mark.parametrize("pattern", ["xl.meta", "*/part.1"])
def test_missing_file_is_reported(root, pattern):
    next(root.glob(f"plain/large/{pattern}")).unlink()
    assert f"{pattern.removeprefix('*/')} is missing" in result(root, "large").detail


def test_leftovers_are_ignored(root):
    leftover = shutil.copytree(part_file(root).parent, root / "plain/small" / str(uuid4()))
    shutil.copy(root / "plain/large/xl.meta", leftover / "xl.meta.bkp")
    (root / "plain/empty-folder").mkdir()
    (root / "lost+found").mkdir()
    assert objects_by_key(Volume.open(root), "plain").keys() == {"small", "large"}
    assert result(root, "small") == content(5)
    assert Volume.open(root).bucket_names() == ["plain"]


def test_legacy_object_and_plain_file_are_reported(root):
    (root / "plain/small/xl.meta").rename(root / "plain/small/xl.json")
    (root / "plain/notes.txt").touch()
    problem = str(result(root, "small"))
    assert problem.startswith("unknown format: ")
    assert "xl.json" in problem
    assert result(root, "notes.txt").reason == Reason.NOT_AN_OBJECT


@pytest.mark.parametrize("pattern", ["large", "large/xl.meta", "large/*-*", "large/*/part.1"])
@pytest.mark.parametrize("replacement", ["a symbolic link", "a FIFO"])
def test_link_and_fifo_are_not_opened(root, tmp_path, pattern, replacement):
    path = next(root.glob(f"plain/{pattern}"))
    outside = path.rename(tmp_path / "outside")
    if replacement == "a FIFO":
        os.mkfifo(path)
    else:
        path.symlink_to(outside)
    assert str(result(root, "large")) == f"inaccessible: {path.name} is {replacement}"


def test_linked_bucket_is_reported(root):
    (root / "linked").symlink_to(root / "plain")
    volume = Volume.open(root)
    assert volume.bucket_names() == ["linked", "plain"]
    assert [str(stored.problem) for stored in volume.objects("linked")] == [
        "inaccessible: linked is a symbolic link"
    ]


@pytest.mark.parametrize("refused", ["large", "xl.meta", "part.1"])
def test_denied_access_is_reported(root, monkeypatch, refused):
    """File modes would not stop root."""
    real_open = os.open

    def refusing_open(name, *arguments, **options):
        if name == refused:
            raise PermissionError(13, "Permission denied")
        return real_open(name, *arguments, **options)

    monkeypatch.setattr(os, "open", refusing_open)
    assert str(result(root, "large")) == f"inaccessible: {refused}: Permission denied"


@pytest.mark.full
def test_key_with_512_levels_is_found(root):
    folder = root / "plain"
    for _ in range(512):
        folder /= "a"
        folder.mkdir()
    shutil.copy(root / "plain/small/xl.meta", folder)
    assert result(root, "/".join("a" * 512)) == content(5)


def test_oversized_xl_meta_is_not_read(root):
    os.truncate(root / "plain/small/xl.meta", xl_meta.MAX_SIZE + 1)
    assert "more than the limit" in result(root, "small").detail


@pytest.mark.parametrize("start", [b"", b"XL2 \1\0\3\0"])
def test_large_file_that_is_no_xl_meta_is_not_read(root, start):
    (root / "plain/small/xl.meta").write_bytes(start)
    os.truncate(root / "plain/small/xl.meta", xl_meta.MAX_SIZE)
    tracemalloc.start()
    try:
        detail = result(root, "small").detail
        (_, peak) = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert detail.startswith("xl.meta")
    assert peak < 8 * MIB


def test_large_xl_meta_is_read(root):
    change(root / "plain/small/xl.meta", lambda file, _, __: file["inline"].update(other=bytes(2 * MIB)))
    assert result(root, "small") == content(5)


def test_object_with_too_many_items_is_reported(root, monkeypatch):
    monkeypatch.setattr(version_bodies, "MAX_ITEMS", 0)
    assert "xl.meta has more than 0 parts" in result(root, "small").detail


def test_oversized_bucket_metadata_is_not_read(root):
    os.truncate(root / METADATA, 9 * MIB)
    assert ".metadata.bin: xl.meta has 9437184 bytes" in Volume.open(root).bucket("settings").problem.detail


def test_deeply_nested_quota_is_reported(root, monkeypatch):
    monkeypatch.setattr(Volume, "bucket", lambda _, name: Bucket(name, settings={"quota": b"[" * 100_000}))
    (bucket,) = open_volume(root).buckets()
    assert "the quota is not a number" in bucket.problem


def test_volume_behind_a_link_is_read(root, tmp_path):
    (tmp_path / "drive").symlink_to(root)
    assert result(tmp_path / "drive", "small") == content(5)


def allocated_blocks():
    gc.collect()
    return sys.getallocatedblocks()


@pytest.mark.full
def test_walk_does_not_keep_objects(root):
    for index in range(2000):
        folder = root / "plain" / f"object-{index}"
        folder.mkdir()
        (folder / "xl.meta").hardlink_to(root / "plain/small/xl.meta")
    objects = Volume.open(root).objects("plain")
    before = allocated_blocks()
    assert sum(1 for _ in islice(objects, 2000)) == 2000
    assert allocated_blocks() - before < 1000
    objects.close()


def test_unreadable_bucket_metadata_is_reported(root):
    volume = Volume.open(root)
    path = root / METADATA
    data = path.read_bytes()
    path.write_bytes(data.replace(b"GOVERNANCE", b"COMPLIANCE"))
    assert "the data has the ETag" in volume.bucket("settings").problem.detail
    path.write_bytes(data)
    sealed = {"X-Minio-Internal-Server-Side-Encryption-S3-Sealed-Key": b"key"}
    change(path, lambda _, __, body: body["V2Obj"]["MetaSys"].update(sealed))
    assert volume.bucket("settings").problem.reason == Reason.ENCRYPTED
    path.unlink()
    assert str(volume.bucket("settings").problem) == "damaged: .metadata.bin: xl.meta is missing"


def test_unknown_bucket_setting_is_reported_with_the_known_ones(root):
    data = unpacked((root / METADATA).read_bytes())["inline"]["null"][32:]
    fields = msgpack.unpackb(data[4:]) | {"CorsConfigXML": b"<CORSConfiguration/>"}
    bucket = parse_bucket("settings", data[:4] + msgpack.packb(fields))
    assert "CorsConfigXML" in bucket.problem.detail
    assert "policy" in bucket.settings


def test_system_files_are_ignored_but_objects_with_their_names_are_read(root):
    strew(root)
    shutil.copytree(root / "plain/small", root / "plain/.Trashes/.DS_Store")
    assert Volume.open(root).bucket_names() == ["plain"]
    assert objects_by_key(Volume.open(root), "plain").keys() == {"small", "large", ".Trashes/.DS_Store"}
