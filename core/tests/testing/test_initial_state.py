"""``Server.reset(initial=True)`` gives a running server the state of a new one."""

import boto3
import pytest
from bleepstore.testing import Server

pytestmark = pytest.mark.ci


def client(server: Server, service: str = "s3"):
    keys = {"aws_access_key_id": server.access_key, "aws_secret_access_key": server.secret_key}
    return boto3.client(service, endpoint_url=server.endpoint, region_name=server.region, **keys)


def test_server_for_the_mock_loses_buckets_and_users():
    with Server._for_mock() as server:
        s3, iam = client(server), client(server, "iam")
        s3.create_bucket(Bucket="cold")
        s3.put_object(Bucket="cold", Key="a", Body=bytes(100_000), StorageClass="GLACIER")
        iam.create_user(UserName="anna")
        server.reset(initial=True)
        assert server.requests() == []
        assert (s3.list_buckets()["Buckets"], iam.list_users()["Users"]) == ([], [])


def test_server_that_is_not_for_tests_refuses_and_names_the_setting():
    with pytest.raises(RuntimeError, match=r"needs a server for tests: remove the setting server\.workers"):
        Server({"server": {"workers": 2}}).reset(initial=True)
