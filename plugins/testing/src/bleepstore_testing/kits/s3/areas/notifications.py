"""Notification configurations that are refused or empty. These tests need no target.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketNotificationConfiguration.html and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-how-to-filtering.html
"""

import pytest

from bleepstore_testing.kits.s3.expectations import refused

ARN = "arn:aws:sqs:us-east-1:000000000000:no-such-queue"
CREATED = "s3:ObjectCreated:*"
PUT = "s3:ObjectCreated:Put"


def queue(*events, arn=ARN, name=None, **filters):
    """A QueueConfiguration. ``filters``: ``prefix`` and ``suffix``."""
    rules = [{"Name": key, "Value": value} for key, value in filters.items()]
    options = {"Filter": {"Key": {"FilterRules": rules}}} if rules else {}
    return {"QueueArn": arn, "Events": list(events or [CREATED]), **options, **({"Id": name} if name else {})}


def put(s3, bucket, *queues, **more):
    return s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"QueueConfigurations": list(queues), **more}
    )


def message_of_refusal(s3, bucket, *queues, **more):
    """Check that the configuration is an InvalidArgument and that nothing is stored."""
    with refused("InvalidArgument", 400) as reply:
        put(s3, bucket, *queues, **more)
    stored = s3.get_bucket_notification_configuration(Bucket=bucket)
    assert set(stored) == {"ResponseMetadata"}
    return reply["Error"]["Message"]


def test_empty_notification_configuration_is_accepted(s3, bucket):
    """Wire trap 123: it switches notifications off."""
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={})
    assert set(s3.get_bucket_notification_configuration(Bucket=bucket)) == {"ResponseMetadata"}


def test_unknown_target_is_refused(s3, bucket):
    """Wire trap 124"""
    message = message_of_refusal(s3, bucket, queue())
    assert message.startswith("Unable to validate the following destination configurations")


def test_unknown_target_is_refused_without_validation(s3, bucket):
    """Wire trap 124"""
    with refused("InvalidArgument", 400):
        s3.put_bucket_notification_configuration(
            Bucket=bucket,
            NotificationConfiguration={"QueueConfigurations": [queue()]},
            SkipDestinationValidation=True,
        )


@pytest.mark.parametrize("event", ["s3:ObjectCreate:*", "ObjectCreated:Put", "s3:ObjectCreated:put", "s3:*"])
def test_unknown_event_name_is_refused(s3, bucket, event):
    """Wire trap 125: such a rule would never match."""
    assert "not supported" in message_of_refusal(s3, bucket, queue(PUT, event))


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (queue(), queue()),
        (queue(), queue(PUT, prefix="images/")),
        (queue(prefix="a/"), queue(prefix="a/b/")),
        (queue(prefix="a/"), queue(suffix=".jpg")),
        (queue(suffix=".jpg"), queue(suffix="jpg")),
        (queue(prefix="a", suffix=".jpg"), queue(PUT, prefix="a", suffix="g")),
    ],
)
def test_overlapping_rules_are_refused(s3, bucket, one, other):
    """Wire trap 126"""
    assert "overlap" in message_of_refusal(s3, bucket, one, other)


def test_overlapping_rules_of_different_kinds_are_refused(s3, bucket):
    """Wire trap 126: a topic and a queue."""
    topic = {"TopicArn": "arn:aws:sns:us-east-1:000000000000:no-such-topic", "Events": [PUT]}
    assert "overlap" in message_of_refusal(s3, bucket, queue(), TopicConfigurations=[topic])


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (queue(suffix=".jpg"), queue(suffix=".png")),
        (queue(prefix="a/"), queue(prefix="b/")),
        (queue(prefix="a/", suffix=".jpg"), queue(prefix="a/", suffix=".png")),
        (queue(PUT), queue("s3:ObjectCreated:Copy")),
        (queue(), queue("s3:ObjectRemoved:*")),
    ],
)
def test_rules_that_do_not_overlap_are_refused_for_their_target_only(s3, bucket, one, other):
    """Wire trap 126"""
    assert "destination" in message_of_refusal(s3, bucket, one, other)


def test_two_suffixes_in_one_filter_are_refused(s3, bucket):
    one = queue(suffix=".jpg")
    one["Filter"]["Key"]["FilterRules"].append({"Name": "Suffix", "Value": ".png"})
    message = message_of_refusal(s3, bucket, one)
    assert message == "Cannot specify more than one suffix rule in a filter."


def test_duplicate_id_of_notifications_is_refused(s3, bucket):
    message_of_refusal(s3, bucket, queue(name="a"), queue("s3:ObjectRemoved:*", name="a"))
