"""Faults on bodies and listings, as boto3 sees them."""

import base64
import json
import random
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

import boto3
import pytest
import urllib3
from bleepstore.testing import Server
from botocore.config import Config
from botocore.exceptions import ClientError, ConnectionClosedError, FlexibleChecksumError, IncompleteReadError

from tests.support.waiting import PATIENCE, wait_for

MIB = 1024 * 1024
SMALL = random.Random(1).randbytes(300)
LARGE = random.Random(2).randbytes(12 * MIB)
ENCRYPTED = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "one"}
OBJECTS = {"small": SMALL, "large": LARGE, "encrypted": LARGE[: 2 * MIB]}
PLACES = [
    ("small", None, 0),
    ("small", None, 299),
    ("small", 100, 7),
    ("large", None, MIB),
    ("large", None, 12 * MIB - 1),
    ("large", 5 * MIB + 3, 2 * MIB),
    ("encrypted", None, 70_000),
    ("encrypted", 65_000, 1000),
]
"""Key, start of the range, and offset in the reply."""


@contextmanager
def connected(server, attempts=1):
    config = Config(retries={"mode": "standard", "total_max_attempts": attempts})
    keys = {"aws_access_key_id": server.access_key, "aws_secret_access_key": server.secret_key}
    options = {"endpoint_url": server.endpoint, "region_name": server.region, "config": config}
    with closing(boto3.client("s3", **options, **keys)) as client:
        yield client


@pytest.fixture(scope="module", params=["default", "asgi"])
def server(request):
    settings = {
        "server": {"http": "asgi"} if request.param == "asgi" else {},
        "encryption": {"root_key": base64.b64encode(bytes(range(32))).decode(), "kms_keys": ["one"]},
    }
    with Server(settings if request.param == "asgi" else None) as started, connected(started) as client:
        client.create_bucket(Bucket="read")
        for key, data in OBJECTS.items():
            options = ENCRYPTED if key == "encrypted" and request.param == "asgi" else {}
            client.put_object(Bucket="read", Key=key, Body=data, **options)
        yield started


@pytest.fixture
def s3(server):
    with connected(server) as client:
        yield client


@pytest.fixture
def retrying(server):
    with connected(server, attempts=2) as client:
        yield client


@pytest.fixture
def bucket(server):
    name = uuid.uuid4().hex
    server.create_bucket(name)
    return name


def get(s3, key, start=None):
    return s3.get_object(Bucket="read", Key=key, **({} if start is None else {"Range": f"bytes={start}-"}))


def read_until_cut(body):
    data = b""
    with closing(body), suppress(IncompleteReadError):
        while piece := body.read(MIB):
            data += piece
        pytest.fail("the body is complete")
    return data


def fill(s3, bucket, keys):
    return [s3.put_object(Bucket=bucket, Key=key, Body=b"x").get("VersionId") for key in keys]


