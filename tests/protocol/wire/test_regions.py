"""If ``server.region`` is not set, signatures may name any region, and a bucket keeps its own.

Wire trap 16. With a region configured, which every other test of this folder does, another one is refused.
"""

import urllib.error
import urllib.request
import uuid
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.client import Config
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Wire

STREAMING = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
Client = Callable[..., Any]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    settings = {"server": {"region": "any"}}
    server = ServerProcess(Path(tmp_path_factory.mktemp("regions")), settings=settings)
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()


@pytest.fixture
def client(server: ServerProcess) -> Iterator[Client]:
    """``client(REGION)``: an SDK's client of the first account."""
    made: list[Any] = []

    def make(region: str, secret_key: str = FIRST.secret_key) -> Any:
        s3 = boto3.session.Session().client(
            "s3",
            endpoint_url=server.url,
            region_name=region,
            aws_access_key_id=FIRST.access_key,
            aws_secret_access_key=secret_key,
            config=Config(signature_version="s3v4", s3={"addressing_style": "path"}),
        )
        made.append(s3)
        return s3

    yield make
    for s3 in made:
        s3.close()


@pytest.fixture
def name() -> str:
    return f"regions-{uuid.uuid4().hex[:20]}"


@pytest.mark.parametrize("region", ["eu-west-1", "us-east-1", "home"])
def test_header_url_form_and_chunks_signed_for_any_region_are_taken(client, server, name, region):
    s3 = client(region)
    client("us-east-1").create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="header", Body=b"by header")
    url = s3.generate_presigned_url("get_object", {"Bucket": name, "Key": "header"})
    with urllib.request.urlopen(url) as reply:
        assert reply.read() == b"by header"

    form = s3.generate_presigned_post(name, "form")
    fields = {**form["fields"], "file": "by form"}
    field = '--x\r\nContent-Disposition: form-data; name="{}"\r\n\r\n{}\r\n'
    text = "".join(field.format(*item) for item in fields.items()) + "--x--\r\n"
    posted = urllib.request.Request(form["url"], text.encode(), method="POST")
    posted.add_header("Content-Type", "multipart/form-data; boundary=x")
    with urllib.request.urlopen(posted) as reply:
        assert reply.status == 204
    assert s3.get_object(Bucket=name, Key="form")["Body"].read() == b"by form"

    wire = Wire(server)
    wire.signer = replace(wire.signer, region=region)
    target = f"/{name}/chunks"
    data = b"by chunks"
    signed = wire.signed("PUT", target, None, STREAMING, x_amz_decoded_content_length=str(len(data)))
    body, _ = signed.chunks([data])
    headers = {**signed.headers, "Content-Length": str(len(body))}
    assert wire.raw(request_bytes("PUT", target, headers, body)).status == 200
    assert s3.get_object(Bucket=name, Key="chunks")["Body"].read() == data


def test_signature_without_the_secret_is_refused_in_every_region(client):
    for region in ("eu-west-1", "us-east-1"):
        with pytest.raises(ClientError, match="SignatureDoesNotMatch"):
            client(region, secret_key="wrong").list_buckets()


@pytest.mark.parametrize(
    ("constraint", "location", "region"),
    [
        (None, None, "us-east-1"),
        ("us-east-1", None, "us-east-1"),
        ("eu-west-1", "eu-west-1", "eu-west-1"),
        ("EU", "EU", "eu-west-1"),
        ("home", "home", "home"),
    ],
)
def test_bucket_is_in_the_region_it_was_made_for(client, name, constraint, location, region):
    s3 = client("eu-central-1")
    where = {"CreateBucketConfiguration": {"LocationConstraint": constraint}} if constraint else {}
    s3.create_bucket(Bucket=name, **where)
    assert s3.get_bucket_location(Bucket=name)["LocationConstraint"] == location
    assert s3.head_bucket(Bucket=name)["BucketRegion"] == region
    with pytest.raises(urllib.error.HTTPError) as refused:
        urllib.request.urlopen(urllib.request.Request(f"{s3.meta.endpoint_url}/{name}", method="HEAD"))
    with refused.value as reply:
        assert reply.code == 403
        assert reply.headers["x-amz-bucket-region"] == region
    (listed,) = s3.list_buckets(Prefix=name, BucketRegion=region)["Buckets"]
    assert listed["BucketRegion"] == region
    assert s3.list_buckets(Prefix=name, BucketRegion="sa-east-1")["Buckets"] == []


def test_location_constraint_that_is_no_name_is_refused(client, name):
    with pytest.raises(ClientError, match="InvalidLocationConstraint"):
        client("eu-west-1").create_bucket(
            Bucket=name, CreateBucketConfiguration={"LocationConstraint": "a b\r\nc"}
        )


def test_bucket_that_is_created_again_elsewhere_is_refused(client, name):
    """On AWS, a second creation also succeeds only in us-east-1."""
    s3 = client("us-east-1")
    elsewhere = {"CreateBucketConfiguration": {"LocationConstraint": "eu-west-1"}}
    s3.create_bucket(Bucket=name)
    s3.create_bucket(Bucket=name)
    with pytest.raises(ClientError, match="BucketAlreadyOwnedByYou"):
        s3.create_bucket(Bucket=name, **elsewhere)
