"""IAM and STS accept any region in a signature, although the server has ``server.region``."""

import httpx
import pytest
from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import FIRST

KEYS = Credentials(FIRST.access_key, FIRST.secret_key)
REGIONS = ["", "eu-west-3"]


def send(request, signer):
    signer.add_auth(request)
    return httpx.request(
        request.method, request.url, content=request.data, headers=dict(request.headers), trust_env=False
    )


@pytest.mark.parametrize("region", REGIONS)
@pytest.mark.parametrize(("service", "action"), [("sts", "AssumeRole"), ("iam", "ListUsers")])
def test_sts_and_iam_accept_any_region(server, service, action, region):
    """Wire trap 194."""
    headers = {"content-type": "application/x-www-form-urlencoded"}
    request = AWSRequest("POST", server.url, data=f"Action={action}", headers=headers)
    assert f"<{action}Result>" in send(request, SigV4Auth(KEYS, service, region)).text


@pytest.mark.parametrize("region", REGIONS)
def test_s3_refuses_another_region(server, bucket, region):
    request = AWSRequest("GET", f"{server.url}/{bucket}/a", data=b"")
    assert "<Code>AuthorizationHeaderMalformed</Code>" in send(request, S3SigV4Auth(KEYS, "s3", region)).text
