"""``bleepstore replication check`` with targets that make their own version ids."""

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums

from tests.features.replication.checked_buckets import Checked, put, repair
from tests.support.emulators import aws
from tests.support.encryption import upload_in_parts
from tests.support.replication import (
    put_rules,
    replicating_server,
    rule,
    target,
    versioned_bucket,
    wait_until_sent,
)

pytestmark = [pytest.mark.system, pytest.mark.full]
KEYS = ("a.txt", "a/b", "a/c d+e%20", "a0", "ü")


@pytest.fixture(scope="module", params=["minio", "moto", "seaweedfs"])
def sides(request, tmp_path_factory):
    """The source server, its bucket ``source``, and a client of the target with the bucket ``copy``."""
    directory = tmp_path_factory.mktemp(request.param)
    with aws.UPSTREAMS[request.param](directory / "target") as endpoint:
        remote = endpoint.client()
        versioned_bucket(remote, "copy")
        server = replicating_server(directory / "source", {"away": target(endpoint.url, "copy")})
        try:
            put_rules(server.start().s3, versioned_bucket(server.s3, "source"), rule("away"))
            yield server, remote
        finally:
            server.kill()


def copy_of(server, key, age=0):
    """The target's id of the latest version of a key, or of an older one."""
    query = f"SELECT version FROM replication_ledger WHERE key = x'{key.encode().hex()}' ORDER BY seq DESC"
    return server.rows(query)[age][0]


def test_several_pages_with_markers_and_folders_are_equal(sides):
    server, _ = sides

    def write(key):
        for number in range(252 if key == "pages/a/b" else 12):
            if number % 7 == 3:
                server.s3.delete_object(Bucket="source", Key=key)
            else:
                put(server.s3, "source", key, str(number).encode())

    with ThreadPoolExecutor(len(KEYS)) as pool:
        list(pool.map(write, (f"pages/{key}" for key in KEYS)))
    wait_until_sent(server, "source")
    checked = Checked(server, "source", prefix="pages/", target_only=1)
    assert checked.findings == []
    assert +checked.counts == {"checked": 300}


def test_deleted_copies_are_missing_and_repaired(sides):
    server, remote = sides
    for key in ("lost/marker", "lost/old", "lost/latest"):
        put(server.s3, "source", key, b"old")
        put(server.s3, "source", key, b"new")
    server.s3.delete_object(Bucket="source", Key="lost/marker")
    wait_until_sent(server, "source")
    for key, age in (("lost/marker", 0), ("lost/old", 1), ("lost/latest", 0)):
        remote.delete_object(Bucket="copy", Key=key, VersionId=copy_of(server, key, age))
    kinds = repair(server, "source", prefix="lost/").kinds
    assert kinds == [("missing", "lost/latest"), ("missing", "lost/marker"), ("missing", "lost/old")]
    for key in ("lost/old", "lost/latest"):
        assert remote.get_object(Bucket="copy", Key=key)["Body"].read() == b"new"


def test_deep_finds_and_repairs_tags(sides):
    server, remote = sides
    described = {"Metadata": {"a": "b"}, "ContentType": "text/plain", "CacheControl": "no-cache"}
    put(server.s3, "source", "deep/tags", Tagging="a=b", **described)
    put(server.s3, "source", "deep/plain", b"x" * 300_000)
    put(server.s3, "source", "deep/empty", b"")
    upload_in_parts(server, "source", "deep/parts", [b"only part"])
    server.s3.delete_object(Bucket="source", Key="deep/plain")
    server.s3.delete_object(Bucket="source", Key="deep/plain")
    server.s3.delete_object(Bucket="source", Key="deep/never-written")
    wait_until_sent(server, "source")
    assert Checked(server, "source", prefix="deep/", deep=1).findings == []
    tags = {"TagSet": [{"Key": "a", "Value": "c"}]}
    remote.put_object_tagging(
        Bucket="copy", Key="deep/tags", VersionId=copy_of(server, "deep/tags"), Tagging=tags
    )
    assert repair(server, "source", prefix="deep/", deep=1).details == {"deep/tags": "tags"}


def test_copies_that_ledger_has_swapped_are_repaired(sides):
    """The ledger is changed, because no request changes a version of these servers or its position."""
    server, remote = sides
    for key, bodies in (("swapped/equal", (b"same", b"same")), ("swapped/unequal", (b"old", b"newer"))):
        for body in bodies:
            put(server.s3, "source", key, body)
    wait_until_sent(server, "source")
    swaps = [(copy_of(server, key), copy_of(server, key, 1)) for key in ("swapped/equal", "swapped/unequal")]
    assert server.stop() == 0
    with closing(sqlite3.connect(server.directory / "data/metadata.db")) as database, database:
        maintain_checksums(database)
        update = "UPDATE replication_ledger SET version = iif(version = :a, :b, :a) WHERE version IN (:a, :b)"
        database.executemany(update, [{"a": a, "b": b} for a, b in swaps])
    kinds = repair(server.start(), "source", prefix="swapped/").kinds
    assert kinds == [*[("differs", "swapped/unequal")] * 2, ("not_latest", "swapped/equal")]
    assert remote.get_object(Bucket="copy", Key="swapped/unequal")["Body"].read() == b"newer"
