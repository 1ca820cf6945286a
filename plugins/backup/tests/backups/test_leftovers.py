"""Backups and restores remove the files of an interrupted run, and keep the files next to them."""

from bleepstore_backup.kept_states import UNFINISHED, remove_unfinished_state
from bleepstore_backup.targets.saving.work_files import remove_work_files


def create(folder, names):
    folder.mkdir(exist_ok=True)
    for name in names:
        (folder / name).write_text("content")


def unchanged_in(folder):
    return {path.name for path in folder.iterdir() if path.is_file() and path.read_bytes() == b"content"}


def test_backup_keeps_files_that_the_operator_has_added(stopped):
    stopped.put("a")
    stopped.back_up()
    kept = {"metadata.db.old", "notes.new", "old-metadata.db.new"}
    create(stopped.folder, {*kept, "metadata.db.new", "metadata.db.new-journal"})
    stopped.back_up()
    assert unchanged_in(stopped.folder) == kept


def test_restore_keeps_a_renamed_database_and_other_files(stopped):
    stopped.put("a")
    stopped.back_up()
    kept = {"metadata.db.old", "restored-notes", "old-restored-metadata.db"}
    create(stopped.new, {*kept, "restored-metadata.db", "restored-metadata.db-journal"})
    stopped.command("restore", stopped.new, stopped.folder)
    assert unchanged_in(stopped.new) == kept


def test_only_work_files_are_truncated_and_removed(tmp_path):
    kept = {"record.db", "copy-of-key", "old-copy.db"}
    create(tmp_path, {*kept, "copy.db", "copy.db-wal"})
    remove_work_files(tmp_path)
    assert unchanged_in(tmp_path) == kept


def test_link_in_place_of_an_unfinished_state_is_not_followed(tmp_path):
    create(tmp_path / "letters", ["letter"])
    (tmp_path / UNFINISHED).symlink_to("letters")
    remove_unfinished_state(tmp_path)
    assert not (tmp_path / UNFINISHED).is_symlink()
    assert unchanged_in(tmp_path / "letters") == {"letter"}
