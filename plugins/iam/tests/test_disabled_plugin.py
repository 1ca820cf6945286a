"""Without the plugin, the core still enforces the permissions of stored users."""

import pytest
from botocore.exceptions import ClientError

from tests.support import query_calls
from tests.support.iam_policies import policy
from tests.support.server import ServerProcess


def refusal(call, **arguments):
    with pytest.raises(ClientError) as caught:
        call(**arguments)
    response = caught.value.response
    return response["ResponseMetadata"]["HTTPStatusCode"], response["Error"]["Code"]


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path)
    try:
        yield server.start()
    finally:
        server.kill()


def test_disabled_plugin_answers_501_and_users_keep_their_permissions(server):
    server.iam.create_user(UserName="reader")
    statement = {"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "*"}
    server.iam.put_user_policy(UserName="reader", PolicyName="list", PolicyDocument=policy(statement))
    key = server.iam.create_access_key(UserName="reader")["AccessKey"]
    reader = query_calls.KeyPair("reader", key["AccessKeyId"], key["SecretAccessKey"])

    server.restart(plugins={"disabled": ["iam"]}, console={"enabled": True, "address": "127.0.0.1:0"})

    assert server.log_lines("the console will not work")
    assert refusal(server.iam.list_users) == (501, "NotImplemented")
    sts = query_calls.connect(server.url, "sts", reader)
    assert refusal(sts.get_caller_identity) == (501, "NotImplemented")
    s3 = query_calls.connect(server.url, "s3", reader)
    assert s3.list_buckets()["Buckets"] == []
    assert refusal(s3.create_bucket, Bucket="photos") == (403, "AccessDenied")
