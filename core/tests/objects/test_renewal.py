"""Reads of objects whose blobs no longer exist."""

from typing import Any

import pytest
from bleepstore.metadata import BucketRecord, ObjectProperties, ObjectRecord
from bleepstore.objects.local import LocalObjects
from bleepstore.storage import BlobMissing

pytestmark = pytest.mark.anyio


class Node:
    """The metadata of a node that is behind, and gets a newer row when it waits for the log."""

    def __init__(self, row: Any, newer: Any) -> None:
        self.row = row
        self.newer = newer

    async def current(self) -> None:
        self.row = self.newer

    async def object(self, bucket: str, key: str, version: str | None) -> tuple[None, Any]:
        return None, self.row


BUCKET = BucketRecord(id=1, name="bucket", owner="", region="", created=0)


def record(seq: int) -> ObjectRecord:
    place = {"bucket": 1, "key": "key", "version": None}
    content = {"size": 1, "etag": "", "blob": f"blob-{seq}"}
    return ObjectRecord(**place, **content, seq=seq, modified=0, properties=ObjectProperties(owner=""))


@pytest.mark.parametrize("newer", [record(2), None])
async def test_renewal_on_a_node_that_is_behind_returns_the_newer_row(newer: ObjectRecord | None) -> None:
    node: Any = Node(record(1), newer)
    objects = LocalObjects(node, node, str, inline_limit=0)
    renewed = await objects.renew(BUCKET, record(1))
    assert renewed is newer


async def test_renewal_of_an_unchanged_row_is_blob_missing() -> None:
    node: Any = Node(record(1), record(1))
    objects = LocalObjects(node, node, str, inline_limit=0)
    with pytest.raises(BlobMissing, match="blob-1"):
        await objects.renew(BUCKET, record(1))
