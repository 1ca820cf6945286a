"""A name from a damaged or manipulated row becomes neither a path nor a request to another node."""

import pytest
from bleepstore.storage import BackendFailed, Blob, BlobMissing

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("name", ["../in-flight?00", "../../kept00", "damaged"])
async def test_invalid_name_reaches_no_file_and_no_node(cluster, tmp_path, monkeypatch, name):
    files = cluster["a"].files
    kept = tmp_path / "kept00"
    kept.touch()
    files.copies.marks.enter("0" * 32)  # creates the folder
    for method in ("call", "ask"):
        monkeypatch.setattr(files.client, method, lambda *_, **__: pytest.fail("a node was asked"))
    for read in (files.open, files.verify):
        with pytest.raises(BlobMissing, match="is not a valid blob name"):
            await read(Blob(name=name, size=1))
    with pytest.raises(BackendFailed, match="is not a valid blob name"):
        await files.stage(name)
    with pytest.raises(BackendFailed, match="is not a valid blob name"):
        files.copies.marks.enter(name)
    assert await files.read_label(name) is None
    await files.delete(name)
    await files.copies.drop(name, files.membership.others)
    files.copies.marks.forget([name])
    assert kept.exists()
