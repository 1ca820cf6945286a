"""The folders of keys count for quotas."""

import shutil

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import share_of
from tests.modes.folders.scanned import QUICK_ROUNDS
from tests.support.status_client import call
from tests.support.waiting import wait_for


@pytest.mark.parametrize(
    "quota", [{"quota": 50 * 4096}, pytest.param({"max_objects": 5}, marks=pytest.mark.full)]
)
def test_empty_keys_cannot_create_more_folders_than_the_quota_allows(own_server, quota):
    server = own_server(prelude=QUICK_ROUNDS, settings={"buckets": [{"small": quota}]}).start()

    def put(top, name="k"):
        try:
            return bool(server.s3.put_object(Bucket="small", Key=f"{top}/{'a/' * 29}{name}", Body=b""))
        except ClientError as error:
            if error.response["Error"]["Code"] != "QuotaExceeded":
                raise
            return False

    assert put(1) is True
    assert put(2) is False
    assert put(1, "other") is True
    assert not (share_of(server) / "small/2").exists()
    shutil.rmtree(share_of(server) / "small/1")
    wait_for(lambda: put(2))


@pytest.mark.full
def test_moves_cannot_create_more_folders_than_the_quota_allows(own_server):
    server = own_server(settings={"buckets": [{"small": {"quota": 50 * 4096}}]}).start()
    folder = share_of(server) / "small"
    deep = "a/" * 60
    server.s3.put_object(Bucket="small", Key="k", Body=b"")
    with pytest.raises(ClientError, match="QuotaExceeded"):
        server.s3.rename_object(Bucket="small", Key=f"{deep}k", RenameSource="small/k")
    (folder / "empty").mkdir()
    for to, remaining in ((deep, [""]), ("near/", [])):
        content = {"destination": "small", "to": to}
        reply = call(
            server, "POST", "buckets", "small", "remove-empty-folders", content=content, prefix="empty/"
        )
        assert reply["remaining"] == remaining
    assert sorted(path.name for path in folder.glob("[!.]*")) == ["k", "near"]
