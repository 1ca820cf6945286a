"""A server for the tests of encryption, and the arguments of each kind of encryption."""

import contextlib
import random
from pathlib import Path

import pytest
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore_upkeep.keys.key_create import write_key_file
from botocore.exceptions import ClientError

from tests.support.server import ServerProcess

KIB = 1024
MIB = 1024 * 1024
KEY = bytes(range(32))
OTHER_KEY = bytes(range(1, 33))
ARN = "arn:aws:kms:us-east-1:000000000000:key/"
MODES = {
    "plain": {},
    "s3": {"ServerSideEncryption": "AES256"},
    "kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "one"},
    "other-kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "two"},
    "customer": {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": KEY},
    "other-customer": {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": OTHER_KEY},
}
"""The arguments of a write."""


def to_read(mode, prefix=""):
    """The arguments of a read or a part. With the prefix ``CopySource``, those for the source of a copy."""
    return {prefix + name: value for name, value in MODES[mode].items() if "Customer" in name}


def mode_of(reply):
    """The mode that a reply names, without ``other-`` for SSE-C."""
    if reply.get("SSECustomerAlgorithm"):
        return "customer"
    kms = {f"{ARN}one": "kms", f"{ARN}two": "other-kms"}.get(reply.get("SSEKMSKeyId"))
    return {None: "plain", "AES256": "s3", "aws:kms": kms}[reply.get("ServerSideEncryption")]


def content(size, seed=0):
    return random.Random(f"{size} {seed}").randbytes(size)


def key_file(path: Path) -> Path:
    write_key_file(path, f"{new_key()}\n", replace=False)
    return path


@contextlib.contextmanager
def refused(status, code, message=""):
    with pytest.raises(ClientError) as caught:
        yield caught
    reply = caught.value.response
    assert reply["ResponseMetadata"]["HTTPStatusCode"] == status, reply
    assert reply["Error"]["Code"] == code, reply
    assert message in reply["Error"]["Message"]


def encrypting_server(directory: Path, workers=1, *, kind=ServerProcess, **sections) -> ServerProcess:
    """A server with two KMS keys. It takes its clients for a trusted proxy with HTTPS, as SSE-C requires."""
    settings = {
        "server": {"trusted_proxies": ["127.0.0.1"]},
        "metadata": {"durability": "relaxed"},
        "console": {"enabled": False},
        **sections,
    }
    return kind(directory, workers=workers, kms_keys=("one", "two"), settings=settings)


def upload_in_parts(server, bucket, key, parts, mode="plain"):
    """A multipart upload. Returns the reply of CompleteMultipartUpload."""
    at = {"Bucket": bucket, "Key": key}
    at["UploadId"] = server.s3.create_multipart_upload(**at, **MODES[mode])["UploadId"]
    done = [
        {
            "PartNumber": n,
            "ETag": server.s3.upload_part(**at, PartNumber=n, Body=part, **to_read(mode))["ETag"],
        }
        for n, part in enumerate(parts, 1)
    ]
    return server.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": done})
