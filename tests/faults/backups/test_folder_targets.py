"""The folder that a file:// URL names."""

import shutil

import pytest

from tests.faults.backups.saved_store import FILES, files_in
from tests.support.commands import run


def test_missing_folder_is_created_only_for_the_first_backup(store):
    store.target.rmdir()
    store.back_up()
    shutil.rmtree(store.target)
    refusal = store.back_up(status=2)
    assert "folder does not exist" in refusal
    assert "Check the URL" in refusal
    assert "mount its disk" in refusal
    assert not store.target.exists()


def test_emptied_folder_gets_backups_only_with_take_over(store):
    store.back_up()
    shutil.rmtree(store.target)
    store.target.mkdir()
    assert "--take-over" in store.back_up(status=2)
    assert not any(store.target.iterdir())
    store.back_up("--take-over")
    assert store.objects(store.restore()) == FILES


def test_missing_parent_is_not_created_and_reading_creates_nothing(store):
    store.url = f"file://{store.target}/disk/backups"
    assert f"the folder {store.target}/disk does not exist" in store.back_up(status=2)
    store.url = f"file://{store.target}/disk"
    assert "the folder does not exist" in store.run("restore", "new", store.url, status=2)
    assert not any(store.target.iterdir())


@pytest.mark.full
def test_files_of_an_empty_disk_are_accepted(store):
    (store.target / "lost+found").mkdir()
    (store.target / ".DS_Store").touch()
    store.back_up()


def test_plain_backup_is_named_and_not_changed(store):
    store.run("backup", store.data, store.target)
    before = files_in(store.target)
    without_key = run("restore", "new", store.url, status=2)
    with_key = store.run("restore", "new", store.url, status=2)
    environ = {"BLEEPSTORE_BACKUP_TO": store.url, "BLEEPSTORE_BACKUP_KEY_FILE": str(store.key)}
    checked = run("config", "check", environ=environ, status=2)
    for output in (store.back_up(status=2), with_key, without_key, checked):
        assert "plain folder" in output
        assert "without file://" in output
    assert files_in(store.target) == before


@pytest.mark.parametrize("cause", ["holds encrypted backups: expected", "is a URL: expected"])
def test_target_is_not_taken_for_an_ordinary_folder(store, cause, tmp_path, monkeypatch):
    store.back_up()
    (current := tmp_path / "current").mkdir()
    monkeypatch.chdir(current)
    before = files_in(store.target)
    place = store.url if "URL" in cause else store.target
    for command in (
        ("import", place, current),
        ("scrub", place),
        ("status", place),
        ("export", store.data, place),
        ("salvage", store.data, place),
        ("serve", place, "--port", "0"),
    ):
        assert cause in run(*command, status=2), command
    assert files_in(store.target) == before
    assert [*current.iterdir()] == []


def test_target_is_not_taken_for_a_plain_backup(store):
    store.back_up()
    before = files_in(store.target)
    for words in (
        ("backup", store.data, store.target),
        ("restore", "new", store.target),
        ("restore", store.data, store.target, "--missing"),
        ("salvage", store.data, "new", "--backup", store.target),
        ("export", store.target, "out"),
    ):
        for key in ((), ("--key-file", store.key)):
            assert f"specify it as {store.url}" in run(*words, *key, status=2)
    assert "three slashes" in run("backup", store.data, f"file:{store.target}", status=2)
    assert files_in(store.target) == before


def test_damaged_marker_stops_only_writes(store):
    store.back_up()
    (store.target / ".bleepstore/store").write_bytes(bytes(10))
    assert store.objects(store.restore()) == FILES
    assert "delete that file" in store.back_up(status=2)


@pytest.mark.full
def test_encoded_and_plain_url_name_the_same_folder(store):
    store.url = f"file://localhost{store.target}/my%20100%25"
    store.back_up()
    assert [path.name for path in store.target.iterdir()] == ["my 100%"]
    store.url = f"file://{store.target}/my 100%25/"
    assert store.objects(store.restore()) == FILES
