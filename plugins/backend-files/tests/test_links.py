"""No link leads out of the folder, and no pipe blocks a thread. The fixture checks the folder outside."""

import os
import shutil

import pytest
from bleepstore.storage import BlobMissing, StoreMismatch, Unavailable, Unsupported

pytestmark = pytest.mark.anyio


def swap(share, name, kind):
    """Replace a name in the served folder."""
    path = share.root / name
    (share.outside / "k").write_bytes(b"secret")
    shutil.rmtree(path) if path.is_dir() else path.unlink(missing_ok=True)
    if kind == "pipe":
        os.mkfifo(path)
    else:
        path.symlink_to(share.outside / "k" if path.name == "k" else share.outside)
    return path


@pytest.mark.parametrize("kind", ["link", pytest.param("pipe", marks=pytest.mark.ci)])
@pytest.mark.parametrize("name", ["b", "b/a", "b/a/k"])
async def test_link_or_pipe_on_the_path_is_not_read_replaced_or_deleted(share, name, kind):
    blob = await share.put("a/k")
    with pytest.raises(Unsupported, match=f"{name} is a (symbolic link|pipe)"):  # noqa: PT012 - it discards
        async with share.sealed("a/k") as staged:
            path = swap(share, name, kind)
            await staged.publish() if name != "b" else await share.put("a/k")
    with pytest.raises(Unsupported, match=f"{name} is a (symbolic link|pipe)"):
        await share.put("a/k")
    with pytest.raises(BlobMissing):
        await share.read(blob)
    assert await share.backend.stat(blob.name) is None
    assert not await share.backend.is_current(blob)
    await share.backend.delete(blob.name, token=blob.token)
    assert path.is_symlink() or path.is_fifo()


async def test_folder_of_drafts_that_is_a_link_refuses_writes(share):
    swap(share, "b/.bleepstore-tmp", "link")
    with pytest.raises(Unsupported, match=r"\.bleepstore-tmp is a symbolic link"):
        await share.put("k")
    await share.backend.abandoned()
    with pytest.raises(Unsupported, match="still contains"):
        await share.backend.delete_bucket("b")
    assert (share.outside / "k").exists()


async def test_draft_that_became_a_link_is_not_published(share):
    (share.outside / "k").write_bytes(b"secret")
    with pytest.raises(Unavailable, match="changed the temporary file"):  # noqa: PT012 - it discards
        async with share.sealed("k") as staged:
            (draft,) = (share.bucket / ".bleepstore-tmp").iterdir()
            draft.unlink()
            draft.symlink_to(share.outside / "k")
            await staged.publish()
    assert share.names() == []


async def test_mark_is_not_written_through_a_link(share):
    swap(share, ".bleepstore", "link")
    with pytest.raises(StoreMismatch, match="is a symbolic link"):
        await share.start(fresh=True)


async def test_mark_that_is_a_pipe_does_not_block_the_start(share):
    swap(share, ".bleepstore/store", "pipe")
    with pytest.raises(StoreMismatch, match="has no mark"):
        await share.start()
