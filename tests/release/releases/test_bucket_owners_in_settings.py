"""A name in a setting means a bucket of the first account, unless it has an owner or is older."""

from contextlib import closing
from http.client import HTTPConnection

import pytest

from tests.support.accounts import SECOND, THIRD
from tests.support.encryption import refused
from tests.support.releases.release_code import environment_of
from tests.support.replication import put_rules, replicating_server, rule, target, versioned_bucket
from tests.support.waiting import wait_for

RELEASE = "d012972"
"""The last release that compared only names."""
NAME = "named"
HOST = "www.site.example"
SETTINGS = (f"server.websites.{HOST}", "replication.targets.far.sources", "buckets")


@pytest.fixture(scope="module")
def far(tmp_path_factory):
    far = replicating_server(tmp_path_factory.mktemp("far"))
    try:
        versioned_bucket(far.start().s3, "far")
        yield far
    finally:
        far.kill()


@pytest.fixture
def server(tmp_path):
    server = replicating_server(tmp_path / "near", workers=2)
    yield server
    server.kill()
    assert "Traceback" not in server.log.read_text()


def naming(far, entry):
    targets = {"far": target(far.url, sources=[entry])}
    return {"server": {"websites": {HOST: entry}}, "replication": {"targets": targets}}


def create_site(s3):
    versioned_bucket(s3, NAME)
    website = {"RedirectAllRequestsTo": {"HostName": "127.0.0.1:1"}}
    s3.put_bucket_website(Bucket=NAME, WebsiteConfiguration=website)
    cors = {"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}
    s3.put_bucket_cors(Bucket=NAME, CORSConfiguration={"CORSRules": [cors]})


def visit(server, method):
    connection = HTTPConnection("127.0.0.1", server.port)
    headers = {"host": HOST, "origin": "https://a.example", "access-control-request-method": "GET"}
    with closing(connection):
        connection.request(method, "/", headers=headers)
        return connection.getresponse().status


def assert_accepted(server, s3):
    assert [visit(server, method) for method in ("GET", "OPTIONS") * 3] == [301, 200] * 3
    put_rules(s3, NAME, rule("far"))


def assert_refused(server, s3):
    assert [visit(server, method) for method in ("GET", "OPTIONS") * 3] == [404] * 6
    with refused(400, "InvalidRequest", "sources"):
        put_rules(s3, NAME, rule("far"))


def warned(server, result):
    """The settings for which the log has this result. A thread writes the log, so wait for it."""
    lines = [line for line in server.log.read_text().split("\n")[:-1] if result in line]
    assert all(line.endswith(f"write {SECOND.access_key}/{NAME}") for line in lines)
    return tuple(name for name in SETTINGS if any(f"{name}: bucket {NAME} " in line for line in lines))


def test_name_alone_refuses_bucket_of_another_account(server, far):
    server.settings |= naming(far, NAME)
    create_site(server.start().s3)
    assert_accepted(server, server.s3)
    server.s3.delete_bucket(Bucket=NAME)
    create_site(server.client(SECOND))
    assert_refused(server, server.client(SECOND))
    wait_for(lambda: warned(server, "is refused") == SETTINGS[:2])

    server.restart(buckets=[f"{NAME}:public-read"])
    wait_for(lambda: warned(server, "is refused") == SETTINGS)
    assert_refused(server, server.client(SECOND))
    with refused(404, "NoSuchBucketPolicy"):
        server.s3.get_bucket_policy(Bucket=NAME)


def test_name_with_owner_accepts_only_bucket_of_this_account(server, far):
    entry = f"{SECOND.access_key}/{NAME}"
    server.settings |= {**naming(far, entry), "buckets": [f"{entry}:public-read"]}
    second = server.start().client(SECOND)
    assert [bucket["Name"] for bucket in second.list_buckets()["Buckets"]] == [NAME]
    assert f":::{NAME}/*" in second.get_bucket_policy(Bucket=NAME)["Policy"]
    create_site(second)
    assert_accepted(server, second)
    assert "belongs to account" not in server.log.read_text()
    for other in (server.s3, server.client(THIRD)):
        server.s3.delete_bucket(Bucket=NAME)
        create_site(other)
        assert_refused(server, other)


def test_bucket_of_earlier_release_works_until_it_is_deleted(server, far, tmp_path):
    server.settings |= naming(far, NAME)
    server.code = environment_of(RELEASE, tmp_path / "code")
    server.workers = 1
    create_site(server.start().client(SECOND))

    server.code = {}
    server.workers = 2
    for _ in range(2):
        server.restart(buckets=[f"{NAME}:public-read"])
        wait_for(lambda: warned(server, "predates the upgrade") == SETTINGS)
        assert_accepted(server, server.client(SECOND))
    assert server.s3.get_bucket_policy(Bucket=NAME)

    server.s3.delete_bucket(Bucket=NAME)
    create_site(server.client(SECOND))
    assert_refused(server, server.client(SECOND))
