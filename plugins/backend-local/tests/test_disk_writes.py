"""The choice of a disk, and writes that continue on another one. The sizes of the disks are simulated."""

import asyncio
import errno
import fcntl
import os
import random
import threading
from collections import Counter
from dataclasses import replace
from functools import partial
from itertools import pairwise
from pathlib import Path
from time import monotonic

import pytest
from bleepstore.storage import BackendFailed, OutOfSpace, Target, Unavailable
from bleepstore_backend_local.blobs import direct_writes, mount_table, staging
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks import disk_file, free_space
from bleepstore_backend_local.disks.database_space import kept_for_database, needed_by_database
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.disks.disk_selection import choose_target, least_for_database
from bleepstore_backend_local.disks.free_space import Usage

from .conftest import new_name

pytestmark = [pytest.mark.anyio, pytest.mark.usefixtures("few_folders")]

MIB = 1024 * 1024
SIZE = 1000 * MIB
DATA = random.Random(1).randbytes(3 * MIB + 17)
PIECES = [DATA[start : start + MIB] for start in range(0, len(DATA), MIB)]
UNEVEN = [DATA[start:end] for start, end in pairwise((0, 9, MIB + 5, MIB + 70, 2 * MIB + 4001, len(DATA)))]
"""Each piece leaves a tail, and two do not complete a page."""


