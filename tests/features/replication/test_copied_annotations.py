"""Annotations follow their version to a BleepStore."""

import pytest

from tests.support.encryption import ARN, MODES
from tests.support.replication import put_rules, rule, versioned_bucket, wait_until_sent


def annotate(s3, bucket, name, text):
    s3.put_object_annotation(Bucket=bucket, Key="k", AnnotationName=name, AnnotationPayload=text)


def annotations(s3, bucket):
    place = {"Bucket": bucket, "Key": "k"}
    names = [entry["AnnotationName"] for entry in s3.list_object_annotations(**place)["Annotations"]]
    return {n: s3.get_object_annotation(**place, AnnotationName=n)["AnnotationPayload"].read() for n in names}


@pytest.mark.full
@pytest.mark.parametrize("mode", ["plain", "kms"])
def test_existing_and_changed_annotations_are_copied(server, s3, mode):
    source = versioned_bucket(s3)
    copy = versioned_bucket(s3)
    s3.put_object(Bucket=source, Key="k", Body=b"object", **MODES[mode])
    for name in ("kept", "replaced", "deleted"):
        annotate(s3, source, name, b"old")
    selection = {"SseKmsEncryptedObjects": {"Status": "Enabled"}}
    kms = {"EncryptionConfiguration": {"ReplicaKmsKeyID": f"{ARN}two"}}
    put_rules(s3, source, rule(copy, SourceSelectionCriteria=selection, to=kms))
    wait_until_sent(server, source)
    assert annotations(s3, copy) == {"kept": b"old", "replaced": b"old", "deleted": b"old"}
    annotate(s3, source, "replaced", b"new")
    annotate(s3, source, "größe", b"new")
    s3.delete_object_annotation(Bucket=source, Key="k", AnnotationName="deleted")
    wait_until_sent(server, source)
    assert annotations(s3, copy) == {"kept": b"old", "replaced": b"new", "größe": b"new"}


def test_annotation_of_a_replica_is_not_copied_back(server, s3):
    one = versioned_bucket(s3)
    other = versioned_bucket(s3)
    both_ways = {"SourceSelectionCriteria": {"ReplicaModifications": {"Status": "Enabled"}}}
    put_rules(s3, one, rule(other, **both_ways))
    put_rules(s3, other, rule(one, **both_ways))
    s3.put_object(Bucket=one, Key="k", Body=b"object")
    annotate(s3, one, "a", b"text")
    wait_until_sent(server, one)
    annotate(s3, other, "b", b"text")
    wait_until_sent(server, other)
    assert annotations(s3, one).keys() == {"a"}
    assert annotations(s3, other).keys() == {"a", "b"}
