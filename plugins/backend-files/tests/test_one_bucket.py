"""The layout in which the served folder is the only bucket."""

import pytest
from bleepstore.storage import Unsupported

pytestmark = pytest.mark.anyio


@pytest.fixture
def as_bucket():
    return "b"


async def test_all_names_at_the_top_are_keys(share):
    keys = [".hidden/k", "My Photos/cat.jpg", "b/k", "loose.jpg"]
    for key in keys:
        share.write(key, key.encode())
    assert await share.backend.scan_buckets() == ["b"]
    assert await share.scan() == keys
    assert [await share.read(await share.blob(key)) for key in keys] == [key.encode() for key in keys]
    await share.put("New/k")
    assert (share.root / "New/k").read_bytes() == b"ours"


@pytest.mark.parametrize("key", [".bleepstore", ".bleepstore/", ".bleepstore/store", ".bleepstore/new"])
async def test_no_key_reaches_the_mark(share, key):
    assert await share.backend.stat(f"b/{key}") is None
    with pytest.raises(Unsupported, match="reserved"):
        await share.put(key)
    assert (share.root / ".bleepstore/store").read_text() == "store 2\n"


async def test_other_bucket_is_not_found_or_created_and_the_folder_is_not_removed(share):
    share.write("other/k")
    assert not await share.backend.has_bucket("other")
    assert await share.backend.stat("other/k") is None
    assert await share.scan("other") == []
    with pytest.raises(Unsupported, match="as the bucket b"):
        await share.backend.create_bucket("new")
    with pytest.raises(Unsupported, match="as the bucket b"):
        await share.put("k", bucket="other")
    await share.delete("other/k")
    await share.backend.delete_bucket("other")
    with pytest.raises(Unsupported, match="served folder itself"):
        await share.backend.delete_bucket("b")
    assert share.names() == ["other"]


async def test_mark_follows_the_layout(share):
    share.as_bucket = None
    await share.start()
    assert (share.root / ".bleepstore/store").read_text() == "store 1\n"
