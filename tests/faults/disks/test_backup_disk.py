"""Backups to disks that are new, not mounted, rotated or full."""

import os

import pytest

from tests.faults.disks.loop_disk import MB
from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.status_client import problems, status, status_command

pytestmark = pytest.mark.system


@pytest.fixture
def usb(loop_disk):
    return loop_disk("usb", 60 * MB)


@pytest.fixture
def server(usb, tmp_path):
    server = ServerProcess(tmp_path / "server")
    try:
        server.start().client().create_bucket(Bucket="bucket")
        yield server
    finally:
        server.kill()


def test_new_disk_is_accepted_and_its_empty_mount_point_is_refused(usb, server, loop_disk):
    assert (usb.folder / "lost+found").is_dir()
    assert "same disk" not in run("backup", server.data, usb.folder)
    shown = status_command(server).stdout
    assert shown.startswith("The store is safe")
    assert f"in {usb.folder}, on another disk" in shown

    usb.unmount()
    assert "--allow-unmounted" in run("backup", server.data, usb.folder, status=2)
    assert [*usb.folder.iterdir()] == []
    assert [problem["kind"] for problem in problems(server)] == ["backup-failed"]

    rotated = loop_disk("rotated", 60 * MB)
    rotated.unmount()
    rotated.folder = usb.folder
    rotated.mount()
    run("backup", server.data, usb.folder)
    assert not problems(server)

    rotated.unmount()
    assert "is on the same disk" in run("backup", server.data, usb.folder, "--allow-unmounted")
    protection = status(server)["protection"]
    assert protection["backup"]["same_disk"] is True
    assert protection["backup_elsewhere"]["same_disk"] is False


@pytest.mark.full
def test_backup_to_a_full_disk_is_a_problem(usb, server):
    run("backup", server.data, usb.folder)
    server.client().put_object(Bucket="bucket", Key="large", Body=os.urandom(60 * MB))
    run("backup", server.data, usb.folder, status=2)
    assert "No space left" in problems(server, "backup-failed")[0]["text"]


@pytest.mark.full
def test_full_disk_has_no_room_for_a_state_and_its_error_names_the_states(usb, server):
    client = server.client()
    filler = usb.folder / "lost+found" / "filler"
    client.put_object(Bucket="bucket", Key="old", Body=os.urandom(25 * MB))
    run("backup", server.data, usb.folder)
    client.delete_object(Bucket="bucket", Key="old")
    disk = os.statvfs(usb.folder)
    size = (usb.folder / "metadata.db").stat().st_size
    # The rest is enough for the new database, but not for the folders of a state.
    filler.write_bytes(bytes(disk.f_bavail * disk.f_frsize - size - 150 * disk.f_frsize))
    refusal = run("backup", server.data, usb.folder, status=2)
    assert "too little free space" in refusal
    assert "previous state" in refusal
    filler.unlink()
    client.put_object(Bucket="bucket", Key="new", Body=os.urandom(35 * MB))
    output = run("backup", server.data, usb.folder, status=2)
    (state,) = usb.folder.glob("earlier-*")
    assert "No space left" in output
    assert f"The oldest is {state}" in output
