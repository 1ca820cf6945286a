"""Clients of the accounts that recorded stores have."""

from __future__ import annotations

import hashlib
import json
import urllib.request
from typing import Any

import boto3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials

ACCOUNTS = {
    "first": ("compat-first", "compat-first-secret"),
    "alice": ("compat-alice", "compat-alice-secret"),
    "bob": ("compat-bob", "compat-bob-secret"),
}
"""Key pairs by the names that manifests have for the accounts."""
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def body(name: str, size: int) -> bytes:
    """The bytes of an object, which depend on its name alone and compress well."""
    block = hashlib.shake_128(name.encode()).digest(1009)
    return (block * (size // len(block) + 1))[:size]


def client(endpoint: str, keys: tuple[str, str] = ACCOUNTS["first"], service: str = "s3") -> Any:
    """A boto3 client that sends and checks no checksums by itself."""
    return boto3.session.Session().client(
        service,
        endpoint_url=endpoint,
        aws_access_key_id=keys[0],
        aws_secret_access_key=keys[1],
        region_name="us-east-1",
        config=Config(
            signature_version="s3v4" if service == "s3" else "v4",
            s3={"addressing_style": "path"},
            retries={"total_max_attempts": 2},
            max_pool_connections=32,
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        ),
    )


def request(url: str, method: str, data: bytes = b"", content_type: str = "", *, sign: bool = True) -> bytes:
    """The body of the answer to a request that boto3 does not send, such as one for a path with dots."""
    headers = {"content-type": content_type} if content_type else {}
    made = AWSRequest(method, url, data=data, headers=headers)
    if sign:
        S3SigV4Auth(Credentials(*ACCOUNTS["first"]), "s3", "us-east-1").add_auth(made)
    sent = urllib.request.Request(url, data=data or None, method=method, headers=dict(made.headers))
    with _DIRECT.open(sent, timeout=60) as reply:
        answer: bytes = reply.read()
    return answer


def admin(endpoint: str, method: str, path: str, document: Any = None) -> Any:
    """A call of the admin API."""
    data = b"" if document is None else json.dumps(document).encode()
    return json.loads(request(f"{endpoint}/_bleepstore/v1{path}", method, data, "application/json") or b"{}")
