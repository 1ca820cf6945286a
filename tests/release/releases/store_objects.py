"""Fills a server with objects of every kind: odd keys, checksums, copies, uploads, ACLs, policies."""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.support.releases.store_clients import ACCOUNTS, body, client, request

OWNERS = {
    **dict.fromkeys(("configured", "keys", "checksums", "headers", "multipart", "acls"), "first"),
    **dict.fromkeys(("policies", "many", "large", "empty"), "first"),
    "hers": "alice",
    "his": "bob",
}
"""Accounts by the names of their buckets. The configuration makes the first bucket."""
KEYS = (
    *("a", "a/b", "a//b", "//", "/", "../..", "..", ".", "a/../b", "a/./b", "grüße/日本語/🙂"),
    *("e\u0301", "é", " space ", "+plus+", "%2F%", "q?a=b&c#d", "back\\slash", "new\nline", "tab\t"),
    *("\x01control", "x" * 1024, "ü" * 512, "folder/", "'\"<>&", "~*()!'"),
)
CHECKSUMS = (
    *("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256", "SHA512", "XXHASH64", "XXHASH3", "XXHASH128"),
)
ACLS = ("private", "public-read", "public-read-write", "authenticated-read", "bucket-owner-full-control")
MIB = 1 << 20
SMALL_OBJECTS = 100


def fill_objects(endpoint: str) -> dict[str, Any]:
    """Make the buckets with their objects. Returns the unfinished uploads by name."""
    for bucket, owner in OWNERS.items():
        if bucket != "configured":
            client(endpoint, ACCOUNTS[owner]).create_bucket(Bucket=bucket, ObjectOwnership="ObjectWriter")
    first = client(endpoint)
    _keys(endpoint, first)
    _checksums(first)
    _headers(first)
    _copies(first)
    _acls(endpoint, first)
    _policies(endpoint, first)
    _many(first)
    for number in range(2):
        first.put_object(Bucket="large", Key=f"1 MB/{number}", Body=body(f"large {number}", MIB))
    return _uploads(first)


def _keys(endpoint: str, first: Any) -> None:
    for key in KEYS:
        first.put_object(Bucket="keys", Key=key, Body=body(key, 100), Metadata={"of": "keys"})
    request(f"{endpoint}/keys/by-path/../dots//", "PUT", b"with dots in the path")
    form = first.generate_presigned_post(
        "keys", "by-form", Fields={"x-amz-meta-a": "b"}, Conditions=[{"x-amz-meta-a": "b"}]
    )
    part = '--limit\r\nContent-Disposition: form-data; name="{}"\r\n\r\n{}\r\n'
    fields = "".join(part.format(*field) for field in {**form["fields"], "file": "from a form"}.items())
    data = f"{fields}--limit--\r\n".encode()
    request(f"{endpoint}/keys", "POST", data, "multipart/form-data; boundary=limit", sign=False)


def _checksums(first: Any) -> None:
    for size in (0, 1, 65536, 65537, MIB):
        for algorithm in CHECKSUMS:
            key = f"{algorithm}/{size}"
            data = body(algorithm, size)
            first.put_object(Bucket="checksums", Key=key, Body=data, ChecksumAlgorithm=algorithm)
        for name, header in (("MD5", "ChecksumMD5"), ("none", "ContentMD5")):
            data = body(name, size)
            digest = base64.b64encode(hashlib.md5(data).digest()).decode()
            first.put_object(Bucket="checksums", Key=f"{name}/{size}", Body=data, **{header: digest})


def _headers(first: Any) -> None:
    odd = {"Mixed-Case": "Value", "empty": "", "spaces": "a  b", "encoded": "=?UTF-8?Q?gr=C3=BC=C3=9Fe?="}
    first.put_object(
        Bucket="headers",
        Key="all",
        Body=b"all headers",
        CacheControl="max-age=5",
        ContentDisposition='attachment; filename="ü.txt"',
        ContentEncoding="identity-x",
        ContentLanguage="de, en",
        ContentType="text/x-odd; charset=utf-8",
        Expires="Thu, 01 Dec 2033 16:00:00 GMT",
        Metadata=odd,
        Tagging="a=b&c=d%20e&%C3%BC=%C3%BC",
        WebsiteRedirectLocation="/elsewhere",
        StorageClass="STANDARD",
    )
    metadata = {f"k{n}": "v" * 90 for n in range(20)}
    first.put_object(Bucket="headers", Key="2 KB of metadata", Body=b"x", Metadata=metadata)


def _copies(first: Any) -> None:
    replaced = {
        "MetadataDirective": "REPLACE",
        "Metadata": {"m": "2"},
        "ContentType": "a/b",
        "TaggingDirective": "REPLACE",
        "Tagging": "t=2",
        "ChecksumAlgorithm": "SHA256",
    }
    for size in (0, 70000):
        data = body("from", size)
        first.put_object(Bucket="headers", Key=f"from/{size}", Body=data, Metadata={"m": "1"}, Tagging="t=1")
        source = {"Bucket": "headers", "Key": f"from/{size}"}
        first.copy_object(Bucket="headers", Key=f"copy/{size}", CopySource=source)
        first.copy_object(Bucket="headers", Key=f"copy-replace/{size}", CopySource=source, **replaced)
    tags = [{"Key": str(n), "Value": "v"} for n in range(10)]
    first.put_object_tagging(Bucket="headers", Key="from/0", Tagging={"TagSet": tags})


