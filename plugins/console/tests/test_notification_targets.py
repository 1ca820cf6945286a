"""The page of the notification targets."""

import re

import pytest

from tests.support.accounts import SECOND
from tests.support.notifications import (
    follow,
    set_webhook,
    webhook,  # noqa: F401 - a fixture
)
from tests.support.replication import replicating_server
from tests.support.waiting import wait_for


@pytest.mark.full
def test_target_is_shown_with_its_state_and_tested(tmp_path, webhook, sign_in):  # noqa: F811 - the fixture
    server = replicating_server(tmp_path, console={"enabled": True})
    set_webhook(server, webhook)
    try:
        s3 = server.start().s3
        console = sign_in(of=server)

        def send_test(name="jobs"):
            return console.post("/notifications/test", data={"target": name}, follow_redirects=True)

        page = console.get("/notifications").text
        assert "arn:bleepstore:sqs::jobs:webhook" in page
        assert "Send a test event" in page
        assert webhook.tried == []
        assert "jobs accepted the test event." in send_test().text
        assert [send_test(name).status_code for name in ("other", "", "../x")] == [404, 400, 404]
        assert sign_in(SECOND, server).post("/notifications/test", data={"target": "jobs"}).status_code == 403
        assert len(webhook.tried) == 1

        follow(s3, "photos")
        webhook.answer = lambda bucket, key: 503
        assert re.search(r'role="alert">jobs did not accept the test event: .*503', send_test().text)
        s3.put_object(Bucket="photos", Key="cat")
        wait_for(lambda: ">failing<" in console.get("/notifications").text)
        assert "1 event, the oldest for" in console.get("/notifications").text
    finally:
        server.kill()


def test_server_without_targets_explains_how_to_add_one(console):
    assert "There is no target yet" in console.get("/notifications").text
