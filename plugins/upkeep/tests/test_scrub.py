"""A scrub finds all problems and reports nothing else, also during writes and deletes."""

import asyncio
import gc
import sqlite3
import tracemalloc
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import MetadataUnavailable
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.storage import Blob, Damaged, Unavailable
from bleepstore.testing.memory import MemoryBackend
from bleepstore.upkeep.cleanup import remove_garbage
from bleepstore_upkeep.scrubbing import scrub as scrub_module
from bleepstore_upkeep.scrubbing.scrub import Finding, Kind, Scrub
from bleepstore_upkeep.scrubbing.scrub_report import describe

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


class Disk(MemoryBackend):
    """A backend whose blobs can be damaged, and whose reads can be observed."""

    def __init__(self) -> None:
        super().__init__()
        self.damaged: set[str] = set()
        self.unreadable: set[str] = set()
        self.read: list[str] = []
        self.during: dict[str, Callable[[], Any]] = {}

    async def verify(self, blob: Blob) -> None:
        self.read.append(blob.name)
        if act := self.during.pop(blob.name, None):
            await act()
        if blob.name in self.damaged and blob.name in self.memory.blobs:
            raise Damaged(f"block 0 of blob {blob.name} is not what was written")
        if blob.name in self.unreadable:
            raise Unavailable("not now")
        await super().verify(blob)


@pytest.fixture
async def storage(store) -> Disk:
    disk = Disk()
    await disk.start(store.engine.store_id, fresh=True)
    return disk


@pytest.fixture
def put(store, storage, bucket) -> Callable[..., Any]:
    """An object with one stored blob, whose name has the form that the core uses."""

    async def put(key: str, ending: int = 0, **values: Any) -> str:
        blob = f"{store.stamp()['id'][2:]}{ending:02x}"
        await stage(storage, blob)
        await store.put(bucket, key, blob=blob, **values)
        storage.memory.writing.discard(blob)
        return blob

    return put


async def stage(storage: MemoryBackend, name: str) -> None:
    """A published blob of a write in progress."""
    staged = await storage.stage(name)
    await staged.write(b"0123456789")
    await staged.publish()


@pytest.fixture
def scrub(services) -> Callable[..., Any]:
    """Runs a whole scrub with these options, and returns its findings."""

    async def scrub(**options: Any) -> list[Finding]:
        findings: list[Finding] = []
        work = Scrub(services, findings.append, **options)
        await work.run()
        assert sum(work.totals.findings.values()) == len(findings)
        assert work.progress == 1.0
        return findings

    return scrub


def kinds_and_blobs(findings: Sequence[Finding]) -> set[tuple[str, str]]:
    assert len({finding.blob for finding in findings}) == len(findings)
    return {(finding.kind.value, finding.blob) for finding in findings}


def holder_keys(finding: Finding) -> set[tuple[str, str]]:
    return {(holder.bucket, holder.key) for holder in finding.holders}


# --- findings -----------------------------------------------------------------------------------------------


