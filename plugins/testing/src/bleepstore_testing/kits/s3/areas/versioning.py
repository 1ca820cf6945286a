"""Buckets with versioning, enabled and then suspended.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/Versioning.html and the pages below it,
API_PutBucketVersioning, API_ListObjectVersions and API_DeleteObject in
https://docs.aws.amazon.com/AmazonS3/latest/API/
"""

from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from bleepstore_testing.kits.s3.common_requests import allow_on_objects, one_part_upload, pages_of
from bleepstore_testing.kits.s3.expectations import missing, refused, says_missing

ABSENT = "0" * 32
"""A version id that does not exist."""


@pytest.fixture
def versioned(s3, bucket):
    """A bucket with versioning. The test is skipped if the server does not support it."""
    _enable_or_skip(s3, bucket)
    return bucket


def set_versioning(s3, bucket, status="Enabled", **configuration):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status, **configuration})


def _enable_or_skip(s3, bucket):
    try:
        set_versioning(s3, bucket)
    except ClientError as error:
        if says_missing(error):
            pytest.skip(missing(error))
        raise


def put(s3, bucket, *bodies, key="k"):
    """Upload several versions of a key, and return their ids."""
    return [s3.put_object(Bucket=bucket, Key=key, Body=body).get("VersionId") for body in bodies]


def read(s3, bucket, version=None, key="k"):
    named = {} if version is None else {"VersionId": version}
    return s3.get_object(Bucket=bucket, Key=key, **named)["Body"].read()


def listed(s3, bucket, **options):
    """Key, version id and IsLatest of all versions and delete markers, from the newest to the oldest."""
    reply = s3.list_object_versions(Bucket=bucket, **options)
    entries = reply.get("Versions", []) + reply.get("DeleteMarkers", [])
    return sorted((v["Key"], not v["IsLatest"], v["VersionId"]) for v in entries)


def header(reply, name):
    return reply["ResponseMetadata"]["HTTPHeaders"].get(name)


def test_a_bucket_tells_its_versioning_once_it_had_any(s3, versioned):
    """Wire trap 74"""
    assert s3.get_bucket_versioning(Bucket=versioned)["Status"] == "Enabled"
    set_versioning(s3, versioned, "Suspended", MFADelete="Disabled")
    reply = s3.get_bucket_versioning(Bucket=versioned)
    assert reply["Status"] == "Suspended"
    assert reply.get("MFADelete") is None
    for status in ("enabled", "Disabled", ""):
        with refused("IllegalVersioningConfigurationException", 400):
            set_versioning(s3, versioned, status)


def test_versioning_keeps_what_was_there_before_as_the_null_version(s3, bucket, request):
    """Wire trap 74"""
    s3.put_object(Bucket=bucket, Key="k", Body=b"before")
    request.getfixturevalue("versioned")
    assert read(s3, bucket) == read(s3, bucket, "null") == b"before"
    (version,) = put(s3, bucket, b"after")
    assert read(s3, bucket) == read(s3, bucket, version) == b"after"
    assert read(s3, bucket, "null") == b"before"


def test_every_write_names_a_version_of_its_own(s3, versioned):
    """Wire trap 75"""
    first, second = put(s3, versioned, b"same", b"same")
    copied = s3.copy_object(
        Bucket=versioned, Key="k", CopySource=f"{versioned}/k", MetadataDirective="REPLACE"
    )
    completed = s3.complete_multipart_upload(**one_part_upload(s3, versioned, body=b"part"))
    found = {first, second, copied["VersionId"], completed["VersionId"]}
    assert len(found) == 4
    assert "null" not in found
    assert {version for _, _, version in listed(s3, versioned)} == found


