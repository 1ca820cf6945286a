"""The listings of a served cloud bucket, which come from the cloud."""

import email.utils
import itertools
import time

import pytest
from botocore.exceptions import ClientError

from tests.modes.gateways.foreign import PART
from tests.modes.gateways.used_buckets import AZURE, GOOGLE, ONCE, in_each_cloud, keys_of, status_code
from tests.support.emulators import faulty_http
from tests.support.emulators.upstreams import BUCKET
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

SMILE, WIDE = "\U0001f600", "\uff21"  # UTF-16 and UTF-8 disagree on their order
KEYS = (
    *(
        "-first",
        ".bleepstore.txt",
        ".bleepstore0",
        "a-b-c",
        "a.csv",
        "a/b/c",
        "a/b/d-e",
        "a/x",
        "a0",
        "b b+%",
    ),
    *(f"{one}{other}" for one in (SMILE, WIDE, "z/z") for other in (SMILE, WIDE, "/1", "-2")),
)
QUERIES = (
    *itertools.product(("",), ("", "/", "-"), ("",), (1, 3, 1000)),
    *itertools.product(("a", "a/", "z/z", SMILE, ".bleepstore", "none"), ("", "/", "b/"), ("",), (2,)),
    *itertools.product(("", "a/"), ("", "/", "-"), ("!", "a-b", "a/", "a/b/c", "a/x", WIDE, SMILE), (5,)),
)
SMALL_PAGES = """
from bleepstore.objects.gateway import cloud_listing
cloud_listing.PAGE = 2
"""
KMS_LISTINGS = """
from bleepstore_backend_gcp import objects
from bleepstore_backend_gcp.backend import GcpBackend
from bleepstore.storage import UpstreamEncryption

def list_without_md5(*arguments, list_page=GcpBackend.list_page, **options):
    page = list_page(*arguments, **options)
    for _, found in page.objects:
        if found is not None:
            found.etag = None
    return page

GcpBackend.list_page = list_without_md5
objects.encryption_of = lambda item: UpstreamEncryption(algorithm="aws:kms", kms_key="key")
"""


@pytest.fixture
def proxy(used):
    with faulty_http.faulty(used.endpoint) as faults:
        yield faults


@pytest.fixture(scope="module")
def expected(tmp_path_factory):
    """The pages of a local store for each query."""
    local = ServerProcess(tmp_path_factory.mktemp("local")).start()
    try:
        local.s3.create_bucket(Bucket=BUCKET)
        for key in KEYS:
            local.s3.put_object(Bucket=BUCKET, Key=key, Body=key.encode())
        return {query: pages_of(local, *query) for query in QUERIES}
    finally:
        local.kill()


def pages_of(server, prefix, delimiter, after, size):
    arguments = {"Prefix": prefix, "Delimiter": delimiter, "StartAfter": after, "MaxKeys": size}
    pages = []
    for page in server.s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET, **arguments):
        objects = [(one["Key"], one["Size"], one["ETag"]) for one in page.get("Contents", ())]
        pages.append(sorted(objects + [(one["Prefix"],) for one in page.get("CommonPrefixes", ())]))
    return pages


def fill(used):
    for key in KEYS:
        used.put(key, key.encode())


def list_requests(proxy):
    return [request for request in proxy.seen if "prefix" in request.query]


@in_each_cloud
def test_pages_equal_those_of_a_local_store(used, expected):
    fill(used)
    server = used.served(prelude=ONCE).start()
    assert {query: pages_of(server, *query) for query in QUERIES} == expected
    assert server.rows("SELECT count(*) FROM current") == [(0,)]


@pytest.mark.parametrize("emulator", [GOOGLE, AZURE, "aws(minio)", "aws(moto)"], indirect=True)
def test_listing_is_complete_and_in_order_over_many_pages_of_the_cloud(used, expected, churn):
    fill(used)
    server = used.served("--read-only", prelude=ONCE + SMALL_PAGES).start()
    for query in QUERIES:
        pages = pages_of(server, *query)
        settled = [entry for page in pages for entry in page if not entry[0].startswith("busy/")]
        assert settled == [entry for page in expected[query] for entry in page], query
        assert all(pages[:-1]), query


