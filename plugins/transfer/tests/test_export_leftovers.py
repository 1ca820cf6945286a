"""An export to a directory deletes only the unfinished files of exports that have ended."""

from contextlib import asynccontextmanager
from unittest.mock import AsyncMock, Mock

import pytest
from bleepstore.objects.file_tree import FileTree
from bleepstore.terminal import CommandFailed
from bleepstore_transfer.import_sources import SMALL
from bleepstore_transfer.run_report import ObjectFault
from bleepstore_transfer.tree_names import INDEX, PARTIAL
from bleepstore_transfer.tree_target import TreeTarget

pytestmark = pytest.mark.anyio


@asynccontextmanager
async def exporting(root, *, dry_run=False):
    target = TreeTarget(root, Mock(new_id=lambda: "id"))
    try:
        await target.start(Mock(), dry_run=dry_run)
        yield target
    finally:
        await target.stop()


def files_in(root):
    return {path.relative_to(root).as_posix() for path in root.rglob("*") if path.is_file()} - {INDEX}


async def test_export_keeps_files_whose_names_resemble_an_unfinished_one(tmp_path):
    kept = {"partial-results.csv", ".bleepstore-notes", f"old{PARTIAL}1", f"bucket/{PARTIAL}1"}
    (tmp_path / "bucket").mkdir()
    for name in (*kept, f"{PARTIAL}1"):
        (tmp_path / name).touch()
    async with exporting(tmp_path):
        assert files_in(tmp_path) == kept


async def test_dry_run_and_second_export_keep_the_file_of_a_running_export(tmp_path):
    async with exporting(tmp_path):
        (tmp_path / f"{PARTIAL}1").touch()
        async with exporting(tmp_path, dry_run=True):
            pass
        with pytest.raises(CommandFailed, match="another export"):
            async with exporting(tmp_path):
                pass
    assert files_in(tmp_path) == {f"{PARTIAL}1"}


@pytest.mark.parametrize("size", [SMALL, SMALL + 1])
async def test_unreadable_object_does_not_replace_its_earlier_file(tmp_path, monkeypatch, size):
    async def pieces():
        yield b"half"
        raise ObjectFault("damaged")

    monkeypatch.setattr(FileTree, "path_of", AsyncMock(return_value=("photo", "")))
    (tmp_path / "photo").write_bytes(b"earlier")
    async with exporting(tmp_path) as target:
        with pytest.raises(ObjectFault, match="damaged"):
            await target.put(Mock(row=Mock(size=size), read=pieces))
    assert files_in(tmp_path) == {"photo"}
    assert (tmp_path / "photo").read_bytes() == b"earlier"
