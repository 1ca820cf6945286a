"""The parts of a run to a URL that need no process: its work files, and the order of its writes."""

import asyncio
import random
import shutil
import zlib
from types import SimpleNamespace

import pytest
from bleepstore.problems import BackupRun
from bleepstore.storage import Blob
from bleepstore.terminal import CommandFailed
from bleepstore_backend_local.disks.database_space import kept_for_database
from bleepstore_backup.saving.destination import Destination, check_mounted
from bleepstore_backup.targets.database_files import pack_base
from bleepstore_backup.targets.files import TargetFiles
from bleepstore_backup.targets.local_record import locked_record
from bleepstore_backup.targets.saving import sending
from bleepstore_backup.targets.saving.work_files import with_work_files

pytestmark = pytest.mark.anyio


@pytest.fixture
def disk(tmp_path, monkeypatch):
    """It has just the room for a copy of the database without its log."""
    (tmp_path / "metadata.db").write_bytes(bytes(1000))
    usage = SimpleNamespace(total=10**10, free=kept_for_database(10**10) + 1000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    return usage


async def test_copy_is_refused_if_the_log_does_not_fit_above_the_reserve(tmp_path, disk):
    await with_work_files(tmp_path, tmp_path / "metadata.db", lambda: asyncio.sleep(0))
    (tmp_path / "metadata.db-wal").write_bytes(b"x")
    with pytest.raises(CommandFailed, match="free some space"):
        await with_work_files(tmp_path, tmp_path / "metadata.db", lambda: asyncio.sleep(0))


async def test_copy_is_given_up_when_clients_need_its_space(tmp_path, disk):
    async def work():
        (tmp_path / "copy.db").touch()
        disk.free -= 1001
        await asyncio.Event().wait()

    with pytest.raises(CommandFailed, match="free some space"):
        await with_work_files(tmp_path, tmp_path / "metadata.db", work)
    assert not (tmp_path / "copy.db").exists()


async def test_slow_blobs_delay_no_others_and_few_large_ones_are_sent_at_once(tmp_path, monkeypatch):
    sizes = [6 * 2**30] * (sending.LARGE_AT_ONCE + 1) + [100] * 30
    waiting = []
    small = []
    finish = asyncio.Event()

    async def send_blob(files, source, blob):
        (waiting if blob.size > 100 else small).append(blob)
        if len(small) == 30 and not finish.is_set():
            assert len(waiting) == sending.LARGE_AT_ONCE
            finish.set()
        if blob.size > 100:
            await finish.wait()

    async def blobs():
        for number, size in [*enumerate(sizes)] * 2:
            yield Blob(name=f"{number:032x}", size=size)

    monkeypatch.setattr(sending, "send_blob", send_blob)
    with locked_record(tmp_path, "file:///target") as record:
        sender = sending.Sending(TargetFiles("s3://bucket", None, [b""]), record, None)
        assert await sender.find(blobs()) == sum(sizes)
        await asyncio.wait_for(sender.send(), 60)
        assert await sender.find(blobs()) == 0


async def test_target_on_the_disk_of_the_store_leaves_its_reserve(tmp_path, disk):
    async def blobs():
        yield Blob(name="0" * 32, size=1001)

    with locked_record(tmp_path, url := f"file://{tmp_path}") as record:
        sender = sending.Sending(TargetFiles(url, None, [b""]), record, None)
        await sender.find(blobs())
        with pytest.raises(CommandFailed, match=r"store needs .*target is full"):
            await sender.send()


def test_folder_url_is_refused_if_its_last_backup_went_to_a_mounted_disk(tmp_path):
    on_root = Destination("root", "/", same_disk=False)
    url = f"file://{tmp_path}/usb/target"
    runs = [BackupRun(place=url, began=1, file_system="other", mount_point=f"{tmp_path}/usb")]
    with pytest.raises(CommandFailed, match="--allow-unmounted"):
        check_mounted(tmp_path / "usb/target", on_root, runs)
    check_mounted(
        tmp_path / "usb/target", on_root, [*runs, BackupRun(place=url, began=2, **on_root._asdict())]
    )


def test_base_with_random_and_repeated_parts_is_one_zlib_stream(tmp_path):
    content = random.Random(1).randbytes(1_100_000) + bytes(2_000_000)
    (tmp_path / "copy.db").write_bytes(content)
    pack_base(tmp_path / "packed", tmp_path / "copy.db", 1, [b"n" * 16])
    packed = (tmp_path / "packed").read_bytes()
    assert zlib.decompress(packed) == (1).to_bytes(8) + b"n" * 16 + content
    assert len(packed) < 1_200_000
