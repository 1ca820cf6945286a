"""Release 0.3 applies policies that this release received with a byte order mark."""

import json
import sys

from tests.support.accounts import FIRST, Account
from tests.support.encryption import refused
from tests.support.releases.release_code import environment_of
from tests.support.replication import replicating_server
from tests.support.server import boto3_session


def marked(**statement):
    return "\ufeff" + json.dumps({"Statement": [{"Action": "s3:GetObject", **statement}]})


def test_release_0_3_applies_policies_that_had_a_byte_order_mark(tmp_path, monkeypatch):
    server = replicating_server(tmp_path / "server")
    try:
        s3 = server.start().s3
        s3.create_bucket(Bucket="shop")
        for key in ("open", "closed"):
            s3.put_object(Bucket="shop", Key=key, Body=b"text")
        deny = marked(Effect="Deny", Principal="*", Resource="arn:aws:s3:::shop/closed")
        s3.put_bucket_policy(Bucket="shop", Policy=deny)
        keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
        iam = boto3_session().client("iam", endpoint_url=server.url, region_name=server.region, **keys)
        iam.create_user(UserName="reader")
        iam.put_user_policy(
            UserName="reader", PolicyName="p", PolicyDocument=marked(Effect="Allow", Resource="*")
        )
        key = iam.create_access_key(UserName="reader")["AccessKey"]
        assert server.stop() == 0

        # A forked server would have imported the code of this release.
        monkeypatch.setenv("BLEEPSTORE_COMMAND", f"{sys.executable} -m bleepstore")
        server.environ = environment_of("d012972", tmp_path / "code")
        reader = server.start().client(Account(key["AccessKeyId"], key["SecretAccessKey"]))
        assert reader.get_object(Bucket="shop", Key="open")["Body"].read() == b"text"
        with refused(403, "AccessDenied"):
            reader.get_object(Bucket="shop", Key="closed")
    finally:
        server.kill()
