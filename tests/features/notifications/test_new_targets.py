"""The events of a new target are stored from the first request on, before any background task runs."""

import pytest

from tests.support.cluster.cluster_nodes import client, running
from tests.support.notifications import follow
from tests.support.replication import versioned_bucket
from tests.support.waiting import wait_for

NO_TASK = """
import asyncio, pathlib
from bleepstore.upkeep import event_delivery
removed_sinks = event_delivery._removed_sinks
async def later(*arguments):
    while not pathlib.Path({!r}).exists():
        await asyncio.sleep(0.05)
    return await removed_sinks(*arguments)
event_delivery._removed_sinks = later
"""
"""The task that delivers events does nothing until a file exists."""


def test_server_adds_its_sinks_before_the_first_request(server, webhook, tmp_path):
    server.prelude = NO_TASK.format(str(tmp_path / "go"))
    assert server.start().rows("SELECT name, only_followed FROM sinks") == [("notifications.jobs", 1)]
    follow(server.s3, "photos")
    server.s3.put_object(Bucket="photos", Key="cat")
    (tmp_path / "go").touch()
    wait_for(lambda: webhook.keys("photos") == ["cat"])


@pytest.mark.full
@pytest.mark.system
def test_node_adds_its_sinks_before_it_accepts_a_rule(tmp_path, webhook):
    targets = {"jobs": {"type": "webhook", "url": f"http://127.0.0.1:{webhook.server_port}/"}}
    rule = {"QueueArn": "arn:bleepstore:sqs::jobs:webhook", "Events": ["s3:ObjectCreated:*"]}
    prelude = NO_TASK.format(str(tmp_path / "go"))
    with running(tmp_path, None, prelude=prelude, notifications={"targets": targets}) as nodes:
        s3 = client(nodes[1])
        s3.put_bucket_notification_configuration(
            Bucket=versioned_bucket(s3, "photos"), NotificationConfiguration={"QueueConfigurations": [rule]}
        )
        s3.put_object(Bucket="photos", Key="cat")
        (tmp_path / "go").touch()
        wait_for(lambda: "cat" in webhook.keys("photos"), "message")
