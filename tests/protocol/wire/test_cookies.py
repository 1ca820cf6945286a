"""Browsers send cookies to all ports of a host. A page in a bucket must not get them back from the server."""

import hashlib
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from xml.etree.ElementTree import fromstring

import boto3
import httpx
import pytest
from botocore.auth import HmacV1Auth, HmacV1QueryAuth, S3SigV4Auth, S3SigV4QueryAuth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.raw_http import request_bytes

VALUE = "c00kie-0f-the-c0ns0le"
COOKIE = f"other=1;  session={VALUE}"
FORM = "application/x-www-form-urlencoded"
RIGHT = Credentials(FIRST.access_key, FIRST.secret_key)
WRONG = Credentials(FIRST.access_key, "wrong")
SIGNERS = {
    "header": lambda keys, service: (S3SigV4Auth if service == "s3" else SigV4Auth)(
        keys, service, "us-east-1"
    ),
    "presigned": lambda keys, service: S3SigV4QueryAuth(keys, service, "us-east-1"),
    "version 2": lambda keys, _: HmacV1Auth(keys),
    "version 2, presigned": lambda keys, _: HmacV1QueryAuth(keys),
}
PREFLIGHT = {"origin": "http://page.test", "access-control-request-method": "GET"}
REQUESTS = [
    ("s3", "GET", "/", {}, ""),
    ("s3", "PUT", "/site/key", {}, "data"),
    ("s3", "GET", "/site/key", {"origin": "http://page.test"}, ""),
    ("s3", "HEAD", "/site/key", {}, ""),
    ("s3", "TRACE", "/site/key", {}, ""),
    ("s3", "OPTIONS", "/site/key", {**PREFLIGHT, "access-control-request-headers": "cookie"}, ""),
    ("s3", "PUT", "/site/key", {"x-amz-trailer": "cookie", "x-amz-checksum-algorithm": "cookie"}, "data"),
    ("s3", "GET", "/missing", {"host": "www.site.test"}, ""),
    ("s3", "GET", "/_bleepstore/v1/server", {}, ""),
    ("s3", "GET", "/_bleepstore/metrics", {}, ""),
    ("s3", "GET", "/v20180820/jobs", {"x-amz-account-id": "000000000000"}, ""),
    ("iam", "POST", "/", {"content-type": FORM}, "Action=ListUsers&Version=2010-05-08"),
    ("sts", "POST", "/", {"content-type": FORM}, "Action=GetCallerIdentity&Version=2011-06-15"),
]


def send(client, signer, keys, service="s3", method="GET", path="/", headers=(), body="", cookie=COOKIE):
    """The reply to a request with a cookie. Signatures of version 4 cover it."""
    url = str(client.base_url.join(path))
    request = AWSRequest(method, url, {"cookie": cookie, **dict(headers)})
    if signer == "header":  # botocore moves other bodies into the query
        request.data = body.encode()
    SIGNERS[signer](keys, service).add_auth(request)
    return client.request(method, request.url, headers=dict(request.headers), content=body)


def has_cookie(text):
    return VALUE in text or VALUE.encode().hex(" ") in text


@pytest.fixture
def client(server):
    with httpx.Client(base_url=server.url, timeout=PATIENCE, trust_env=False) as client:
        yield client


@pytest.fixture
def webhook():
    """The URL of a webhook, and the headers and bodies of its requests."""
    received = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            received.append(f"{self.headers}{self.rfile.read(int(self.headers['content-length']))}")
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as receiver:
        threading.Thread(target=receiver.serve_forever, args=(0.01,)).start()
        yield f"http://127.0.0.1:{receiver.server_port}", received
        receiver.shutdown()


