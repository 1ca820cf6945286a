"""Lifecycle configurations and the headers about them. No test waits for a day.

Authority: API_PutBucketLifecycleConfiguration, API_GetBucketLifecycleConfiguration ... in
https://docs.aws.amazon.com/AmazonS3/latest/API/ and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html
"""

import re
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime

import pytest

from bleepstore_testing.kits.s3.common_requests import one_part_upload
from bleepstore_testing.kits.s3.expectations import refused

MINIMUM = "TransitionDefaultMinimumObjectSize"
EXPIRATION = re.compile(r'expiry-date="([^"]+)", rule-id="([^"]+)"')


def rule(name="r", *, days=None, prefix="", **more):
    """An enabled rule."""
    actions = {"Expiration": {"Days": days}} if days else {}
    return {"ID": name, "Status": "Enabled", "Filter": {"Prefix": prefix}, **actions, **more}


def put(s3, bucket, *rules, **more):
    return s3.put_bucket_lifecycle_configuration(
        Bucket=bucket, LifecycleConfiguration={"Rules": list(rules)}, **more
    )


def rules_of(s3, bucket):
    return s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]


def expiration(reply):
    """The date and the rule in the expiration header of a response."""
    date, name = EXPIRATION.fullmatch(reply["Expiration"]).groups()
    return parsedate_to_datetime(date), name


def midnight_after(moment, days):
    """The time at which a rule with this number of days expires an object."""
    day = (moment + timedelta(days=days)).astimezone(UTC).date() + timedelta(days=1)
    return datetime(day.year, day.month, day.day, tzinfo=UTC)


def test_replies_name_the_default_minimum_size_for_transitions(s3, bucket):
    """Wire trap 60: Terraform waits for it."""
    assert put(s3, bucket, rule(days=1))[MINIMUM] == "all_storage_classes_128K"
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)[MINIMUM] == "all_storage_classes_128K"
    reply = put(s3, bucket, rule(days=1), **{MINIMUM: "varies_by_storage_class"})
    assert reply[MINIMUM] == "varies_by_storage_class"
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)[MINIMUM] == "varies_by_storage_class"


def test_rules_come_back_as_they_were_put(s3, bucket):
    """Wire trap 61: in the same order, with the same form of an empty filter."""
    rules = [
        {"ID": "b", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 3}},
        {"ID": "a", "Status": "Disabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 2}},
        {
            "ID": "c",
            "Status": "Enabled",
            "Filter": {"And": {"Prefix": "ü&", "Tags": [{"Key": "k", "Value": "v"}]}},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 5, "NewerNoncurrentVersions": 2},
        },
    ]
    put(s3, bucket, *rules)
    assert rules_of(s3, bucket) == rules


def test_rules_of_the_old_form_keep_it(s3, bucket):
    """Wire trap 61: a prefix without a filter. S3 does not accept other rules together with these."""
    rules = [
        {"ID": prefix, "Status": "Enabled", "Prefix": prefix, "Expiration": {"Days": 1}} for prefix in "ab"
    ]
    put(s3, bucket, *rules)
    assert rules_of(s3, bucket) == rules
    assert expiration(s3.put_object(Bucket=bucket, Key="b/k", Body=b""))[1] == "b"


def test_missing_rule_ids_are_made_once(s3, bucket):
    """Wire trap 61"""
    nameless = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 3}}
    put(s3, bucket, nameless, rule("named", days=1), nameless)
    found = rules_of(s3, bucket)
    first, second, third = (one["ID"] for one in found)
    assert first
    assert second == "named"
    assert third not in ("", first)
    assert rules_of(s3, bucket) == found


def test_deleted_configuration_is_gone(s3, bucket):
    put(s3, bucket, rule(days=1))
    assert s3.delete_bucket_lifecycle(Bucket=bucket)["ResponseMetadata"]["HTTPStatusCode"] == 204
    with refused("NoSuchLifecycleConfiguration", 404):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)


@pytest.mark.parametrize(
    ("change", "code"),
    [
        ({"Expiration": {"Days": 0}}, "InvalidArgument"),
        ({"Expiration": {"Date": datetime(2030, 1, 1, 12, tzinfo=UTC)}}, "InvalidArgument"),
        ({"Expiration": {"Days": 1, "ExpiredObjectDeleteMarker": True}}, "MalformedXML"),
        ({"Expiration": {"Days": 1, "Date": datetime(2030, 1, 1, tzinfo=UTC)}}, "MalformedXML"),
        ({"NoncurrentVersionExpiration": {"NoncurrentDays": 0}}, "InvalidArgument"),
        ({"Status": "On", "Expiration": {"Days": 1}}, "MalformedXML"),
        ({"Filter": {"Prefix": "a", "Tag": {"Key": "k", "Value": "v"}}}, "MalformedXML"),
        ({"Filter": None}, "MalformedXML"),
        ({}, "InvalidRequest"),
        (
            {
                "Filter": {"Tag": {"Key": "k", "Value": "v"}},
                "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1},
            },
            "InvalidRequest",
        ),
    ],
    ids=[
        *("no days", "no midnight", "days beside markers", "days beside a date", "no days for old versions"),
        *("unknown status", "two conditions", "no filter", "no action", "uploads with tags"),
    ],
)
def test_rule_against_the_documentation_is_refused(s3, bucket, change, code):
    """Wire trap 62"""
    wrong = rule(**({"days": 1} if "Filter" in change and len(change) == 1 else {})) | change
    with refused(code, 400):
        put(s3, bucket, {name: value for name, value in wrong.items() if value is not None})
    with refused("NoSuchLifecycleConfiguration", 404):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)


