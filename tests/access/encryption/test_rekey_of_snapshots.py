"""``rekey`` leaves no old key in a snapshot or a fork, and the checks of keys count their rows."""

import json

from bleepstore.metadata import Encryption
from bleepstore.metadata.commands import PutBucketDocument, RestoreVersion
from bleepstore.objects.encryption.bucket_defaults import EncryptionRule
from bleepstore.sqlite.damaged_keys import key_tests
from bleepstore.storage import Unavailable
from bleepstore_upkeep.keys import outdated_versions, rekey_command
from bleepstore_upkeep.keys.outdated_versions import OutdatedVersions, Position
from bleepstore_upkeep.keys.rekey_command import Rekey

from tests.support.commands import run, run_command
from tests.support.stored_snapshots import LARGE, on_store

OBJECTS = {"a": b"small", "b": bytes(LARGE), "c": b"last"}
SIZE = sum(map(len, OBJECTS.values()))


async def fill(store):
    """The objects of ``photos`` have an old key."""
    await store.put("photos", OBJECTS, encryption=Encryption("AES256"))
    await store.copy("photos", "monday")
    await store.services.objects.keyring.rotate()


async def with_old_key(store):
    """The buckets that have a row with the first data key."""
    rows = await store.metadata.scan_rows(
        "SELECT DISTINCT name FROM current JOIN buckets ON id = bucket_id WHERE attributes LIKE ? ORDER BY 1",
        (f"%{(await store.metadata.data_keys())[0].id}%",),
    )
    return [name for (name,) in rows]


async def outdated(store):
    versions = OutdatedVersions(store.services, await store.metadata.data_keys())
    after = Position("", "", 0)
    while after := await versions.count(after):
        pass
    return versions.counts


def test_rekey_finishes_and_rewrites_copies_that_run_or_begin_during_it(tmp_path):
    async def work(store):
        await fill(store)
        await store.copy("photos", "running", rows=1)
        await store.copy("photos@monday", "trial", is_fork=True, rows=0)
        later = {"photos": ("tuesday", False), "photos@monday": ("late", True), "late": ("last", False)}

        class Disturbed(Rekey):
            async def bucket(self, bucket, prefix):
                if bucket.name in later:
                    name, is_fork = later.pop(bucket.name)
                    await store.copy(bucket.name, name, is_fork=is_fork, rows=2)
                await super().bucket(bucket, prefix)

        await Disturbed(store.services, None).run([], "")
        assert not later
        assert await store.metadata.copy_reads.unfinished() == []
        assert await with_old_key(store) == []
        for name in ("photos@monday", "photos@running", "photos@tuesday", "trial", "late@last"):
            assert await store.read(name) == OBJECTS

    on_store(tmp_path, work)


def test_rekey_rewrites_an_object_that_is_restored_from_a_snapshot_during_it(tmp_path):
    async def work(store):
        await fill(store)

        class Disturbed(Rekey):
            async def bucket(self, bucket, prefix):
                if bucket.name == "photos@monday":
                    live, row = await store.metadata.object("photos", "b")
                    values = {"key": "b", "seq": row.seq, "latest": row.seq, "snapshot": bucket.id}
                    await store.apply(RestoreVersion, bucket=live.id, **values)
                await super().bucket(bucket, prefix)

        await Disturbed(store.services, None).run([], "")
        assert await with_old_key(store) == []

    on_store(tmp_path, work)


def test_rekey_rewrites_the_fork_of_a_snapshot_that_is_removed_during_it(tmp_path):
    async def work(store):
        await fill(store)
        await Rekey(store.services, None).bucket(await store.bucket("photos"), "")

        class Disturbed(Rekey):
            async def bucket(self, bucket, prefix):
                if bucket.name == "photos@monday":
                    await store.copy(bucket.name, "trial", is_fork=True, rows=0)
                    await store.drop(bucket.name, releases=False)
                await super().bucket(bucket, prefix)

        await Disturbed(store.services, None).run([], "")
        assert await store.read("trial") == OBJECTS
        assert "trial" not in await with_old_key(store)

    on_store(tmp_path, work)


def test_plain_snapshot_gets_the_default_encryption_of_its_source(tmp_path):
    async def work(store):
        await store.put("photos", OBJECTS)
        await store.put("photos-2", {"a": b"stays plain"})
        await store.copy("photos", "monday")
        rule = EncryptionRule(algorithm="AES256").dump()
        bucket = await store.bucket("photos")
        await store.apply(PutBucketDocument, bucket=bucket.id, name="encryption", body=rule)
        assert (await outdated(store)).items() >= {"to_encrypt": 6, "plain": 1}.items()
        await Rekey(store.services, None).run(["photos"], "")
        assert (await outdated(store)).items() >= {"to_encrypt": 0, "current": 6}.items()
        assert await store.read("photos@monday") == OBJECTS

    on_store(tmp_path, work)


def test_key_that_only_a_snapshot_needs_is_used_and_outdated(tmp_path):
    async def work(store):
        await fill(store)
        await store.delete("photos", *OBJECTS)
        old = (await store.metadata.data_keys())[0]
        tests = key_tests(store.services, store.metadata)
        assert await tests.is_used(old)
        assert (await outdated(store))["earlier_key"] == len(OBJECTS)
        await store.drop("photos@monday")
        assert not await tests.is_used(old)

    on_store(tmp_path, work)


def test_rekey_of_one_bucket_states_the_growth_first_and_leaves_its_forks(tmp_path):
    on_store(tmp_path, fill)
    on_store(tmp_path, lambda store: store.copy("photos", "trial", is_fork=True))
    facts = json.loads(run_command("rekey", tmp_path, "--bucket", "photos", "--dry-run", "--json").stdout)
    assert facts["rewritten"] == 6
    assert facts["shared_bytes"] == 2 * SIZE
    first, last = run("rekey", tmp_path, "--bucket", "photos").splitlines()
    assert "can grow" in first
    assert " 137 KiB" in first
    assert last.startswith("6 versions rewritten")
    assert on_store(tmp_path, with_old_key) == ["trial"]


def test_rekey_and_its_count_read_every_page(tmp_path, monkeypatch):
    monkeypatch.setattr(rekey_command, "PAGE", 2)
    monkeypatch.setattr(outdated_versions, "PAGE", 2)

    async def work(store):
        await fill(store)
        assert (await outdated(store))["earlier_key"] == 2 * len(OBJECTS)
        await Rekey(store.services, None).run([], "")
        assert await with_old_key(store) == []

    on_store(tmp_path, work)


def test_failure_in_the_second_pass_over_a_bucket_is_counted(tmp_path, monkeypatch):
    """The pass finds objects that were restored from a snapshot with the old key."""
    rewrite = Rekey._rewrite

    async def fail_after_the_snapshot(rekey, bucket, record):
        if bucket.name == "photos" and "photos@monday" in seen:
            raise Unavailable("the disk fails")
        if not rekey._dry_run:  # an estimate of the growth reads the snapshots first
            seen.add(bucket.name)
        return await rewrite(rekey, bucket, record)

    async def work(store):
        await fill(store)
        rekey = Rekey(store.services, None)
        await rekey.run([], "")
        assert rekey.counts["failed"] == len(OBJECTS)

    seen = set()
    monkeypatch.setattr(Rekey, "_rewrite", fail_after_the_snapshot)
    on_store(tmp_path, work)
