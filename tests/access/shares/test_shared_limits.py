"""One account uses all of something that accounts share, and another account is still served."""

import re
from contextlib import ExitStack, closing, contextmanager, suppress

import boto3
import pytest

from tests.support.accounts import SECOND, THIRD
from tests.support.query_calls import KeyPair, request_session
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Unsigned, Wire

TAGS = b"<Tagging><TagSet></TagSet></Tagging>"
TAGS_MD5 = "k6PBbu32RmFaV5nRULDSlw=="
LARGEST = 100_000


@contextmanager
def running(directory, prelude="", **settings):
    """A server in which the second account has the bucket ``busy``, and the third one ``quiet``."""
    server = ServerProcess(directory, settings={"metadata": {"durability": "relaxed"}, **settings})
    server.prelude = prelude
    try:
        server.start()
        busy = Wire(server, SECOND)
        quiet = Wire(server, THIRD)
        assert busy.ask("PUT", "/busy", b"").status == quiet.ask("PUT", "/quiet", b"").status == 200
        yield busy, quiet
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


def client(wire, service="s3"):
    keys = {"aws_access_key_id": wire.signer.access_key, "aws_secret_access_key": wire.signer.secret_key}
    return boto3.client(service, endpoint_url=wire.server.url, region_name="us-east-1", **keys)


def head(wire, method, target, **headers):
    return request_bytes(
        method, target, wire.signed(method, target, None, "UNSIGNED-PAYLOAD", **headers).headers
    )


def test_unfinished_documents_leave_memory_for_other_accounts_and_for_iam(tmp_path):
    with running(tmp_path, server={"limits": {"xml_bytes": LARGEST}}) as (busy, quiet), ExitStack() as stack:
        assert busy.ask("PUT", "/busy?acl", b"", x_amz_acl="public-read-write").status == 200
        for wire in (Unsigned(busy.server), busy):

            def is_full(wire=wire):
                held = head(wire, "POST", "/busy?delete", Content_Length=str(LARGEST))
                stack.enter_context(wire.connect()).send(held + b" " * (LARGEST - 1))
                return wire.ask("POST", "/busy?delete", b" " * 100).status == 503

            wait_for(is_full)
        assert quiet.ask("PUT", "/quiet?tagging", TAGS, Content_MD5=TAGS_MD5).status == 204
        assert client(quiet, "sts").get_caller_identity()["Account"]


@pytest.mark.parametrize("http", ["fast", "asgi"])
def test_account_with_all_connections_loses_one_to_another_account(tmp_path, http):
    settings = {"http": http, "limits": {"connections": 8}}
    with running(tmp_path, server=settings) as (busy, quiet), ExitStack() as stack:
        statuses = []
        while statuses.count(200) < 8 or statuses[-1] == 200:
            connection = stack.enter_context(busy.connect())
            connection.send(head(busy, "GET", "/busy"))
            statuses.append(connection.reply().status)
            assert len(statuses) < 100
        assert statuses.count(200) == 8
        assert statuses[-1] == 503
        assert quiet.ask("GET", "/quiet").status == 200


def test_silent_connections_are_limited_and_keep_no_account_out(tmp_path):
    prelude = "from bleepstore.http.connections import connection_limit\nconnection_limit.MAX_GUESTS = 4"
    with (
        running(tmp_path, prelude, server={"limits": {"connections": 8}}) as (_, quiet),
        ExitStack() as stack,
    ):
        silent = [stack.enter_context(quiet.connect()) for _ in range(30)]
        assert silent[20].closed()
        assert quiet.ask("GET", "/quiet").status == 200


@pytest.mark.full
def test_lifecycle_of_a_large_bucket_does_not_delay_that_of_another_account(tmp_path):
    def expire(wire, bucket):
        rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
        client(wire).put_bucket_lifecycle_configuration(
            Bucket=bucket, LifecycleConfiguration={"Rules": [rule]}
        )

    # With this prelude, the bucket `busy` has versions without end.
    prelude = """
from bleepstore_features.lifecycle import task as walk
async def endless(services, bucket, rules, first=walk.aged_versions, **options):
    async for found in first(services, bucket, rules, **options):
        yield found
        while bucket.name == "busy":
            yield found
walk.aged_versions, walk.PAGE = endless, 100
"""
    with running(tmp_path, prelude, lifecycle={"day": "1s"}) as (busy, quiet):
        assert busy.ask("PUT", "/busy/key", b"x").status == quiet.ask("PUT", "/quiet/key", b"x").status == 200
        expire(busy, "busy")
        wait_for(lambda: b"checking busy" in Wire(busy.server).ask("GET", "/_bleepstore/v1/tasks").body)
        expire(quiet, "quiet")
        wait_for(lambda: quiet.read("/quiet/key") is None)


