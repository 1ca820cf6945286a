"""One node of a cluster delivers the events. If it is killed, another node takes over and loses none."""

from __future__ import annotations

import re
from pathlib import Path
from urllib.request import urlopen

import pytest
from botocore.exceptions import ClientError

from tests.faults.durability.event_consumer import BUCKET, Consumer
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

RULE = {"QueueArn": "arn:bleepstore:sqs::jobs:webhook", "Events": ["s3:ObjectCreated:*"]}


def delivered(node: Node) -> int:
    """How many messages a node has delivered since its start."""
    page = urlopen(f"http://127.0.0.1:{node.port}/_bleepstore/metrics").read().decode()
    found = re.search(r'bleepstore_target_messages_total{result="delivered",target="jobs"} (\d+)', page)
    assert found is not None, page
    return int(found[1])


def test_events_arrive_after_the_delivering_node_was_killed(tmp_path: Path) -> None:
    consumer = Consumer()
    targets = {"jobs": {"type": "webhook", "url": consumer.url}}
    written: set[str] = set()

    def write(node: Node, count: int) -> None:
        s3 = client(node)
        for _ in range(count):
            key = f"{len(written):04}"
            s3.put_object(Bucket=BUCKET, Key=key, Body=key.encode())
            written.add(key)

    def all_arrived() -> bool:
        return written <= {key for key, _ in consumer.arrived()}

    def follow(node: Node) -> bool:
        """It is refused until the nodes know of each other that all of them have events."""
        configuration = {"QueueConfigurations": [RULE]}
        try:
            client(node).put_bucket_notification_configuration(
                Bucket=BUCKET, NotificationConfiguration=configuration
            )
        except ClientError:
            return False
        return True

    with running(tmp_path, None, notifications={"targets": targets}) as nodes:
        client(nodes[0]).create_bucket(Bucket=BUCKET)
        wait_for(lambda: follow(nodes[0]), "notification configuration")
        write(nodes[0], 20)
        wait_for(all_arrived, "events")
        wait_for(lambda: any(map(delivered, nodes)), "node that delivers")
        (delivering,) = [node for node in nodes if delivered(node)]
        others = [node for node in nodes if node is not delivering]

        write(others[0], 20)
        delivering.kill()
        write(others[1], 20)
        wait_for(all_arrived, "events after the kill")
        wait_for(lambda: any(map(delivered, others)), "count of the node that took over")

        delivering.start()
        write(delivering, 20)
        wait_for(all_arrived, "events after the restart")
        assert [trace for node in nodes for trace in node.tracebacks] == []
    consumer.close()
