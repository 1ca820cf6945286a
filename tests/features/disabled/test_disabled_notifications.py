"""A server whose notifications are disabled: it keeps its targets in the configuration, and their events."""

import pytest
from bleepstore.terminal import CommandFailed

from tests.support.encryption import refused
from tests.support.notifications import follow, server, webhook
from tests.support.short_patience import IMPATIENT
from tests.support.status_client import call, problems, wait_for_problem
from tests.support.waiting import wait_for

__all__ = ["server", "webhook"]
DISABLED = "notifications is disabled"


@pytest.mark.full
def test_events_wait_until_the_feature_is_enabled_again(server, webhook):
    server.prelude = IMPATIENT
    follow(server.start().s3, "photos")
    webhook.answer = lambda bucket, key: 503
    server.s3.put_object(Bucket="photos", Key="before")
    wait_for_problem(server, "notification-target-failing")
    wait_for(lambda: server.rows("SELECT 1 FROM iam WHERE name = 'problems/failing'"))
    server.restart(plugins={"disabled": ["notifications"]})
    webhook.answer = lambda bucket, key: 200
    server.s3.put_object(Bucket="photos", Key="while")
    (problem,) = problems(server)
    assert problem["id"] == "disabled-feature:notifications"
    assert ": photos." in problem["text"]
    assert "No notifications" in problem["text"]
    assert call(server, "GET", "events", "targets")["targets"][0]["waiting_events"] == 2
    assert webhook.keys("photos") == []
    server.restart(plugins={})
    wait_for(lambda: sorted(webhook.keys("photos")) == ["before", "while"])
    assert problems(server) == []


def test_new_rules_are_refused_and_stored_ones_can_be_read_and_deleted(server, webhook):
    follow(server.start().s3, "photos")
    s3 = server.restart(plugins={"disabled": ["notifications"]}).s3
    tried = len(webhook.tried)
    with refused(501, "NotImplemented", DISABLED):
        follow(s3, "other")
    with pytest.raises(CommandFailed, match=DISABLED):
        call(server, "POST", "events", "targets", "jobs", "test")
    assert len(webhook.tried) == tried
    assert len(s3.get_bucket_notification_configuration(Bucket="photos")["QueueConfigurations"]) == 1
    s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration={})
    assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket="photos")
    assert problems(server) == []
