"""All nodes of a cluster apply ``keep_deleted`` at their start, and one removes the older versions."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.support.cluster.cluster_nodes import client, running
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]


def test_deleted_objects_are_removed_after_their_time_on_all_nodes(tmp_path: Path) -> None:
    buckets = [{"photos": {"keep_deleted": "2d"}}]
    with running(tmp_path, None, buckets=buckets, lifecycle={"day": "2s"}) as nodes:
        first, *others = (client(node) for node in nodes)
        for s3 in (first, *others):
            wait_for(lambda s3=s3: versioning(s3) == "Enabled", "versioning on a node")
        first.put_object(Bucket="photos", Key="cat", Body=b"meow")
        first.delete_object(Bucket="photos", Key="cat")
        assert len(first.list_object_versions(Bucket="photos")["Versions"]) == 1
        for s3 in (first, *others):
            wait_for(lambda s3=s3: is_empty(s3), "removal of the version and its delete marker")


def versioning(s3: Any) -> str | None:
    """The state of versioning, if the bucket exists already."""
    try:
        return s3.get_bucket_versioning(Bucket="photos").get("Status")
    except s3.exceptions.ClientError:
        return None


def is_empty(s3: Any) -> bool:
    found = s3.list_object_versions(Bucket="photos")
    return not (found.get("Versions") or found.get("DeleteMarkers"))