def test_slow_search_does_not_delay_that_of_another_account(tmp_path):
    prelude = """
import asyncio
from bleepstore.sqlite.listings import key_search
async def search_slice(db, bucket, search, *more, real=key_search.search_slice):
    if search.text == "slow":
        print("the slow search has begun")
        await asyncio.Event().wait()
    return await real(db, bucket, search, *more)
key_search.search_slice = search_slice
"""
    with running(tmp_path, prelude) as (busy, quiet), busy.connect() as connection:
        connection.send(head(busy, "GET", "/_bleepstore/v1/buckets/busy/find?text=slow"))
        wait_for(lambda: "the slow search has begun" in busy.server.log.read_text())
        assert quiet.ask("GET", "/_bleepstore/v1/buckets/quiet/find?text=a").status == 200


@pytest.mark.full
def test_many_buckets_and_filters_do_not_remove_the_metrics_of_another_account(tmp_path):
    prelude = "from bleepstore_admin.metrics import filter_counts as f, prometheus as p\n"
    with running(tmp_path, f"{prelude}f.MAX_FILTERS = p.MAX_BUCKETS = 4") as (busy, quiet):

        def count(wire, bucket, id):
            document = f"<MetricsConfiguration><Id>{id}</Id></MetricsConfiguration>".encode()
            assert wire.ask("PUT", f"/{bucket}?metrics&id={id}", document).status == 200
            assert wire.ask("GET", f"/{bucket}/absent").status == 404
            page = Unsigned(wire.server).ask("GET", "/_bleepstore/metrics").body.decode()
            return re.findall(r'(?m)^bleepstore_filter_.*bucket="quiet".* [1-9].*$', page)

        before = count(quiet, "quiet", "all")
        for number in range(5):
            assert busy.ask("PUT", f"/busy-{number}", b"").status == 200
            after = count(busy, "busy", f"filter-{number}")
        assert after == before != []


@pytest.mark.full
def test_errors_of_one_account_do_not_hide_those_of_another_in_recent_requests(tmp_path):
    with running(tmp_path) as (busy, quiet):
        for _ in range(3):  # in case that a second ends between them
            with busy.connect() as connection:
                connection.send(head(busy, "GET", "/busy/absent") * 30)
                assert {connection.reply().status for _ in range(30)} == {404}
            assert quiet.ask("GET", "/quiet/absent").status == 404
        target = "/_bleepstore/v1/requests?after=&bucket=quiet&errors=1"
        wait_for(lambda: Wire(busy.server).ask("GET", target).body.count(b'"status": 404') == 3)


@pytest.mark.full
def test_sessions_and_keys_of_a_user_with_all_connections_lose_one_to_another_user(tmp_path):
    with running(tmp_path, server={"limits": {"connections": 8}}) as (busy, _), ExitStack() as stack:
        server = busy.server
        pairs = []
        with closing(client(Wire(server), "iam")) as iam:
            for name in ("busy", "busy", "quiet"):
                with suppress(iam.exceptions.EntityAlreadyExistsException):
                    iam.create_user(UserName=name)
                key = iam.create_access_key(UserName=name)["AccessKey"]
                pairs.append(KeyPair(name, key["AccessKeyId"], key["SecretAccessKey"]))
        first, second, quiet = pairs
        session = request_session(server.url, first)

        def status(pair):
            token = {"x_amz_security_token": pair.token} if pair.token else {}
            connection = stack.enter_context(busy.connect())
            connection.send(head(Wire(server, pair), "GET", "/", **token))
            return connection.reply().status

        statuses = []
        while statuses.count(403) < 8 or statuses[-1] == 403:
            statuses.append(status(first))
        assert [status(pair) for pair in (second, session, quiet)] == [503, 503, 403]
