"""A default storage class waits until all nodes know its feature level."""

import json

import pytest
from botocore.exceptions import ClientError

from tests.support.cluster.cluster_commands import PATIENCE
from tests.support.cluster.cluster_nodes import client, running
from tests.support.default_classes import TIERING, classes, default_of, set_default
from tests.support.encryption import refused
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

DENY = {
    "Effect": "Deny",
    "Principal": "*",
    "Action": "s3:PutBucketDefaultStorageClass",
    "Resource": "arn:aws:s3:::photos",
}


def is_set(s3):
    try:
        set_default(s3, "photos")
    except ClientError:
        return False
    return True


def test_default_and_its_actions_are_refused_until_the_last_node_is_upgraded(tmp_path):
    with running(tmp_path, None, known_levels=[18]) as nodes:
        old = nodes[0]
        s3 = client(nodes[1])
        s3.create_bucket(Bucket="photos")
        set_default(s3, "photos", "STANDARD")
        once = client(nodes[1], attempts=1)
        with refused(503, "SlowDown"):
            set_default(once, "photos")
        with refused(503, "SlowDown"):
            once.put_bucket_policy(Bucket="photos", Policy=json.dumps({"Statement": [DENY]}))
        client(old).put_object(Bucket="photos", Key="before")
        assert default_of(s3, "photos") == "STANDARD"
        assert all(node.rows("SELECT feature_level FROM state")[0][0] < 19 for node in nodes)

        old.stop()
        old.known_level = None
        old.start()
        wait_for(lambda: is_set(s3), "the agreement on the feature level", PATIENCE)
        for number, node in enumerate(nodes):
            client(node).put_object(Bucket="photos", Key=str(number))
        assert classes(s3, "photos") == {"before": "STANDARD", **dict.fromkeys("012", TIERING)}
        assert [node.tracebacks for node in nodes] == [[]] * 3
