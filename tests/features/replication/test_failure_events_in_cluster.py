"""The reason in the event of a failed version needs all nodes of a cluster. Until then the event lacks it."""

import json

import pytest

from tests.support.cluster.cluster_nodes import client, running
from tests.support.emulators.faulty_http import Faults, error_of, listening
from tests.support.replication import put_rules, rule, versioned_bucket
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system
RULE = {"QueueArn": "arn:bleepstore:sqs::hook:webhook", "Events": ["s3:Replication:*"]}
DENY = {"Effect": "Deny", "Principal": {"Service": "s3.amazonaws.com"}, "Action": "s3:ReplicateObject"}


def test_reason_appears_when_the_last_node_is_upgraded(tmp_path):
    with listening(Faults(lambda request: error_of(200))) as hook:
        settings = {"notifications": {"targets": {"hook": {"type": "webhook", "url": hook.endpoint}}}}
        with running(tmp_path, None, known_levels=[10], **settings) as nodes:
            old = nodes[0]
            s3 = client(nodes[1])

            def failure(bucket):
                copy = versioned_bucket(s3, f"{bucket}-copy")
                put_rules(s3, versioned_bucket(s3, bucket), rule(copy))
                statement = {**DENY, "Resource": f"arn:aws:s3:::{copy}/denied"}
                s3.put_bucket_policy(Bucket=copy, Policy=json.dumps({"Statement": [statement]}))
                s3.put_bucket_notification_configuration(
                    Bucket=bucket,
                    NotificationConfiguration={"QueueConfigurations": [RULE]},
                    SkipDestinationValidation=True,
                )
                s3.put_object(Bucket=bucket, Key="denied")

                def records():
                    sent = (json.loads(request.body)["Records"][0] for request in hook.seen)
                    return [record for record in sent if record["s3"]["bucket"]["name"] == bucket]

                wait_for(records, "the event")
                return records()[0]

            assert "replicationEventData" not in failure("mixed")
            assert old.tracebacks == []
            old.stop()
            old.known_level = None
            old.start()
            assert failure("upgraded")["replicationEventData"]["failureReason"] == "DstPutObjectNotPermitted"
            assert [node.tracebacks for node in nodes] == [[], [], []]
