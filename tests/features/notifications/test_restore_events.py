"""Notification rules for the restores of a store for tests."""

from tests.support.notifications import waiting_events
from tests.support.waiting import wait_for


def test_rule_for_restores_gets_only_their_events(server, webhook):
    cold = {"server": {"for_tests": True}, "storage": {"cold_classes": "archive"}}
    server.settings = {**server.settings, **cold}
    s3 = server.start().s3
    s3.create_bucket(Bucket="cold")
    rule = {"QueueArn": "arn:bleepstore:sqs::jobs:webhook", "Events": ["s3:ObjectRestore:*"]}
    configuration = {"QueueConfigurations": [rule]}
    s3.put_bucket_notification_configuration(Bucket="cold", NotificationConfiguration=configuration)
    for key in ("left", "restored"):
        s3.put_object(Bucket="cold", Key=key, Body=b"data", StorageClass="GLACIER")
    s3.restore_object(Bucket="cold", Key="restored", RestoreRequest={"Days": 1})
    wait_for(lambda: webhook.keys("cold") and not waiting_events(server))
    assert webhook.keys("cold") == ["restored"]