class Disks:
    """``first``, ``second`` and ``third``. New files go to ``second``, and then to ``third``."""

    def __init__(self, root, monkeypatch):
        self.root = root
        self.folders = {"first": root, "second": root.with_name("second"), "third": root.with_name("third")}
        self.free = {"first": 100 * MIB, "second": 900 * MIB, "third": 500 * MIB}
        """The free bytes before the files of the test are subtracted."""
        self.changes = {}
        self._monkeypatch = monkeypatch
        for name in ("second", "third"):
            self.folders[name].mkdir()
            add_disk(root, self.folders[name])
        monkeypatch.setattr(disk_file, "allocate", lambda *_: False)
        for module in (free_space, disk_file):
            monkeypatch.setattr(module, "usage_of", self.usage_of)

    def name_of(self, file):
        for name, folder in self.folders.items():
            if isinstance(file, int):
                inodes = [_status(path).st_ino for path in folder.glob("tmp/*")]
                if os.fstat(file).st_ino in inodes:
                    return name
            elif Path(file).is_relative_to(folder):
                return name
        return None

    def usage_of(self, file):
        name = self.name_of(file)
        free = self.free[name] - sum(_status(path).st_size for path in self.paths(name))
        usage = Usage(list(self.folders).index(name), SIZE, SIZE - free, free, 1e6, False, monotonic())
        return replace(usage, **self.changes.get(name, {}))

    def paths(self, name):
        return [*self.folders[name].glob("tmp/*"), *self.folders[name].glob("blobs/*/*")]

    def files(self):
        return Counter(name for name in self.folders for _ in self.paths(name))

    def fail(self, operation, number, *names, after=0, module=staging):
        """Let a function of a module fail on these disks. Returns the number of calls for each disk."""
        module = os if operation == "rename" else module
        real = getattr(module, operation)
        calls = Counter()

        def failing(file, *arguments):
            calls[name := self.name_of(file)] += 1
            if name in names and calls[name] > after:
                if operation == "write_all":
                    real(file, arguments[0][:5])
                raise OSError(number, os.strerror(number))
            return real(file, *arguments)

        self._monkeypatch.setattr(module, operation, failing)
        return calls

    def fail_directly(self, number, *names, after):
        """Let direct writes fail on these disks after half of their bytes. Returns their numbers."""
        calls = Counter()

        def failing(real, file, *arguments):
            written = real(file, *arguments)
            if fcntl.fcntl(file, fcntl.F_GETFL) & direct_writes.O_DIRECT:
                calls[name := self.name_of(file)] += 1
                if name in names and calls[name] > after:
                    os.ftruncate(file, os.fstat(file).st_size - written // 2)
                    raise OSError(number, os.strerror(number))
            return written

        for name in ("write", "writev", "pwrite", "pwritev"):
            self._monkeypatch.setattr(os, name, partial(failing, getattr(os, name)))
        return calls

    def retire(self, name):
        disks = read_list(self.root)
        number = list(self.folders).index(name)
        disks[number] = replace(disks[number], state="draining")
        write_list(self.root, disks)

    def unmount(self, name):
        self.folders[name].rename(self.root.with_name("away"))
        self.folders[name].mkdir()


def _status(path):
    try:
        return path.stat()
    except FileNotFoundError:
        return os.stat_result((0,) * 10)


@pytest.fixture
async def disks(storage, root, monkeypatch):
    monkeypatch.setattr("bleepstore_backend_local.disks.disk_selection.FIRST_ANSWER", 30)
    return Disks(root, monkeypatch)


@pytest.fixture
def direct(storage, root):
    """DATA is written past the page cache. Name it before ``disks``."""
    if not direct_writes.O_DIRECT:
        pytest.skip("only Linux has O_DIRECT")
    with (root / "probe").open("wb") as file:
        if not direct_writes.bypass_cache(file.fileno()):
            pytest.skip("the temporary folder does not support direct writes")
    storage.direct_size = MIB // 2
    storage.direct_on_btrfs = True


def stage(storage, size=None, **options):
    return storage.stage(new_name(), size=size, **options)


async def send(staged, way="write", pieces=PIECES):
    """Write DATA as the core does. Checks that each piece is verified once."""
    verified = []
    try:
        if way == "whole":
            blob = await staged.publish_whole(DATA, lambda: verified.append(DATA))
        else:
            for piece in pieces:
                if way == "unverified":
                    await staged.write_unverified(piece, lambda piece=piece: verified.append(piece))
                else:
                    await staged.write(piece)
            blob = await staged.publish()
    except BaseException:
        await staged.discard()
        raise
    await staged.settle()
    assert way == "write" or b"".join(verified) == DATA
    return blob


async def test_new_file_goes_to_smallest_share_and_not_to_most_free_bytes(storage, disks, put):
    disks.changes["third"] = {"used": MIB}
    await put(b"data")
    assert disks.files() == {"third": 1}


@pytest.mark.parametrize("change", [{"free": MIB, "used": 0}, {"free_inodes": 15}, {"is_read_only": True}])
async def test_least_full_disk_is_skipped_if_it_cannot_take_the_file(storage, disks, change):
    disks.changes["second"] = change
    await send(await stage(storage, len(DATA)))
    assert disks.files() == {"third": 1}


async def test_folders_of_one_file_system_take_turns(storage, disks, put):
    disks.changes = {name: {"file_system": 7} for name in disks.folders}
    for _ in range(6):
        await put(b"data")
    assert disks.files() == {"first": 2, "second": 2, "third": 2}


async def test_writes_in_flight_count_as_used_until_they_are_discarded(storage, disks, put):
    disks.free["third"] = 880 * MIB
    writes = [await stage(storage, 10 * MIB) for _ in range(50)]
    spaces = storage.disk_set().spaces.values()
    assert sorted(space.promised // (10 * MIB) for space in spaces) == [0, 24, 26]
    await asyncio.gather(*(staged.discard() for staged in writes))
    await put(b"data")
    assert not any(space.promised for space in spaces)


async def test_write_does_not_wait_for_disk_that_hangs(storage, disks, put, monkeypatch):
    await put(b"data")
    answer = threading.Event()

    def hanging(file):
        if disks.name_of(file) == "third":
            answer.wait()
        return disks.usage_of(file)

    monkeypatch.setattr(free_space, "usage_of", hanging)
    monkeypatch.setattr(free_space, "MAX_AGE", 0)
    try:
        await asyncio.wait_for(put(b"data"), 30)
    finally:
        answer.set()
    assert disks.files() == {"second": 2}


async def test_file_larger_than_any_free_space_is_refused_until_another_process_deletes(storage, disks):
    with pytest.raises(OutOfSpace, match=r"no active disk .* 996147200 bytes"):
        await stage(storage, 950 * MIB)
    disks.free["third"] = 990 * MIB
    await (await stage(storage, 950 * MIB)).discard()


async def test_write_without_room_is_unavailable_if_a_disk_is_missing(storage, disks):
    disks.unmount("second")
    with pytest.raises(Unavailable, match=r"second .*and no other disk has space"):
        await stage(storage, 600 * MIB)


@pytest.mark.parametrize("way", ["write", "unverified", "whole"])
@pytest.mark.parametrize(
    ("operation", "number", "after"),
    [
        ("write_all", errno.ENOSPC, 0),
        ("write_all", errno.EDQUOT, 1),
        ("write_all", errno.EROFS, 1),
        ("sync_file", errno.EIO, 0),
        ("rename", errno.ENOSPC, 0),
        ("sync_folder", errno.EIO, 0),
    ],
)
async def test_write_continues_on_next_disk(storage, disks, read, in_flight, way, operation, number, after):
    calls = disks.fail(operation, number, "second", after=after)
    target = Target(bucket="photos", key="a", label=b"label")
    blob = await send(await stage(storage, len(DATA), target=target), way)
    assert calls["second"] == after + 1
    assert disks.files() == {"third": 1}
    assert await read(blob) == DATA
    assert await storage.read_label(blob.name) == b"label" or storage.disk_set().further[1].label_failed
    await storage.stop()
    assert in_flight() == []


@pytest.mark.parametrize("size", [None, len(DATA)])
@pytest.mark.parametrize(("way", "after"), [("whole", 0), ("write", 0), ("write", 2), ("unverified", 1)])
async def test_failed_direct_write_continues_on_next_disk(storage, direct, disks, read, size, way, after):
    calls = disks.fail_directly(errno.ENOSPC, "second", after=after)
    assert await read(await send(await stage(storage, size), way, UNEVEN)) == DATA
    assert calls["second"] == after + 1
    assert calls["third"] > 0
    assert disks.files() == {"third": 1}


@pytest.mark.parametrize(
    ("btrfs", "is_set", "is_direct"),
    [("second", False, False), ("second", True, True), ("first", False, True)],
)
async def test_each_disk_avoids_direct_writes_only_if_it_has_btrfs(
    storage, direct, disks, monkeypatch, btrfs, is_set, is_direct
):
    monkeypatch.setattr(mount_table, "type_of", lambda path: "btrfs" if disks.name_of(path) == btrfs else "")
    storage.direct_on_btrfs = is_set
    calls = disks.fail_directly(errno.ENOSPC, after=0)
    await send(await stage(storage))
    assert (calls["second"] > 0) == is_direct
    assert disks.files() == {"second": 1}


@pytest.mark.parametrize("way", ["whole", "unverified"])
@pytest.mark.parametrize(
    ("module", "operation"),
    [(staging, "sync_folder"), (staging, "sync_file"), (direct_writes, "write_all")],
    ids=["folder", "sync", "tail"],
)
async def test_failure_after_direct_writes_continues_on_next_disk(
    storage, direct, disks, read, way, module, operation
):
    written = disks.fail_directly(0, after=0)
    calls = disks.fail(operation, errno.ENOSPC, "second", module=module)
    assert await read(await send(await stage(storage, len(DATA)), way, UNEVEN)) == DATA
    assert calls["second"] == 1
    assert set(written) == {"second", "third"}
    assert disks.files() == {"third": 1}


async def test_direct_write_continues_if_the_next_disk_fails_during_the_copy(storage, direct, disks, read):
    calls = disks.fail_directly(errno.EIO, "second", "third", after=1)
    assert await read(await send(await stage(storage), pieces=UNEVEN)) == DATA
    assert calls["second"] == 2
    assert calls["third"] == 2
    assert disks.files() == {"first": 1}


async def test_direct_write_that_all_disks_refuse_leaves_nothing(storage, direct, disks, in_flight):
    disks.fail_directly(errno.ENOSPC, *disks.folders, after=1)
    with pytest.raises(OutOfSpace):
        await send(await stage(storage), pieces=UNEVEN)
    assert disks.files() == {}
    assert in_flight() == []


async def test_direct_write_keeps_its_tail_when_it_takes_space_of_database(storage, direct, disks, read):
    disks.free = {"first": needed_by_database(SIZE) + 3 * MIB, "second": 0, "third": 0}
    calls = disks.fail_directly(0, after=0)
    assert await read(await send(await stage(storage), pieces=UNEVEN)) == DATA
    assert calls == {"first": 3}


async def test_write_continues_if_the_trailer_has_no_room(storage, disks, read):
    disks.fail("write_all", errno.ENOSPC, "second", after=len(PIECES))
    assert await read(await send(await stage(storage))) == DATA
    assert disks.files() == {"third": 1}


async def test_write_continues_if_the_next_disk_fails_during_the_copy(storage, disks, read):
    disks.fail("write_all", errno.ENOSPC, "second", "third", after=1)
    assert await read(await send(await stage(storage))) == DATA
    assert disks.files() == {"first": 1}


@pytest.mark.parametrize(("number", "fault"), [(errno.ENOSPC, OutOfSpace), (errno.EIO, Unavailable)])
@pytest.mark.parametrize("way", ["write", "whole"])
async def test_write_that_all_disks_refuse_leaves_nothing(storage, disks, in_flight, number, fault, way):
    disks.fail("write_all", number, *disks.folders, after=1)
    with pytest.raises(fault):
        await send(await stage(storage), way)
    assert disks.files() == {}
    assert in_flight() == []


@pytest.mark.parametrize("name", ["first", "second"])
async def test_write_leaves_disk_whose_drain_began_after_the_choice(storage, disks, name):
    disks.free |= {"second": 100 * MIB, name: 900 * MIB}
    staged = await stage(storage)
    disks.retire(name)
    await send(staged)
    assert disks.files() == {"third": 1}


async def test_write_leaves_disk_that_was_unmounted_after_the_choice(storage, disks):
    staged = await stage(storage)
    disks.unmount("second")
    await send(staged)
    assert disks.files() == {"third": 1}
    assert not list(disks.folders["second"].iterdir())


async def test_bytes_that_a_failed_sync_lost_are_not_copied(storage, disks, monkeypatch):
    def lose_page(file):
        os.pwrite(file, bytes(4096), 0)
        raise OSError(errno.EIO, "Input/output error")

    monkeypatch.setattr(staging, "sync_file", lose_page)
    with pytest.raises(Unavailable, match="second failed during a write"):
        await send(await stage(storage))
    assert disks.files() == {}


async def test_wrong_digest_of_refused_piece_fails_the_write(storage, disks):
    def refuse():
        raise ValueError("wrong digest")

    disks.fail("write_all", errno.ENOSPC, "second")
    whole = await stage(storage)
    pieces = await stage(storage)
    await pieces.write_unverified(DATA, refuse)
    for publishing, staged in ((pieces.publish(), pieces), (whole.publish_whole(DATA, refuse), whole)):
        with pytest.raises(ValueError, match="wrong digest"):
            await publishing
        await staged.discard()
    assert disks.files() == {}


async def test_failing_journal_is_not_blamed_on_a_disk(storage, disks, put):
    storage.journal.close()
    with pytest.raises(BackendFailed):
        await put(b"data")
    assert not any(space.write_fault for space in storage.disk_set().spaces.values())


async def test_discard_after_cancelled_move_removes_both_files(storage, disks, in_flight, monkeypatch):
    disks.fail("write_all", errno.ENOSPC, "second", after=2)
    failing = staging.write_all
    copying = threading.Event()
    proceed = threading.Event()

    def held(file, data):
        if disks.name_of(file) == "third":
            copying.set()
            proceed.wait(30)
        failing(file, data)

    monkeypatch.setattr(staging, "write_all", held)
    sending = asyncio.create_task(send(await stage(storage)))
    await asyncio.to_thread(copying.wait, 30)
    assert disks.files() == {"second": 1, "third": 1}
    sending.cancel()
    proceed.set()
    await asyncio.wait((sending,))
    assert sending.cancelled()
    assert disks.files() == {}
    assert in_flight() == []


async def test_files_leave_space_of_database_while_another_disk_has_room(storage, disks, read):
    disks.free["first"] = needed_by_database(SIZE) + 3 * MIB
    disks.changes["first"] = {"used": 0}
    for size in (None, len(DATA)):
        assert await read(await send(await stage(storage, size))) == DATA
    assert disks.files() == {"second": 2}


@pytest.mark.parametrize("size", [None, len(DATA)])
async def test_file_takes_space_of_database_if_no_other_disk_has_room(storage, disks, read, size):
    disks.free = {"first": needed_by_database(SIZE) + 3 * MIB, "second": 0, "third": 0}
    assert await read(await send(await stage(storage, size))) == DATA


@pytest.mark.parametrize("size", [None, len(DATA)])
async def test_file_never_takes_last_space_of_database(storage, disks, size):
    disks.free = {"first": least_for_database(SIZE) + 2 * MIB, "second": 0, "third": 0}
    with pytest.raises(OutOfSpace):
        await send(await stage(storage, size))
    assert disks.files() == {}


async def test_files_leave_space_of_database_on_a_further_disk(storage, disks):
    storage.disk_set().database_file_system = 1
    disks.free = {"first": 0, "second": kept_for_database(SIZE) + MIB, "third": 0}
    with pytest.raises(OutOfSpace):
        await send(await stage(storage, len(DATA)))


async def test_files_do_not_fill_space_that_was_freed_for_database(storage, disks, put):
    disks.changes["first"] = {"used": 0}
    disks.free["first"] = MIB
    await put(b"data")
    disks.free["first"] = kept_for_database(SIZE)
    await storage.disk_set().spaces[storage].measure()
    await put(b"data")
    assert disks.files() == {"second": 2}


async def test_space_that_is_left_free_is_used_only_if_no_other_disk_has_room(storage, disks):
    disks.changes["first"] = {"used": 0}
    disk_set = storage.disk_set()
    assert await choose_target(disk_set, MIB) is storage
    usage = disk_set.spaces[storage].usage
    storage.leave_free(usage.file_system, usage.free)
    assert await choose_target(disk_set, MIB) is not storage
    assert await choose_target(disk_set, MIB, disk_set.further) is storage


async def test_target_of_move_is_not_excluded_and_leaves_space_of_database(storage, disks):
    disk_set = storage.disk_set()
    second, third = disk_set.further
    assert await choose_target(disk_set, MIB, [second]) is third
    assert await choose_target(disk_set, MIB, [second, third]) is storage
    with pytest.raises(OutOfSpace):
        await choose_target(disk_set, 101 * MIB - kept_for_database(SIZE), [second, third])


async def test_disk_that_fails_writes_is_reported_and_avoided_until_it_works(storage, disks, put):
    calls = disks.fail("sync_file", errno.EIO, "second")
    for _ in range(3):
        await put(b"data")
    assert calls == {"second": 1, "third": 3}
    faults = [disk.write_fault for disk in await storage.disks()]
    assert faults == ["", "cannot be written (Input/output error)", ""]
    disk_set = storage.disk_set()
    space = disk_set.spaces[disk_set.further[0]]
    space.avoided_until = 0
    await space.measure()
    assert not any(disk.write_fault for disk in await storage.disks())
