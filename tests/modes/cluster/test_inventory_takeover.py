"""One node of a cluster writes the daily inventory reports. If it is killed, another node writes the next."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

DAY = 24 * 60 * 60
POLL_OFTEN = """
from bleepstore_features.shared import daily_schedule
daily_schedule.POLL_INTERVAL = 0.2
"""
CONFIGURATION = {
    "Id": "daily",
    "IsEnabled": True,
    "IncludedObjectVersions": "Current",
    "Schedule": {"Frequency": "Daily"},
    "Destination": {"S3BucketDestination": {"Bucket": "arn:aws:s3:::reports", "Format": "CSV"}},
}


def written(node: Node) -> int:
    """How many reports a node has written since its start."""
    return node.log.read_text().count("wrote inventory report")


def is_scheduled(node: Node) -> bool:
    with closing(sqlite3.connect(node.directory / "data" / "metadata.db")) as database:
        query = "SELECT count(*) FROM bucket_documents WHERE name = 'inventory-reports'"
        return database.execute(query).fetchone() == (1,)


def configure(node: Node) -> bool:
    """It is refused until the nodes know of each other that all of them store such configurations."""
    try:
        client(node).put_bucket_inventory_configuration(
            Bucket="photos", Id="daily", InventoryConfiguration=CONFIGURATION
        )
    except ClientError:
        return False
    return True


def test_each_daily_report_is_written_once_also_after_a_takeover(tmp_path: Path) -> None:
    with running(tmp_path, None) as nodes:
        for node in nodes:
            node.stop()
            node.prelude = POLL_OFTEN
            node.start()
        for bucket in ("photos", "reports"):
            client(nodes[0]).create_bucket(Bucket=bucket)
        wait_for(lambda: configure(nodes[0]), "inventory configuration")
        wait_for(lambda: all(map(is_scheduled, nodes)), "schedule")
        for node in nodes:
            node.clock.write_text(str(DAY))
        wait_for(lambda: any(map(written, nodes)), "report")
        (first,) = [node for node in nodes if written(node)]

        first.kill()
        others = [node for node in nodes if node is not first]
        for node in others:
            node.clock.write_text(str(2 * DAY))
        wait_for(lambda: any(map(written, others)), "report after the kill")
        for node in others:
            node.clock.write_text("0")  # so that signatures are valid again
        page = client(others[0]).list_objects_v2(Bucket="reports", Prefix="photos/daily/2", Delimiter="/")
        assert len(page["CommonPrefixes"]) == 2
        assert written(first) + sum(map(written, others)) == 2
