"""ListFolder: all entries of a folder in one reply, with the rights of a listing."""

from __future__ import annotations

import json
from urllib.parse import urlencode

import pytest

from tests.support.iam_policies import allow, deny
from tests.support.wire.signed_wire import Wire


def list_folder(wire, bucket, **query):
    reply = wire.ask(
        "GET", f"/_bleepstore/v1/buckets/{bucket}/folder?{urlencode({'delimiter': '/', **query})}"
    )
    return reply.status, json.loads(reply.body)


def test_folder_is_listed_only_with_list_bucket_for_its_prefix(server, new_user, bucket):
    below = {**allow("s3:ListBucket", bucket), "Condition": {"StringLike": {"s3:prefix": "private/*"}}}
    wire = Wire(server, new_user(below))
    assert list_folder(wire, bucket)[0] == 403
    assert list_folder(wire, bucket, prefix="private/")[1]["objects"]["key"] == ["private/b"]


@pytest.mark.parametrize("effect", ["Allow", "Deny"])
@pytest.mark.parametrize(
    "condition",
    [
        {"StringEquals": {"s3:delimiter": "/"}},
        {"StringEquals": {"s3:prefix": ["", "private/"], "s3:delimiter": "/"}},
        {"StringNotLike": {"s3:prefix": "private/*"}},
        {"Null": {"s3:delimiter": "true"}},
        {"NumericLessThanEquals": {"s3:max-keys": "10"}},
        {"NumericGreaterThanIfExists": {"s3:max-keys": "10"}},
    ],
)
def test_folder_and_search_are_refused_exactly_if_the_listing_is(server, new_user, bucket, effect, condition):
    statement = (allow if effect == "Allow" else deny)("s3:ListBucket", bucket) | {"Condition": condition}
    wire = Wire(server, new_user(statement, *[allow("s3:ListBucket", bucket)] * (effect == "Deny")))

    def status(path, **query):
        return wire.ask("GET", f"{path}?{urlencode(query)}").status

    calls = f"/_bleepstore/v1/buckets/{bucket}"
    for prefix in ({}, {"prefix": ""}, {"prefix": "private/"}):
        for query in (prefix, prefix | {"delimiter": "/"}, prefix | {"delimiter": "x"}):
            assert status(f"{calls}/folder", **query) == status(f"/{bucket}", **query, **{"list-type": 2})
        expected = status(f"/{bucket}", **prefix, **{"list-type": 2})
        assert status(f"{calls}/find", **prefix, words="b") == expected
        assert status(f"{calls}/sorted", **prefix, words="b", by="newest") == expected
        # A parameter without effect must not meet a condition.
        assert status(f"{calls}/find", **prefix, words="b", delimiter="/") in (400, 403)
        assert status(f"{calls}/folder", **prefix, **{"max-keys": 1}) in (400, 403)


def test_folder_beyond_the_limit_is_incomplete_and_its_marker_does_not_count(server, s3, bucket):
    for key in ("f/", "f/1", "f/sub/2"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"")
    replies = [list_folder(Wire(server), bucket, prefix="f/", limit=limit)[1] for limit in (2, 1)]
    listed = [(each["complete"], each["folders"], each["objects"]["key"]) for each in replies]
    assert listed == [(True, ["f/sub/"], ["f/", "f/1"]), (False, [], [])]
    assert list_folder(Wire(server), bucket, limit=10_001)[0] == 400


def test_objects_that_alternate_with_folders_are_listed_as_without_a_delimiter(server, s3, bucket):
    names = [f"ü/{number:02}" for number in range(14)]
    for number, name in enumerate(names):
        s3.put_object(Bucket=bucket, Key=f"{name}.txt", Body=b"x" * number)
        for key in (f"{name}/", f"{name}/a"):
            s3.put_object(Bucket=bucket, Key=key, Body=b"")
    query = {"Bucket": bucket, "Prefix": "ü/", "FetchOwner": True}
    objects = [each for each in s3.list_objects_v2(**query)["Contents"] if each["Key"].endswith(".txt")]
    for limit in range(6, 31):
        page = s3.list_objects_v2(**query, Delimiter="/", MaxKeys=limit)
        assert page["Contents"] == objects[: (limit + 1) // 2]
        assert [each["Prefix"] for each in page["CommonPrefixes"]] == [f"{n}/" for n in names[: limit // 2]]
        assert page["IsTruncated"] == (limit < 28)
    columns = list_folder(Wire(server), bucket, prefix="ü/")[1]["objects"]
    assert columns["size"] == list(range(14))
    assert columns["etag"] == [each["ETag"][1:-1] for each in objects]
