"""The dialect accepts the calls of MinIO's SDKs that AWS refuses.

The requests have the forms of minio-go 7.4, minio-py 7.2, and minio-java 8.5 and 9.0.
Tests with the fixture ``bucket`` also run against MinIO.
"""

import base64
import re
import zlib
from urllib.parse import urlsplit

import pytest
import urllib3

from tests.features.from_minio.raw_bucket import RawBucket
from tests.support.emulators import aws
from tests.support.notifications import set_webhook, webhook  # noqa: F401
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

GO = {"User-Agent": "MinIO (linux; amd64) minio-go/v7.4.1"}
JAVA = {"User-Agent": "MinIO (Linux; amd64) minio-java/8.5.17"}
BYPASS = {"x-amz-bypass-governance-retention": "true"}
TAG = "<Tag><Key>a</Key><Value>b</Value></Tag>"
EXPIRE = "<Expiration><Days>9</Days></Expiration>"
MARKERS = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
ABORT = (
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>"
    "</AbortIncompleteMultipartUpload>"
)
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


def serve(folder, **settings):
    server = ServerProcess(folder, settings=settings).start()
    yield urlsplit(server.url).netloc
    server.kill()


@pytest.fixture(scope="module")
def dialect_host(tmp_path_factory):
    server = {"dialect": "minio", "region": "us-east-1"}
    yield from serve(tmp_path_factory.mktemp("dialect"), server=server, encryption={"root_key": "ab" * 32})


@pytest.fixture(scope="module")
def aws_host(tmp_path_factory):
    yield from serve(tmp_path_factory.mktemp("aws"))


@pytest.fixture(scope="module")
def minio_host(tmp_path_factory):
    with aws.minio(tmp_path_factory.mktemp("minio")) as endpoint:
        yield urlsplit(endpoint.url).netloc


@pytest.fixture(params=["dialect", pytest.param("minio", marks=[pytest.mark.system, pytest.mark.full])])
def bucket(request):
    return RawBucket(request.getfixturevalue(f"{request.param}_host"))


@pytest.fixture
def our_bucket(dialect_host):
    return RawBucket(dialect_host)


def lifecycle(rule):
    enabled = f"<Rule><Status>Enabled</Status>{rule}</Rule>"
    return f"<LifecycleConfiguration>{enabled}</LifecycleConfiguration>".encode()


def keeping(count):
    limits = f"<NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>{count}</NewerNoncurrentVersions>"
    return lifecycle(f"<Filter/><NoncurrentVersionExpiration>{limits}</NoncurrentVersionExpiration>")


def texts(answer, name):
    return re.findall(f"<{name}>(.*?)</{name}>", answer.body.decode())


def upload_in_one_part(bucket, headers):
    (upload,) = texts(bucket.signed("POST", "/parts?uploads", headers=headers), "UploadId")
    etag = bucket.signed("PUT", f"/parts?partNumber=1&uploadId={upload}", b"abc").headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    body = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
    return bucket.signed("POST", f"/parts?uploadId={upload}", body, headers)


CALLS = {
    "empty version": ("GET", "/empty?versionId="),
    "tail of empty object": ("GET", "/empty", b"", {"Range": "bytes=-3"}),
    "bypass": ("DELETE", "/empty", b"", BYPASS),
    "missing upload": ("DELETE", "/empty?uploadId=abc"),
    "redirect": ("PUT", "/new", b"", {"x-amz-website-redirect-location": "other"}),
    "no object tags": ("PUT", "/empty?tagging", b"<Tagging/>"),
    "no bucket tags": ("PUT", "?tagging", b"<Tagging/>"),
    "empty location": (
        "PUT",
        "-new",
        b"<CreateBucketConfiguration><LocationConstraint/></CreateBucketConfiguration>",
    ),
    "many versions": ("PUT", "?lifecycle", keeping(500)),
    "no versions": ("PUT", "?lifecycle", keeping(0)),
    "markers with tag": ("PUT", "?lifecycle", lifecycle(f"<Filter>{TAG}</Filter>{MARKERS}")),
    "abort with tag": ("PUT", "?lifecycle", lifecycle(f"<Filter>{TAG}</Filter>{EXPIRE}{ABORT}")),
    "empty abort": ("PUT", "?lifecycle", lifecycle(f"<Filter/>{EXPIRE}<AbortIncompleteMultipartUpload/>")),
    "tag without value": (
        "PUT",
        "?lifecycle",
        lifecycle(f"<Filter><Tag><Key>a</Key></Tag></Filter>{EXPIRE}"),
    ),
}


@pytest.mark.parametrize("name", CALLS)
def test_call_is_accepted_only_in_the_dialect(bucket, aws_host, name):
    strict = RawBucket(aws_host)
    strict.signed("PUT", "/empty")
    bucket.signed("PUT", "/empty")
    assert bucket.signed(*CALLS[name]).status in (200, 204, 206)
    assert strict.signed(*CALLS[name]).status in (400, 404, 416)


def test_abort_of_missing_upload_with_invalid_key_is_refused(bucket):
    assert bucket.signed("DELETE", "/./a?uploadId=abc").status == 400


