"""An S3 client that calls the console's port learns the right one."""

import httpx
import pytest
from botocore import UNSIGNED

from tests.support.accounts import FIRST
from tests.support.expectations import fetch, refused
from tests.support.query_calls import connect


@pytest.mark.parametrize("version", ["s3v4", "s3", UNSIGNED], ids=["v4", "v2", "unsigned"])
def test_s3_call_gets_an_s3_error_with_the_endpoint(server, version):
    s3 = connect(server.console, "s3", FIRST, signature_version=version)
    with refused("InvalidRequest", 400) as listing:
        s3.list_buckets()
    with refused("InvalidRequest", 400) as upload:
        s3.put_object(Bucket="photos", Key="key", Body=bytes(3_000_000))
    assert server.url in listing["Error"]["Message"]
    assert server.url in upload["Error"]["Message"]


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_presigned_link_gets_the_endpoint(server, version):
    s3 = connect(server.console, "s3", FIRST, signature_version=version)
    reply = fetch(s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "key"}))
    assert server.url.encode() in reply.body


@pytest.mark.parametrize("host", ["s3.example.com", "[", "<b>"])
def test_s3_call_under_any_host_gets_an_s3_error(server, host):
    reply = httpx.get(server.console, headers={"Host": host, "Authorization": "AWS a:b"}, trust_env=False)
    assert "<Code>InvalidRequest<" in reply.text
    assert "<b>" not in reply.text


def test_browser_behind_a_proxy_of_aws_gets_the_console(console):
    headers = {"X-Amz-Cf-Id": "a", "X-Amzn-Trace-Id": "b", "Authorization": "Basic YTpi"}
    assert console.get("/", headers=headers, follow_redirects=True).status_code == 200
