"""Files such as ``.DS_Store`` are objects in a bucket, and count nowhere else."""

import pytest
from bleepstore.storage import NotMounted, Unsupported
from bleepstore_backend_files.safe_access import drafts

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("name", [".DS_Store", "desktop.ini"])]


async def test_files_outside_of_the_keys_are_not_reported_and_keep_no_bucket(share, name):
    await share.put("a//k")
    for folder in ("..", ".bleepstore-tmp", ".bleepstore-escaped"):
        share.write(f"{folder}/{name}")
    await share.delete("a//k")
    assert await share.backend.scan_buckets() == ["b"]
    assert await share.scan() == []
    await share.backend.delete_bucket("b")
    assert not share.bucket.exists()


@pytest.mark.parametrize("prefix", ["", "a//", "._a//"])
async def test_object_with_such_a_name_keeps_its_bucket(share, name, prefix):
    await share.put(prefix + name)
    with pytest.raises(Unsupported):
        await share.backend.delete_bucket("b")
    assert await share.scan() == [prefix + name]


async def test_link_with_such_a_name_is_not_followed(share, name):
    (share.root / name).symlink_to(name)
    assert "b" in await share.backend.scan_buckets()


async def test_upkeep_removes_the_folder_of_an_upload_without_parts(share, monkeypatch, name):
    monkeypatch.setattr(drafts, "GRACE", -1)
    await share.put("k")
    share.write(f".bleepstore-tmp/{'1' * 32}/{name}")
    await share.backend.abandoned()
    assert share.names() == ["k"]


async def test_bare_mount_point_with_such_a_file_is_not_served(share, name):
    share.write("k")
    await share.start(read_only=True)
    await share.scan()
    share.bucket.rename(share.state / "away")
    share.write(name)
    with pytest.raises(NotMounted):
        await share.scan()
