"""Policies of users with conditions on the tags and locks in the headers or the body of a request.

Wire trap 121.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/tagging-and-policies.html and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock-managing.html
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
import urllib3

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy

PUBLIC = {"Key": "class", "Value": "public"}
SECRET = {"Key": "class", "Value": "secret"}
REQUEST_IS_PUBLIC = {"Condition": {"StringEquals": {"s3:RequestObjectTag/class": "public"}}}
OBJECT_IS_PUBLIC = {"Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "public"}}}
ONLY_TEAM = {"Condition": {"ForAllValues:StringEquals": {"s3:RequestObjectTagKeys": ["team"]}}}


def tag(client: Any, bucket: str, *tags: dict[str, str]) -> None:
    client.put_object_tagging(Bucket=bucket, Key="a", Tagging={"TagSet": list(tags)})


def test_user_who_may_not_tag_as_public_does_not_read_a_secret_object(s3, connect, new_user, bucket):
    tag(s3, bucket, SECRET)
    user = connect(
        "s3",
        new_user(
            {**allow("s3:GetObject"), **OBJECT_IS_PUBLIC},
            allow(["s3:PutObjectTagging", "s3:GetObjectTagging"]),
            {**deny("s3:PutObjectTagging"), **REQUEST_IS_PUBLIC},
        ),
    )
    with refused("AccessDenied", 403):
        tag(user, bucket, PUBLIC)
    with refused("AccessDenied", 403):
        user.get_object(Bucket=bucket, Key="a")
    assert user.get_object_tagging(Bucket=bucket, Key="a")["TagSet"] == [SECRET]
    tag(user, bucket, {"Key": "class", "Value": "internal"})
    tag(user, bucket)


def test_put_object_tagging_is_allowed_with_the_tag_that_a_policy_names(s3, connect, new_user, bucket):
    user = connect("s3", new_user({**allow("s3:PutObjectTagging"), **REQUEST_IS_PUBLIC}))
    for tags in ([], [SECRET], [{"Key": "Class", "Value": "public"}]):
        with refused("AccessDenied", 403):
            tag(user, bucket, *tags)
    user.meta.events.register(
        "before-call.s3.PutObjectTagging",
        lambda params, **_: params["headers"].update({"x-amz-tagging": "class=public"}),
    )
    with refused("AccessDenied", 403):
        tag(user, bucket, SECRET)
    tag(user, bucket, PUBLIC, {"Key": "more", "Value": ""})
    assert PUBLIC in s3.get_object_tagging(Bucket=bucket, Key="a")["TagSet"]


def test_version_is_tagged_with_the_tags_that_a_policy_names(s3, connect, new_user, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="a")["VersionId"]
    user = connect("s3", new_user({**allow("s3:PutObjectVersionTagging"), **REQUEST_IS_PUBLIC}))
    with refused("AccessDenied", 403):
        user.put_object_tagging(Bucket=bucket, Key="a", VersionId=version, Tagging={"TagSet": [SECRET]})
    user.put_object_tagging(Bucket=bucket, Key="a", VersionId=version, Tagging={"TagSet": [PUBLIC]})


@pytest.mark.parametrize("operation", ["put_object", "create_multipart_upload", "copy_object"])
def test_upload_with_a_tag_that_the_user_may_not_give_is_refused(connect, new_user, bucket, operation):
    user = connect(
        "s3",
        new_user(
            allow(["s3:GetObject*", "s3:PutObject", "s3:PutObjectTagging"]),
            {**deny("s3:PutObjectTagging"), **REQUEST_IS_PUBLIC},
        ),
    )
    more = {"CopySource": f"{bucket}/a", "TaggingDirective": "REPLACE"} if operation == "copy_object" else {}
    with refused("AccessDenied", 403):
        getattr(user, operation)(Bucket=bucket, Key="new", Tagging="class=public", **more)
    getattr(user, operation)(Bucket=bucket, Key="new", Tagging="class=secret", **more)


def test_form_with_a_tag_that_the_user_may_not_give_is_refused(connect, new_user, bucket):
    user = connect(
        "s3",
        new_user(
            allow(["s3:PutObject", "s3:PutObjectTagging"]),
            {**deny("s3:PutObjectTagging"), **REQUEST_IS_PUBLIC},
        ),
    )
    for value, status in (("public", 403), ("secret", 204)):
        document = f"<Tagging><TagSet><Tag><Key>class</Key><Value>{value}</Value></Tag></TagSet></Tagging>"
        form = user.generate_presigned_post(
            bucket, "new", Fields={"tagging": document}, Conditions=[{"tagging": document}]
        )
        fields = {**form["fields"], "file": ("a.txt", b"x")}
        assert urllib3.request("POST", form["url"], fields=fields).status == status


def test_only_tags_with_the_listed_keys_are_allowed(connect, new_user, bucket):
    """AWS's example with ``ForAllValues:``, which holds also if there are no tags."""
    user = connect("s3", new_user({**allow(["s3:PutObject", "s3:PutObjectTagging"]), **ONLY_TEAM}))
    team = {"Key": "team", "Value": "a"}
    tag(user, bucket, team)
    tag(user, bucket)
    with refused("AccessDenied", 403):
        tag(user, bucket, team, PUBLIC)
    user.put_object(Bucket=bucket, Key="new", Tagging="team=a")
    with refused("AccessDenied", 403):
        user.put_object(Bucket=bucket, Key="new", Tagging="team=a&class=public")


