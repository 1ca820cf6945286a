"""Copies on other nodes have the label of their blob."""

import os
import secrets

import pytest
from bleepstore.storage import MAX_LABEL, Blob, Target

pytestmark = pytest.mark.anyio
LABEL = os.urandom(MAX_LABEL)


@pytest.fixture
async def blob(cluster) -> Blob:
    files = cluster["a"].files
    target = Target(bucket="b", key="k", label=LABEL)
    staged = await files.stage(files.new_name(secrets.token_hex(16)), target=target)
    await staged.write(b"data")
    blob = await staged.publish()
    await staged.settle()
    return blob


async def test_write_labels_all_copies(cluster, blob):
    assert [await cluster[id].disk.read_label(blob.name) for id in cluster.having(blob)] == [LABEL] * 2


async def test_fetched_copy_has_the_label(cluster, blob):
    cluster["a"].path(blob).unlink()
    await cluster["a"].files.verify(blob)
    assert await cluster["a"].disk.read_label(blob.name) == LABEL


async def test_copy_that_is_sent_later_has_the_label(cluster, blob):
    (other,) = (cluster[id] for id in set("abc") - cluster.having(blob))
    await cluster["a"].files.copies.send(blob, other.membership.me)
    assert await other.disk.read_label(blob.name) == LABEL


async def test_copy_is_fetched_although_no_node_returns_its_label(cluster, blob):
    for node in cluster.nodes.values():
        del node.server._routes["GET", "/labels"]
    cluster["a"].path(blob).unlink()
    await cluster["a"].files.verify(blob)
    assert "a" in cluster.having(blob)
