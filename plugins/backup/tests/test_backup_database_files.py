"""A database is rebuilt from a base and the pages that differ from it."""

import random
from dataclasses import MISSING, fields, replace

import pytest
from bleepstore.storage import Damaged
from bleepstore_backup.targets import database_files
from bleepstore_backup.targets.database_files import PAGE, PIECE, hashes_of, pieces_of, rebuild
from bleepstore_backup.targets.files import TargetFiles, whole
from bleepstore_backup.targets.points import Point
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend

pytestmark = pytest.mark.anyio
BASE = random.Random(0).randbytes(5 * PAGE)
NAMES = [bytes([number]) * 16 for number in range(3)]


@pytest.fixture
async def files():
    backend = NativeMemoryBackend()
    await backend.start("backups", fresh=True)
    return TargetFiles("memory://", backend, [bytes(32)])


async def saved(files, folder, base, state):
    """Write a base and one point."""
    old = folder / "old.db"
    new = folder / "new.db"
    packed = folder / "packed"
    old.write_bytes(base)
    new.write_bytes(state)
    database_files.pack_base(packed, old, len(NAMES), NAMES)
    await files.write("bases/one", pieces_of(packed), packed.stat().st_size)
    hashes = hashes_of(new)
    pages = hashes.changed_pages(hashes_of(old).pages)
    database_files.pack_difference(packed, new, NAMES, pages)
    unused = {one.name: 0 for one in fields(Point) if one.default is one.default_factory is MISSING}
    point = replace(Point(**unused), number=1, base="one", added=1, removed=2, pages=len(pages))
    point = replace(point, database_size=hashes.size, sha256=hashes.sha256)
    head = point.encode()
    await files.write(point.file, pieces_of(packed, head), len(head) + packed.stat().st_size)
    return point


@pytest.mark.parametrize(
    ("state", "pages"),
    [
        pytest.param(BASE, 0, id="equal"),
        pytest.param(BASE[: PAGE - 1] + b"xy" + BASE[PAGE + 1 :], 2, id="changed"),
        pytest.param(BASE + bytes(2 * PAGE), 2, id="grown"),
        pytest.param(BASE[: 2 * PAGE], 0, id="shrunk"),
        pytest.param(BASE[: PAGE + 512], 1, id="with smaller pages"),
    ],
)
async def test_point_has_only_the_changed_pages(files, tmp_path, state, pages):
    point = await saved(files, tmp_path, BASE, state)
    await rebuild(files, point, tmp_path / "rebuilt")
    assert point.pages == pages
    assert (tmp_path / "rebuilt").read_bytes() == state


async def test_compressible_database_is_unpacked_in_bounded_pieces(files, tmp_path):
    point = await saved(files, tmp_path, bytes(2 * PIECE + PAGE), b"x" * (PIECE + PAGE) + bytes(PIECE))
    await rebuild(files, point, tmp_path / "rebuilt")
    async with database_files.opened_base(files, point.base_file) as (count, base):
        assert [names async for names in database_files.names_in(base, count)] == [NAMES]
        sizes = [len(piece) async for piece in base.rest()]
    assert max(sizes) == PIECE
    assert sum(sizes) == 2 * PIECE + PAGE


async def test_other_base_gives_no_database(files, tmp_path):
    point = await saved(files, tmp_path, BASE, BASE)
    await files.delete(point.base_file)
    await saved(files, tmp_path, BASE[::-1], BASE)  # the point exists, so only the base is written
    with pytest.raises(Damaged, match="do not reproduce"):
        await rebuild(files, point, tmp_path / "rebuilt")
    await files.write(point.base_file, whole(b"not zlib"), 8, replace=True)
    with pytest.raises(Damaged, match="bases/one cannot be decompressed"):
        await rebuild(files, point, tmp_path / "rebuilt")