def test_retention_is_allowed_up_to_the_days_that_a_policy_names(s3, connect, new_user, name):
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=name, Key="a")
    limit = {"NumericLessThanEquals": {"s3:object-lock-remaining-retention-days": "10"}}
    user = connect("s3", new_user({**allow("s3:PutObjectRetention"), "Condition": limit}))

    def retain(days: int) -> None:
        retention = {"Mode": "GOVERNANCE", "RetainUntilDate": datetime.now(UTC) + timedelta(days=days)}
        user.put_object_retention(Bucket=name, Key="a", Retention=retention)

    with refused("AccessDenied", 403):
        retain(11)
    retain(9)


def test_legal_hold_is_allowed_with_the_status_that_a_policy_names(s3, connect, new_user, name):
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=name, Key="a")
    may_hold = {"StringEquals": {"s3:object-lock-legal-hold": "ON"}}
    user = connect("s3", new_user({**allow("s3:PutObjectLegalHold"), "Condition": may_hold}))
    user.put_object_legal_hold(Bucket=name, Key="a", LegalHold={"Status": "ON"})
    with refused("AccessDenied", 403):
        user.put_object_legal_hold(Bucket=name, Key="a", LegalHold={"Status": "OFF"})
    s3.put_object_legal_hold(Bucket=name, Key="a", LegalHold={"Status": "OFF"})


def test_date_without_a_signature_does_not_meet_a_condition_on_its_age(server, s3, connect, new_user, bucket):
    """The policy allows a recent presigned URL to everyone."""
    young = {"Condition": {"NumericLessThan": {"s3:signatureAge": "600000"}}, "Principal": "*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy({**allow("s3:GetObject", f"{bucket}/*"), **young}))
    for version in ("s3", "s3v4"):
        user = connect("s3", new_user(), signature_version=version)
        url = user.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a"})
        assert urllib3.request("GET", url).status == 200
    date = f"{datetime.now(UTC):%Y%m%dT%H%M%SZ}"
    assert urllib3.request("GET", f"{server.url}/{bucket}/a?X-Amz-Date={date}").status == 403


def test_age_of_a_forms_signature_is_limited(connect, new_user, bucket):
    presigned = {"Condition": {"NumericGreaterThanEquals": {"s3:signatureAge": "0"}}}
    pair = new_user(allow("s3:*"), {**deny("s3:PutObject"), **presigned})
    user = connect("s3", pair, signature_version="s3v4")
    form = user.generate_presigned_post(bucket, "new")
    fields = {**form["fields"], "file": ("a.txt", b"x")}
    assert urllib3.request("POST", form["url"], fields=fields).status == 403
    user.put_object(Bucket=bucket, Key="new")


@pytest.mark.parametrize(("key", "header"), [("aws:Referer", "Referer"), ("aws:UserAgent", "User-Agent")])
def test_form_from_another_site_or_program_is_refused(connect, new_user, bucket, key, header):
    other = {"Condition": {"StringNotLike": {key: "https://example.com/*"}}}
    user = connect("s3", new_user(allow("s3:PutObject"), {**deny("s3:PutObject"), **other}))
    form = user.generate_presigned_post(bucket, "new")
    fields = {**form["fields"], "file": ("a.txt", b"x")}
    for value, status in (("https://example.com/upload", 204), ("https://example.org/", 403)):
        assert urllib3.request("POST", form["url"], fields=fields, headers={header: value}).status == status
