"""Search for objects: its rights are those of a listing. Also ``bleepstore find``."""

from __future__ import annotations

import json
from typing import Any
from urllib.parse import quote, urlencode

import pytest
from bleepstore.cli.main import main

from tests.support.iam_policies import allow, deny, policy
from tests.support.wire.signed_wire import Wire


def search(wire: Wire, bucket: str, call: str = "find", **query: str) -> tuple[int, Any]:
    """Status, and the keys of a reply or the code of its error."""
    reply = wire.ask("GET", f"/_bleepstore/v1/buckets/{bucket}/{call}?{urlencode(query, quote_via=quote)}")
    document = json.loads(reply.body)
    return reply.status, document.get("code") or [found["key"] for found in document["objects"]]


def test_search_by_user_needs_list_bucket_for_the_prefix(server, new_user, bucket):
    listing = allow("s3:ListBucket", bucket)
    below = {**listing, "Condition": {"StringLike": {"s3:prefix": "private/*"}}}
    for statements, everything, private in (
        ((listing,), (200, ["a", "private/b"]), (200, ["private/b"])),
        ((below,), (403, "AccessDenied"), (200, ["private/b"])),
        ((listing, {**below, "Effect": "Deny"}), (200, ["a", "private/b"]), (403, "AccessDenied")),
        ((allow(["s3:GetObject", "bleepstore:*"]),), (403, "AccessDenied"), (403, "AccessDenied")),
    ):
        wire = Wire(server, new_user(*statements))
        for call, query in (("find", {}), ("find", {"words": "*"}), ("sorted", {"by": "biggest"})):
            status, found = search(wire, bucket, call, **query)
            assert (status, sorted(found) if status == 200 else found) == everything
            assert search(wire, bucket, call, prefix="private/", **query) == private


def test_search_follows_the_bucket_policy(server, s3, new_user, bucket):
    user = new_user(allow("s3:ListBucket"))
    s3.put_bucket_policy(Bucket=bucket, Policy=policy({**deny("s3:ListBucket", bucket), "Principal": "*"}))
    assert search(Wire(server, user), bucket) == (403, "AccessDenied")


def test_search_without_signature_is_refused_for_a_public_bucket(server, s3, bucket):
    s3.put_bucket_policy(Bucket=bucket, Policy=policy({**allow("s3:ListBucket", bucket), "Principal": "*"}))
    wire = Wire(server)
    target = f"/_bleepstore/v1/buckets/{bucket}/find"
    reply = wire.raw(f"GET {target} HTTP/1.1\r\nHost: {wire.host}\r\n\r\n".encode())
    assert reply.status == 403
    assert json.loads(reply.body)["code"] == "AccessDenied"


def test_search_with_invalid_parameters_is_refused(server, bucket):
    wire = Wire(server)
    for call, query in (
        ("sorted", {}),
        ("sorted", {"by": "oldest"}),
        ("find", {"by": "newest"}),
        ("find", {"limit": "1001"}),
        ("find", {"text": "x" * 1025}),
        ("find", {"words": "x" * 1025}),
        ("find", {"words": " ".join(map(str, range(33)))}),
    ):
        assert search(wire, bucket, call, **query) == (400, "InvalidArgument")
    assert search(wire, "no-such-bucket") == (404, "NoSuchBucket")


@pytest.fixture
def find(server, capsys, monkeypatch):
    """``find(ARGUMENT, ...)``: exit code and output of ``bleepstore find``."""
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(server.directory / "bleepstore.yaml"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)

    def find(*arguments: str) -> tuple[int, str]:
        return main(("find", *arguments)), capsys.readouterr().out

    return find


def test_find_prints_matching_objects(find, s3, bucket):
    for key, size in (("Cat%.jpg", 3000), ("\x1b[31mcat", 1), ("dog.jpg", 2000)):
        s3.put_object(Bucket=bucket, Key=key, Body=bytes(size))
    code, output = find(bucket, "cat")
    assert code == 0
    assert "\x1b" not in output
    assert [line.split()[-1] for line in output.splitlines()] == ["\\x1b[31mcat", "Cat%.jpg"]
    for arguments, keys in (
        ((bucket, "%"), ["Cat%.jpg"]),
        ((bucket, "--words", "*.JPG cät"), ["Cat%.jpg"]),
        ((bucket, "--words", "*.jpg", "--newest"), ["dog.jpg", "Cat%.jpg"]),
        ((bucket, "", "--limit", "1"), ["\x1b[31mcat"]),
        ((bucket, "jpg", "--newest"), ["dog.jpg", "Cat%.jpg"]),
        ((bucket, "--biggest", "--limit", "2"), ["Cat%.jpg", "dog.jpg"]),
        ((bucket, "--prefix", "private/"), ["private/b"]),
    ):
        code, output = find(*arguments, "--json")
        assert code == 0
        assert [one["key"] for one in json.loads(output)["objects"]] == keys


def test_find_without_result_exits_with_1(find, bucket):
    assert find(bucket, "missing") == (1, "")
    assert find(bucket, "missing", "--biggest") == (1, "")
