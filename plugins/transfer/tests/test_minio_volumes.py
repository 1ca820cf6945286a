"""``import`` and ``serve`` refuse the data directory of MinIO. ``tests/modes/gateways`` has a real one."""

import json
import os
import shutil

import pytest
from bleepstore.app import create_app
from bleepstore.app.application import StartFailed
from bleepstore.config.minio_volumes import has_plain_files
from bleepstore.settings import Settings
from bleepstore_transfer.bucket_settings import OBJECT_LOCK, meaning
from bleepstore_transfer.tree_names import INDEX

COMMAND = "s3:// --endpoint http://MINIO:9000 --settings"


def write(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def make_volume(folder, format="xl-single"):
    write(folder / ".minio.sys/format.json", json.dumps({"version": "1", "format": format}).encode())
    write(folder / "photos/2026/cat.jpg/xl.meta", b"XL2 \1\0\3\0")
    return folder


@pytest.fixture
def place(make_place):
    return make_place("store", "local")


@pytest.mark.parametrize("case", ["volume", "bucket", "copy without the system folder"])
def test_import_refuses_a_volume_before_it_creates_a_store(place, tmp_path, case):
    volume = make_volume(tmp_path / "minio")
    if case.startswith("copy"):
        shutil.rmtree(volume / ".minio.sys")
    ran = place.run("import", *((volume / "photos", "--into", "photos") if case == "bucket" else (volume,)))
    assert ran.code == 2
    assert COMMAND in ran.err
    assert not place.folder.exists()


@pytest.mark.parametrize("name", [".minio.sys/format.json", "metadata.db"])
def test_import_does_not_wait_for_a_fifo_in_a_volume(place, tmp_path, name):
    volume = make_volume(tmp_path / "minio")
    (volume / name).unlink(missing_ok=True)
    os.mkfifo(volume / name)
    ran = place.run("import", volume)
    assert ran.code == 2
    assert str(volume) in ran.err


def test_deeply_nested_format_json_is_not_that_of_plain_files(tmp_path):
    write(tmp_path / ".minio.sys/format.json", b"[" * 60_000)
    assert not has_plain_files(tmp_path)


@pytest.mark.parametrize("depth", [24, 5000])
def test_deeply_nested_setting_needs_little_memory(depth):
    document = b"<a>" * depth + b"'" + b"</a>" * depth
    assert 0 < len(meaning(OBJECT_LOCK, document)) <= max(len(document), 64)


def test_import_refuses_an_index_with_a_huge_line(place, tmp_path):
    volume = make_volume(tmp_path / "minio", "fs")
    write(volume / INDEX, b"[" * 100_000 + b"\n")
    os.truncate(volume / INDEX, 1 << 26)
    ran = place.run("import", volume)
    assert ran.code == 2
    assert f"{volume / INDEX}: has a line of more than" in ran.err


def test_export_refuses_an_index_that_is_a_link(place, tmp_path):
    place.run("import", make_volume(tmp_path / "minio", "fs"))
    (tmp_path / "export").mkdir()
    (tmp_path / "export" / INDEX).symlink_to(tmp_path / "outside")
    ran = place.run("export", tmp_path / "export")
    assert ran.code == 2
    assert f"{INDEX}: is not a regular file" in ran.err
    assert not (tmp_path / "outside").exists()


def test_import_skips_the_objects_of_a_volume_among_other_files(place, tmp_path):
    make_volume(tmp_path / "tree/backups/minio")
    write(tmp_path / "tree/backups/notes/xl.meta", b"only the name")
    ran = place.run("import", tmp_path / "tree")
    assert ran.code == 1
    assert ran.out.count("only MinIO can read this folder") == 2
    assert place.keys("backups") == ["notes/xl.meta"]


@pytest.mark.parametrize("format", ["xl-single", "fs"])
def test_import_of_the_folder_above_a_volume_names_the_volume(place, tmp_path, format):
    volume = make_volume(tmp_path / "mount/data", format)
    (tmp_path / "mount/lost+found").mkdir()
    ran = place.run("import", volume.parent)
    assert ran.code == 2
    assert f" {volume}`" in ran.err
    assert not place.folder.exists()


def test_older_volume_of_plain_files_is_imported(place, tmp_path):
    volume = make_volume(tmp_path / "minio", "fs")
    write(volume / "photos/dog.jpg", b"dog")
    place.run("import", volume)
    assert place.keys("photos") == ["2026/cat.jpg/xl.meta", "dog.jpg"]


def test_export_with_such_objects_is_imported(place, make_place, tmp_path):
    place.run("import", make_volume(tmp_path / "minio", "fs"))
    place.run("export", tmp_path / "export")
    other = make_place("other", "local")
    assert other.run("import", tmp_path / "export").code == 0
    assert other.keys("photos") == ["2026/cat.jpg/xl.meta"]


@pytest.mark.parametrize("format", ["xl-single", "fs"])
def test_serve_refuses_a_volume_and_writes_nothing(launch, tmp_path, files, format):
    volume = make_volume(tmp_path / "minio", format)
    before = files(volume)
    server = launch(str(volume))
    assert server.process.wait(60) == 2
    assert (COMMAND if format != "fs" else f"bleepstore import NEW {volume}") in server.err
    assert files(volume) == before


@pytest.mark.anyio
async def test_application_refuses_a_volume_unless_it_has_a_store(tmp_path):
    with pytest.raises(StartFailed, match="is a MinIO data directory"):
        await create_app(Settings(), data=make_volume(tmp_path / "minio")).start()
    for _ in range(2):
        app = create_app(Settings(), data=tmp_path / "both")
        await app.start()
        await app.stop()
        make_volume(tmp_path / "both")