def test_a_write_while_suspended_names_no_version_and_a_read_names_null(s3, versioned):
    """Wire traps 75 and 76"""
    set_versioning(s3, versioned, "Suspended")
    assert put(s3, versioned, b"x") == [None]
    assert s3.get_object(Bucket=versioned, Key="k")["VersionId"] == "null"
    assert s3.head_object(Bucket=versioned, Key="k")["VersionId"] == "null"
    attributes = s3.get_object_attributes(Bucket=versioned, Key="k", ObjectAttributes=["ETag"])
    assert attributes["VersionId"] == "null"


def test_a_read_names_the_latest_version(s3, versioned):
    """Wire trap 76"""
    _, latest = put(s3, versioned, b"1", b"2")
    assert s3.get_object(Bucket=versioned, Key="k")["VersionId"] == latest
    assert s3.head_object(Bucket=versioned, Key="k")["VersionId"] == latest


@pytest.mark.parametrize("operation", ["get_object", "head_object"])
def test_a_deleted_object_is_missing_and_its_marker_is_named(s3, versioned, operation):
    """Wire trap 77"""
    put(s3, versioned, b"x")
    marker = s3.delete_object(Bucket=versioned, Key="k")["VersionId"]
    with refused("404" if operation == "head_object" else "NoSuchKey", 404) as reply:
        getattr(s3, operation)(Bucket=versioned, Key="k")
    assert header(reply, "x-amz-delete-marker") == "true"
    assert header(reply, "x-amz-version-id") == marker


def test_an_object_that_is_there_has_no_delete_marker_header(s3, versioned):
    """Wire trap 77"""
    put(s3, versioned, b"x")
    assert header(s3.head_object(Bucket=versioned, Key="k"), "x-amz-delete-marker") is None


@pytest.mark.parametrize("operation", ["get_object", "head_object"])
def test_a_delete_marker_can_only_be_deleted(s3, versioned, operation):
    """Wire trap 78"""
    marker = s3.delete_object(Bucket=versioned, Key="k")["VersionId"]
    with refused("405" if operation == "head_object" else "MethodNotAllowed", 405) as reply:
        getattr(s3, operation)(Bucket=versioned, Key="k", VersionId=marker)
    assert header(reply, "x-amz-delete-marker") == "true"
    assert header(reply, "allow") == "DELETE"
    assert header(reply, "last-modified")


def test_a_delete_marker_has_no_tags(s3, versioned):
    """Wire trap 79"""
    put(s3, versioned, b"x")
    marker = s3.delete_object(Bucket=versioned, Key="k")["VersionId"]
    for named in ({}, {"VersionId": marker}):
        with refused("MethodNotAllowed", 405):
            s3.get_object_tagging(Bucket=versioned, Key="k", **named)
        with refused("MethodNotAllowed", 405):
            s3.put_object_tagging(Bucket=versioned, Key="k", Tagging={"TagSet": []}, **named)


def test_a_version_that_nobody_has_is_missing_and_deleted_all_the_same(s3, versioned):
    """Wire trap 80"""
    put(s3, versioned, b"x")
    with refused("NoSuchVersion", 404):
        s3.get_object(Bucket=versioned, Key="k", VersionId=ABSENT)
    assert s3.delete_object(Bucket=versioned, Key="k", VersionId=ABSENT)["VersionId"] == ABSENT
    assert read(s3, versioned) == b"x"


def test_every_delete_makes_a_marker(s3, versioned):
    """Wire trap 81: also for a key that never existed, and if the latest version is a delete marker."""
    replies = [s3.delete_object(Bucket=versioned, Key="never") for _ in range(2)]
    assert [reply["DeleteMarker"] for reply in replies] == [True, True]
    assert len({reply["VersionId"] for reply in replies}) == 2
    assert len(s3.list_object_versions(Bucket=versioned)["DeleteMarkers"]) == 2


