"""A name from a damaged or manipulated row never becomes a path."""

import pytest
from bleepstore.storage import BackendFailed, Blob, BlobMissing

pytestmark = pytest.mark.anyio


@pytest.fixture(params=["absolute", "relative", "parent", "empty", "zero", "bytes"])
def name(request, tmp_path, root, storage):
    (tmp_path / "kept00").write_text("kept")
    names = {"absolute": str(tmp_path / "kept00"), "relative": "../../../kept00", "parent": ".."}
    return (names | {"empty": "", "zero": "a\0b", "bytes": b"0" * 32})[request.param]


async def test_delete_with_invalid_name_removes_nothing(storage, name, tmp_path):
    await storage.delete(name)
    assert (tmp_path / "kept00").read_text() == "kept"


async def test_read_with_invalid_name_finds_no_blob(storage, name):
    for read in (storage.open, storage.verify):
        with pytest.raises(BlobMissing, match="is not a valid blob name"):
            await read(Blob(name=name, size=4))
    assert await storage.read_label(name) is None


async def test_write_with_invalid_name_is_refused(storage, name):
    with pytest.raises(BackendFailed, match="is not a valid blob name"):
        await storage.stage(name)