@pytest.mark.parametrize("emulator", ["aws(minio)"], indirect=True)
def test_listing_has_the_keys_that_minio_omits_after_a_start_in_a_folder(used):
    siblings = [f"{folder}-{number:02}" for folder in ("a", "z/a") for number in range(30)]
    later = ["a/1", "a/2", "a/3", "a0", "a0x", "m/1", "z/a/1", "z/a/2", "z/a/b/1", "z/a0/1", "z/b", "zz"]
    keys = sorted(siblings + later)
    for key in keys:
        used.put(key)
    server = used.served("--read-only", prelude=ONCE).start()
    for size in (1, 7):
        assert [entry[0] for page in pages_of(server, "", "", "", size) for entry in page] == keys
    assert pages_of(server, "", "/", "a/", 1) == [
        [entry] for entry in pages_of(server, "", "/", "", 1000)[0][31:]
    ]


@pytest.mark.parametrize("emulator", ["aws(seaweedfs)"], indirect=True)
def test_listing_of_a_service_without_order_is_right_or_fails(used, expected):
    fill(used)
    server = used.served("--read-only", prelude=ONCE).start()
    with pytest.raises(ClientError, match=r"NotImplemented.*bleepstore import"):
        keys_of(server)
    for prefix, delimiter, size in itertools.product(("", "a"), ("", "/"), range(1, 7)):
        wanted = sum(expected[prefix, delimiter, "", 2 if prefix else 1], [])  # noqa: RUF017
        try:
            assert sum(pages_of(server, prefix, delimiter, "", size), []) == wanted  # noqa: RUF017
        except ClientError as error:
            assert error.response["Error"]["Code"] == "NotImplemented"  # noqa: PT017


@pytest.mark.parametrize("emulator", ["aws(seaweedfs)"], indirect=True)
def test_first_page_fails_if_only_a_later_one_would_go_backwards(used):
    for key in ("s/data.csv", *(f"s/data/{number}" for number in range(6))):
        used.put(key)
    s3 = used.served("--read-only", prelude=ONCE + SMALL_PAGES).start().s3
    # `sync --delete` would delete its copy of data.csv as soon as it had this page.
    assert status_code(s3.list_objects_v2, Bucket=BUCKET) == 501
    assert status_code(s3.list_objects_v2, Bucket=BUCKET, Prefix="s/data/") == 200


@in_each_cloud
def test_listing_shows_each_change_at_once_and_agrees_with_head(used):
    s3 = used.served(prelude=ONCE).start().s3

    def check(*keys):
        listed = s3.list_objects_v2(Bucket=BUCKET).get("Contents", ())
        assert tuple(one["Key"] for one in listed) == keys
        for one in listed:
            head = s3.head_object(Bucket=BUCKET, Key=one["Key"])
            assert (one["ETag"], one["Size"]) == (head["ETag"], head["ContentLength"])
            assert one["LastModified"].replace(microsecond=0) == head["LastModified"]
        assert s3.list_objects_v2(Bucket=BUCKET).get("Contents", ()) == listed
        assert tuple(one["Key"] for one in s3.list_object_versions(Bucket=BUCKET)["Versions"]) == keys

    s3.put_object(Bucket=BUCKET, Key="ours", Body=b"ours")
    used.put("parts", bytes(PART + 1))
    used.put("theirs")
    check("ours", "parts", "theirs")
    used.put("ours", b"replaced")
    used.put("parts", b"small")
    used.remove("theirs")
    check("ours", "parts")


def test_opaque_etag_and_date_of_a_fast_clock_are_shown_as_the_cloud_has_them(used, proxy):
    def answer_with_kms_and_a_fast_clock(request):
        status, headers, body = request.forward()
        headers = {name.lower(): value for name, value in dict(headers).items()}
        del headers["date"]
        request.handler.date_time_string = lambda: email.utils.formatdate(time.time() + 300, usegmt=True)
        headers["x-amz-server-side-encryption"] = "aws:kms"
        request.answer(status, headers, body)

    used.put("a")
    (direct,) = used.served(name="direct").start().s3.list_objects_v2(Bucket=BUCKET)["Contents"]
    s3 = used.served("--read-only", endpoint=proxy.endpoint, prelude=ONCE).start().s3
    proxy.arm(answer_with_kms_and_a_fast_clock, times=100)
    (listed,) = s3.list_objects_v2(Bucket=BUCKET)["Contents"]
    head = s3.head_object(Bucket=BUCKET, Key="a")
    for shown in (listed, head):
        assert (shown["ETag"], shown["LastModified"]) == (direct["ETag"], direct["LastModified"])


