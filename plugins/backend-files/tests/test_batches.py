"""The lookups with which a scan adopts many files."""

import hashlib
import os

import pytest
from bleepstore_backend_files.lookups import batches
from bleepstore_backend_files.safe_access import tree

pytestmark = pytest.mark.anyio


async def etags(share, *keys):
    states = await share.backend.stat_many([f"b/{key}" for key in keys], hashed=10)
    return [state and state.etag for state in states.values()]


async def test_only_unlisted_names_need_a_check_of_their_spelling(share, monkeypatch):
    for key in ("one", "two", "folder/inner"):
        share.write(key, b"")
    monkeypatch.setattr(tree, "is_spelled", lambda _, name: name not in ("one", "two"))
    assert await etags(share, "one", "two", "folder", "gone") == [hashlib.md5().hexdigest()] * 2 + [None] * 2
    monkeypatch.setattr(batches, "LISTED_PER_FILE", 0)
    assert await etags(share, "one", "two") == [None, None]


@pytest.mark.skipif(not hasattr(os, "O_NOATIME"), reason="only Linux has O_NOATIME")
async def test_hashing_keeps_the_atime_if_that_is_permitted(share, monkeypatch):
    def refuse(path, flags, *, dir_fd=None, original=os.open):
        if flags & os.O_NOATIME:
            raise PermissionError
        return original(path, flags, dir_fd=dir_fd)

    os.utime(path := share.write("file", b"x"), (1, 2))
    assert await etags(share, "file") == [hashlib.md5(b"x").hexdigest()]
    assert path.stat().st_atime == 1
    monkeypatch.setattr(os, "open", refuse)
    assert await etags(share, "file") == [hashlib.md5(b"x").hexdigest()]
