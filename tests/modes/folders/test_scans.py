"""A running server lists the files that other programs add, change and remove."""

import hashlib
from collections.abc import Callable

from tests.modes.folders.folder_server import share_of, write
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for


def listed(server: ServerProcess, bucket: str) -> dict[str, str]:
    pages = server.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    return {entry["Key"]: entry["ETag"].strip('"') for page in pages for entry in page.get("Contents", ())}


def md5(content: bytes) -> str:
    return hashlib.md5(content).hexdigest()


def test_first_listing_is_complete_and_later_changes_follow(own_server: Callable[..., ServerProcess]) -> None:
    server = own_server()
    photos = share_of(server) / "photos"
    for name in ("a/1", "a/2", "changed", "removed"):
        write(photos / name, b"old")
    server.start()
    assert [bucket["Name"] for bucket in server.s3.list_buckets()["Buckets"]] == ["photos"]
    assert listed(server, "photos") == dict.fromkeys(("a/1", "a/2", "changed", "removed"), md5(b"old"))
    (photos / "a").rename(photos / "b")
    (photos / "removed").unlink()
    write(photos / "changed", b"new")
    expected = {"b/1": md5(b"old"), "b/2": md5(b"old"), "changed": md5(b"new")}
    wait_for(lambda: listed(server, "photos") == expected)
