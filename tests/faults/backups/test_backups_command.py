"""``bleepstore backups``: list, check and remove."""

import io
import re
import shutil
import signal
from pathlib import Path

import pytest
from bleepstore.backups.recorded_runs import recorded_runs

from tests.faults.backups.aging_store import blob_of, change
from tests.faults.backups.saved_store import FILES, files_in
from tests.support.commands import run_command
from tests.support.encryption import key_file
from tests.support.server import ServerProcess
from tests.support.shell import environment

TERMINATED = """
import asyncio, signal
from bleepstore_backup.targets.upkeep import point_check

async def terminated(*_):
    signal.raise_signal(signal.SIGTERM)
    await asyncio.Event().wait()

point_check.check_keys = terminated
"""


def notes(store):
    return {row["number"]: row["notes"] for row in store.json("backups")["backups"]}


@pytest.mark.full
def test_commands_need_only_url_and_key_and_create_nothing(aging):
    aging.back_up()
    aging.later(1)
    shutil.rmtree(aging.data)
    before = files_in(aging.target)
    words = (aging.url, "--key-file", aging.key)
    head, first, second, total = aging.command("backups", *words)[0].splitlines()
    assert head.split() == ["NUMBER", "TIME", "OBJECTS", "SIZE", "NOTES"]
    assert first.split()[0] == "1"
    assert second.split()[-3:] == ["3", "300", "KiB"]
    assert "2 backups." in total
    assert re.search("each day .* 2 days", total)
    checked, _ = aging.command("backups", "check", *words)
    assert "can be restored" in checked
    assert "database and 1 file" in checked
    assert files_in(aging.target) == before
    aging.command("backups", "remove", aging.url, 1, *words[1:], "--yes")
    assert aging.numbers() == [2]
    assert [*Path().iterdir()] == []
    assert not aging.data.exists()


@pytest.mark.full
def test_arguments_name_the_store_or_get_the_right_form(aging):
    aging.back_up()
    key = ("--key-file", aging.key)
    for words in ((aging.data,), ("list", aging.data, aging.url), (f"{aging.url}/",)):
        assert "1 backup" in aging.command("backups", *words, *key)[0]
    aging.command("backup", aging.data, aging.folder / "plain")
    for words, message in {
        (): "specify the backup URL",
        (aging.target,): f"as a URL: {aging.url}",
        (aging.folder / "plain",): "in a plain folder",
        ("xyzzy", aging.url): "xyzzy: is neither a URL",
        ("https://a:hush@example.com/b",): "expected one URL",
        ("remove", aging.url): "must be a backup number",
        ("remove", aging.url, 2): "has no backup 2",
        ("remove", aging.url, 1, "5-9"): "has no backup 5-9",
        ("check", aging.url, "--number", 2): "has no backup 2",
    }.items():
        assert message in aging.command("backups", *words, *key, status=2)[1]
    assert aging.numbers() == [1]


@pytest.mark.full
def test_list_notes_other_histories_and_unreadable_backups(aging):
    aging.back_up()
    (base,) = aging.files("bases")
    aging.data = aging.restore()
    aging.back_up("--take-over")
    aging.later(1)
    assert notes(aging) == {1: ["other history"], 2: [], 3: []}
    base.unlink()
    change(aging.point(2), 60)
    assert notes(aging) == {1: ["other history", "unreadable"], 2: ["unreadable"], 3: []}
    assert f"bases/{base.name} is missing" in aging.run("backups")


def test_check_names_bad_files_with_their_objects_and_the_next_run_sends_them(aging):
    aging.put({"photos/second": blob_of(2)})
    aging.back_up()
    changed, missing = aging.files("blobs")
    change(changed)
    missing.unlink()
    before = files_in(aging.target)
    result = aging.json("backups", "check", aging.data, status=1)
    assert {Path(one["file"]).name for one in result["bad_files"]} == {changed.name, missing.name}
    assert {one["key"] for one in result["damaged_objects"]} == {"large", "second"}
    assert files_in(aging.target) == before
    assert "Backup 1 has 2 faults" in recorded_runs(aging.data)[-1].findings
    assert "Sent 2 bad files again" in aging.back_up()
    assert recorded_runs(aging.data)[-1].findings == ""
    assert aging.saved(1) == FILES | {"photos/second": blob_of(2)}


@pytest.mark.parametrize(("folder", "at"), [("bases", -1), ("points", -1), ("points", 0), ("points", 60)])
def test_check_names_a_changed_base_or_point_and_the_next_run_replaces_it(aging, folder, at):
    aging.back_up()
    change(file := aging.files(folder)[0], at)
    output = aging.run("backups", "check", aging.data, status=1)
    assert f"{folder}/{file.name} " in output
    assert "cannot be restored" in output
    assert "no old backups" in aging.back_up(status=1)
    assert aging.saved(2) == FILES


def test_check_says_whether_the_keys_fit(aging):
    root = key_file(aging.folder / "root.key")
    server = ServerProcess(aging.folder, settings={"encryption": {"root_key_file": str(root)}}).start()
    server.s3.put_object(Bucket="photos", Key="secret", Body=blob_of(1), ServerSideEncryption="AES256")
    server.iam.create_user(UserName="kim")
    server.iam.create_access_key(UserName="kim")
    server.stop()
    aging.back_up()
    assert aging.run("backups", "check").count(", which matches its data.") == 2
    aging.section["include_keys"] = False
    aging.back_up()
    assert aging.run("backups", "check").count(", which the backup lacks.") == 2
    assert "encrypted objects are lost" in aging.run("backups", "check")


def test_remove_needs_the_key_and_consent_also_for_an_unreadable_backup(aging, monkeypatch):
    aging.back_up()
    change(aging.point(1), 60)
    other = ("--key-file", key_file(aging.folder / "other.key"))
    for words in (("remove", 1, "--yes"), ("list",), ("check",)):
        assert "a different key" in aging.run("backups", *words, *other, status=2)
    monkeypatch.setattr("sys.stdin", io.StringIO("no\nyes\n"))
    refusal = aging.run("backups", "remove", 1, status=2)
    assert "add --yes" in refusal
    assert "unreadable backup 1" in refusal
    monkeypatch.setattr("bleepstore.terminal.can_ask", lambda: True)
    assert "nothing was removed" in aging.run("backups", "remove", 1, status=2)
    assert aging.numbers() == [1]
    assert "removed backup 1" in aging.run("backups", "remove", 1)
    assert aging.numbers() == []


@pytest.mark.full
def test_terminated_check_leaves_no_decrypted_database(store):
    store.back_up()
    (temporary := store.folder / "tmp").mkdir()
    prelude = f"{TERMINATED}import tempfile; tempfile.tempdir = {str(temporary)!r}\n"
    done = run_command("backups", "check", "--config", store.configure(), env=environment(), prelude=prelude)
    assert done.returncode == -signal.SIGTERM, done.stderr
    assert [*temporary.iterdir()] == [], done.stderr
