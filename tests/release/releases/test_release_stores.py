"""A store that an earlier release wrote opens whole, and work on it continues."""

import re

import pytest

from tests.release.releases.fact_comparison import compare
from tests.release.releases.record import PARTS, record
from tests.release.releases.store_changes import change_all, continue_rights, continue_uploads
from tests.release.releases.store_facts import read_facts
from tests.support.releases.archives import feature_level_of, unpack
from tests.support.releases.store_clients import client

CORRECTED: dict[str, dict[str, str]] = {}
"""Patterns of lines about facts that each release had wrong, with the right values."""
ADMINISTRATOR = {"f5aed7d": ("rights of first in ", "bucket acls / object 'written by alice'")}
"""Access that f5aed7d denied: since then the first account administers the server."""


def test_store_of_a_release_reads_the_same(release, store):
    corrected = CORRECTED.get(release, ())
    allowed = ADMINISTRATOR.get(release, ())
    found = compare(store.manifest["state"], read_facts(store.endpoint, store.manifest))
    assert [line for line in found.lost if not any(re.search(known, line) for known in corrected)] == []
    assert [place for place in found.wider if not place.startswith(allowed)] == []
    assert found.compared > 3000


def test_start_and_requests_keep_the_feature_level(store):
    """The release can open the store again, unless a feature is used that it does not know."""
    first = client(store.endpoint)
    first.put_object(Bucket="configured", Key="new", Body=bytes(100_000))
    first.delete_object(Bucket="configured", Key="new")
    assert feature_level_of(store.database) == store.feature_level


def test_work_on_the_store_of_a_release_continues(store):
    if "unfinished" in store.manifest:
        continue_uploads(store.endpoint, store.manifest)
    if "iam" in store.manifest:
        continue_rights(store.endpoint, store.manifest)
    change_all(store.endpoint, store.manifest)


def test_comparison_reports_each_kind_of_lost_fact():
    objects = {f"object '{n}'": {"get": {"status": 200, "ETag": str(n)}} for n in range(3)}
    rights = {"a": 403, "b": 200}
    listed = [{"Name": "x", "Size": 1}, {"Name": "y", "Size": 2}]
    before = {"bucket a": objects, "rights of bob": rights, "list": listed, "new": {"code": "NotImplemented"}}
    assert compare(before, before).lost == []
    now = {
        "bucket a": {name: {"get": {"status": 200, "ETag": "?"}} for name in objects},
        "rights of bob": {"a": 200, "b": 403},
        "list": [{"Name": "between"}, *listed[:1]],
        "new": {"status": 200},
    }
    found = compare(before, now)
    assert found.wider == {"rights of bob / a"}
    assert [line.partition(", first")[0] for line in found.lost] == [
        "3 x * get ETag",
        "1 x b",
        "1 x * Name",
        "1 x * Size",
    ]


@pytest.mark.full
@pytest.mark.system
def test_store_that_is_recorded_now_reads_the_same(tmp_path, open_store):
    archive = tmp_path / "next.tar.xz"
    record(archive)
    folder = unpack(archive, tmp_path / "next")
    assert {path.name for path in folder.iterdir()} == {*PARTS}
    store = open_store(folder)
    assert compare(store.manifest["state"], read_facts(store.endpoint, store.manifest)).lost == []
    assert set(store.manifest) == {"iam", "owners", "state", "unfinished"}
