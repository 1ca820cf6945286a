"""Statements to begin a policy with. They are added to the typed text, and replace nothing.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/example-bucket-policies.html
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple

from bleepstore.client.rights import InvalidJson, bucket_and_folder, statements

from bleepstore_console.policies.policy_text import read_value

Statements = list[dict[str, Any]]
ARN = "arn:aws:s3:::"
_DELETE = ["s3:DeleteObject", "s3:DeleteObjectVersion"]


class Example(NamedTuple):
    title: str
    statements: Callable[[str], Statements]
    """Returns the statements for a bucket or a folder."""


def objects_with_prefix(bucket: str, prefix: str) -> str:
    """The resource for these objects. No character of the prefix acts as a wildcard or a variable."""
    return ARN + bucket + "/" + re.sub(r"[*?$]", r"${\g<0>}", prefix) + "*"


def _objects(place: str) -> str:
    return objects_with_prefix(*bucket_and_folder(place))


def _everything(place: str) -> list[str]:
    bucket, folder = bucket_and_folder(place)
    return [_objects(place)] if folder else [ARN + bucket, _objects(place)]


def _deny(action: str | list[str], resource: str | list[str], **more: Any) -> Statements:
    return [{"Effect": "Deny", **more, "Action": action, "Resource": resource}]


def _home_folders(place: str) -> Statements:
    bucket, folder = bucket_and_folder(place)
    text = json.dumps(statements("read-write", f"{bucket}/{folder}<user>/"))
    # Only at the end of a value, because the folder's own name can contain the placeholder.
    return list(json.loads(re.sub(r'<user>(?=(/\*)?")', "${aws:username}", text)))


def _jobs(_: str) -> Statements:
    actions = ["s3:CreateJob", "s3:DescribeJob", "s3:UpdateJobStatus", "s3:ListJobs"]
    return [{"Effect": "Allow", "Action": actions, "Resource": "arn:aws:s3:*:*:job/*"}]


def _public(place: str) -> Statements:
    return [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": _objects(place)}]


def _only(condition: dict[str, Any], **more: Any) -> Callable[[str], Statements]:
    """An example that denies reading and writing of objects under a condition.

    It denies nothing else, so the policy itself can still be changed.
    """
    actions = ["s3:GetObject*", "s3:PutObject*", "s3:DeleteObject*"]
    return lambda place: [{**_deny(actions, _objects(place), **more)[0], "Condition": condition}]


_OUTSIDE = {"NotIpAddress": {"aws:SourceIp": ["192.168.0.0/16", "127.0.0.0/8"]}}
FOR_USERS = {
    "read": Example("Read", lambda place: statements("read-only", place)),
    "write": Example("Read, write and delete", lambda place: statements("read-write", place)),
    "upload": Example("Upload and replace only", lambda place: statements("write-only", place)),
    "home": Example("A folder for each user", _home_folders),
    "keep": Example("Deny delete requests", lambda place: _deny(_DELETE, _objects(place))),
    "hide": Example("Deny everything", lambda place: _deny("s3:*", _everything(place))),
    "network": Example("Deny objects to other networks", _only(_OUTSIDE)),
    "jobs": Example("Run jobs", _jobs),
}
FOR_BUCKETS = {
    "public": Example("Everyone may read objects", _public),
    "keep": Example("Deny delete requests", lambda place: _deny(_DELETE, _objects(place), Principal="*")),
    "https": Example(
        "Deny objects over plain HTTP", _only({"Bool": {"aws:SecureTransport": "false"}}, Principal="*")
    ),
    "network": Example("Deny objects to other networks", _only(_OUTSIDE, Principal="*")),
}


def with_example(text: str, example: Example, place: str) -> str:
    """The document with the statements of the example at its end. Raises ValueError."""
    try:
        document = read_value(text) if text else {"Version": "2012-10-17"}
    except InvalidJson as error:
        raise ValueError(f"correct the text first. It is not valid JSON: {error}") from None
    if text and not text.startswith("{"):
        raise ValueError("correct the text first. A policy begins with {")
    if not place and example.statements is not _jobs:
        raise ValueError("enter a bucket or a folder for it")
    present = document.get("Statement", [])
    document["Statement"] = [
        *(present if isinstance(present, list) else [present]),
        *example.statements(place),
    ]
    return json.dumps(document, indent=2, ensure_ascii=False)