def keys_in(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def waiting(server, fault):
    return server._admin("GET", "rehearsal", "faults", fault.id)["waiting"]


# --- a body that ends early, stalls or has a wrong byte ---------------------------------------------


@pytest.mark.parametrize(("key", "start", "offset"), PLACES)
def test_truncated_download_has_full_length_and_exactly_the_first_bytes(server, s3, key, start, offset):
    expected = OBJECTS[key][start:]
    with server.fail("GetObject", truncate=offset, times=1):
        reply = get(s3, key, start)
        assert reply["ContentLength"] == len(expected)
        assert read_until_cut(reply["Body"]) == expected[:offset]
        assert get(s3, key, start)["Body"].read() == expected


@pytest.mark.parametrize(("key", "start", "offset"), PLACES)
def test_corrupt_download_differs_in_one_bit(server, s3, key, start, offset):
    expected = bytearray(OBJECTS[key][start:])
    expected[offset] ^= 1
    with server.fail("GetObject", corrupt=offset):
        assert get(s3, key, start or 0)["Body"].read() == expected
        with pytest.raises(FlexibleChecksumError):
            get(s3, key)["Body"].read()


@pytest.mark.parametrize(("key", "start", "offset"), PLACES)
def test_stalled_download_continues_after_release(server, s3, key, start, offset):
    with server.fail("GetObject", stall=offset) as fault:
        body = get(s3, key, start)["Body"]
        first = body.read(offset) if offset else b""
        fault.wait(timeout=PATIENCE)
        fault.release()
        assert first + body.read() == OBJECTS[key][start:]


def test_stall_ends_with_removal_or_hang_up(server, s3):
    with server.fail("GetObject", stall=10) as fault:
        kept = get(s3, "small")["Body"]
        dropped = get(s3, "small")["Body"]
        fault.wait(2, timeout=PATIENCE)
        dropped.close()
        wait_for(lambda: waiting(server, fault) != 2)
        assert waiting(server, fault) == 1
    assert kept.read() == SMALL


@pytest.mark.full
def test_stop_aborts_a_stalled_reply():
    with Server() as server, connected(server) as s3:
        server.create_bucket("read")
        s3.put_object(Bucket="read", Key="small", Body=SMALL)
        fault = server.fail(stall=10)
        body = get(s3, "small")["Body"]
        fault.wait(timeout=PATIENCE)
        server._process.terminate()
        assert read_until_cut(body) == SMALL[:10]
        assert server._process.wait(60) == 0


def test_download_file_repeats_a_truncated_download(server, s3, tmp_path):
    with server.fail("GetObject", truncate=100, times=2) as fault:
        s3.download_file("read", "small", tmp_path / "file")
    assert (tmp_path / "file").read_bytes() == SMALL
    assert fault.hits == 2


def test_truncated_listing_is_repeated(server, s3, retrying):
    with server.fail("ListObjectsV2", truncate=50, times=2):
        with pytest.raises(ConnectionClosedError):
            s3.list_objects_v2(Bucket="read")
        reply = retrying.list_objects_v2(Bucket="read")
    assert reply["KeyCount"] == 3
    assert reply["ResponseMetadata"]["RetryAttempts"] == 1


def test_offsets_of_two_faults_refer_to_the_same_body(server, s3):
    with server.fail(corrupt=1), server.fail(truncate=3, bandwidth=1000):
        assert read_until_cut(get(s3, "small")["Body"]) == bytes((SMALL[0], SMALL[1] ^ 1, SMALL[2]))


@pytest.mark.parametrize("effect", ["truncate", "stall", "corrupt"])
def test_offset_beyond_the_body_is_not_a_hit(server, s3, effect):
    with pytest.raises(AssertionError, match="no request"), server.fail(**{effect: 300}):  # noqa: PT012 - one fault
        assert get(s3, "small")["Body"].read() == SMALL
        assert s3.head_object(Bucket="read", Key="large")["ContentLength"] == len(LARGE)


@pytest.mark.full
def test_log_has_no_error_for_cut_replies_and_warns_of_an_unused_offset(capfd):
    with Server() as server, connected(server) as s3:
        server.create_bucket("read")
        s3.put_object(Bucket="read", Key="large", Body=LARGE)
        with server.fail(truncate=MIB):
            read_until_cut(get(s3, "large")["Body"])
        with server.fail(stall=0) as fault:
            get(s3, "large")["Body"].close()
            wait_for(lambda: not waiting(server, fault))
        with server.fail(truncate=len(LARGE), delay=0.001):
            assert get(s3, "large")["Body"].read() == LARGE
    (line,) = capfd.readouterr().err.splitlines()
    assert f"truncate={len(LARGE)} has no effect" in line


# --- bandwidth --------------------------------------------------------------------------------------


@pytest.mark.parametrize("size", [300, 2 * MIB])
def test_bandwidth_is_shared_by_uploads_and_by_downloads(server, s3, bucket, size):
    def seconds_for_three(call):
        started = time.monotonic()
        with ThreadPoolExecutor() as pool:
            list(pool.map(call, "abc"))
        return time.monotonic() - started

    def download(key):
        assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == LARGE[:size]

    with server.fail(bandwidth=10 * size) as fault:
        assert seconds_for_three(lambda key: s3.put_object(Bucket=bucket, Key=key, Body=LARGE[:size])) > 0.29
        assert seconds_for_three(download) > 0.29
        s3.head_object(Bucket=bucket, Key="a")
        assert fault.hits == 6


@pytest.mark.parametrize("key", [None, "form"])
def test_bandwidth_limits_a_form(server, s3, bucket, key):
    form = s3.generate_presigned_post(bucket, "form")
    with server.fail("PostObject", key=key, bandwidth=10 * MIB), urllib3.PoolManager() as http:
        started = time.monotonic()
        reply = http.request("POST", form["url"], fields={**form["fields"], "file": ("f", LARGE[: 2 * MIB])})
        assert reply.status == 204
        assert time.monotonic() - started > 0.16
    assert s3.get_object(Bucket=bucket, Key="form")["Body"].read() == LARGE[: 2 * MIB]


def test_removal_lifts_the_bandwidth_limit_of_running_requests(server, s3, bucket):
    with ThreadPoolExecutor() as pool, server.fail(bandwidth=1) as fault:
        body = get(s3, "large")["Body"]
        upload = pool.submit(s3.put_object, Bucket=bucket, Key="k", Body=LARGE[:MIB])
        wait_for(lambda: fault.hits >= 2)
        assert not upload.done()
    assert body.read() == LARGE
    assert upload.result()["ETag"]


# --- an error in the body of a 200 ------------------------------------------------------------------


@pytest.mark.parametrize("operation", ["CopyObject", "UploadPartCopy", "CompleteMultipartUpload"])
def test_error_in_body_has_no_effect_and_is_repeated(server, s3, retrying, bucket, operation):
    target = {"Bucket": bucket, "Key": "k"}
    source = {"CopySource": "read/small"}
    upload = {**target, "UploadId": s3.create_multipart_upload(**target)["UploadId"]}
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=SMALL)["ETag"]}]
    call = {
        "CopyObject": lambda client: client.copy_object(**target, **source),
        "UploadPartCopy": lambda client: client.upload_part_copy(**upload, **source, PartNumber=2),
        "CompleteMultipartUpload": lambda client: client.complete_multipart_upload(
            **upload, MultipartUpload={"Parts": parts}
        ),
    }[operation]
    with server.fail(operation, when="body", error="SlowDown", times=2):
        with pytest.raises(ClientError, match="SlowDown"):
            call(s3)
        assert keys_in(s3, bucket) == []
        assert len(s3.list_parts(**upload)["Parts"]) == 1
        assert call(retrying)["ResponseMetadata"]["RetryAttempts"] == 1
    requests = server.requests(operation, bucket=bucket)
    assert [(one.status, one.error) for one in requests] == [(200, "SlowDown")] * 2 + [(200, None)]


