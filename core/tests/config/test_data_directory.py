"""If only the database or only the objects are configured, every command finds the other one."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml
from bleepstore.app import create_app
from bleepstore.cli.main import main
from bleepstore.settings import Settings
from bleepstore.sqlite.plugin import SqliteSettings
from bleepstore_backend_local.plugin import LocalSettings

Run = Callable[..., tuple[int, str, str]]
CONFIG = "storage: {local: {root_dir: disk/blobs}}"


@pytest.fixture(autouse=True)
def work(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The current folder, with a file to import, and the configuration."""
    for name in list(os.environ):
        if name.startswith(("BLEEPSTORE_", "MINIO_")):
            monkeypatch.delenv(name)
    monkeypatch.chdir(tmp_path)
    Path("pictures").mkdir()
    Path("pictures/cat.txt").write_text("meow" * 100_000)
    Path("c.yaml").write_text(CONFIG)
    return tmp_path


@pytest.fixture
def run(capsys: pytest.CaptureFixture[str]) -> Run:
    """``run(*ARGUMENTS)``: exit code, standard output, standard error."""

    def run(*arguments: str) -> tuple[int, str, str]:
        code = main([*arguments])
        return code, *capsys.readouterr()

    return run


def database(run: Run, *options: str) -> str:
    """The path of the database in the output of ``config show``."""
    return yaml.safe_load(run("config", "show", *options)[1])["metadata"]["sqlite"]["path"]


def files(folder: str = ".") -> set[str]:
    return {path.name for path in Path(folder).iterdir()}


def test_new_store_with_only_root_dir_keeps_its_database_inside(run, work):
    assert database(run, "--config", "c.yaml") == str(work / "disk/blobs/metadata.db")
    assert run("import", "pictures", "--into", "photos", "--config", "c.yaml")[0] == 0
    assert {"metadata.db", "blobs", "store-id"} <= files("disk/blobs")
    assert files() == {"pictures", "c.yaml", "disk"}


@pytest.mark.full
def test_scrub_backup_and_restore_find_the_database_inside_root_dir(run):
    run("import", "pictures", "--into", "photos", "--config", "c.yaml")
    assert run("scrub", "--config", "c.yaml")[0] == 0
    assert run("backup", "copy", "--config", "c.yaml")[0] == 0
    shutil.rmtree("disk")
    assert run("restore", "copy", "--config", "c.yaml")[0] == 0
    assert run("export", "out", "--config", "c.yaml")[0] == 0
    assert Path("out/photos/cat.txt").read_text().startswith("meow")
    assert files("disk") == {"blobs"}


def test_database_is_found_near_root_dir_from_the_environment(run, monkeypatch):
    monkeypatch.setenv("BLEEPSTORE_STORAGE_LOCAL_ROOT_DIR", "elsewhere")
    assert database(run) == "elsewhere/metadata.db"


def test_directory_of_the_command_line_wins_over_root_dir(run):
    assert run("import", "data", "pictures", "--into", "photos", "--config", "c.yaml")[0] == 0
    assert {"metadata.db", "objects"} <= files("data")


@pytest.mark.full
@pytest.mark.parametrize("place", ["disk/metadata.db", "bleepstore-data/metadata.db"])
def test_database_beside_root_dir_or_below_the_current_folder_is_used(run, place):
    options = ("--config", "c.yaml")
    Path("before.yaml").write_text(f"{CONFIG}\nmetadata: {{sqlite: {{path: {place}}}}}")
    run("import", "pictures", "--into", "photos", "--config", "before.yaml")
    assert database(run, *options).endswith(place)
    assert run("export", "out", *options)[0] == 0
    assert files("out") >= {"photos"}


@pytest.mark.full
def test_two_databases_are_refused_until_the_setting_names_one(run, work):
    for folder in ("disk", "bleepstore-data"):
        Path(folder).mkdir()
        Path(folder, "metadata.db").touch()
    for command in (["serve"], ["scrub"], ["backup", "copy"], ["config", "show"], ["config", "check"]):
        code, output, error = run(*command, "--config", "c.yaml")
        assert code == 2
        assert output == ""
        (line,) = error.splitlines()
        assert line.startswith("bleepstore: metadata.sqlite.path: ")
        assert f"{work}/disk/metadata.db" in line
        assert f"{work}/bleepstore-data/metadata.db" in line
    assert run("presign", "get", "s3://photos/cat.txt", "--config", "c.yaml")[0] == 0
    Path("c.yaml").write_text(f"{CONFIG}\nmetadata: {{sqlite: {{path: disk/metadata.db}}}}")
    assert run("config", "check", "--config", "c.yaml")[0] == 0


def test_start_without_the_database_of_existing_objects_is_refused(run, work, monkeypatch):
    Path("before.yaml").write_text(f"{CONFIG}\nmetadata: {{sqlite: {{path: bleepstore-data/metadata.db}}}}")
    run("import", "pictures", "--into", "photos", "--config", "before.yaml")
    Path("other").mkdir()
    monkeypatch.chdir("other")
    code, _, error = run("import", "../pictures", "--into", "photos", "--config", str(work / "c.yaml"))
    assert code == 2
    (line,) = error.splitlines()
    assert line.startswith("bleepstore: metadata.sqlite.path: ")
    assert f"{work}/disk/blobs" in line
    assert "no metadata.db" in line
    assert "metadata.db" not in files("../disk/blobs")


def test_new_store_with_only_a_database_keeps_its_objects_beside_it(run):
    Path("c.yaml").write_text("metadata: {sqlite: {path: disk/names.db}}")
    assert run("import", "pictures", "--into", "photos", "--config", "c.yaml")[0] == 0
    assert {"names.db", "objects"} <= files("disk")


@pytest.mark.full
@pytest.mark.anyio
async def test_application_keeps_database_and_objects_together(work):
    for sections in (
        {"storage.local": LocalSettings(root_dir=work / "one")},
        {"metadata.sqlite": SqliteSettings(path=work / "two/metadata.db")},
    ):
        app = create_app(Settings(sections=sections))
        await app.start()
        await app.stop()
    assert {"metadata.db", "store-id"} <= files("one")
    assert {"metadata.db", "objects"} <= files("two")