def test_the_next_version_is_the_latest_when_one_is_deleted(s3, versioned):
    """Wire trap 82"""
    first, second = put(s3, versioned, b"1", b"2")
    marker = s3.delete_object(Bucket=versioned, Key="k")["VersionId"]
    reply = s3.delete_object(Bucket=versioned, Key="k", VersionId=marker)
    assert reply["DeleteMarker"]
    assert reply["VersionId"] == marker
    assert read(s3, versioned) == b"2"
    reply = s3.delete_object(Bucket=versioned, Key="k", VersionId=second)
    assert "DeleteMarker" not in reply
    assert read(s3, versioned) == b"1"
    s3.delete_object(Bucket=versioned, Key="k")
    (last,) = put(s3, versioned, b"3")
    s3.delete_object(Bucket=versioned, Key="k", VersionId=last)
    with refused("NoSuchKey", 404):
        read(s3, versioned)
    assert read(s3, versioned, first) == b"1"


def test_suspended_versioning_replaces_the_null_version_alone(s3, bucket, request):
    """Wire trap 83: wherever this version is in the history."""
    s3.put_object(Bucket=bucket, Key="k", Body=b"oldest")
    request.getfixturevalue("versioned")
    kept = put(s3, bucket, b"1", b"2")
    set_versioning(s3, bucket, "Suspended")
    put(s3, bucket, b"null")
    assert read(s3, bucket) == read(s3, bucket, "null") == b"null"
    assert len(listed(s3, bucket)) == 3
    reply = s3.delete_object(Bucket=bucket, Key="k")
    assert reply["DeleteMarker"] is True
    with refused("MethodNotAllowed", 405):
        read(s3, bucket, "null")
    assert [read(s3, bucket, version) for version in kept] == [b"1", b"2"]


def test_deleting_many_tells_markers_from_versions(s3, versioned):
    """Wire trap 84"""
    (version,) = put(s3, versioned, b"x")

    def delete(**entry):
        (deleted,) = s3.delete_objects(Bucket=versioned, Delete={"Objects": [{"Key": "k", **entry}]})[
            "Deleted"
        ]
        return deleted

    made = delete()
    marker = made.pop("DeleteMarkerVersionId")
    assert made == {"Key": "k", "DeleteMarker": True}
    assert delete(VersionId=marker) == {
        "Key": "k",
        "VersionId": marker,
        "DeleteMarker": True,
        "DeleteMarkerVersionId": marker,
    }
    assert delete(VersionId=version) == {"Key": "k", "VersionId": version}


def test_one_request_deletes_many_versions_of_a_key(s3, versioned):
    """Wire trap 84"""
    versions = put(s3, versioned, *[b"x"] * 60)
    reply = s3.delete_objects(
        Bucket=versioned, Delete={"Objects": [{"Key": "k", "VersionId": one} for one in versions]}
    )
    assert len(reply["Deleted"]) == 60
    assert listed(s3, versioned) == []


def test_versions_are_listed_newest_first_with_markers_between_them(s3, versioned, endpoint):
    """Wire trap 85"""
    (first,) = put(s3, versioned, b"1")
    marker = s3.delete_object(Bucket=versioned, Key="k")["VersionId"]
    (last,) = put(s3, versioned, b"22")
    order = []

    def note(http_response, **_):
        text = http_response.content.decode()
        order.extend(sorted((first, marker, last), key=text.index))

    s3.meta.events.register("after-call.s3.ListObjectVersions", note, unique_id="kit")
    try:
        reply = s3.list_object_versions(Bucket=versioned)
    finally:
        s3.meta.events.unregister("after-call.s3.ListObjectVersions", unique_id="kit")
    assert order == [last, marker, first]
    assert [(v["VersionId"], v["IsLatest"], v["Size"]) for v in reply["Versions"]] == [
        (last, True, 2),
        (first, False, 1),
    ]
    (deleted,) = reply["DeleteMarkers"]
    assert deleted["VersionId"] == marker
    assert not deleted["IsLatest"]
    assert not {"ETag", "Size", "StorageClass"} & deleted.keys()