def moved(when, *, unit="Days"):
    return {"Transitions": [{unit: when, "StorageClass": "STANDARD_IA"}]}


@pytest.mark.parametrize(
    ("actions", "code", "message"),
    [
        (
            {"Expiration": {"Days": 30}, **moved(30)},
            "InvalidArgument",
            "'Days' in the Expiration action for filter '(prefix=)' must be greater than",
        ),
        (
            {"Expiration": {"Days": 400}, **moved(datetime(2030, 1, 1, tzinfo=UTC), unit="Date")},
            "InvalidRequest",
            "Found mixed 'Date' and 'Days' based Expiration and Transition actions",
        ),
        (
            {
                "NoncurrentVersionExpiration": {"NoncurrentDays": 30},
                "NoncurrentVersionTransitions": [{"NoncurrentDays": 40, "StorageClass": "STANDARD_IA"}],
            },
            "InvalidArgument",
            "must be greater than",
        ),
    ],
    ids=["expires as it moves", "a date beside days", "older versions"],
)
def test_rule_that_expires_objects_before_they_move_is_refused(s3, bucket, actions, code, message):
    """Wire trap 62"""
    with refused(code, 400) as reply:
        put(s3, bucket, rule(**actions))
    assert message in reply["Error"]["Message"]
    put(s3, bucket, rule(**moved(30), Expiration={"Days": 31}))


def test_rule_id_that_is_there_twice_is_refused(s3, bucket):
    """Wire trap 62"""
    with refused("InvalidArgument", 400):
        put(s3, bucket, rule("same", days=1), rule("same", days=2))


def test_every_reply_about_an_object_says_when_it_expires(s3, bucket):
    """Wire trap 63, 70: the midnight after the days, and the rule that expires the object first."""
    put(s3, bucket, rule("later", days=9), rule("a rule/1", days=3, prefix="logs/"))
    replies = [s3.put_object(Bucket=bucket, Key="logs/a", Body=b"x")]
    head = s3.head_object(Bucket=bucket, Key="logs/a")
    replies += [head, s3.get_object(Bucket=bucket, Key="logs/a")]
    source = {"Bucket": bucket, "Key": "logs/a"}
    replies.append(s3.copy_object(Bucket=bucket, Key="logs/b", CopySource=source))
    replies.append(s3.complete_multipart_upload(**one_part_upload(s3, bucket, "logs/c")))
    first = midnight_after(head["LastModified"], 3)
    for reply in replies:
        at, name = expiration(reply)
        assert at in (first, first + timedelta(days=1))  # midnight may pass between two requests
        assert name == "a%20rule%2F1"
    assert expiration(s3.put_object(Bucket=bucket, Key="other", Body=b""))[1] == "later"


def test_object_outside_of_all_filters_does_not_expire(s3, bucket):
    """Wire trap 68: all tags must match, and both limits of the size are exclusive."""
    tagged = {"And": {"Tags": [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}]}}
    sized = {"And": {"ObjectSizeGreaterThan": 2, "ObjectSizeLessThan": 5}}
    put(
        s3,
        bucket,
        rule("tags", days=1, Filter=tagged),
        rule("size", days=2, Filter=sized),
        rule("off", days=1, Status="Disabled"),
        rule("old", NoncurrentVersionExpiration={"NoncurrentDays": 1}),
    )

    def expires(body, tags=""):
        reply = s3.put_object(Bucket=bucket, Key="k", Body=body, Tagging=tags)
        assert ("Expiration" in reply) == ("Expiration" in s3.head_object(Bucket=bucket, Key="k"))
        return expiration(reply)[1] if "Expiration" in reply else None

    assert expires(b"12") is None
    assert expires(b"123") == "size"
    assert expires(b"12345") is None
    assert expires(b"12", "a=1") is None
    assert expires(b"12", "a=1&b=2&c=3") == "tags"


def test_versions_asked_for_by_id_do_not_say_when_they_expire(s3, bucket):
    """Wire trap 70"""
    put(s3, bucket, rule(days=1))
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    assert "Expiration" not in s3.head_object(Bucket=bucket, Key="k", VersionId="null")


def test_uploads_say_when_they_are_aborted(s3, bucket):
    """Wire trap 71"""
    abort = {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2}}
    put(s3, bucket, rule("uploads", prefix="big/", **abort))
    begun = s3.create_multipart_upload(Bucket=bucket, Key="big/a")
    assert begun["AbortRuleId"] == "uploads"
    assert begun["AbortDate"].hour == 0
    days = (begun["AbortDate"] - datetime.now(UTC)) / timedelta(days=1)
    assert 1.9 < days < 3.1
    listed = s3.list_parts(Bucket=bucket, Key="big/a", UploadId=begun["UploadId"])
    assert listed["AbortDate"] == begun["AbortDate"]
    assert listed["AbortRuleId"] == "uploads"
    assert "AbortDate" not in s3.create_multipart_upload(Bucket=bucket, Key="small")