def test_configuration_needs_no_digest(bucket):
    path = f"/{bucket.name}?versioning"
    headers = bucket.signer.sign("PUT", path, {"Host": bucket.host}).headers
    assert (
        urllib3.request("PUT", f"http://{bucket.host}{path}", body=VERSIONING, headers=headers).status == 200
    )


def test_deletion_with_bypass_and_empty_version_keeps_older_versions(bucket):
    bucket.signed("PUT", "?versioning", VERSIONING)
    for key in "abc":
        bucket.signed("PUT", f"/{key}")
    bucket.signed("DELETE", "/a?versionId=", headers=BYPASS)
    bucket.signed("POST", "?delete", b"<Delete><Object><Key>b</Key><VersionId/></Object></Delete>", BYPASS)
    assert bucket.listed() == ["c"]
    assert len(texts(bucket.signed("GET", "?versions"), "Version")) == 3


def test_accepted_forms_still_need_permissions(bucket):
    bucket.open_except("private")
    bucket.signed("PUT", "/private")
    for path in ("/private", "/private?versionId=", "/private?uploadId=abc"):
        assert bucket.anonymous("DELETE", path, headers=BYPASS).status == 403
    assert bucket.anonymous("GET", "/private?versionId=").status == 403


def test_copy_onto_itself_replaces_only_the_tags(bucket):
    bucket.signed("PUT", "/a", b"abc", {"x-amz-storage-class": "REDUCED_REDUNDANCY"})
    source = {"x-amz-copy-source": f"{bucket.name}/a"}
    assert bucket.signed("PUT", "/a", headers=source).status == 400
    bucket.signed(
        "PUT", "/a", headers={**source, "x-amz-tagging-directive": "REPLACE", "x-amz-tagging": "a=b"}
    )
    assert texts(bucket.signed("GET", "/a?tagging"), "Value") == ["b"]
    assert bucket.signed("GET", "/a").headers["x-amz-storage-class"] == "REDUCED_REDUNDANCY"


@pytest.mark.parametrize(
    ("conditions", "expiring"),
    [
        ("", ["log", "log-tagged", "tagged"]),
        ("<Filter/><Prefix>log</Prefix>", ["log", "log-tagged"]),
        (f"<Filter>{TAG}</Filter><Prefix>log</Prefix>", ["log-tagged"]),
    ],
)
def test_rewritten_lifecycle_rule_expires_only_the_named_objects(bucket, conditions, expiring):
    assert bucket.signed("PUT", "?lifecycle", lifecycle(conditions + EXPIRE)).status == 200
    bucket.signed("PUT", "/log")
    for key in ("log-tagged", "tagged"):
        bucket.signed("PUT", f"/{key}", headers={"x-amz-tagging": "a=b"})
    headers = {key: bucket.signed("HEAD", f"/{key}").headers for key in bucket.listed()}
    assert [key for key in headers if "x-amz-expiration" in headers[key]] == expiring


@pytest.mark.parametrize(
    "conditions",
    [
        "<Fliter><Prefix>a</Prefix></Fliter>",
        "<Filter><And/></Filter>",
        "<Filter><Tag/></Filter>",
        "<Filter><ObjectSizeLessThan>0</ObjectSizeLessThan></Filter>",
        f"<Filter><And><Prefix>a</Prefix>{TAG}</And></Filter><Prefix>b</Prefix>",
        f"<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter>{ABORT}",
    ],
)
def test_lifecycle_rule_that_could_delete_other_data_is_refused(our_bucket, conditions):
    assert our_bucket.signed("PUT", "?lifecycle", lifecycle(conditions + EXPIRE)).status == 400


def test_misspelled_tag_set_does_not_count_as_empty(our_bucket):
    assert (
        our_bucket.signed("PUT", "?tagging", f"<Tagging><Tags>{TAG}</Tags></Tagging>".encode()).status == 400
    )


@pytest.mark.parametrize(
    "conditions",
    [
        "<Filter><Prefix>log</Prefix><And></And><Tag></Tag></Filter>",
        f"<Filter><And></And>{TAG}</Filter>",
        f"<Filter><And><Prefix>log</Prefix>{TAG}</And><Tag></Tag></Filter>",
        "<Prefix>log</Prefix>",
    ],
)
def test_replication_rule_with_omitted_arguments_copies_the_named_objects(our_bucket, conditions):
    target = RawBucket(our_bucket.host)
    target.signed("PUT", "?versioning", VERSIONING)
    our_bucket.signed("PUT", "?versioning", VERSIONING)
    document = f"""<ReplicationConfiguration><Rule><Status>Enabled</Status>{conditions}
        <DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>
        <DeleteReplication><Status/></DeleteReplication>
        <Destination><Bucket>arn:aws:s3:::{target.name}</Bucket></Destination>
        <SourceSelectionCriteria><ReplicaModifications><Status/></ReplicaModifications></SourceSelectionCriteria>
        <ExistingObjectReplication><Status/></ExistingObjectReplication>
        </Rule></ReplicationConfiguration>"""
    assert our_bucket.signed("PUT", "?replication", document.encode()).status == 200
    our_bucket.signed("PUT", "/other")
    our_bucket.signed("PUT", "/log", headers={"x-amz-tagging": "a=b"})
    wait_for(lambda: target.listed() == ["log"], "the replica")
    assert "x-amz-replication-status" not in our_bucket.signed("HEAD", "/other").headers
    assert our_bucket.signed("DELETE", "?replication").status == 200