def test_a_script_that_deletes_page_by_page_leaves_nothing(s3, versioned):
    """Wire trap 86: the version at the marker no longer exists when the next page is requested."""
    put(s3, versioned, *[b"x"] * 5)
    put(s3, versioned, *[b"x"] * 2, key="other")
    set_versioning(s3, versioned, "Suspended")
    put(s3, versioned, b"null")
    s3.delete_object(Bucket=versioned, Key="gone")
    marker = {}
    deleted = 0
    while True:
        page = s3.list_object_versions(Bucket=versioned, MaxKeys=2, **marker)
        for entry in page.get("Versions", []) + page.get("DeleteMarkers", []):
            s3.delete_object(Bucket=versioned, Key=entry["Key"], VersionId=entry["VersionId"])
            deleted += 1
        if not page["IsTruncated"]:
            break
        marker = {"KeyMarker": page["NextKeyMarker"], "VersionIdMarker": page["NextVersionIdMarker"]}
    assert deleted == 9
    assert listed(s3, versioned) == []


def test_a_key_marker_begins_after_all_versions_of_the_key(s3, versioned):
    """Wire trap 87"""
    for key in ("a", "b"):
        put(s3, versioned, b"1", b"2", key=key)
    assert {key for key, *_ in listed(s3, versioned, KeyMarker="a")} == {"b"}


def test_pages_of_versions_with_a_delimiter_lead_to_each_other(s3, versioned):
    """Wire trap 87"""
    for key in ("a/1", "a/2", "b", "c/", "c/1", "d"):
        put(s3, versioned, b"1", b"2", key=key)
    found = []
    prefixes = []
    for page in pages_of(s3, "list_object_versions", 1, Bucket=versioned, Delimiter="/"):
        found += [version["Key"] for version in page.get("Versions", [])]
        prefixes += [prefix["Prefix"] for prefix in page.get("CommonPrefixes", [])]
    assert found == ["b", "b", "d", "d"]
    assert prefixes == ["a/", "c/"]
    assert {key for key, *_ in listed(s3, versioned, Prefix="c/1")} == {"c/1"}


def test_a_deleted_object_is_in_no_listing_and_keeps_its_bucket(s3, versioned):
    """Wire trap 88"""
    put(s3, versioned, b"x")
    s3.delete_object(Bucket=versioned, Key="k")
    assert "Contents" not in s3.list_objects_v2(Bucket=versioned)
    assert "Contents" not in s3.list_objects(Bucket=versioned)
    with refused("BucketNotEmpty", 409):
        s3.delete_bucket(Bucket=versioned)


def test_a_condition_looks_at_the_latest_version(s3, versioned):
    """Wire trap 89"""
    etag = s3.put_object(Bucket=versioned, Key="k", Body=b"x")["ETag"]
    s3.delete_object(Bucket=versioned, Key="k")
    with refused("NoSuchKey", 404):
        s3.put_object(Bucket=versioned, Key="k", Body=b"y", IfMatch=etag)
    s3.put_object(Bucket=versioned, Key="k", Body=b"y", IfNoneMatch="*")
    with refused("PreconditionFailed", 412):
        s3.put_object(Bucket=versioned, Key="k", Body=b"z", IfNoneMatch="*")


def test_a_delete_marker_is_no_source_of_a_copy(s3, versioned):
    """Wire trap 90"""
    (version,) = put(s3, versioned, b"x")
    marker = s3.delete_object(Bucket=versioned, Key="k")["VersionId"]
    with refused("NoSuchKey", 404):
        s3.copy_object(Bucket=versioned, Key="copy", CopySource=f"{versioned}/k")
    with refused("InvalidRequest", 400):
        s3.copy_object(Bucket=versioned, Key="copy", CopySource=f"{versioned}/k?versionId={marker}")
    source = f"{versioned}/k?versionId={version}"
    assert s3.copy_object(Bucket=versioned, Key="copy", CopySource=source)["CopySourceVersionId"] == version


