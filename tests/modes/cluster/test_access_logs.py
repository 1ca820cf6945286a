"""Each node of a cluster writes the log of its own requests, into its own disks or into a cloud."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.support.cluster.cluster_nodes import client, running
from tests.support.emulators.upstreams import UPSTREAMS
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]


@pytest.mark.parametrize("storage", ["local", "aws(bleepstore)"])
def test_requests_to_all_nodes_are_in_the_log(tmp_path: Path, storage: str) -> None:
    settings = {"bucket_logging": {"interval": "1s"}}
    with (
        UPSTREAMS[storage](tmp_path / "upstream") as upstream,
        running(
            tmp_path, None, storage=dict(upstream.storage), environ=upstream.environ, **settings
        ) as nodes,
    ):
        first = client(nodes[0])
        for name in ("photos", "logs"):
            first.create_bucket(Bucket=name)
        enabled = {"TargetBucket": "logs", "TargetPrefix": ""}
        first.put_bucket_logging(Bucket="photos", BucketLoggingStatus={"LoggingEnabled": enabled})

        def logged() -> set[str]:
            """The keys in the log."""
            found = set()
            for one in first.list_objects_v2(Bucket="logs").get("Contents", ()):
                text = first.get_object(Bucket="logs", Key=one["Key"])["Body"].read().decode()
                found |= set(re.findall(r" REST\.PUT\.OBJECT (\S+) ", text))
            return found

        def all_log() -> bool:
            replies = [client(node).get_bucket_logging(Bucket="photos") for node in nodes]
            return all("LoggingEnabled" in reply for reply in replies)

        wait_for(all_log, "the configuration on all nodes")
        for number, node in enumerate(nodes):
            client(node).put_object(Bucket="photos", Key=f"key-{number}", Body=b"x" * 100_000)
        wait_for(lambda: logged() == {"key-0", "key-1", "key-2"}, "lines of all nodes")