async def test_damage_of_an_older_version_is_found_and_named(scrub, storage, store, bucket, put):
    await store.apply(PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")
    old = await put("k")
    version = (await store.object(bucket, "k")).version
    await put("k")
    await store.delete(bucket, "k")
    storage.damaged.add(old)

    (finding,) = await scrub()

    assert f"{old} of bucket/k (version {version})" in describe(finding)


async def test_scrub_of_undamaged_store_is_clean_and_reads_once(scrub, storage, store, bucket, put):
    """This holds for any number of rows per blob. Garbage and writes in progress are not reported."""
    blob = await put("k", 3)
    other = await put("other", 200)
    for number in range(5):
        await store.copy(bucket, f"copy{number}", await store.object(bucket, "k"))
    await put("gone")
    await store.delete(bucket, "gone")
    await store.put(bucket, "inline", data=b"small")
    await stage(storage, "f" * 32)

    assert await scrub() == []
    assert sorted(storage.read) == sorted([blob, other])


@pytest.mark.parametrize(
    "options", [{}, {"elsewhere": True}, {"read": False}], ids=["task", "command", "quick"]
)
async def test_blob_of_many_rows_is_opened_once(scrub, storage, store, bucket, put, monkeypatch, options):
    blob = await put("k")
    for number in range(5):
        await store.copy(bucket, f"copy{number}", await store.object(bucket, "k"))
    opened = []
    open_blob = storage.open

    def record_open(requested: Blob, *span: int) -> Any:
        opened.append(requested.name)
        return open_blob(requested, *span)

    monkeypatch.setattr(storage, "open", record_open)

    assert await scrub(**options) == []
    assert opened == [blob]


async def test_damaged_blob_is_reported_once_if_its_rows_span_batches(
    scrub, storage, store, bucket, put, monkeypatch
):
    monkeypatch.setattr(scrub_module, "BATCH", 1)
    await storage.delete(await put("k"))
    await store.copy(bucket, "copy", await store.object(bucket, "k"))
    (finding,) = await scrub(at_once=1)
    assert holder_keys(finding) == {("bucket", "k"), ("bucket", "copy")}


async def test_damaged_blob_is_reported_with_all_its_objects(scrub, storage, store, bucket, put):
    blob = await put("k")
    other = await store.make_bucket("other")
    await put("whole")
    source = await store.object(bucket, "k")
    await store.copy(other, "copy", source)
    upload = await store.begin(bucket, "m")
    await store.copy_part(upload, 1, source, 0, 5)
    storage.damaged.add(blob)

    (finding,) = await scrub()

    assert finding.kind == Kind.DAMAGED
    assert finding.blob == blob
    assert finding.moved is None
    assert holder_keys(finding) == {("bucket", "k"), ("other", "copy"), ("bucket", "m")}
    assert "block 0" in finding.detail
    assert blob in storage.memory.blobs


async def test_missing_and_unreadable_blobs_are_distinguished(scrub, storage, put):
    missing = await put("missing", 1)
    unreadable = await put("unreadable", 2)
    await put("whole", 3)
    del storage.memory.blobs[missing]
    storage.unreadable.add(unreadable)

    findings = await scrub(quarantine=True, trash=True)

    assert kinds_and_blobs(findings) == {("missing", missing), ("unreadable", unreadable)}
    holders = {finding.blob: holder_keys(finding) for finding in findings}
    assert holders == {missing: {("bucket", "missing")}, unreadable: {("bucket", "unreadable")}}
    assert storage.memory.aside == {}


async def test_damaged_and_missing_inline_bytes_are_found(scrub, store, bucket, tmp_path: Path):
    for key in ("whole", "flipped", "absent"):
        await store.put(bucket, key, data=b"small", blob=f"inline-{key}")
    await store.copy(bucket, "copy", await store.object(bucket, "flipped"))
    database = sqlite3.connect(tmp_path / "metadata.db")
    database.execute("UPDATE inline SET data = x'536d616c6c' WHERE blob = 'inline-flipped'")
    database.execute("DELETE FROM inline WHERE blob = 'inline-absent'")
    database.commit()
    database.close()

    findings = await scrub()

    assert kinds_and_blobs(findings) == {("damaged", "inline-flipped"), ("damaged", "inline-absent")}
    assert {finding.blob: holder_keys(finding) for finding in findings} == {
        "inline-flipped": {("bucket", "flipped"), ("bucket", "copy")},
        "inline-absent": {("bucket", "absent")},
    }


async def test_blobs_without_a_row_or_a_writer_are_strangers(scrub, storage, put):
    kept = await put("k", 7)
    for name in ("a" * 32, "b" * 32):
        storage.memory.blobs[name] = b"x"
    await stage(storage, "c" * 32)

    findings = await scrub()

    assert kinds_and_blobs(findings) == {("stranger", "a" * 32), ("stranger", "b" * 32)}
    assert {"a" * 32, "b" * 32, kept} <= set(storage.memory.blobs)


# --- quarantine and trash -----------------------------------------------------------------------------------


async def test_damage_goes_to_quarantine_and_strangers_to_trash_when_asked(scrub, storage, put):
    """Nothing is deleted. A second scrub reports the blob as missing, and the stranger no longer."""
    blob = await put("k")
    stranger = "a" * 32
    storage.damaged.add(blob)
    storage.memory.blobs[stranger] = b"x"

    findings = await scrub(quarantine=True, trash=True)
    moved = {finding.blob: finding.moved for finding in findings}
    assert moved == {blob: f"quarantine/{blob}", stranger: f"trash/{stranger}"}
    assert set(storage.memory.aside) == {f"quarantine/{blob}", f"trash/{stranger}"}

    findings = await scrub(quarantine=True, trash=True)
    assert kinds_and_blobs(findings) == {("missing", blob)}


@pytest.mark.parametrize("options", [{"trash": True}, {"quarantine": True}])
async def test_quarantine_and_trash_are_separate_options(scrub, storage, put, options):
    blob = await put("k")
    stranger = "a" * 32
    storage.damaged.add(blob)
    storage.memory.blobs[stranger] = b"x"

    await scrub(**options)

    assert (stranger in storage.memory.blobs) is ("trash" not in options)
    assert (blob in storage.memory.blobs) is ("quarantine" not in options)


async def test_restored_stranger_is_complete(scrub, storage, store, bucket):
    """Rows may be restored from a backup, and then need the files."""
    await stage(storage, "a" * 32)
    storage.memory.writing.clear()
    (finding,) = await scrub(trash=True)

    await store.put(bucket, "k", blob="a" * 32)
    assert kinds_and_blobs(await scrub()) == {("missing", "a" * 32)}

    storage.memory.blobs["a" * 32] = storage.memory.aside.pop(finding.moved)
    assert await scrub() == []


async def test_quick_scrub_reads_no_bytes(scrub, storage, put):
    damaged = await put("damaged")
    missing = await put("missing")
    storage.damaged.add(damaged)
    del storage.memory.blobs[missing]
    storage.memory.blobs["a" * 32] = b"x"

    findings = await scrub(read=False)

    assert kinds_and_blobs(findings) == {("missing", missing), ("stranger", "a" * 32)}
    assert storage.read == []


# --- during other requests ----------------------------------------------------------------------------------


async def test_blob_deleted_during_the_scrub_is_not_missing(scrub, services, storage, store, bucket, put):
    first = await put("first")
    second = await put("second")

    async def drop() -> None:
        for key in ("first", "second"):
            await store.delete(bucket, key)
        assert await remove_garbage(services) == 2

    storage.during = {first: drop}
    assert await scrub(at_once=1) == []
    assert set(storage.read) == {first, second}


async def test_damaged_blob_deleted_during_the_scrub_is_not_reported(scrub, storage, store, bucket, put):
    blob = await put("k")
    storage.damaged.add(blob)
    storage.during = {blob: lambda: store.delete(bucket, "k")}
    assert await scrub() == []


async def test_damage_that_a_second_read_does_not_confirm_is_not_reported(scrub, storage, put):
    blob = await put("k")
    storage.damaged.add(blob)
    verify = storage.verify

    async def repair_after_read(blob: Blob) -> None:
        try:
            await verify(blob)
        finally:
            storage.damaged.clear()

    storage.verify = repair_after_read
    assert await scrub(quarantine=True) == []
    assert storage.read == [blob, blob]


async def test_blob_is_not_removed_during_the_second_check(scrub, services, storage, store, bucket, put):
    """No garbage is removed between the check of the rows and the check of the backend."""
    blob = await put("k")
    storage.damaged.add(blob)
    reads = 0
    verify = storage.verify

    async def delete_at_second_read(checked: Blob) -> None:
        nonlocal reads
        reads += 1
        if reads == 2:
            storage.damaged.clear()
            await store.delete(bucket, "k")
            assert await remove_garbage(services) == 0
        await verify(checked)

    storage.verify = delete_at_second_read
    assert await scrub() == []
    assert reads == 2


@pytest.mark.parametrize("end", ["commit", "discard", "keep"])
async def test_write_that_ends_while_scrub_looks_is_no_stranger(scrub, storage, store, bucket, put, end):
    """The order of the checks matters: journals, rows, backend."""
    await put("k")
    name = "a" * 32
    staged = await storage.stage(name)
    await staged.write(b"0123456789")
    await staged.publish()
    in_flight = storage.in_flight

    async def end_the_write_first() -> Any:
        if end == "commit":
            await store.put(bucket, "late", blob=name)
            await staged.settle()
        elif end == "discard":
            await staged.discard()
        return await in_flight()

    storage.in_flight = end_the_write_first
    assert await scrub(trash=True) == []
    assert (name in storage.memory.blobs) is (end != "discard")


async def test_write_completed_during_the_scrub_is_no_stranger(scrub, storage, store, bucket, put):
    blob = await put("k")

    async def write() -> None:
        await put("late", 9)

    storage.during = {blob: write}
    assert await scrub(trash=True) == []


async def test_unreadable_metadata_ends_the_scrub(services_of, store, bucket, storage, put):
    await put("k")

    class Broken:
        def __getattr__(self, name: str) -> Any:
            return getattr(store.engine, name)

        async def blobs(self, endings: range) -> Any:
            async for blob in store.engine.blobs(endings):
                yield blob
            raise MetadataUnavailable("malformed")

    with pytest.raises(MetadataUnavailable, match="malformed"):
        await Scrub(services_of(metadata=Broken()), print).run()
    assert not [task for task in asyncio.all_tasks() if task.get_name() == "scrub"]


# --- slices -------------------------------------------------------------------------------------------------


async def test_scrub_by_slices_finds_the_same_as_a_whole_scrub(
    scrub, services, storage, put, store, bucket, monkeypatch
):
    """Small batches do not change the result."""
    blobs = [await put(f"k{number}", ending=number * 8) for number in range(32)]
    storage.damaged.update(blobs[::3])
    for name in blobs[1::3]:
        del storage.memory.blobs[name]
    strangers = [f"{'a' * 30}{ending:02x}" for ending in range(0, 256, 50)]
    storage.memory.blobs.update(dict.fromkeys(strangers, b"x"))
    expected = {("damaged", blob) for blob in blobs[::3]} | {("missing", blob) for blob in blobs[1::3]}
    expected |= {("stranger", name) for name in strangers}

    assert kinds_and_blobs(await scrub()) == expected

    findings: list[Finding] = []
    work = Scrub(services, findings.append, at_once=1)
    for ending in range(256):
        await work.slice(range(ending, ending + 1))
    assert kinds_and_blobs(findings) == expected

    monkeypatch.setattr(scrub_module, "SLICE", 5)
    monkeypatch.setattr(scrub_module, "BATCH", 2)
    storage.read.clear()
    assert kinds_and_blobs(await scrub()) == expected


@pytest.mark.full
async def test_scrub_holds_one_slice_in_memory(services_of, storage, store, bucket, monkeypatch):
    """With thousands of blobs in small slices, memory does not grow with the store."""
    monkeypatch.setattr(scrub_module, "SLICE", 100)
    monkeypatch.setattr("bleepstore.sqlite.scan.PAGE", 100)

    class Folder(MemoryBackend):
        async def names(self, endings: range) -> list[str]:
            gc.collect()  # so that released names do not count
            return [f" {name}"[1:] for name in await super().names(endings)]  # new strings, as from a folder

    async def peak(blobs: int) -> int:
        for number in range(len(storage.memory.blobs), blobs):
            name = f"{number:030x}{number % 256:02x}"
            storage.memory.blobs[name] = b""
            await store.put(bucket, f"k{number}", blob=name)
        work = Scrub(services_of(storage=Folder(storage.memory)), print)
        gc.freeze()  # else each collection also checks the objects of earlier tests, which takes long
        tracemalloc.start()
        await work.run()
        held = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        gc.unfreeze()
        assert work.totals.blobs == blobs
        return held

    small_store = await peak(500)
    large_store = await peak(4000)
    assert large_store < small_store * 2


async def test_blob_whose_row_has_not_been_applied_yet_is_no_stranger(
    services_of, node, storage, store, bucket
):
    blob = f"{1:032x}"
    await stage(storage, blob)
    storage.memory.writing.discard(blob)
    node.missing.append(lambda: store.put(bucket, "key", blob=blob))

    findings: list[Finding] = []
    await Scrub(services_of(metadata=node), findings.append, trash=True).run()

    assert findings == []
    assert node.missing == []


async def test_blobs_of_other_nodes_are_not_missing_here(services, storage, put, scrub, monkeypatch):
    here = await put("here", 1)
    elsewhere = await put("elsewhere", 2)
    del storage.memory.blobs[elsewhere]
    monkeypatch.setattr(storage, "keeps", lambda name: name == here, raising=False)
    assert await scrub() == []
    monkeypatch.undo()
    assert [finding.blob for finding in await scrub()] == [elsewhere]


async def test_miscounted_bucket_is_reported_and_corrected(scrub, store, bucket, put, tmp_path):
    """Quotas use the recorded numbers."""
    await put("k")
    connection = sqlite3.connect(tmp_path / "metadata.db")
    connection.execute("UPDATE state SET gains = '[]'")
    connection.commit()
    connection.close()

    (finding,) = await scrub()

    assert finding.kind == Kind.MISCOUNTED
    assert finding.blob == "bucket"
    assert (await store.engine.usage(bucket.owner, bucket.id)).objects == 1
    assert await scrub() == []