def record_everything(server):
    """Create a bucket with a log, events, CORS and a website. Returns a function that reads the log."""
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    s3 = boto3.session.Session(**keys, region_name=server.region).client("s3", endpoint_url=server.url)
    for name in ("site", "logs"):
        s3.create_bucket(Bucket=name)
    logging = {"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": ""}}
    s3.put_bucket_logging(Bucket="site", BucketLoggingStatus=logging)
    queue = {"QueueArn": "arn:bleepstore:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}
    s3.put_bucket_notification_configuration(
        Bucket="site", NotificationConfiguration={"QueueConfigurations": [queue]}
    )
    rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"], "AllowedHeaders": ["*"]}
    s3.put_bucket_cors(Bucket="site", CORSConfiguration={"CORSRules": [rule]})
    s3.put_bucket_website(Bucket="site", WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    return lambda: "".join(
        s3.get_object(Bucket="logs", Key=entry["Key"])["Body"].read().decode()
        for entry in s3.list_objects_v2(Bucket="logs").get("Contents", ())
    )


@pytest.mark.parametrize("entry", ["fast", "asgi"])
def test_cookie_is_in_no_reply_log_or_event(tmp_path, webhook, entry):
    url, events = webhook
    settings = {
        "server": {"http": entry, "access_log": "all", "websites": {"www.site.test": "site"}},
        "auth": {"legacy_sigv2": "all"},
        "bucket_logging": {"interval": "200ms"},
        "notifications": {"targets": {"hook": {"type": "webhook", "url": url}}},
    }
    server = ServerProcess(tmp_path, settings=settings)
    try:
        server.start()
        bucket_log = record_everything(server)
        with httpx.Client(base_url=server.url, timeout=PATIENCE, trust_env=False) as client:
            level = json.dumps({"level": "debug"})
            send(
                client, "header", RIGHT, "s3", "PUT", "/_bleepstore/v1/log-level", (), level
            ).raise_for_status()
            replies = [
                send(client, signer, keys, *request)
                for signer in SIGNERS
                for keys in (WRONG, RIGHT)
                for request in REQUESTS
            ]
            send(client, "header", RIGHT, "s3", "PUT", "/site/last-key").raise_for_status()
            replies.append(send(client, "header", RIGHT, path="/_bleepstore/v1/requests").raise_for_status())
        wait_for(
            lambda: all("last-key" in text for text in (bucket_log(), str(events), server.log.read_text()))
        )
        assert [reply.request for reply in replies if has_cookie(f"{reply.headers.raw}{reply.text}")] == []
        assert not has_cookie(f"{bucket_log()}{events}{server.log.read_text()}")
    finally:
        server.kill()


@pytest.mark.parametrize("signer", ["header", "presigned"])
def test_signed_cookie_is_verified(client, signer):
    request = send(client, signer, RIGHT).raise_for_status().request
    assert "cookie" in f"{request.url}{request.headers.get('authorization')}"
    request.headers["cookie"] = "session=changed"
    assert client.send(request).status_code == 403


@pytest.mark.parametrize("signer", ["header", "presigned"])
def test_string_to_sign_has_no_digest_of_the_cookie(client, signer):
    """With a digest, a page could try out the values of a short cookie."""
    error = fromstring(send(client, signer, WRONG).content)
    canonical = error.findtext("CanonicalRequest")
    assert "\ncookie:REDACTED\n" in canonical
    assert error.findtext("StringToSign").endswith(hashlib.sha256(canonical.encode()).hexdigest())


@pytest.mark.parametrize("query", ["", "?X-Amz-Signature=0"])
@pytest.mark.parametrize("authorization", [f"Basic {VALUE}", VALUE])
def test_password_that_a_browser_adds_is_not_repeated(client, query, authorization):
    reply = client.get(f"/{query}", headers={"authorization": authorization})
    assert reply.status_code == 400
    assert has_cookie(reply.text) is False


def test_header_that_is_signed_thousands_of_times_is_refused(wire):
    """The reply would have its value four times for each."""
    headers = wire.signed("GET", "/", a="x" * 2000).headers
    headers["Authorization"] = re.sub("(?<=SignedHeaders=)", "a;" * 2000, headers["Authorization"])
    assert wire.raw(request_bytes("GET", "/", headers)).error() == (400, "AuthorizationHeaderMalformed")
