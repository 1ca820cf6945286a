"""The SDK's parser must read the documents that have no shape."""

from types import SimpleNamespace
from typing import Any
from xml.etree import ElementTree

import pytest
from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.exchange import Reply
from bleepstore.metadata import BucketRecord
from bleepstore.s3.bucket.bucket import get_bucket_location
from bleepstore.s3.error_replies import error_document
from bleepstore.s3.unimplemented import SWITCHED_OFF, UNCONFIGURED
from bleepstore.settings import Settings
from bleepstore.xml import shapes
from bleepstore.xml.elements import NAMESPACE
from botocore.handlers import parse_get_bucket_location
from botocore.loaders import Loader
from botocore.model import ServiceModel
from botocore.parsers import create_parser

MODEL = ServiceModel(Loader().load_service_model("s3", "service-2"), "s3")


def parsed(operation: str, body: bytes, status: int = 200) -> dict[str, Any]:
    """Parse a body with the SDK."""
    response = {"status_code": status, "headers": {}, "body": body, "context": {"operation_name": operation}}
    result: dict[str, Any] = create_parser("rest-xml").parse(
        response, MODEL.operation_model(operation).output_shape
    )
    del result["ResponseMetadata"]
    return result


def exchange(region: str) -> Any:
    bucket = BucketRecord(id=1, name="bucket", owner="owner", region=region, created=1)
    return SimpleNamespace(
        loaded_bucket=bucket, bucket_name=bucket.name, services=SimpleNamespace(settings=Settings())
    )


@pytest.mark.anyio
async def test_unconfigured_documents_are_read_by_the_sdk():
    roots = {}
    sdk_results = {}
    for operation, handler in UNCONFIGURED.items():
        if operation in SWITCHED_OFF:
            continue
        try:
            reply = await handler(exchange("us-east-1"))
        except S3Error:
            continue
        assert isinstance(reply, Reply)
        if reply.body:
            assert isinstance(reply.body, bytes)
            assert reply.headers["content-type"] == "application/xml"
            roots[operation] = ElementTree.fromstring(reply.body).tag
            sdk_results[operation] = parsed(operation, reply.body)

    # The root elements are from the API reference.
    assert roots == {
        "GetBucketAbac": f"{{{NAMESPACE}}}AbacStatus",
        "GetBucketAccelerateConfiguration": f"{{{NAMESPACE}}}AccelerateConfiguration",
    }
    assert sdk_results == {
        "GetBucketAbac": {"AbacStatus": {"Status": "Disabled"}},
        "GetBucketAccelerateConfiguration": {},
    }


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("region", "expected"), [("us-east-1", None), ("eu-west-1", "eu-west-1"), ("a<b", "a<b")]
)
async def test_location_is_read_by_the_sdk(region: str, expected: str | None):
    """Wire trap 16: empty in us-east-1."""
    reply = await get_bucket_location(exchange(region))

    assert isinstance(reply, Reply)
    assert isinstance(reply.body, bytes)
    # The shape must give the same result as the handler.
    shape = shapes.LocationConstraint(location_constraint=expected)
    assert ElementTree.canonicalize(reply.body) == ElementTree.canonicalize(xml.write(shape))

    sdk_result: dict[str, Any] = {}
    parse_get_bucket_location(sdk_result, SimpleNamespace(raw=True, content=reply.body))
    assert sdk_result == {"LocationConstraint": expected}


@pytest.mark.parametrize("key", ["a", "<&>\"'", "tab\tline\nreturn\r", "ключ"])
def test_errors_are_read_by_the_sdk(key: str):
    """Wire trap 37: code, message and resource are where the SDK expects them."""
    body = error_document(S3Error("NoSuchKey", Key=key), "/bucket/key", "request", "host")
    assert parsed("GetObject", body, 404)["Error"] == {
        "Code": "NoSuchKey",
        "Message": "The specified key does not exist.",
        "Key": key,
        "Resource": "/bucket/key",
    }
