"""The default storage class of a bucket applies to each write that names no class.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-default-storage-class.html
"""

import base64
import hashlib
import json
import re

import pytest

pytestmark = pytest.mark.anyio

TIERING = "INTELLIGENT_TIERING"
PATH = "/bucket?default-storage-class"
REQUESTED = pytest.mark.parametrize(
    ("headers", "expected"),
    [
        ({}, TIERING),
        ({"x_amz_storage_class": "STANDARD"}, "STANDARD"),
        ({"x_amz_storage_class": "STANDARD_IA"}, "STANDARD_IA"),
    ],
)


async def set_default(house, name=TIERING, more=""):
    content = f"<DefaultStorageClass>{name}</DefaultStorageClass>{more}"
    body = f"<DefaultStorageClassConfiguration>{content}</DefaultStorageClassConfiguration>".encode()
    digest = base64.b64encode(hashlib.md5(body).digest()).decode()
    return await house.send("PUT", PATH, body, content_md5=digest)


async def element(house, method, path, name, **headers):
    return re.search(f"<{name}>(.*?)<", (await house.send(method, path, **headers)).body.decode())[1]


async def class_of(house, key):
    return (await house.engine.object("bucket", key))[1].properties.attributes.storage_class


def level(house):
    return house.engine._reader.feature_level()


async def test_default_changes_only_later_objects(house):
    for key, name in (("before", None), ("during", TIERING), ("after", "STANDARD")):
        assert name is None or (await set_default(house, name)).status == 200
        assert await element(house, "GET", PATH, "DefaultStorageClass") == (name or "STANDARD")
        await house.put(f"/bucket/{key}", b"1")
    classes = [await class_of(house, key) for key in ("before", "during", "after")]
    assert classes == ["STANDARD", TIERING, "STANDARD"]


@pytest.mark.parametrize(("name", "more"), [("GLACIER", ""), ("", ""), ("STANDARD", "<Prefix>a</Prefix>")])
async def test_other_class_or_element_is_refused_and_the_default_stays(house, name, more):
    await set_default(house)
    answer = await set_default(house, name, more)
    assert answer.status == 400
    assert b"MalformedXML" in answer.body
    assert await element(house, "GET", PATH, "DefaultStorageClass") == TIERING


@REQUESTED
async def test_put_gets_the_default_unless_it_names_a_class(house, headers, expected):
    await set_default(house)
    await house.send("PUT", "/bucket/key", b"1", **headers)
    assert await class_of(house, "key") == expected


@REQUESTED
@pytest.mark.parametrize("directive", ["COPY", "REPLACE"])
@pytest.mark.parametrize("key", ["copy", "source"])
async def test_copy_gets_the_default_and_not_the_class_of_its_source(
    house, key, directive, headers, expected
):
    await house.send("PUT", "/bucket/source", b"1", x_amz_storage_class="ONEZONE_IA")
    await set_default(house)
    copying = {"x_amz_copy_source": "/bucket/source", "x_amz_metadata_directive": directive}
    assert (await house.send("PUT", f"/bucket/{key}", **copying, **headers)).status == 200
    assert await class_of(house, key) == expected


async def test_copy_onto_itself_is_refused_if_it_already_has_the_default(house):
    await set_default(house)
    await house.put("/bucket/key", b"1")
    assert (await house.send("PUT", "/bucket/key", x_amz_copy_source="/bucket/key")).status == 400


@REQUESTED
async def test_upload_keeps_the_default_of_its_start(house, headers, expected):
    await set_default(house)
    path = (
        f"/bucket/key?uploadId={await element(house, 'POST', '/bucket/key?uploads', 'UploadId', **headers)}"
    )
    await set_default(house, "STANDARD")
    etag = (await house.send("PUT", f"{path}&partNumber=1", b"1")).headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    await house.send("POST", path, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode())
    assert await class_of(house, "key") == expected


async def test_renamed_object_keeps_its_class(house):
    await house.put("/bucket/old", b"1")
    await set_default(house)
    await house.send("PUT", "/bucket/new?renameObject", x_amz_rename_source="/bucket/old")
    assert await class_of(house, "new") == "STANDARD"


async def test_report_of_the_server_gets_the_default(house):
    await set_default(house)
    services = house.services
    bucket = await house.engine.bucket("bucket")
    await services.objects.put(bucket, "log", b"line", **services.stamp(), content_type="text/plain")
    assert await class_of(house, "log") == TIERING


async def test_only_another_default_than_standard_raises_the_feature_level(house):
    before = level(house)
    await set_default(house, "STANDARD")
    assert level(house) == before
    await set_default(house)
    assert level(house) == 19


@pytest.mark.parametrize(
    ("statement", "resource", "is_new"),
    [
        ({"Action": ["s3:ListBucket", "s3:PutBucketDefaultStorageClass"]}, "", True),
        ({"Action": "s3:*DefaultStorageClass"}, "", True),
        ({"NotAction": "s3:GetBucketDefaultStorageClass"}, "", True),
        ({"Action": "s3:GetIncompleteUpload"}, "/*", True),
        ({"Action": "s3:GetIn*"}, "/*", True),
        ({"Action": "s3:GetIn*"}, "", False),
        ({"Action": "s3:PutBucket*"}, "", False),
        ({"Action": "s3:*"}, "/*", False),
        ({"NotAction": "s3:ListBucket"}, "/*", False),
    ],
)
async def test_policy_raises_the_feature_level_only_if_release_0_5_cannot_read_it(
    house, statement, resource, is_new
):
    common = {"Effect": "Deny", "Principal": "*", "Resource": f"arn:aws:s3:::bucket{resource}"}
    policy = json.dumps({"Statement": [common | statement]}).encode()
    assert (await house.send("PUT", "/bucket?policy", policy)).status == 204
    assert (level(house) == 19) == is_new
