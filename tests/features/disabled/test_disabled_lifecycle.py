"""A server whose lifecycle rules are disabled: nothing expires, and the operator sees that."""

import re
from datetime import datetime, timedelta
from email.utils import parsedate_to_datetime

import pytest
from bleepstore.terminal import CommandFailed

from tests.support.encryption import encrypting_server, refused
from tests.support.status_client import call, problems
from tests.support.waiting import wait_for

RULES = {"Rules": [{"ID": "all", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]}
DISABLED = "lifecycle is disabled"


@pytest.fixture
def server(tmp_path):
    """Objects are due, but the rules are paused. A day has a second."""
    buckets = ["logs", {"kept": {"keep_deleted": "1d"}}]
    server = encrypting_server(tmp_path, buckets=buckets, lifecycle={"day": "1s", "paused": True})
    try:
        s3 = server.start().s3
        s3.put_bucket_lifecycle_configuration(Bucket="logs", LifecycleConfiguration=RULES)
        for bucket in ("logs", "kept"):
            s3.put_object(Bucket=bucket, Key="key")
        s3.delete_object(Bucket="kept", Key="key")
        assert [problem["kind"] for problem in problems(server)] == ["lifecycle-paused"]
        yield server
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


def versions(server):
    listings = (server.s3.list_object_versions(Bucket=bucket) for bucket in ("logs", "kept"))
    return [len(listing.get("Versions", ())) for listing in listings]


def is_overdue(server):
    """Whether an enabled feature would have removed both versions a day ago."""
    due = [
        one for name in ("logs", "kept") for one in call(server, "GET", "buckets", name, "lifecycle")["due"]
    ]
    now = server.s3.head_object(Bucket="logs", Key="key")["ResponseMetadata"]["HTTPHeaders"]["date"]
    last = max((datetime.fromisoformat(one["at"]) for one in due), default=None)
    return len(due) >= 2 and parsedate_to_datetime(now) > last + timedelta(seconds=1)


@pytest.mark.full
@pytest.mark.parametrize("name", ["lifecycle", "upkeep"])
def test_nothing_expires_until_the_feature_is_enabled_again(server, name):
    server.restart(plugins={"disabled": [name]}, lifecycle={"day": "1s"})
    wait_for(lambda: is_overdue(server))
    (problem,) = problems(server)
    assert problem["id"] == "disabled-feature:lifecycle"
    assert ": kept, logs." in problem["text"]
    assert re.search("No objects .*expire", problem["text"])
    assert versions(server) == [1, 1]
    server.restart(plugins={})
    wait_for(lambda: versions(server) == [0, 0])
    assert problems(server) == []


def test_new_rules_are_refused_and_stored_ones_can_be_read_and_deleted(server):
    s3 = server.restart(plugins={"disabled": ["lifecycle"]}).s3
    with refused(501, "NotImplemented", DISABLED):
        s3.put_bucket_lifecycle_configuration(Bucket="kept", LifecycleConfiguration=RULES)
    with pytest.raises(CommandFailed, match=DISABLED):
        call(server, "PUT", "buckets", "logs", "keep-deleted", content={"days": 3})
    assert s3.get_bucket_lifecycle_configuration(Bucket="logs")["Rules"] == RULES["Rules"]
    assert call(server, "GET", "buckets", "kept", "keep-deleted")["days"] == 1
    s3.delete_bucket_lifecycle(Bucket="logs")
    with refused(404, "NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket="logs")
    (problem,) = problems(server)
    assert "buckets that use it: kept." in problem["text"]
    assert call(server, "DELETE", "buckets", "kept", "keep-deleted")["days"] is None
    assert problems(server) == []


@pytest.mark.full
def test_configured_bucket_keeps_deleted_objects_from_the_first_start(server):
    buckets = [{"new": {"keep_deleted": "1d"}}]
    s3 = server.restart(plugins={"disabled": ["lifecycle"]}, buckets=buckets).s3
    assert s3.get_bucket_versioning(Bucket="new")["Status"] == "Enabled"
    assert ": kept, logs, new." in problems(server)[0]["text"]
