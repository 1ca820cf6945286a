"""Other people may have written to a backup folder: its links, odd files and schema lead nowhere."""

import asyncio
import contextlib
import json
import os
import shutil
import socket
import sqlite3
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.sqlite.backup_files import MAX_SMALL_FILE
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums
from bleepstore_backup import backup as backup_module
from bleepstore_backup import notes

from .test_backup import Store

pytestmark = pytest.mark.full

TRIGGER = """CREATE TRIGGER planted AFTER UPDATE ON state
    BEGIN INSERT OR IGNORE INTO garbage (seq, blob) VALUES (1, '/kept00'); END"""
COMMANDS = {
    "backup": "backup data saved",
    "verify": "backup data saved --verify",
    "restore": "restore new saved",
    "missing": "restore data saved --missing",
    "salvage": "salvage data new --backup saved",
    "salvage of it": "salvage saved new",
    "scrub": "scrub saved",
}


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """A folder with the store ``data`` and its backup ``saved``, and the path of their only blob."""
    folder = tmp_path_factory.mktemp("original")

    async def fill():
        async with Store(folder / "data") as store:
            return await store.put("one")

    blob = asyncio.run(fill()).relative_to(folder / "data")
    assert main(["backup", str(folder / "data"), str(folder / "saved")]) == 0
    for part in (folder / "saved/objects/blobs").iterdir():  # copying them would take most of the time
        with contextlib.suppress(OSError):
            part.rmdir()
    return folder, blob


@pytest.fixture
def blob(original):
    """Copies the store and its backup into the current directory, next to ``outside/kept``."""
    shutil.copytree(original[0], ".", dirs_exist_ok=True)
    Path("outside").mkdir()
    Path("outside/kept").write_text("kept")
    yield original[1]
    assert {path.name: path.read_text() for path in Path("outside").iterdir()} == {"kept": "kept"}


@pytest.fixture
def run(capsys):
    def run(command):
        code = main(COMMANDS.get(command, command).split())
        return code, "".join(capsys.readouterr())

    return run


def plant(path, kind):
    if path.is_dir():
        shutil.rmtree(path)
    path.unlink(missing_ok=True)
    if kind == "link to a folder":
        path.symlink_to(Path("outside").absolute())
    elif kind == "link to a file":
        path.symlink_to(Path("outside/kept").absolute())
    elif kind == "dangling link":
        path.symlink_to(Path("outside/new").absolute())
    elif kind == "hard link":
        path.hardlink_to("outside/kept")
    elif kind == "FIFO":
        os.mkfifo(path)
    elif kind == "socket":
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(str(path))
    elif kind == "folder":
        path.mkdir()
    else:
        path.write_text("{}")
        os.truncate(path, 1 << 36 if kind == "huge" else 2)


def change(database, script):
    with contextlib.closing(sqlite3.connect(database)) as connection:
        maintain_checksums(connection)  # a person who changes a row can also change its checksum
        connection.executescript(script)


@pytest.mark.parametrize(
    ("name", "kind"),
    [
        pytest.param("objects/blobs", "link to a folder", marks=pytest.mark.ci),
        pytest.param("objects/blobs/7f", "link to a folder", marks=pytest.mark.ci),
        ("objects/blobs/other", "link to a folder"),
        ("objects/blobs/7f", "file"),
        ("objects/journal", "link to a folder"),
        ("objects/journal/1-1", "FIFO"),
        ("objects/tmp", "link to a folder"),
        ("objects/trash", "link to a folder"),
        ("objects/lock", "link to a file"),
        ("objects/store-id", "FIFO"),
        ("objects/store-id", "huge"),
        ("objects/disks.json", "file"),
        ("earlier-20260101T000000Z", "link to a folder"),
        ("bleepstore-backup", "FIFO"),
        pytest.param("notes.json", "huge", marks=pytest.mark.ci),
        ("notes.json", "socket"),
        ("notes.json", "folder"),
        ("notes.json.new", "dangling link"),
        ("metadata.db", "link to a file"),
        ("metadata.db", "FIFO"),
        ("metadata.db", "huge"),
        ("metadata.db.new", "dangling link"),
        ("metadata.db-wal", "file"),
        ("metadata.db-journal", "FIFO"),
        ("metadata.db-shm", "hard link"),
    ],
)
def test_odd_file_is_refused_with_its_path(blob, run, name, kind):
    plant(Path("saved", name), kind)
    is_main_case = name in ("objects/blobs", "bleepstore-backup")
    for command in COMMANDS if is_main_case else ("backup", "restore"):
        code, output = run(command)
        assert code == 2, (command, output)
        assert f"saved/{name}: " in output, (command, output)
    assert not Path("new").exists()


@pytest.fixture
def linked_blob(blob):
    """The folder ``objects`` of the backup is on another disk."""
    Path("saved/objects").rename("disk")
    Path("saved/objects").symlink_to("../disk")
    return blob


@pytest.mark.parametrize(
    ("command", "store"),
    [pytest.param("restore", "new", marks=pytest.mark.ci), ("missing", "data"), ("salvage of it", "new")],
)
def test_restore_follows_own_link_at_objects(linked_blob, run, command, store):
    content = ("data" / linked_blob).read_bytes()
    ("data" / linked_blob).unlink()
    code, output = run(command)
    assert code == 0, output
    assert "symbolic link" not in output, output
    assert (store / linked_blob).read_bytes() == content
    assert run("scrub")[0] == 0