def _uploads(first: Any) -> dict[str, Any]:
    large = [5 * MIB, 5 * MIB]
    for algorithm, kind in (
        *(("", ""), ("CRC32", "COMPOSITE"), ("CRC32", "FULL_OBJECT"), ("CRC64NVME", "FULL_OBJECT")),
        ("SHA256", "COMPOSITE"),
    ):
        _upload(first, f"whole/{algorithm}-{kind}", algorithm, kind, [*large, 1000], complete=True)
    _upload(first, "whole/one-part", "", "", [10], complete=True)
    return {
        name: _upload(first, f"open/{name}", algorithm, kind, sizes, complete=False)
        for name, algorithm, kind, sizes in (
            ("complete", "", "", large),
            ("checksum", "CRC32", "COMPOSITE", [5 * MIB, 100]),
            ("full", "CRC64NVME", "FULL_OBJECT", [5 * MIB, 100]),
            ("abort", "", "", [100]),
            ("none", "", "", []),
        )
    }


def _upload(
    first: Any, key: str, algorithm: str, kind: str, sizes: Sequence[int], *, complete: bool
) -> dict[str, Any]:
    """A multipart upload with parts of these sizes; what is needed to continue it."""
    chosen = {"ChecksumAlgorithm": algorithm} if algorithm else {}
    begun = first.create_multipart_upload(
        Bucket="multipart",
        Key=key,
        Metadata={"m": "p"},
        ContentType="a/b",
        Tagging="t=1",
        **chosen,
        **({"ChecksumType": kind} if kind else {}),
    )
    which = {"Bucket": "multipart", "Key": key, "UploadId": begun["UploadId"]}
    parts = []
    for number, size in enumerate(sizes, 1):
        reply = first.upload_part(**which, PartNumber=number, Body=body(f"{key} {number}", size), **chosen)
        named = {name: reply[name] for name in ("ETag", f"Checksum{algorithm}") if name in reply}
        parts.append({"PartNumber": number, **named})
    if complete:
        first.complete_multipart_upload(**which, MultipartUpload={"Parts": parts})
    return {**which, "parts": parts}


def _acls(endpoint: str, first: Any) -> None:
    alice, bob = (client(endpoint, ACCOUNTS[name]) for name in ("alice", "bob"))
    hers, own = (f'id="{s3.list_buckets()["Owner"]["ID"]}"' for s3 in (alice, first))
    for acl in ACLS:
        first.put_object(Bucket="acls", Key=acl, Body=acl.encode(), ACL=acl)
    grants = {"GrantRead": hers, "GrantFullControl": 'emailAddress="bob@example.com"'}
    first.put_object(Bucket="acls", Key="granted", Body=b"g", **grants)
    everybody = 'uri="http://acs.amazonaws.com/groups/global/AllUsers"'
    first.put_bucket_acl(Bucket="acls", GrantWrite=hers, GrantRead=everybody, GrantFullControl=own)
    alice.put_object(Bucket="acls", Key="written by alice", Body=b"a")
    alice.put_object(Bucket="hers", Key="private", Body=b"a")
    alice.put_object(Bucket="hers", Key="public", Body=b"a", ACL="public-read")
    bob.put_object(Bucket="his", Key="private", Body=b"b")


def _policies(endpoint: str, first: Any) -> None:
    reader = client(endpoint, ACCOUNTS["alice"]).list_buckets()["Owner"]["ID"]
    bucket = "arn:aws:s3:::policies"
    everybody = {"Principal": "*"}
    statements = [
        {"Sid": "everybody", "Effect": "Allow", "Action": "s3:GetObject", "Resource": f"{bucket}/open/*"}
        | everybody,
        {
            "Effect": "Allow",
            "Principal": {"CanonicalUser": reader},
            "Action": ["s3:ListBucket", "s3:GetObject"],
            "Resource": [bucket, f"{bucket}/*"],
            "Condition": {"IpAddress": {"aws:SourceIp": ["127.0.0.0/8", "::1/128"]}},
        },
        {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": f"{bucket}/closed/*"} | everybody,
    ]
    rules = [
        {
            "ID": "r1",
            "AllowedMethods": ["GET", "PUT"],
            "AllowedOrigins": ["https://*.example.com"],
            "AllowedHeaders": ["*"],
            "ExposeHeaders": ["ETag"],
            "MaxAgeSeconds": 30,
        },
        {"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]},
    ]
    blocks = {"BlockPublicAcls": True, "IgnorePublicAcls": False}
    blocks |= {"BlockPublicPolicy": False, "RestrictPublicBuckets": False}
    ownership = {"Rules": [{"ObjectOwnership": "BucketOwnerPreferred"}]}
    for key in ("open/x", "closed/x"):
        first.put_object(Bucket="policies", Key=key, Body=b"x")
    document = json.dumps({"Version": "2012-10-17", "Statement": statements})
    first.put_bucket_policy(Bucket="policies", Policy=document)
    first.put_bucket_cors(Bucket="policies", CORSConfiguration={"CORSRules": rules})
    first.put_bucket_tagging(Bucket="policies", Tagging={"TagSet": [{"Key": "team", "Value": "ü"}]})
    first.put_public_access_block(Bucket="policies", PublicAccessBlockConfiguration=blocks)
    first.put_bucket_ownership_controls(Bucket="policies", OwnershipControls=ownership)


def _many(first: Any) -> None:
    """Small objects, of which some are replaced and some deleted."""

    def key(number: int) -> dict[str, str]:
        return {"Bucket": "many", "Key": f"{number % 10}/{number:06}"}

    numbers = range(SMALL_OBJECTS)
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda n: first.put_object(**key(n), Body=body(str(n), n % 300)), numbers))
        list(pool.map(lambda n: first.put_object(**key(n), Body=body(f"again {n}", 50)), numbers[::10]))
        list(pool.map(lambda n: first.delete_object(**key(n)), numbers[5::50]))
