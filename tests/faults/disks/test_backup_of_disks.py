"""``backup`` and ``restore --disk`` with several disks."""

import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from bleepstore_backend_local.blobs.label_attribute import read_label
from bleepstore_backend_local.blobs.root_files import LOCK, STAMP
from bleepstore_backend_local.disk_commands.adding import add_disk

from tests.faults.disks.disk_server import content, files_on, root_of
from tests.faults.disks.stored_disks import DiskStore, assert_serves, damage, run, store_fixture, unmounted  # noqa: F401
from tests.faults.disks.test_missing_disk import hanging
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.shell import environment

pytestmark = pytest.mark.system

NO_LINKS = """
import errno, pathlib
def refuse(*_):
    raise OSError(errno.EXDEV, "Invalid cross-device link")
pathlib.Path.hardlink_to = refuse
"""
MOVE_DURING_COPY = """
from bleepstore_backup.saving import copy_from_disks
copy_from_disks.PIECE, read_piece = 65536, copy_from_disks._read_piece
def read_and_move(path, at):
    piece = read_piece(path, at)
    if str(path) == {source!r}:
        path.rename({target!r})
    return piece
copy_from_disks._read_piece = read_and_move
"""
ADD_DURING_BACKUP = """
from pathlib import Path
from bleepstore_backup.blobs import BlobCopy
from bleepstore_backend_local.disk_commands.adding import add_disk
bring = BlobCopy._bring
def add_and_bring(self, blob):
    add_disk(Path({root!r}), Path({disk!r}))
    self._source.path(blob.name).rename(Path({disk!r}, "blobs", blob.name[-2:], blob.name))
    return bring(self, blob)
BlobCopy._bring = add_and_bring
"""
DIE_AT_THIRD_FILE = """
import os
from bleepstore_backend_local.blobs.staging import LocalStaged
publish, calls = LocalStaged._publish, []
def publish_or_die(self):
    calls.append(self)
    os._exit(9) if len(calls) == 3 else publish(self)
LocalStaged._publish = publish_or_die
"""


def tree(folder):
    """The files, except the lock and the stamp, which a running server raises in the background."""
    paths = (path for path in folder.rglob("*") if path.name != LOCK and not path.name.startswith(STAMP))
    return {path: path.read_bytes() for path in paths if path.is_file()}


def test_backup_links_the_files_of_all_disks_and_the_last_release_restores_it(store, tmp_path):
    assert "3 new files" in store.run("backup", store.backup)
    objects = store.backup / "objects"
    for key, disk in store.disks.items():
        assert store.file(key, objects).samefile(store.file(key, disk))
    assert not (objects / "disks.json").exists()
    variables = environment_of(LAST_RELEASE, tmp_path / "release")
    line = [sys.executable, "-m", "bleepstore", "restore", tmp_path / "new/data", store.backup, "--verify"]
    subprocess.run(line, env={**environment(), **variables}, cwd=tmp_path, check=True)
    assert_serves(tmp_path / "new", "abc")


def test_backup_copies_a_file_with_its_label_while_it_moves(store):
    source = store.file("b", store.disks["b"])
    target = store.file("b", store.root)
    prelude = NO_LINKS + MOVE_DURING_COPY.format(source=str(source), target=str(target))
    store.run("backup", store.backup, "--verify", prelude=prelude)
    copy = store.file("b", store.backup / "objects")
    assert copy.read_bytes() == target.read_bytes()
    assert read_label(copy, copy.name) == read_label(target, target.name)


def test_backup_finds_files_on_a_second_disk_that_is_added_while_it_runs(tmp_path):
    store = DiskStore(tmp_path)
    try:
        assert store.ask("PUT", "/photos").status == 200
        store.put("a", store.root)
        store.disks["b"].mkdir()
        prelude = ADD_DURING_BACKUP.format(root=str(store.root), disk=str(store.disks["b"]))
        assert "1 new file" in store.run("backup", store.backup, prelude=prelude)
        assert files_on(store.disks["b"]) == files_on(store.backup / "objects")
    finally:
        store.server.kill()


@pytest.mark.full
def test_backup_and_scrub_find_all_files_during_a_drain(store):
    for number in range(60):
        store.put(str(number), store.disks["b"])
    with ThreadPoolExecutor() as pool:
        drain = pool.submit(store.run, "disks drain", store.disks["b"])
        scrub = pool.submit(store.scrub, "--quarantine", "--trash", code=0)
        store.run("backup", store.backup, "--verify", prelude=NO_LINKS)
        drain.result()
        scrub.result()
    assert len(files_on(store.backup / "objects")) == 63


