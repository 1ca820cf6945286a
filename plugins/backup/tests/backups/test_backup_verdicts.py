"""A backup, its check, a restore and a salvage exit with 0 only if everything can be read back."""

import io
import sqlite3
from contextlib import closing

import pytest
from bleepstore.metadata import Encryption, Holder
from bleepstore.sqlite.salvaging.findings import CHANGED, FOUND, LOST, OLDER
from bleepstore_backup.salvage.salvage_report import SalvageReport
from bleepstore_backup.saving.run_record import BACKED_UP
from bleepstore_backup.targets.upkeep.point_check import Findings
from bleepstore_backup.targets.upkeep.reported_files import ReportedFiles

from tests.support.stopped_store import BUCKET
from tests.support.stored_snapshots import on_store

pytestmark = pytest.mark.usefixtures("other_disk")
each_place = pytest.mark.parametrize("place", ["folder", "url"], indirect=True)
at_url = pytest.mark.parametrize("place", ["url"], indirect=True)


def put_encrypted(stopped):
    on_store(stopped.data, lambda store: store.put(BUCKET, {"key": b"text"}, encryption=Encryption("AES256")))


def damage_key(directory):
    with closing(sqlite3.connect(directory / "metadata.db")) as database, database:
        database.execute("UPDATE keys SET wrapped = zeroblob(length(wrapped))")


@pytest.mark.parametrize(
    "fault",
    [{"files": {"name": "missing"}}, {"objects": [(Holder, "damaged")]}, {"others": ["a key is damaged"]}],
    ids=["file", "object", "other"],
)
def test_one_fault_of_any_kind_fails_a_check(fault):
    assert Findings(**fault)
    assert not Findings(notes=["a remark"])


@at_url
def test_check_exits_with_1_if_the_newest_backup_has_vanished(stopped, place):
    """The backup before it is intact, so the check itself finds nothing."""
    stopped.put(["first"])
    stopped.command("backup", stopped.data, *place)
    earlier = set(stopped.folder.rglob("*"))
    stopped.put(["second"])
    stopped.command("backup", stopped.data, *place)
    for path in set(stopped.folder.glob("points/*")) - earlier:
        path.unlink()
    assert not stopped.command("backups", "check", stopped.data, *place, status=1)["intact"]


@each_place
def test_backup_and_restore_without_a_file_exit_with_1(stopped, place):
    (stopped.data / stopped.put_file("photo")).unlink()
    stopped.command("backup", stopped.data, *place, status=1)
    assert not stopped.command("restore", stopped.new, *place, status=1)["intact"]


@each_place
def test_restore_with_a_damaged_data_key_exits_with_1(stopped, place):
    put_encrypted(stopped)
    damage_key(stopped.data)
    stopped.command("backup", stopped.data, *place, status=1)
    assert not stopped.command("restore", stopped.new, *place, status=1)["intact"]


def test_restore_of_missing_data_exits_with_1_if_the_backup_lacks_a_file(stopped):
    stopped.put(["first"])
    stopped.back_up()
    (stopped.data / stopped.put_file("photo")).unlink()
    stopped.command("restore", stopped.data, stopped.folder, "--missing", status=1)


def test_restore_of_missing_data_exits_with_1_if_the_backup_lacks_a_data_key(stopped):
    stopped.put(["first"])
    stopped.back_up()
    put_encrypted(stopped)
    damage_key(stopped.data)
    stopped.command("restore", stopped.data, stopped.folder, "--missing", status=1)


@each_place
def test_incomplete_backup_is_not_recorded_as_the_last_backup(stopped, place):
    (stopped.data / stopped.put_file("photo")).unlink()
    stopped.command("backup", stopped.data, *place, status=1)
    assert not (stopped.data / "objects" / BACKED_UP).exists()
    stopped.delete(["photo"])
    stopped.command("backup", stopped.data, *place)
    assert (stopped.data / "objects" / BACKED_UP).exists()


@at_url
@pytest.mark.parametrize(("selection", "confirms"), [([], True), (["--number", 1], False)])
def test_only_the_check_of_the_newest_backup_confirms_the_target(stopped, place, selection, confirms):
    for key in ("first", "second"):
        stopped.put([key])
        stopped.command("backup", stopped.data, *place)
    stopped.command("backups", "check", stopped.data, *place, *selection)
    (report,) = stopped.data.rglob("reported.*.txt")
    assert ReportedFiles(report.parent).confirms() is confirms


@pytest.mark.parametrize("kind", [LOST, OLDER, CHANGED, FOUND])
def test_one_lost_or_doubtful_item_of_a_salvage_is_a_loss(kind):
    report = SalvageReport(io.StringIO(), as_json=True)
    assert not report.has_loss
    report.counts[kind] = 1
    assert report.has_loss
