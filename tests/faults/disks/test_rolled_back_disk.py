"""A disk that returns from an older image never leaves ``status`` green."""

import shutil

import pytest
from bleepstore.problems import MAX_RECORDS
from bleepstore_backend_local.blobs.root_files import STAMP, STOPPED

from tests.faults.disks.disk_server import content, files_on, lose
from tests.faults.disks.stored_disks import assert_serves, run, store_fixture, unmounted  # noqa: F401
from tests.support.server import ServerProcess
from tests.support.status_client import acknowledge, problems, status, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client


def image_of(disk):
    transient = shutil.ignore_patterns("*.sock", "*-socket", f"{STAMP}-*")
    return shutil.copytree(disk, disk.with_name("image"), ignore=transient)


def roll_back(disk, image):
    disk.rename(disk.with_name("current"))
    image.rename(disk)


def lost_objects(server):
    """Wait for the end of the search. The store must not be safe at any moment."""
    listed = []

    def has_ended():
        listed[:] = problems(server)
        assert listed
        return all(problem["kind"] == "damaged-object" for problem in listed)

    wait_for(has_ended, lambda: f"the end of the search: {listed}")
    return {problem["subject"] for problem in listed}


def test_disk_that_returns_from_an_image_is_a_problem_until_its_files_are_restored(store):
    disk = store.disks["b"]
    wait_until_resolved(store.server)
    image = image_of(disk)
    store.put("saved", disk)
    store.run("backup", store.backup)
    store.put("newer", disk)
    lose(disk)
    wait_for_problem(store.server, "disk-missing")
    image.rename(disk)
    assert lost_objects(store.server) == {"photos/saved", "photos/newer"}

    assert "photos/newer" in store.run("restore", store.backup, "--missing", code=1)
    assert store.ask("GET", "/photos/saved").body == content("saved")
    assert lost_objects(store.server) == {"photos/newer"}
    store.ask("DELETE", "/photos/newer")
    wait_until_resolved(store.server)


@pytest.mark.parametrize(
    "event", ["stop", *(pytest.param(event, marks=pytest.mark.full) for event in ("kill", "swap"))]
)
def test_disk_that_is_rolled_back_unseen_is_noticed(store, event):
    disk = store.disks["b"]
    wait_until_resolved(store.server)
    image = image_of(disk)
    store.put("newer", disk)
    if event != "swap":
        getattr(store.server, event)()
    roll_back(disk, image)
    if event != "swap":
        store.server.start()
    if event != "stop":  # the stamp may be the current one, so the search is not a problem of its own
        wait_for_problem(store.server, "damaged-object")
    assert lost_objects(store.server) == {"photos/newer"}


@pytest.mark.full
def test_rollback_of_the_files_of_a_command_is_noticed(store):
    wait_until_resolved(store.server)
    store.server.stop()
    image = image_of(store.disks["b"])
    store.run("disks drain", store.disks["c"])
    store.move(store.blob("c"), store.disks["b"])
    roll_back(store.disks["b"], image)
    store.server.start()
    assert wait_for_problem(store.server, "damaged-object")["subject"] == "photos/c"


@pytest.mark.full
def test_search_waits_for_another_missing_disk_also_after_a_restart(store):
    disk = store.disks["b"]
    wait_until_resolved(store.server)
    image = image_of(disk)
    store.put("newer", disk)
    store.server.stop()
    roll_back(disk, image)
    with unmounted(store.disks["c"]):
        for _ in range(2):
            problem = wait_for_problem(store.server.start(), "disk-unchecked")
            assert problem["subject"] == str(disk)
            assert problem["severity"] == "critical"
            assert "missing disk" in problem["text"]
            assert not store.problems()
            store.server.stop()
    assert lost_objects(store.server.start()) == {"photos/newer"}


@pytest.mark.full
def test_restart_searches_only_after_a_crash_and_idle_disks_are_not_written(store):
    wait_until_resolved(store.server)
    store.put("last", store.disks["b"])
    stamp = store.disks["b"] / STAMP

    store.server.stop()
    assert (store.data / STOPPED).exists()
    store.file("b", store.disks["b"]).unlink()  # only a search could find this
    assert status(store.server.start())["safe"]
    number = stamp.read_text()
    assert status(store.server)["safe"]
    assert stamp.read_text() == number
    store.server.kill()
    assert wait_for_problem(store.server.start(), "damaged-object")["subject"] == "photos/b"


@pytest.mark.full
def test_rollback_of_the_database_is_a_loss_and_salvage_finds_the_newer_files(store):
    wait_until_resolved(store.server)
    store.server.stop()
    image = image_of(store.data)
    store.server.start()
    store.put("newer", store.disks["b"])
    store.server.stop()
    roll_back(store.data, image)
    problem = wait_for_problem(store.server.start(), "metadata-rolled-back")
    assert "`bleepstore salvage " in problem["remedy"]
    assert acknowledge(store.server, "metadata-rolled-back")
    wait_until_resolved(store.server)
    store.server.stop()
    assert "lost-and-found/photos/newer" in run("salvage", store.data, store.folder / "new" / "data", code=1)
    assert_serves(store.folder / "new", "abc")


@pytest.mark.full
def test_rollback_of_a_root_dir_apart_from_the_database_is_noticed_and_restored(tmp_path):
    disk = tmp_path / "disk"
    server = ServerProcess(tmp_path / "server")
    disk.mkdir()
    data = server.directory / "data"
    data.mkdir(parents=True, exist_ok=True)
    (data / "objects").symlink_to(disk)
    keys = [str(number) for number in range(MAX_RECORDS + 2)]
    try:
        wait_until_resolved(server.start())
        image = image_of(disk)
        with S3Client(server.port) as client:
            client.ask("PUT", "/photos")
            for key in keys:
                assert client.ask("PUT", f"/photos/{key}", content(key, 70_000)).status == 200
        run("backup", data, tmp_path / "backup")
        server.stop()
        roll_back(disk, image)
        assert lost_objects(server.start())
        wait_for(lambda: len([*data.glob("status/problem.damaged-object.*")]) == MAX_RECORDS + 1)
        run("restore", data, tmp_path / "backup", "--missing")
        wait_until_resolved(server)
        assert len(files_on(disk)) == len(keys)
    finally:
        server.kill()


def test_backup_tells_a_lost_file_from_a_missing_disk(store):
    store.run("backup", store.backup)
    store.server.stop()
    store.file("b", store.disks["b"]).unlink()
    with unmounted(store.disks["c"]):
        assert "photos/b" not in store.run("backup", store.backup)
    assert "photos/b: blob" in store.run("backup", store.backup, code=1)
    assert store.problems() == {"photos/b"}
