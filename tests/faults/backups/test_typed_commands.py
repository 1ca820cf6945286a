"""What people type without reading the manual."""

import pytest

pytestmark = pytest.mark.full


def test_options_may_stand_between_the_arguments(aging):
    aging.back_up()
    aging.later(1)
    new = aging.folder / "new data"
    key = ("--key-file", aging.key)
    assert "from backup 1 " in aging.command("restore", new, *key, "--number", 1, aging.url)[0]
    assert (new / "metadata.db").exists()
    aging.command("backups", "remove", aging.url, *key, "--yes", 1)
    assert aging.numbers() == [2]
    with pytest.raises(SystemExit):
        aging.command("restore", new, *key, aging.url, "more")


def test_at_accepts_a_time_as_the_list_shows_it(aging):
    aging.back_up()
    aging.later(1)
    shown = aging.run("backups").splitlines()[1].split("  ")
    time = next(column.strip() for column in shown if "UTC" in column)
    assert "backup 1 from" in aging.run("backups", "check", "--at", time)


def test_words_in_the_wrong_place_are_named(aging, monkeypatch):
    monkeypatch.chdir(aging.folder)
    for words, message in {
        ("restore", aging.url, "new"): "the data directory comes first",
        ("backups", aging.url, "check"): "check: the action comes first",
        ("backups", "--json", "list"): "list: the action comes first",
        ("backup", aging.data, "check"): "backups check",
    }.items():
        assert message in aging.run(*words, status=2)
    assert not (aging.folder / "check").exists()


def test_the_url_that_is_advised_for_a_folder_is_one_word(aging):
    aging.back_up()
    moved = aging.target.rename(aging.folder / "my backups")
    url = aging.run("backups", moved, status=2).split()[-1]
    assert "1 backup." in aging.run("backups", url)
