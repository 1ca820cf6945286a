"""Which versions ``import --replica`` adds, in which order, and when it refuses to run."""

import asyncio
from types import SimpleNamespace

import pytest
from bleepstore.metadata.commands import DeleteObject
from bleepstore.metadata.replication import IMPORT_PERIOD, IMPORTED, KnownVersion, Replica
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore_transfer.import_sources import Item
from bleepstore_transfer.replica_plan import HERE, NEW, NO_HISTORY, SENT, SUPERSEDED, plan
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.s3_endpoint import BucketPrefix, Endpoint
from bleepstore_transfer.version_source import VersionSource

from tests.support.emulators.faulty_http import Faults, listening


def item(version, modified, *, marker=False):
    etag = "" if marker else f"etag-{version}"
    return Item(
        bucket="b", key="k", size=1, modified=modified, etag=etag, place="b", version=version, marker=marker
    )


def imported(steps):
    """The history of a key after these steps."""
    known = (KnownVersion(s.replica.version, s.replica.modified, s.item.etag, True) for s in steps)
    return NO_HISTORY._replace(versions=dict(enumerate(known, 1)))


def kinds(items, history, originals=None):
    return [step.kind for step in plan(items, history, originals or {})]


def test_replicas_keep_the_order_of_versions_with_equal_or_falling_dates():
    items = [item(str(n), modified) for n, modified in enumerate([5] * 20 + [4, 6])]
    order = [(step.replica.modified, step.replica.version) for step in plan(items, NO_HISTORY, {})]
    assert order == sorted(set(order))
    assert {len(version) for _, version in order} == {32}


def test_deletion_at_the_source_changes_neither_identity_nor_order():
    items = [item(name, 5) for name in "abc"]
    steps = plan(items, NO_HISTORY, {})
    kept, added = plan([items[2], item("d", 5)], imported(steps), {})
    assert kept.kind == HERE
    assert kept.existing == steps[2].replica.version
    assert added.replica.version > kept.existing


def test_version_of_a_plain_import_is_not_added_again():
    history = NO_HISTORY._replace(versions={1: KnownVersion(None, 5, "etag-a", False)})
    assert kinds([item("a", 5), item("b", 6)], history) == [HERE, NEW]


@pytest.mark.parametrize(("written", "kind"), [(4, SUPERSEDED), (6, NEW)])
def test_unknown_marker_below_a_copy_never_hides_its_original(written, kind):
    history = NO_HISTORY._replace(versions={1: KnownVersion("ours", written, "e", False)}, copies={"copy": 1})
    assert kinds([item("marker", 5, marker=True), item("copy", 7)], history) == [kind, SENT]


def test_copy_without_ledger_entry_is_recognized_by_its_metadata():
    history = NO_HISTORY._replace(versions={1: KnownVersion("ours", 4, "e", False)})
    copy = item("copy", 7)
    assert kinds([copy], history, {copy: "ours"}) == [SENT]
    assert kinds([copy], history, {copy: "of another store"}) == [NEW]


def test_listing_keeps_the_order_of_one_millisecond_across_pages(monkeypatch):
    def entries(*listed):
        date = "<LastModified>2026-01-01T00:00:00.001Z</LastModified><Size>0</Size>"
        return "".join(
            f"<{tag}><Key>{name[0]}</Key><VersionId>{name}</VersionId>{date}</{tag}>" for tag, name in listed
        )

    def answer(request):
        body = entries(("Version", "a1"), ("Version", "b4"), ("DeleteMarker", "b3"))
        body += "<IsTruncated>true</IsTruncated><NextKeyMarker>b</NextKeyMarker>"
        if "key-marker" in request.query:
            body = entries(("Version", "b2"), ("DeleteMarker", "b1"))
        return 200, {}, f"<ListVersionsResult>{body}</ListVersionsResult>".encode()

    async def versions(endpoint):
        source = VersionSource(endpoint, BucketPrefix("photos", ""), None, Report.silent())
        return [[entry.version for entry in history] async for history in source.histories([], "")]

    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "test")
    with listening(Faults(answer)) as server:
        endpoint = Endpoint(SimpleNamespace(profile=None, region=None, endpoint=server.endpoint))
        try:
            assert asyncio.run(versions(endpoint)) == [["a1"], ["b1", "b2", "b3", "b4"]]
        finally:
            endpoint.client.close()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["folder"], "needs another S3 server as SOURCE"),
        ([], "needs another S3 server as SOURCE"),
        (["s3://photos", "--overwrite"], "cannot be used together"),
        (["s3://photos"], "needs versioning"),
    ],
)
def test_unusable_arguments_are_refused(cloud, arguments, message):
    ran = cloud.run("import", *arguments, "--replica", "--endpoint", "http://127.0.0.1:0")
    assert ran.code == 2, ran.err
    assert message in ran.err, ran.err


@pytest.mark.parametrize(("age", "is_recorded"), [(IMPORT_PERIOD - 1, True), (IMPORT_PERIOD, False)])
def test_deletion_by_id_is_recorded_only_for_a_period_after_an_import(make_place, age, is_recorded):
    replica = Replica(version="f" * 32, modified=1)

    async def deleted(services):
        documents = {"versioning": b"Enabled", IMPORTED: b"1000"}
        bucket = await find_bucket(services, "photos", make=True, documents=documents)
        for more in ({"replica": replica}, {"version": replica.version}):
            command = DeleteObject(id=services.new_id(), at=1000 + age, bucket=bucket.id, key="k", **more)
            await services.metadata.apply(command)
        return (await services.metadata.replication.key_history(bucket.id, "k")).deleted

    assert make_place(backend="local").do(deleted) == ({replica.version} if is_recorded else set())
