"""The last requests as a page, without scripts."""

import html
import re
from types import SimpleNamespace

import boto3
import httpx
import pytest

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, policy
from tests.support.waiting import wait_for


@pytest.fixture
def page_with(console):
    """``page_with(TEXT, **QUERY)``: the page of the activity as soon as it has this text."""
    console.get("/activity")  # until somebody looks, the server records only a sample of its requests

    def read_page(query: dict[str, str]) -> str:
        reply = console.get("/activity", params=query)
        assert reply.status_code == 200, reply.text
        return html.unescape(reply.text)

    def page_with(text: str, **query: str) -> str:
        return wait_for(lambda: page if text in (page := read_page(query)) else "", lambda: read_page(query))

    return page_with


@pytest.mark.full
def test_refused_request_has_the_rule(server, page_with, s3, bucket):
    s3.put_object(Bucket=bucket, Key="secret.txt", Body=b"")
    assert httpx.get(f"{server.url}/{bucket}/secret.txt", trust_env=False).status_code == 403
    page = page_with(f"{bucket}/secret.txt", **{"in": bucket, "errors": "1"})
    assert "neither a policy nor an ACL allows s3:GetObject" in page
    assert "PutObject" not in page
    (request,) = set(re.findall(r"request=([0-9A-F]+)", page))
    assert "<details open>" in page_with(request, request=request)


def test_request_with_temporary_credentials_has_the_session_next_to_the_user(server, page_with, bucket):
    aws = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name=server.region)
    role = {"RoleArn": "arn:aws:iam::123456789012:role/any", "RoleSessionName": "job-1"}
    keys = aws.client("sts", endpoint_url=server.url).assume_role(**role)["Credentials"]
    temporary = {
        "aws_access_key_id": keys["AccessKeyId"],
        "aws_secret_access_key": keys["SecretAccessKey"],
        "aws_session_token": keys["SessionToken"],
    }
    aws.client("s3", endpoint_url=server.url, **temporary).put_object(Bucket=bucket, Key="k", Body=b"")
    page = page_with(f"{bucket}/k", **{"in": bucket})
    assert re.findall(r'<td class="user">\S+ <span class="soft">(.*?)<', page) == ["(session job-1)"]


def test_request_that_is_not_recorded_is_reported(page_with):
    page_with("no longer has the request ABC", request="ABC")


def test_filter_by_user_hides_other_requests(page_with, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    page_with(f"{bucket}/k")
    assert f"{bucket}/k" not in page_with("No request matches.", by="alice")


def test_requests_of_the_console_are_hidden_until_their_box_is_ticked(console, page_with, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    console.get(f"/buckets/{bucket}/settings")
    page_with("GetBucketTagging ", **{"in": bucket, "console": "1"})
    assert "GetBucketTagging " not in page_with(f"{bucket}/k", **{"in": bucket})


def test_script_gets_only_requests_after_its_position(console, page_with, s3, bucket):
    s3.put_object(Bucket=bucket, Key="before", Body=b"")
    page = page_with(f"{bucket}/before", **{"in": bucket})
    (after,) = re.findall(r'data-after="([^"]+)"', page)
    s3.put_object(Bucket=bucket, Key="<b>after", Body=b"")
    reply = console.get("/activity/new", params={"after": after, "in": bucket}).json()
    assert f"{bucket}/&lt;b&gt;after" in reply["rows"]
    assert "before" not in reply["rows"]


def test_user_without_the_right_gets_an_explanation(server, sign_in):
    iam = boto3.client(
        "iam",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
    )
    iam.create_user(UserName="without-rights")
    key = iam.create_access_key(UserName="without-rights")["AccessKey"]
    pair = SimpleNamespace(access_key=key["AccessKeyId"], secret_key=key["SecretAccessKey"])
    reply = sign_in(pair).get("/activity")
    assert reply.status_code == 403
    assert "You may not do this" in reply.text


def test_absent_settings_that_the_console_reads_are_not_errors(console, bucket, page_with):
    query = {"in": bucket, "console": 1}
    console.get(f"/buckets/{bucket}/settings")
    assert 'class="failed"' not in page_with("NoSuchTagSet", **query)
    assert "NoSuchTagSet" not in console.get("/activity", params={**query, "errors": 1}).text


def test_row_has_cause_and_details_as_text(server, console, page_with, s3, bucket):
    link = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a\u202e\n<b>"})
    httpx.put(f"{link}&prefix=%3Cb%3E%E2%80%AE", headers={"cookie": "private"}, trust_env=False)
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "<b>deleted"}]})
    page_with("SignatureDoesNotMatch", **{"in": bucket})
    page_with("DeleteObjects", **{"in": bucket})
    page = console.get("/activity", params={"in": bucket}).text
    assert "<strong>Cause:</strong>" in page
    assert "<strong>prefix</strong>: &lt;b&gt;\\u202e<" in page
    assert '<strong>cookie</strong> <em class="soft">not recorded' in page
    assert "<strong>content-type</strong>: application/xml" in page
    assert "&lt;b&gt;deleted" in page
    assert [text for text in ("<b>", "\u202e", "private", "signing method") if text in page] == []


def test_user_without_the_action_for_details_gets_the_rest(sign_in, server, page_with, s3, bucket):
    server.iam.create_user(UserName=bucket)
    rights = policy(allow("bleepstore:ListRequests"))
    server.iam.put_user_policy(UserName=bucket, PolicyName="rights", PolicyDocument=rights)
    key = server.iam.create_access_key(UserName=bucket)["AccessKey"]
    reader = sign_in(SimpleNamespace(access_key=key["AccessKeyId"], secret_key=key["SecretAccessKey"]))
    s3.put_object(Bucket=bucket, Key="k", Metadata={"by": "private"})
    page_with("private", **{"in": bucket})
    page = reader.get("/activity", params={"in": bucket}).text
    (refusal,) = re.findall(r'data-refusal="(\w+)"', page)
    rows = reader.get("/activity/new", params={"in": bucket, "refusal": refusal}).json()["rows"]
    for text in (page, rows):
        assert f"{bucket}/k" in text
        assert "private" not in text
        assert "Query and headers need the action bleepstore:TraceRequests." in text


def test_failed_request_has_its_error_code_in_page_and_live_rows(console, page_with, s3, bucket):
    with pytest.raises(s3.exceptions.NoSuchKey):
        s3.get_object(Bucket=bucket, Key="missing")
    query = {"in": bucket, "errors": "1"}
    cell = '<td class="error-code">NoSuchKey</td>'
    assert cell in page_with("/missing", **query)
    assert cell in console.get("/activity/new", params=query).json()["rows"]


def test_deletion_with_refused_key_has_its_error_code(page_with, s3, bucket):
    s3.put_object(Bucket=bucket, Key="key")
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "key", "ETag": "wrong"}]})
    cell = '<td class="error-code">PreconditionFailed</td>'
    assert cell in page_with("DeleteObjects", **{"in": bucket})
