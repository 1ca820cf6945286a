"""The objects' disks are judged together, and the metadata's disk alone."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore.sqlite.plugin import find_full_disks
from bleepstore.storage import DiskStatus
from bleepstore_backend_local.disks.total_space import space_measures

pytestmark = pytest.mark.anyio

MIB = 1024**2
GIB = 1024**3
FULL = DiskStatus(path="/full", size=20 * GIB, free=MIB, file_system=1)
LARGE = DiskStatus(path="/large", size=200 * GIB, free=190 * GIB, file_system=2)
SSD = DiskStatus(path="/ssd", size=10 * GIB, free=9 * GIB, file_system=3)


@pytest.fixture
def anyio_backend():
    return "asyncio"


def engine(*disks):
    async def measures():
        return space_measures(disks)

    async def listed():
        return disks if len(disks) > 1 else ()

    return SimpleNamespace(measures=measures, disks=listed, read_only=False)


async def problems(metadata, *disks, backend="local"):
    services = SimpleNamespace(
        metadata=engine(metadata),
        storage=engine(*disks),
        objects=SimpleNamespace(is_read_only=False),
        directory=SimpleNamespace(stat=lambda: SimpleNamespace(st_dev=metadata.file_system)),
        settings=SimpleNamespace(storage=SimpleNamespace(backend=backend), sections={}),
    )
    return {problem.id: problem for problem in await find_full_disks(services)}


async def test_full_disk_next_to_a_free_one_is_not_a_problem():
    assert await problems(SSD, FULL, LARGE) == {}


async def test_draining_large_disk_does_not_make_the_others_look_full():
    empty = replace(LARGE, size=10_000 * GIB, free=9_999 * GIB, state="draining")
    assert await problems(SSD, SSD, empty) == {}


async def test_full_first_disk_after_adding_is_a_problem_only_of_the_metadata():
    (problem,) = (await problems(FULL, FULL, LARGE)).values()
    assert problem.id == "disk-full:metadata"
    assert problem.fails_requests is True
    assert "metadata is full" in problem.text
    assert " 1.0 MiB of 20.0 GiB" in problem.text
    assert "`bleepstore disks drain /full`" in problem.remedy


async def test_remedy_for_metadata_on_its_own_disk_names_no_disk_command():
    for disks in ([LARGE], [LARGE, SSD], [replace(FULL, state="drained"), LARGE]):
        assert "bleepstore disks" not in (await problems(FULL, *disks))["disk-full:metadata"].remedy


@pytest.mark.parametrize(("free", "kind"), [(GIB, "disk-nearly-full"), (16 * MIB, "disk-full")])
async def test_disks_are_full_only_if_each_is(free, kind):
    listed = await problems(SSD, replace(FULL, free=16 * MIB), replace(LARGE, free=free))
    assert list(listed) == [f"{kind}:objects"]
    assert "of 220 GiB are free." in listed[f"{kind}:objects"].text
    assert "`bleepstore disks add DIR DISK`" in listed[f"{kind}:objects"].remedy


async def test_text_says_that_the_space_of_a_missing_disk_is_left_out():
    listed = await problems(SSD, FULL, DiskStatus(path="/large", fault="is not mounted"))
    assert "not counting missing" in listed["disk-full:objects"].text


@pytest.mark.parametrize("metadata", [FULL, SSD])
@pytest.mark.parametrize("backend", ["local", "aws"])
async def test_only_a_local_store_is_told_to_add_a_disk(metadata, backend):
    (problem,) = (await problems(metadata, FULL, backend=backend)).values()
    assert ("bleepstore disks add" in problem.remedy) == (backend == "local")
