"""The commands that work on a data directory, on Windows."""

import io
import json
import random
import shlex
import sqlite3
from contextlib import chdir, closing, redirect_stderr, redirect_stdout
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from bleepstore.interprocess import system
from bleepstore.sqlite.file_uri import file_uri

from tests.modes.windows.store import Store

BODIES = {
    "small ą": b"\r\n\n\x1a",
    "large": b"\r\n\n\x1a" + random.Random(1).randbytes(3 << 20),
    "secret": random.Random(2).randbytes(200_000),
}


def run(*arguments, code=0):
    """Run a command in this process, which is much faster. Returns all its output."""
    with redirect_stdout(output := io.StringIO()), redirect_stderr(output):
        assert main([*map(str, arguments)]) == code, output.getvalue()
    return output.getvalue()


def fill(store):
    store.s3.create_bucket(Bucket="notes")
    for key, body in BODIES.items():
        encryption = {"ServerSideEncryption": "AES256"} if key == "secret" else {}
        store.s3.put_object(Bucket="notes", Key=key, Body=body, **encryption)


def content(store):
    keys = [entry["Key"] for entry in store.s3.list_objects_v2(Bucket="notes")["Contents"]]
    return {key: store.s3.get_object(Bucket="notes", Key=key)["Body"].read() for key in keys}


def largest_blob(directory):
    return max(directory.glob("objects/blobs/*/*"), key=lambda path: (path.stat().st_size, path.name))


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    with Store(tmp_path_factory.mktemp("served") / "my dąta") as store:
        yield store.start()


def test_backup_of_running_store_is_private_and_restores(store, tmp_path):
    key = tmp_path / "root.key"
    backup = tmp_path / "my bąckup"
    configuration = tmp_path / "server.yaml"
    run("key", "create", key)
    configuration.write_text("encryption: {root_key_file: root.key}")
    fill(store.start("--config", configuration))
    backup.mkdir()  # it has the rights of its parent
    run("backup", store.directory, backup)
    store.s3.put_object(Bucket="notes", Key="later", Body=bytes(100_000))
    with chdir(tmp_path):
        said = run("backup", store.directory.name, backup.name, "--verify")
    assert "4 objects" in said
    assert "1 new file" in said
    run("scrub", store.directory, "--config", configuration)
    assert "my bąckup" in run("status", store.directory, "--config", configuration)
    assert all("feature level" in line for line in store.log.splitlines() if "WARNING" in line), store.log
    for path in (key, backup / "metadata.db", backup / "notes.json", largest_blob(backup)):
        assert not system.why_not_private(path, path.stat())
    store.kill()
    store.directory = tmp_path / "restored"
    run("restore", store.directory, backup, "--verify", "--config", configuration)
    assert content(store.start("--config", configuration)) == BODIES | {"later": bytes(100_000)}


def test_damaged_file_is_found_and_brought_back(served, tmp_path):
    fill(store := served)
    run("backup", store.directory, tmp_path / "backup")
    blob = largest_blob(store.directory)
    damaged = b"x" + blob.read_bytes()[1:]
    blob.unlink()  # the backup has a hard link to it
    blob.write_bytes(damaged)
    assert "notes/large" in run("scrub", store.directory, code=1)
    said = run("status", store.directory, code=1)
    assert f'bleepstore restore "{store.directory}" "{tmp_path / "backup"}" --missing' in said
    run("restore", store.directory, tmp_path / "backup", "--missing")
    assert content(store) == BODIES


def test_earlier_state_is_kept_and_removed_when_it_expires(served, tmp_path):
    fill(store := served)
    run("backup", store.directory, backup := Path(rf"\\?\{tmp_path}\backup"), "--verify")
    store.s3.delete_objects(Bucket="notes", Delete={"Objects": [{"Key": "large"}, {"Key": "secret"}]})
    run("backup", store.directory, backup)
    (state,) = backup.glob("earlier-*")
    assert json.loads(run("restore", tmp_path / "trial", state, "--trial", "--json"))["objects"] == 3
    (state / "expires").write_bytes(b"2020-01-01T00:00:00Z\n")
    run("backup", store.directory, backup)
    assert not [*backup.glob("*earlier*")]


def test_database_opens_by_unc_path(tmp_path):
    assert file_uri(Path(r"\\nas\my share\x.db")) == "file:////nas/my%20share/x.db"
    with closing(sqlite3.connect(file_uri(Path(rf"\\?\{tmp_path}\ą #.db")), uri=True)) as database:
        database.execute("CREATE TABLE t (x)")
    assert (tmp_path / "ą #.db").exists()


def test_printed_command_has_quotes_of_cmd_unless_they_change_a_word():
    words = ["bleepstore", r"C:\my data\x", r"\\nas\share", "C:\\", "a$b"]
    line = system.command_line(words)
    assert line == r"""bleepstore "C:\my data\x" '\\nas\share' 'C:\' 'a$b'"""
    assert shlex.split(line) == words


def test_restore_to_several_disks_is_refused(tmp_path):
    said = run("restore", tmp_path / "new", tmp_path / "backup", "--disk", tmp_path, code=2)
    assert "Windows has no" in said
    assert "several disks" in said
    assert not [*tmp_path.iterdir()]
