"""``salvage`` of a store with several disks."""

import pytest

from tests.faults.disks.disk_server import content, files_on
from tests.faults.disks.stored_disks import DiskStore, assert_serves, run, store_fixture, unmounted  # noqa: F401

pytestmark = [pytest.mark.system, pytest.mark.full]


def test_salvage_reads_the_listed_disks_and_those_that_are_named(store, tmp_path):
    store.server.stop()
    store.run("salvage", tmp_path / "listed" / "data")
    assert files_on(tmp_path / "listed" / "data" / "objects") == store.files()
    (store.root / "disks.json").unlink()
    assert "specify each with --disk" in store.run("salvage", tmp_path / "unlisted", code=1)
    assert "has no file disk-id" in store.run("salvage", tmp_path / "wrong", "--disk", tmp_path, code=2)
    store.run("salvage", tmp_path / "new" / "data", "--disk", store.disks["b"], "--disk", store.disks["c"])
    assert_serves(tmp_path / "new", "abc")


@pytest.mark.ci
def test_salvage_reports_a_missing_disk_first_and_last(store, tmp_path):
    store.server.stop()
    with unmounted(store.disks["b"]):
        first, second, *_, last = store.run("salvage", tmp_path / "new", code=1).splitlines()
    assert all(f"the disk {store.disks['b']} is not mounted" in line for line in (first, last))
    assert "photos/b" in second
    assert "missing disk" in second


@pytest.mark.ci
def test_salvage_refuses_new_disks_that_belong_to_the_old_store(store, tmp_path):
    store.server.stop()
    for folder in (store.disks["b"], store.disks["b"] / "tmp", store.root / "tmp", tmp_path / "none"):
        assert f"{folder}: " in store.run("salvage", tmp_path / "new", "--new-disk", folder, code=2)
    assert not (tmp_path / "new").exists()


def test_salvage_of_a_full_disk_links_its_files_into_a_new_disk(loop_disk, tmp_path):
    old = loop_disk("second", 40_000_000).folder
    small = loop_disk("small", 24_000_000).folder
    store = DiskStore(tmp_path)
    try:
        store.fill()
        assert store.ask("PUT", "/photos/large", content("large", 22_000_000)).status == 200
        store.move(store.blob("large"), old)
    finally:
        store.server.kill()
    before = store.files()
    new = small / "new" / "data"
    assert "--new-disk" in store.run("salvage", new, code=2)
    (old / "salvaged").mkdir()
    store.run("salvage", new, "--new-disk", old / "salvaged")
    assert store.file("large", old / "salvaged").samefile(store.file("large", old))
    assert store.files() == before
    store.file("b", old).unlink()
    assert "clean" in run("scrub", new)
    assert_serves(new.parent, "abc")
