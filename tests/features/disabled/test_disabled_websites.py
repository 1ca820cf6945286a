"""``plugins.disabled: [websites]``, on a server that has ``server.websites``."""

import http.client
import json
from contextlib import closing

import pytest

from tests.support.encryption import encrypting_server, refused
from tests.support.status_client import wait_for_problem, wait_until_resolved
from tests.support.waiting import PATIENCE

HOST = "www.site.example"
WEBSITE = {"IndexDocument": {"Suffix": "index.html"}}
REFUSAL = "websites is disabled"


@pytest.fixture
def server(tmp_path):
    """Anonymous clients of the S3 API may read, list and write the bucket of its website."""
    server = encrypting_server(tmp_path, server={"websites": {HOST: "site"}}, buckets=["site"])
    try:
        s3 = server.start().s3
        s3.put_object(Bucket="site", Key="index.html", Body=b"home")
        resources = ["arn:aws:s3:::site", "arn:aws:s3:::site/*"]
        statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources}
        s3.put_bucket_policy(Bucket="site", Policy=json.dumps({"Statement": [statement]}))
        s3.put_bucket_website(Bucket="site", WebsiteConfiguration=WEBSITE)
        yield server.restart(plugins={"disabled": ["websites"]})
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


def visit(server, method, path, **headers):
    with closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE)) as connection:
        connection.request(method, path, headers={"host": HOST, **headers})
        reply = connection.getresponse()
        return reply.status, reply.read().decode()


def test_host_refuses_all_requests_until_the_feature_is_enabled(server):
    assert visit(server, "GET", "/site/index.html", host="localhost") == (200, "home")
    paths = ("/", "/index.html", "/site", "/site/index.html", "/_bleepstore/health", "/minio/health/live")
    for method in ("GET", "PUT", "DELETE", "OPTIONS"):
        for path in paths:
            status, page = visit(server, method, path)
            assert status == 501, (method, path)
            assert REFUSAL in page, (method, path)
    assert REFUSAL in visit(server, "GET", "/v20180820/jobs", **{"x-amz-account-id": "1"})[1]
    assert visit(server.restart(plugins={"disabled": []}), "GET", "/") == (200, "home")


@pytest.mark.full
def test_configuration_is_refused_but_can_be_read_and_deleted(server):
    problem = wait_for_problem(server, "disabled-feature")
    assert " site." in problem["text"]
    assert "not served" in problem["text"]
    with refused(501, "NotImplemented", REFUSAL):
        server.s3.put_bucket_website(Bucket="site", WebsiteConfiguration=WEBSITE)
    assert server.s3.get_bucket_website(Bucket="site")["IndexDocument"] == WEBSITE["IndexDocument"]
    server.s3.delete_bucket_website(Bucket="site")
    wait_until_resolved(server)