@pytest.mark.parametrize("emulator", [GOOGLE], indirect=True)
def test_listing_and_head_agree_although_only_head_has_the_md5_of_a_kms_object(used):
    s3 = used.served(prelude=ONCE + KMS_LISTINGS).start().s3
    s3.put_object(Bucket=BUCKET, Key="rewritten", Body=b"theirs")
    used.put("rewritten")
    used.put("new")
    listed = s3.list_objects_v2(Bucket=BUCKET)["Contents"]
    assert [one["ETag"] for one in listed] == [
        s3.head_object(Bucket=BUCKET, Key=key)["ETag"] for key in ("new", "rewritten")
    ]


def test_page_costs_one_request_and_a_failure_is_not_answered_from_rows(used, proxy):
    server = used.gateway(prelude=ONCE, as_bucket=BUCKET, endpoint_url=proxy.endpoint, attempts=1).start()
    server.s3.put_object(Bucket=BUCKET, Key="ours")
    used.put("theirs")
    proxy.seen.clear()
    assert keys_of(server) == {"ours", "theirs"}
    assert len(list_requests(proxy)) == 1
    assert not [request for request in proxy.seen if "theirs" in request.target]

    proxy.arm(faulty_http.refused(503), times=100, target="list-type")
    assert status_code(server.s3.list_objects_v2, Bucket=BUCKET) == 503


def test_empty_pages_of_the_cloud_are_skipped_up_to_a_limit(used, proxy):
    def answer_empty(request):
        token = "<NextContinuationToken>YQ</NextContinuationToken>"
        body = f"<ListBucketResult><IsTruncated>true</IsTruncated>{token}</ListBucketResult>"
        request.answer(200, {}, body.encode())

    server = used.served("--read-only", endpoint=proxy.endpoint, prelude=ONCE).start()
    proxy.arm(answer_empty, times=10_000, target="list-type")
    proxy.seen.clear()
    assert status_code(server.s3.list_objects_v2, Bucket=BUCKET) == 503
    assert len(list_requests(proxy)) == 100


@in_each_cloud
def test_prefix_that_the_cloud_could_rewrite_lists_nothing(used):
    used.put("private/x")
    s3 = used.served().start().s3
    for prefix in ("public/../private/", "./private/", "private//", ".bleepstore/", "x" * 1024):
        assert s3.list_objects_v2(Bucket=BUCKET, Prefix=prefix)["KeyCount"] == 0, prefix
    assert s3.list_objects_v2(Bucket=BUCKET, StartAfter="a\n" + "x" * 1020)["KeyCount"] == 1


@in_each_cloud
def test_pruner_removes_the_acl_of_a_deleted_object_and_keeps_the_others(used):
    server = used.served(prelude=ONCE + "row_pruner.INTERVAL = 0.05\nrow_pruner.PAGE = 2").start()
    for key in "abcde":
        server.s3.put_object(Bucket=BUCKET, Key=key, Tagging="kept=yes")
    used.remove("a")
    used.remove("d")
    used.put("without a row")
    keys = "SELECT CAST(key AS TEXT) FROM current WHERE tags IS NOT NULL ORDER BY key"
    wait_for(lambda: server.rows(keys) == [("b",), ("c",), ("e",)])
    assert server.rows("SELECT count(*) FROM current") == [(3,)]


@in_each_cloud
def test_head_in_a_gateway_with_many_buckets_describes_the_current_object(used):
    s3 = used.gateway().start().s3
    s3.create_bucket(Bucket="photos")
    for key in ("head", "attributes", "deleted"):
        s3.put_object(Bucket="photos", Key=key, Body=b"ours")
        used.put(f"photos/{key}", b"replaced")
    used.remove("photos/deleted")

    assert s3.head_object(Bucket="photos", Key="head")["ContentLength"] == len(b"replaced")
    attributes = s3.get_object_attributes(Bucket="photos", Key="attributes", ObjectAttributes=["ObjectSize"])
    assert attributes["ObjectSize"] == len(b"replaced")
    assert status_code(s3.head_object, Bucket="photos", Key="deleted") == 404