def test_copy_of_a_missing_source_keeps_its_error(server, s3, bucket):
    with server.fail(when="body", required=False) as fault, pytest.raises(ClientError, match="NoSuchKey"):
        s3.copy_object(Bucket=bucket, Key="k", CopySource="read/missing")
    assert fault.hits == 0


# --- single keys of DeleteObjects -------------------------------------------------------------------


def delete(s3, bucket, keys, **options):
    entries = [{"Key": key} if isinstance(key, str) else key for key in keys]
    reply = s3.delete_objects(Bucket=bucket, Delete={"Objects": entries, **options})
    errors = {error["Key"]: error["Code"] for error in reply.get("Errors", [])}
    return [entry["Key"] for entry in reply.get("Deleted", [])], errors


def deny(s3, bucket, action, resource, **more):
    statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": resource, **more}
    s3.put_bucket_policy(
        Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    )


@pytest.mark.parametrize("quiet", [False, True])
def test_matching_keys_fail_and_the_others_are_deleted(server, s3, bucket, quiet):
    keys = ["a", "bad/1", "bad/2", "z"]
    fill(s3, bucket, keys)
    with server.fail("DeleteObjects", key="bad/*", error="SlowDown", times=1):
        assert delete(s3, bucket, ["other"]) == (["other"], {})
        deleted, errors = delete(s3, bucket, keys, Quiet=quiet)
        assert deleted == ([] if quiet else ["a", "z"])
        assert errors == {"bad/1": "SlowDown", "bad/2": "SlowDown"}
        assert keys_in(s3, bucket) == ["bad/1", "bad/2"]
        assert delete(s3, bucket, errors) == (["bad/1", "bad/2"], {})