def test_overlapping_notification_rules_send_each_event_once(tmp_path, webhook):  # noqa: F811
    def rules(*events):
        target = "<Id>1</Id><Queue>arn:minio:sqs::jobs:webhook</Queue>"
        queues = [
            f"<QueueConfiguration>{target}<Event>{name}</Event></QueueConfiguration>" for name in events
        ]
        return f"<NotificationConfiguration>{''.join(queues)}</NotificationConfiguration>".encode()

    server = ServerProcess(tmp_path, settings={"server": {"dialect": "minio"}})
    set_webhook(server, webhook)
    server.start()
    try:
        bucket = RawBucket(urlsplit(server.url).netloc)
        repeated = rules("s3:ObjectCreated:*", "s3:ObjectCreated:*")
        assert bucket.signed("PUT", "?notification", repeated).status == 400
        overlapping = rules("s3:ObjectCreated:*", "s3:ObjectCreated:Put")
        assert bucket.signed("PUT", "?notification", overlapping).status == 200
        for key in "ab":
            bucket.signed("PUT", f"/{key}")
            wait_for(lambda key=key: key in webhook.keys(bucket.name), "the event")
        assert webhook.keys(bucket.name) == ["a", "b"]
    finally:
        server.kill()


def test_grantee_has_the_type_that_minio_java_requires(bucket):
    bucket.signed("PUT", "/a")
    answer = bucket.signed("GET", "/a?acl")
    assert texts(answer, "Type") == ["CanonicalUser"]
    assert bucket.signed("PUT", "/a?acl", answer.body).status == 200


@pytest.mark.parametrize("key", ["single", "parts"])
def test_attributes_list_the_parts_of_any_object(bucket, key):
    bucket.signed("PUT", "/single", b"abc")
    upload_in_one_part(bucket, {})
    answer = bucket.signed("GET", f"/{key}?attributes", headers={"x-amz-object-attributes": "ObjectParts"})
    assert texts(answer, "Size") == ["3"]


def test_completion_for_minio_java_has_no_unrequested_checksum(bucket):
    answer = upload_in_one_part(bucket, JAVA)
    assert texts(answer, "ETag")
    assert b"Checksum" not in answer.body


def test_bucket_encryption_shows_only_what_was_set(our_bucket):
    assert our_bucket.signed("GET", "?encryption").status == 404
    element = "ApplyServerSideEncryptionByDefault"
    rule = f"<{element}><SSEAlgorithm>AES256</SSEAlgorithm></{element}>"
    document = f"<ServerSideEncryptionConfiguration><Rule>{rule}</Rule></ServerSideEncryptionConfiguration>"
    our_bucket.signed("PUT", "?encryption", document.encode())
    assert texts(our_bucket.signed("GET", "?encryption"), "Rule") == [rule]


def test_minio_java_gets_printable_metadata_as_utf8(our_bucket):
    metadata = {"x-amz-meta-name": "=?UTF-8?B?5ZWG5ZOB?=", "x-amz-meta-lines": "=?UTF-8?B?YQ0KYg==?="}
    our_bucket.signed("PUT", "/a", headers=metadata)
    headers = our_bucket.signed("HEAD", "/a", headers=JAVA).headers
    assert headers["x-amz-meta-name"].encode("latin-1").decode() == "商品"
    assert headers["x-amz-meta-lines"] == metadata["x-amz-meta-lines"]
    assert our_bucket.signed("HEAD", "/a").headers.items() >= metadata.items()


def test_only_minio_go_gets_the_part_checksum_of_a_full_object_upload(our_bucket):
    upload_in_one_part(
        our_bucket, {"x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT"}
    )
    mode = {"x-amz-checksum-mode": "ENABLED"}
    headers = our_bucket.signed("GET", "/parts?partNumber=1", headers=mode | GO).headers
    assert base64.b64decode(headers["x-amz-checksum-crc32"]) == zlib.crc32(b"abc").to_bytes(4)
    assert "x-amz-checksum-crc32" not in our_bucket.signed("GET", "/parts?partNumber=1", headers=mode).headers


def test_only_minio_go_gets_a_flat_list_of_annotations(our_bucket):
    our_bucket.signed("PUT", "/a")
    our_bucket.signed("PUT", "/a?annotation&annotationName=label", b"cat")
    answer = our_bucket.signed("GET", "/a?annotation", headers=GO)
    assert len(texts(answer, "Annotation")) == 1
    assert not texts(answer, "Annotations")
    assert len(texts(our_bucket.signed("GET", "/a?annotation"), "AnnotationEntry")) == 1
