"""When import and export take an object for one that they have copied, and when they may replace it."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from bleepstore.metadata.replication import KnownVersion
from bleepstore_transfer.import_sources import Item
from bleepstore_transfer.plugin_sources.version_plan import CHANGED, VersionPlan
from bleepstore_transfer.replica_plan import DELETED, HERE, NEW, NO_HISTORY

pytestmark = pytest.mark.anyio
ETAG = "a" * 32
OTHER = "b" * 32
ROW = SimpleNamespace(size=10, etag=ETAG)


def item(size=10, etag=ETAG, modified=5999, version=None):
    return Item(
        bucket="bucket", key="key", place="", size=size, etag=etag, modified=modified, version=version
    )


async def compare(row, item):
    return "" if (row.size, row.etag) == (item.size, item.etag) else "different"


async def decide(metadata, items, *, overwrite=False, documents=()):
    objects = SimpleNamespace(metadata=metadata, _lists_cloud=False)
    plan = VersionPlan(
        services=SimpleNamespace(metadata=metadata, objects=objects),
        bucket=SimpleNamespace(id=1, name="bucket", documents=documents),
        compare=compare,
        overwrite=overwrite,
        keeps_null=True,
    )
    return [decision.kind for decision in await plan.decide(items)]


async def decisions(items, *, overwrite, row=None, history=None):
    """Without a history, the bucket has no versioning."""
    metadata = AsyncMock()
    metadata.object.return_value = (None, row)
    metadata.replication.key_history.return_value = history
    return await decide(metadata, items, overwrite=overwrite, documents=["versioning"] if history else [])


@pytest.mark.parametrize(
    ("row", "source", "by_default", "with_overwrite"),
    [(None, item(), NEW, NEW), (ROW, item(), HERE, HERE), (ROW, item(size=11), CHANGED, NEW)],
)
async def test_import_of_a_volume_replaces_an_object_only_with_overwrite(
    row, source, by_default, with_overwrite
):
    assert await decisions([source], row=row, overwrite=False) == [by_default]
    assert await decisions([source], row=row, overwrite=True) == [with_overwrite]


@pytest.mark.parametrize(
    ("stored", "items", "by_default", "with_overwrite"),
    [
        ((None, 1, ETAG, False), [item()], [HERE], [HERE]),
        ((None, 5999, OTHER, False), [item()], [CHANGED], [NEW]),
        (("id", 5999, OTHER, False), [item(version="id")], [CHANGED], [CHANGED]),
        (("id", 5999, "", False), [item(version="id")], [CHANGED], [CHANGED]),
        ((None, 1, OTHER, False), [item(), item(version="new")], [CHANGED, NEW], [CHANGED, NEW]),
        ((None, 5999, OTHER, False), [replace(item(etag=""), marker=True)], [CHANGED], [NEW]),
        (("id", 5999, ETAG, False), [item()], [HERE], [HERE]),
        (("id", 5999, ETAG, True), [item()], [NEW], [NEW]),
        (("id", 6000, ETAG, False), [item()], [CHANGED], [NEW]),
        (("id", 1, ETAG, True), [item(version="id"), item(version="gone")], [HERE, DELETED], [HERE, DELETED]),
    ],
)
async def test_import_of_a_volume_replaces_or_hides_a_version_only_with_overwrite(
    stored, items, by_default, with_overwrite
):
    versions = {1: KnownVersion("oldest", 0, "", is_replica=True), 2: KnownVersion(*stored)}
    history = NO_HISTORY._replace(versions=versions, deleted=frozenset({"gone"}))
    row = SimpleNamespace(size=10, etag=versions[2].etag)
    assert await decisions(items, row=row, history=history, overwrite=False) == by_default
    assert await decisions(items, row=row, history=history, overwrite=True) == with_overwrite


@pytest.mark.parametrize("items", [[item(version="id")], [item(), item(version="id")]])
async def test_versions_are_compared_by_id_even_before_the_bucket_has_versioning(items):
    metadata = AsyncMock()
    metadata.object.return_value = (None, ROW)
    metadata.replication.key_history.return_value = NO_HISTORY
    assert await decide(metadata, items) == [NEW] * len(items)


async def test_store_without_version_ids_compares_the_latest_object():
    metadata = AsyncMock(replication=None)
    metadata.object.return_value = (None, ROW)
    items = [item(size=11, version="id")]
    assert await decide(metadata, items) == [CHANGED]