def test_failed_key_keeps_its_versions_and_gets_no_marker(server, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    (version,) = fill(s3, bucket, ["k"])
    entries = [{"Key": "k", "VersionId": version}, {"Key": "k"}]
    with server.fail(key="k"):
        errors = s3.delete_objects(Bucket=bucket, Delete={"Objects": entries})["Errors"]
    assert [error.get("VersionId") for error in errors] == [version, None]
    listing = s3.list_object_versions(Bucket=bucket)
    assert len(listing["Versions"]) == 1
    assert listing.get("DeleteMarkers") is None


def test_denied_key_stays_denied_and_two_faults_have_their_own_errors(server, s3, bucket):
    fill(s3, bucket, ["a1", "a2", "b", "c"])
    deny(s3, bucket, "s3:DeleteObject", f"arn:aws:s3:::{bucket}/a1")
    with server.fail("DeleteObjects", key="a*"), server.fail("DeleteObjects", key="b", error="SlowDown"):
        errors = {"a1": "AccessDenied", "a2": "InternalError", "b": "SlowDown"}
        assert delete(s3, bucket, ["a1", "a2", "b", "c"]) == (["c"], errors)


# --- short pages ------------------------------------------------------------------------------------

KEYS = ["a", "b/1", "b/2", "c <MaxKeys>2<", "d"]


def pages(s3, method, **arguments):
    return list(s3.get_paginator(method).paginate(**arguments))


@pytest.mark.parametrize(
    ("method", "entries", "limit"),
    [
        ("list_objects", "Contents", "MaxKeys"),
        ("list_objects_v2", "Contents", "MaxKeys"),
        ("list_object_versions", "Versions", "MaxKeys"),
        ("list_multipart_uploads", "Uploads", "MaxUploads"),
        ("list_parts", "Parts", "MaxParts"),
    ],
)
def test_paginator_gets_all_entries_in_short_pages(server, s3, bucket, method, entries, limit):
    fill(s3, bucket, KEYS)
    ids = [s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"] for key in KEYS]
    upload = {"Bucket": bucket, "Key": KEYS[0], "UploadId": ids[0]}
    for number in range(1, 6):
        s3.upload_part(**upload, PartNumber=number, Body=b"x")
    arguments = upload if method == "list_parts" else {"Bucket": bucket}
    (whole,) = pages(s3, method, **arguments)
    with server.fail(page_size=2) as fault:
        short = pages(s3, method, **arguments)
        assert [(len(page[entries]), page[limit]) for page in short] == [(2, 1000), (2, 1000), (1, 1000)]
        assert [entry for page in short for entry in page[entries]] == whole[entries]
        for requested, length in ((1, 1), (3, 2)):
            page = getattr(s3, method)(**arguments, **{limit: requested})
            assert len(page[entries]) == length
            assert page[limit] == requested
        assert fault.hits == 3


def test_paginator_gets_all_buckets_in_short_pages(server, s3, bucket):
    whole = s3.list_buckets()["Buckets"]
    with server.fail("ListBuckets", page_size=1):
        short = pages(s3, "list_buckets")
    assert short[0]["Buckets"] == whole[:1]
    assert [[one["Name"] for one in page["Buckets"]] for page in short] == [[one["Name"]] for one in whole]


def test_short_page_is_authorized_with_the_limit_of_the_client(server, s3, bucket):
    fill(s3, bucket, KEYS)
    condition = {"NumericNotEquals": {"s3:max-keys": "4"}}
    deny(s3, bucket, "s3:ListBucket", f"arn:aws:s3:::{bucket}", Condition=condition)
    with server.fail(page_size=2, times=1):
        assert [s3.list_objects_v2(Bucket=bucket, MaxKeys=4)["KeyCount"] for _ in range(2)] == [2, 4]


@pytest.mark.parametrize(("skip", "counts"), [(0, [0, 0, 2, 2]), (1, [2, 0, 0, 2])])
def test_paginator_continues_after_empty_pages(server, s3, bucket, skip, counts):
    fill(s3, bucket, KEYS)
    with server.fail("ListObjectsV2", page_size=0, times=2, skip=skip):
        short = pages(s3, "list_objects_v2", Bucket=bucket, Delimiter="/", PaginationConfig={"PageSize": 2})
    assert [page["KeyCount"] for page in short] == counts
    assert [entry["Key"] for page in short for entry in page.get("Contents", [])] == ["a", *KEYS[3:]]
    assert [page["ContinuationToken"] for page in short[1:]] == [
        page["NextContinuationToken"] for page in short[:-1]
    ]


def test_token_of_an_empty_page_keeps_start_after_and_outlives_the_fault(server, s3, bucket):
    fill(s3, bucket, KEYS)
    with server.fail("ListObjectsV2", page_size=0, times=1):
        token = s3.list_objects_v2(Bucket=bucket, StartAfter="b/2")["NextContinuationToken"]
    assert s3.list_objects_v2(Bucket=bucket, ContinuationToken=token)["KeyCount"] == 2


@pytest.mark.parametrize(("operation", "times"), [("ListObjectsV2", None), ("ListObjects", 1), (None, 1)])
def test_empty_pages_that_would_end_or_never_end_a_listing_are_refused(server, operation, times):
    with pytest.raises(ValueError, match="page_size=0 needs"):
        server.fail(operation, page_size=0, times=times)