def test_backup_that_needs_a_missing_disk_fails_and_leaves_the_earlier_one(store):
    store.run("backup", store.backup)
    before = tree(store.backup)
    noted = (store.root / "backed-up").stat().st_mtime_ns
    store.put("new", store.disks["b"])
    assert store.ask("DELETE", "/photos/a").status == 204
    with unmounted(store.disks["b"]):
        output = store.run("backup", store.backup, code=2)
    assert f"{store.disks['b']} is not mounted" in output
    assert " 1 file cannot" in output
    (state,) = store.backup.glob("earlier-*")  # kept because of the deletion, and reused by the next run
    assert {path: data for path, data in tree(store.backup).items() if state not in path.parents} == before
    assert (store.root / "backed-up").stat().st_mtime_ns == noted
    assert not store.problems()
    store.run("backup", store.backup)
    with unmounted(store.disks["b"]):
        assert "did not need" in store.run("backup", store.backup, "--verify")


def test_backup_ends_while_a_disk_hangs(store):
    variables = {**environment(), "BLEEPSTORE_STORAGE_LOCAL_DISK_TIMEOUT": "1s"}
    with hanging(store.disks["b"]):
        assert "does not respond" in store.run("backup", store.backup, env=variables, code=2)
    assert not (store.backup / "metadata.db").exists()


def test_backup_takes_the_intact_one_of_two_copies(store):
    good = store.file("a", store.disks["c"])
    bad = store.file("a", store.root)
    shutil.copy(bad, good)
    damage(bad)
    store.run("backup", store.backup, "--verify")
    assert store.file("a", store.backup / "objects").samefile(good)


@pytest.mark.parametrize("key", "ab")
def test_backup_among_the_files_of_a_disk_is_refused(store, key):
    folder = store.disks[key] / "blobs" / "00" / "backup"
    assert "which belongs to a store" in store.run("backup", folder, code=2)
    assert not folder.exists()


@pytest.mark.full
def test_interrupted_restore_with_disks_continues_with_the_same_command(store, tmp_path):
    store.run("backup", store.backup)
    data = tmp_path / "new" / "data"
    disks = [tmp_path / "one", tmp_path / "two"]
    line = ["restore", data, store.backup, "--disk", disks[0], "--disk", disks[1], "--verify"]
    assert "does not exist" in run(*line, code=2)
    assert not data.exists()
    for disk in disks:
        disk.mkdir()
    run(*line, prelude=DIE_AT_THIRD_FILE, code=9)
    run(*line)
    restored = [name for disk in (data / "objects", *disks) for name in files_on(disk)]
    assert sorted(restored) == sorted(store.files())
    assert "clean" in run("scrub", data)
    assert_serves(tmp_path / "new", "abc")


def test_restore_refuses_a_disk_that_the_old_store_uses(store, tmp_path):
    store.run("backup", store.backup)
    before = tree(store.disks["b"])
    run("restore", tmp_path / "new", store.backup, "--disk", store.disks["b"], code=2)
    assert tree(store.disks["b"]) == before


def test_restore_after_the_loss_of_root_dir_reuses_the_files_of_the_other_disks(store):
    store.run("backup", store.backup)
    store.server.stop()
    shutil.rmtree(store.data)
    assert "1 new file" in store.run(
        "restore", store.backup, "--disk", store.disks["b"], "--disk", store.disks["c"]
    )
    assert_serves(store.server.directory, "abc")


@pytest.mark.full
def test_restore_spreads_a_backup_that_fits_on_no_single_disk_of_an_unused_store(loop_disk, store, tmp_path):
    for number in range(20):
        assert store.ask("PUT", f"/photos/{number}", content("large", 2_000_000)).status == 200
    store.run("backup", store.backup)
    disks = [loop_disk(name, 36_000_000) for name in ("one", "two")]
    unused = ServerProcess(tmp_path / "new").start()
    unused.stop()
    add_disk(root_of(unused), disks[0].folder)
    (disks[0].folder / "blobs" / "00" / ("0" * 32)).touch()
    line = ["restore", root_of(unused).parent, store.backup, "--disk", disks[1].folder]
    assert "contains another store's files" in run(*line, code=2)
    (disks[0].folder / "blobs" / "00" / ("0" * 32)).unlink()
    listed = root_of(unused) / "disks.json"
    listed.write_text(listed.read_text().replace("active", "drained", 1))  # root_dir gets no files
    run(*line)
    assert all(len(files_on(disk.folder)) > 5 for disk in disks)
    assert (root_of(unused) / "store-id").read_text().endswith(" 2\n")
    assert_serves(tmp_path / "new", "abc")