def test_an_old_version_is_restored_by_a_copy_onto_its_key(s3, versioned):
    """Wire trap 91"""
    old, latest = put(s3, versioned, b"old", b"new")
    with refused("InvalidRequest", 400):
        s3.copy_object(Bucket=versioned, Key="k", CopySource=f"{versioned}/k")
    for version, body in ((latest, b"new"), (old, b"old")):
        source = {"Bucket": versioned, "Key": "k", "VersionId": version}
        s3.copy_object(Bucket=versioned, Key="k", CopySource=source)
        assert read(s3, versioned) == body
    assert len(listed(s3, versioned)) == 4


def test_tags_belong_to_one_version(s3, versioned):
    """Wire trap 92"""
    first, _ = put(s3, versioned, b"1", b"2")
    tags = [{"Key": "of", "Value": "first"}]
    before = s3.head_object(Bucket=versioned, Key="k", VersionId=first)["LastModified"]
    s3.put_object_tagging(Bucket=versioned, Key="k", VersionId=first, Tagging={"TagSet": tags})
    assert s3.get_object_tagging(Bucket=versioned, Key="k", VersionId=first)["TagSet"] == tags
    assert s3.get_object_tagging(Bucket=versioned, Key="k")["TagSet"] == []
    assert s3.head_object(Bucket=versioned, Key="k", VersionId=first)["LastModified"] == before
    assert len(listed(s3, versioned)) == 2


def test_who_may_delete_objects_may_not_destroy_versions(s3, other, versioned):
    """Wire trap 93"""
    (version,) = put(s3, versioned, b"x")
    s3.delete_public_access_block(Bucket=versioned)
    allow_on_objects(s3, versioned, "s3:DeleteObject")
    other.delete_object(Bucket=versioned, Key="k")
    with refused("AccessDenied", 403):
        other.delete_object(Bucket=versioned, Key="k", VersionId=version)
    assert read(s3, versioned, version) == b"x"


def test_by_acl_alone_only_the_owner_of_the_bucket_deletes_a_version(s3, other, make_acl_bucket):
    """Wire trap 93"""
    bucket = make_acl_bucket(ACL="public-read-write")
    _enable_or_skip(s3, bucket)
    (version,) = put(s3, bucket, b"x")
    other.delete_object(Bucket=bucket, Key="k")
    with refused("AccessDenied", 403):
        other.delete_object(Bucket=bucket, Key="k", VersionId=version)


def test_a_repeated_completion_makes_no_second_version(s3, versioned):
    """Wire trap 94"""
    upload = one_part_upload(s3, versioned)
    replies = [s3.complete_multipart_upload(**upload) for _ in range(2)]
    assert replies[0]["VersionId"] == replies[1]["VersionId"]
    assert len(listed(s3, versioned)) == 1


def test_simultaneous_writes_are_all_kept(s3, versioned):
    """Wire trap 95"""
    with ThreadPoolExecutor(4) as threads:
        bodies = [f"{number}".encode() for number in range(12)]
        versions = list(threads.map(lambda body: put(s3, versioned, body)[0], bodies))
    assert [read(s3, versioned, version) for version in versions] == bodies


def test_an_old_version_is_read_like_any_object(s3, versioned):
    """Wire trap 96: this also works after the key was deleted."""
    (version,) = put(s3, versioned, b"0123456789")
    s3.delete_object(Bucket=versioned, Key="k")
    named = {"Bucket": versioned, "Key": "k", "VersionId": version}
    assert s3.get_object(**named, Range="bytes=2-4")["Body"].read() == b"234"
    assert s3.get_object(**named, PartNumber=1)["ContentLength"] == 10
    assert s3.get_object_attributes(**named, ObjectAttributes=["ObjectSize"])["ObjectSize"] == 10
    assert s3.head_object(**named, ChecksumMode="ENABLED")["ContentLength"] == 10
