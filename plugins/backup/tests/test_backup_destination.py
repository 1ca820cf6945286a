"""The destinations that ``backup`` refuses, and how it compares disks."""

from pathlib import Path

import pytest
from bleepstore.problems import BackupRun
from bleepstore.sqlite import mount_points
from bleepstore.terminal import CommandFailed
from bleepstore_backup.saving import file_systems
from bleepstore_backup.saving.destination import Destination, check_local, check_mounted, describe

ON_ROOT = Destination("root", "/", same_disk=False)


@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        ("me@nas:/backups", "rsync"),
        ("nas:backups", "rsync"),
        ("me@nas:2026", "rsync"),
        ("sftp://me:hidden@nas/backups", "rsync"),
        ("//nas-1/share", "mount"),
        (r"\\nas\share", "mount"),
        ("s3:bucket/backups", "s3://BUCKET/PREFIX"),
        ("https://host/bucket?signature=hidden", "backup.aws.endpoint_url"),
    ],
)
def test_address_is_refused_without_its_secret(text, remedy):
    with pytest.raises(CommandFailed, match=f"is an address.*{remedy}") as refusal:
        check_local(text)
    assert "hidden" not in str(refusal.value)


@pytest.mark.parametrize(
    "text", ["backup", "./nas:backups", "/mnt/a:b", "2026-01-02T03:00:00", "//tmp/b", "a@b"]
)
def test_local_name_is_accepted(text):
    check_local(text)


def test_mount_point_of_fstab_is_refused_while_it_is_not_mounted(tmp_path, monkeypatch):
    (tmp_path / "fstab").write_text(f"LABEL=backup {tmp_path}/usb ext4 nofail 0 2\n")
    monkeypatch.setattr(mount_points, "FSTAB", tmp_path / "fstab")
    with pytest.raises(CommandFailed, match=r"not mounted.* --allow-unmounted"):
        check_mounted(tmp_path / "usb/daily", ON_ROOT, ())
    check_mounted(tmp_path / "other", ON_ROOT, ())


def test_empty_folder_is_refused_if_its_last_backup_went_to_a_mounted_disk(tmp_path):
    def went(place, mount_point, kind):
        return BackupRun(place=str(place), began=1, file_system=kind, mount_point=str(mount_point))

    usb = tmp_path / "usb"
    (usb / "lost+found").mkdir(parents=True)
    (usb / ".DS_Store").touch()
    runs = [went(usb / "monday", usb, "other"), went(tmp_path / "local", "/", "root")]
    for folder in (usb, usb / "monday", usb / "tuesday"):
        with pytest.raises(CommandFailed, match=f"on the root file system.*disk mounted at {usb}"):
            check_mounted(folder, ON_ROOT, runs)
        check_mounted(folder, Destination("other", str(usb), same_disk=False), runs)  # a rotated disk
    check_mounted(tmp_path / "new", ON_ROOT, runs)
    check_mounted(usb / "friday", ON_ROOT, [*runs, went(usb / "tuesday", "/", "root")])  # allowed before


def test_empty_volume_of_a_container_is_refused_if_it_is_now_on_the_disk_of_the_store(tmp_path):
    def went(name, kind):
        return BackupRun(place=str(tmp_path / name), began=1, file_system=kind, mount_point=str(tmp_path))

    volume = Destination("store", str(tmp_path), same_disk=True)
    with pytest.raises(CommandFailed, match=r"is empty .* store's file system"):
        check_mounted(tmp_path / "tuesday", volume, [went("monday", "other")])
    check_mounted(tmp_path / "tuesday", volume, [went("monday", "store")])
    check_mounted(tmp_path / "friday", volume, [went("monday", "other"), went("tuesday", "store")])


def test_folder_next_to_the_store_is_on_the_same_disk(tmp_path):
    destination = describe(tmp_path / "new/backup", tmp_path / "metadata.db", tmp_path / "objects")
    assert destination.file_system == "store"
    assert destination.same_disk is True


def test_partitions_and_logical_volumes_belong_to_their_disks(tmp_path):
    for partition in ("sda/sda1", "sda/sda2"):
        (tmp_path / partition).mkdir(parents=True)
        (tmp_path / partition / "partition").touch()
    (tmp_path / "dm-0/slaves").mkdir(parents=True)
    (tmp_path / "dm-0/slaves/sda2").symlink_to(tmp_path / "sda/sda2")
    for device in ("sda", "sda/sda1", "dm-0"):
        assert [*map(Path, file_systems._whole_disks(tmp_path / device))] == [tmp_path.resolve() / "sda"]
