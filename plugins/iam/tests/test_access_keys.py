"""Access keys of users: a maximum of two, immediate effect of changes, and no stored secrets."""

import stat
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace

import httpx

from tests.support.expectations import refused
from tests.support.iam_policies import allow
from tests.support.waiting import wait_for


def test_disabled_key_is_refused_at_once_and_enabled_again(iam, connect, new_user, bucket):
    pair = new_user(allow("s3:GetObject", f"{bucket}/*"))
    users = [connect("s3", pair) for _ in range(6)]
    url = users[0].generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a"})
    for user in users:
        user.get_object(Bucket=bucket, Key="a")
    assert httpx.get(url).content == b"a"
    key = {"UserName": pair.user, "AccessKeyId": pair.access_key}
    iam.update_access_key(**key, Status="Inactive")
    assert [httpx.get(url).status_code for _ in range(6)] == [403] * 6
    for user in users:
        with refused("InvalidAccessKeyId", 403):
            user.get_object(Bucket=bucket, Key="a")
    iam.update_access_key(**key, Status="Active")
    assert httpx.get(url).content == b"a"
    iam.delete_access_key(**key)
    assert httpx.get(url).status_code == 403


def test_third_key_is_refused(iam, new_user):
    pair = new_user()
    iam.create_access_key(UserName=pair.user)
    with refused("LimitExceeded", 409):
        iam.create_access_key(UserName=pair.user)
    keys = iam.list_access_keys(UserName=pair.user)["AccessKeyMetadata"]
    assert [key["Status"] for key in keys] == ["Active", "Active"]


def test_key_of_another_user_cannot_be_changed(iam, new_user):
    one = new_user()
    other = new_user()
    with refused("NoSuchEntity", 404):
        iam.delete_access_key(UserName=one.user, AccessKeyId=other.access_key)


def test_secrets_are_neither_in_the_data_nor_in_the_log(server, connect, new_user, bucket):
    pair = new_user(allow("s3:*", bucket, f"{bucket}/*"))
    connect("s3", pair).get_object(Bucket=bucket, Key="a")
    with refused("NoSuchKey", 404):
        connect("s3", pair).get_object(Bucket=bucket, Key="missing")
    data = server.directory / "data"
    key_file = data.with_name("data.key")
    assert stat.S_IMODE(key_file.stat().st_mode) == 0o600
    secrets = [pair.secret_key.encode(), key_file.read_bytes().strip()]
    assert server.files_with(pair.access_key.encode())
    assert server.files_with(*secrets) == []
    assert not any(secret in server.log.read_bytes() for secret in secrets)


def test_day_of_the_last_use_is_recorded(iam, connect, new_user):
    pair = new_user()
    key = {"AccessKeyId": pair.access_key}
    assert "LastUsedDate" not in iam.get_access_key_last_used(**key)["AccessKeyLastUsed"]
    with refused("AccessDenied", 403):
        connect("s3", pair).list_buckets()
    wait_for(lambda: iam.get_access_key_last_used(**key)["AccessKeyLastUsed"]["ServiceName"] != "N/A")
    used = iam.get_access_key_last_used(**key)["AccessKeyLastUsed"]
    assert used["ServiceName"] == "s3"
    assert used["Region"] == "us-east-1"
    assert used["LastUsedDate"].hour == 0
    assert used["LastUsedDate"].minute == 0


def test_key_is_replaced_under_load_without_a_failed_request(iam, connect, new_user, bucket):
    old_pair = new_user(allow("s3:GetObject", f"{bucket}/*"))
    user = {"UserName": old_pair.user}
    old_key = {"AccessKeyId": old_pair.access_key}
    old = connect("s3", old_pair)
    with ThreadPoolExecutor(4) as threads:

        def load(client):
            return [threads.submit(client.get_object, Bucket=bucket, Key="a") for _ in range(12)]

        last = load(old)
        key = iam.create_access_key(**user)["AccessKey"]
        last += load(old)
        new = connect(
            "s3", replace(old_pair, access_key=key["AccessKeyId"], secret_key=key["SecretAccessKey"])
        )
        first = load(new)
        wait(last)  # the old key is no longer used
        iam.update_access_key(**user, **old_key, Status="Inactive")
        first += load(new)
        iam.delete_access_key(**user, **old_key)
        first += load(new)
        assert [request.result()["ContentLength"] for request in last + first] == [1] * 60
