"""Which changes of a store count as a loss, so that the backup before them is kept."""

import pytest
from bleepstore._time_units import DAY
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.settings import Duration
from bleepstore_backup.saving.removals import find_removal
from bleepstore_backup.targets.saving.losses import is_loss
from bleepstore_testing.kits.metadata.version_tests import set_versioning

pytestmark = pytest.mark.anyio


@pytest.fixture
async def store(store):
    """It has 20 objects with 100,000 bytes."""
    store.section["keep"] = Duration(30 * DAY)
    await store.put("tenth", 10_000)
    await store.put("large", 60_000 - 17)
    for key in "abcdefghijklmnopq":
        await store.put(key, 1, inline=True)
    return store


async def copy_bucket(store, name, *, is_fork=False):
    copy = await store.metadata.apply(BeginCopy, source=store.bucket.id, is_fork=is_fork, name=name)
    await store.metadata.apply(CopyRows, target=copy, rows=100)
    return copy


@pytest.mark.parametrize(
    ("change", "keys", "at_target", "in_folder"),
    [
        ("replace", "ab", False, False),
        ("replace", "abc", True, True),
        ("delete", ["tenth"], False, False),
        ("replace", ["tenth", "a"], True, True),
        ("delete", "abc", True, True),
        ("delete and fork", "abc", True, True),
        ("delete after a snapshot", "abc", True, True),
        ("hide", "abc", True, False),  # the folder still has the versions
    ],
)
async def test_removal_of_more_than_a_tenth_is_a_loss(store, change, keys, at_target, in_folder):
    if change == "delete after a snapshot":
        await copy_bucket(store, "snapshot")
    earlier = await store.back_up()
    image = store.image()
    if change == "hide":
        await set_versioning(store.metadata, store.bucket)
    for key in keys:
        await (store.put(key, 10_000) if change == "replace" else store.delete(key))
    if change == "delete and fork":
        await copy_bucket(store, "fork", is_fork=True)
    assert is_loss(earlier, await store.back_up()) == at_target
    assert bool(find_removal(image / "metadata.db", store.directory / "metadata.db").loss) == in_folder


async def test_old_versions_and_markers_neither_count_as_lost_nor_hide_a_loss(store):
    await set_versioning(store.metadata, store.bucket)
    await store.put("a")
    await store.delete("a")
    await store.put("a")
    await store.put("b")
    await store.back_up()
    await store.put("a")
    point = await store.back_up()
    assert point.lost_objects == 1
    assert point.lost_bytes == 100


async def test_folder_loses_only_the_versions_that_a_removed_snapshot_had_alone(store):
    snapshot = await copy_bucket(store, "snapshot")
    await store.delete("tenth")
    image = store.image()
    await store.delete("a")
    await store.metadata.apply(DropBucket, target=snapshot)
    await store.metadata.apply(DropRows, target=snapshot, rows=100)
    assert find_removal(image / "metadata.db", store.directory / "metadata.db").removed == (2, 10_001)


@pytest.mark.parametrize(("how", "writes"), [("image", 0), ("image", 9), ("restore", 0)])
async def test_store_that_is_older_than_its_folder_is_a_loss(store, how, writes):
    await store.back_up()
    older = store.image() if how == "image" else await store.restored(1)
    await store.put("newer")
    backup = store.image()
    await store.switch_to(older)
    for number in range(writes):
        await store.put(f"other-{number}")
    assert "rolled back" in find_removal(backup / "metadata.db", older / "metadata.db").loss


async def test_point_stays_if_the_last_one_before_the_loss_is_removed(store, target):
    await store.back_up()
    for key in "abc":
        await store.put(key)
        await store.back_up(1)
    await store.remove(2, 3)
    await store.later()
    await store.later()
    assert target.numbers() == [1, 4, 5, 6]


async def test_point_before_a_take_over_stays(store, target):
    await store.back_up()
    image = store.image()
    await store.later(1)
    await store.switch_to(image)
    await store.later(1, take_over=True)
    await store.later()
    await store.later()
    assert target.numbers() == [2, 3, 4, 5]
