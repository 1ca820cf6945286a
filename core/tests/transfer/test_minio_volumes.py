"""``import`` and ``serve`` refuse the data directory of MinIO. ``tests/modes/gateways`` has a real one."""

import json
import shutil

import pytest
from bleepstore.app import create_app
from bleepstore.app.application import StartFailed
from bleepstore.settings import Settings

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
    assert (ran.code, COMMAND in ran.err, place.folder.exists()) == (2, True, False)


def test_import_skips_the_objects_of_a_volume_among_other_files(place, tmp_path):
    make_volume(tmp_path / "tree/backups/minio")
    write(tmp_path / "tree/backups/notes/xl.meta", b"only the name")
    ran = place.run("import", tmp_path / "tree")
    assert (ran.code, ran.out.count("only MinIO can read this folder")) == (1, 2)
    assert place.keys("backups") == ["notes/xl.meta"]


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


@pytest.mark.ci
@pytest.mark.parametrize("format", ["xl-single", "fs"])
def test_serve_refuses_a_volume_and_writes_nothing(launch, tmp_path, files, format):
    volume = make_volume(tmp_path / "minio", format)
    before, server = files(volume), launch(str(volume))
    assert server.process.wait(60) == 2
    assert (COMMAND if format != "fs" else f"bleepstore import DIR {volume}") in server.err
    assert files(volume) == before


@pytest.mark.anyio
async def test_application_refuses_a_volume_unless_it_has_a_store(tmp_path):
    with pytest.raises(StartFailed, match="is a data directory of MinIO"):
        await create_app(Settings(), data=make_volume(tmp_path / "minio")).start()
    for _ in range(2):
        app = create_app(Settings(), data=tmp_path / "both")
        await app.start()
        await app.stop()
        make_volume(tmp_path / "both")
