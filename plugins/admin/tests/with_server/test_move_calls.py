"""CheckMoveQuota and CheckMoveRights: their arguments, and what they show to whom."""

import asyncio

import pytest
from bleepstore.client import Client, ClientError, HttpTransport
from bleepstore.client.move_checks import check_quota
from bleepstore.secret import Secret

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow

QUOTA = {"keys": [["a/1", "b/1"]], "copy": True, "existing": "skip"}


@pytest.fixture
def full(server, s3, name):
    """A bucket with the object ``a/1``, and no room for another one."""
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="a/1", Body=b"1")
    quota = {"max_objects": 1, "max_bytes": None}
    run(server, FIRST, lambda client: client.admin("PUT", "buckets", name, "quota", content=quota))
    return name


def run(server, keys, work):
    async def with_client():
        client = Client(HttpTransport(server.url), keys.access_key, Secret(keys.secret_key))
        try:
            return await work(client)
        finally:
            await client.aclose()

    return asyncio.run(with_client())


def call(server, keys, bucket, name, content, **query):
    return run(server, keys, lambda one: one.admin("POST", "buckets", bucket, name, content=content, **query))


def test_quota_is_shown_only_to_a_caller_who_may_copy_an_object(server, full, new_user):
    for actions, holders in ((["s3:Get*"], []), (["s3:Put*"], []), (["s3:Get*", "s3:Put*"], ["bucket"])):
        user = new_user(*map(allow, ("s3:ListBucket", *actions)))
        reply = call(server, user, full, "move-quota", {**QUOTA, "source": full})
        assert [quota["holder"] for quota in reply["quotas"]] == holders


def test_growth_is_added_over_pages_and_calls(server, full):
    async def pages():
        for page in "bc":
            yield [("a/1", f"{page}/{number}" + "ü" * 400) for number in range(40)]

    result = run(server, FIRST, lambda client: check_quota(client, full, full, "", pages(), copy=True))
    assert "too small by 80 objects" in result.refusal


def test_invalid_arguments_are_refused(server, full):
    names = (None, ["a"], [["a"]], [["a", 1]], [["a", "x" * 1025]], [["\ud800", "b"]])
    changes = [*({"keys": each} for each in names), {"copy": 1}, {"existing": []}, {"source": 1}]
    calls = [("move-quota", {**QUOTA, "source": full, **change}) for change in changes]
    calls += [("move-rights", {"destination": full, "folders": each}) for each in (*names, [["b/", "c/"]])]
    for name, content in calls:
        with pytest.raises(ClientError) as refusal:
            call(server, FIRST, full, name, content, prefix="a")
        assert refusal.value.code == "InvalidArgument", content