@pytest.mark.ci
def test_link_at_objects_is_refused_by_backup_and_for_other_owners(linked_blob, run, monkeypatch):
    code, output = run("backup")
    assert code == 2, output
    assert "saved/objects: is a symbolic link" in output, output
    if os.geteuid() == 0:
        os.lchown("saved/objects", 4711, 4711)
    else:
        monkeypatch.setattr(os, "geteuid", lambda: 4711)
    code, output = run("restore")
    assert code == 2, output
    assert "not by root or you" in output, output


def test_restore_refuses_links_below_a_linked_objects_and_names_a_missing_disk(linked_blob, run):
    plant(Path("disk/blobs"), "link to a folder")
    code, output = run("restore")
    assert code == 2, output
    assert "saved/objects/blobs: is a symbolic link" in output, output
    shutil.rmtree("disk")
    code, output = run("restore")
    assert code == 2, output
    assert "link to ../disk" in output, output
    assert "not a folder" in output, output


@pytest.mark.parametrize("kind", ["link to a file", "FIFO", "folder"])
def test_odd_blob_is_refused_by_backup_and_scrub(blob, run, kind):
    plant("saved" / blob, kind)
    for command in ("backup", "scrub"):
        code, output = run(command)
        assert code == 2, output
        assert f"saved/{blob}: is a" in output, output


@pytest.mark.parametrize("command", ["restore", "missing"])
@pytest.mark.parametrize("kind", ["link", "huge"])
def test_restore_leaves_out_an_odd_blob(blob, run, command, kind):
    ("data" / blob).rename("intact")
    if kind == "link":
        ("saved" / blob).unlink()
        ("saved" / blob).symlink_to(Path("intact").absolute())
    else:
        plant("saved" / blob, kind)
    code, output = run(command)
    assert code == 1, output
    assert f"kept/one: saved/{blob} " in output, output
    assert not any(os.path.lexists(store / blob) for store in ("data", "new"))


@pytest.mark.parametrize("name", ["objects/lock", "notes.json.new", "metadata.db.new"])
@pytest.mark.ci
def test_backup_does_not_write_through_a_hard_link(blob, run, name):
    plant(Path("saved", name), "hard link")
    assert run("backup")[0] == 0


@pytest.mark.ci
def test_link_that_appears_during_a_backup_is_not_followed(blob, run, monkeypatch):
    part = Path("saved/objects/blobs/ff")
    monkeypatch.setattr(backup_module, "write_notes", lambda *_: plant(part, "link to a folder"))
    code, output = run("backup")
    assert code == 2
    (line,) = output.splitlines()
    assert line.startswith(f"bleepstore: {part}: ")
    assert "symbolic link" in line


@pytest.mark.ci
def test_linked_folder_with_files_of_other_programs_is_used(blob, run):
    Path("saved").rename("real")
    Path("saved").symlink_to("real")
    Path("saved/latest").symlink_to("elsewhere")
    Path("saved/objects/blobs/.DS_Store").touch()
    for folder in (("saved" / blob).parent, Path("saved/status"), Path("saved/objects/journal")):
        (folder / "@eaDir").mkdir(parents=True)
    assert [run(command)[0] for command in ("verify", "restore")] == [0, 0]
    assert ("new" / blob).is_file()


@pytest.mark.ci
def test_backup_with_a_trigger_is_refused_and_can_be_salvaged(blob, run):
    change("saved/metadata.db", TRIGGER)
    for command in ("restore", "backup", "scrub"):
        code, output = run(command)
        assert code == 2, output
        assert "saved/metadata.db: has the trigger planted" in output, output
    assert run("salvage of it")[0] == 0
    assert b"planted" not in Path("new/metadata.db").read_bytes()


def test_schema_objects_of_an_operator_are_left_out_with_a_message(blob, run):
    change("data/metadata.db", "CREATE VIEW sizes AS SELECT 1; CREATE INDEX by_size ON current (size)")
    code, output = run("backup")
    assert code == 0, output
    assert "The backup omits the view sizes" in output, output
    code, output = run("restore")
    assert code == 0, output
    assert "The new store omits the index by_size" in output, output


def test_backup_of_a_changed_table_is_refused(blob, run):
    change("data/metadata.db", "ALTER TABLE garbage ADD COLUMN more AS (seq + 1)")
    before = Path("saved/metadata.db").read_bytes()
    (code, output) = run("backup")
    assert code == 2, output
    assert "has a changed table garbage" in output, output
    assert Path("saved/metadata.db").read_bytes() == before


@pytest.mark.parametrize("value", ["blob = '..00'", "blob = CAST(blob AS BLOB)", "size = 1 << 62"])
def test_restore_reports_a_row_that_no_file_can_have(blob, run, value):
    change("saved/metadata.db", f"UPDATE current SET {value}")
    code, output = run("restore new saved --verify")
    assert code == 1, output
    assert ("is not a valid blob name" in output or "invalid size" in output) is True, output


def test_deeply_nested_notes_count_as_empty(tmp_path):
    (tmp_path / "notes.json").write_text("[" * 200_000)
    assert notes.read_notes(tmp_path) == notes.Notes({}, ())


def test_notes_of_much_damage_stay_below_the_limit(tmp_path):
    notes.write_notes(tmp_path, notes.Notes({}, ["0" * 32] * 3 * notes.MAX_DAMAGED))
    assert (tmp_path / "notes.json").stat().st_size < MAX_SMALL_FILE
    assert notes.read_notes(tmp_path).has_more_damage


def test_restore_checks_all_files_if_the_notes_lack_some_damage(blob, run):
    ("saved" / blob).write_bytes(b"x" + ("saved" / blob).read_bytes()[1:])
    document = {"needed_files": {}, "damaged_blobs": [], "has_more_damage": True}
    Path("saved/notes.json").write_text(json.dumps(document))
    assert run("restore")[0] == 1
