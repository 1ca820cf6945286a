"""The denies of a plugin's authorizer count as explicit, whatever their words, and reach background work."""

import time
from datetime import UTC, datetime

import pytest

from tests.access.iam.guarded_scene import add_user, admin_call, guarded_server
from tests.support.encryption import refused
from tests.support.iam_policies import allow
from tests.support.jobs import ACCOUNT, arn
from tests.support.replication import put_rules, rule, status, versioned_bucket
from tests.support.waiting import wait_for

PLUGIN = """
import json

from bleepstore.access import Decision
from bleepstore.auth.plugin import AuthPlugin
from bleepstore.exchange import Authorizer
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.plugin import hookimpl

class Guard(Authorizer):
    async def authorize(self, access):
        action, x = access.permission.action, access.exchange
        if action == "s3:ListTagsForResource":
            access.rule = "not on Sundays"
            return Decision.DENY
        if action == "s3:GetObjectAcl" and access.key == "silent":
            return Decision.DENY
        if access.key_prefix == "vault/" or (access.identity.service and access.key == "vault/key"):
            access.rule = "the vault stays here"
            return Decision.DENY
        if action == "s3:DeleteObject" and access.key == "trigger" and access.identity.user:
            Guard.triggered = getattr(Guard, "triggered", 0) + 1
            if Guard.triggered == 2:  # the first time is the plan
                deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::*/z"}
                body = json.dumps({"Statement": deny}).encode()
                ids = {"id": x.services.new_id(), "at": x.now, "bucket": access.bucket.id}
                await x.services.metadata.apply(PutBucketDocument(**ids, name="policy", body=body))
        return Decision.ABSTAIN

built_in = AuthPlugin.bleepstore_authorizers
AuthPlugin.bleepstore_authorizers = hookimpl(lambda self, context: (*built_in(self, context), Guard()))
"""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = guarded_server(tmp_path_factory.mktemp("plugin"))
    server.prelude = PLUGIN
    try:
        yield server.start()
    finally:
        server.kill()


def test_deny_in_other_words_is_not_overridden_by_the_right_to_read_tags(server):
    bucket = server.bucket()
    server.s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    with refused(403, "AccessDenied"):
        server.jobs.control.list_tags_for_resource(AccountId=ACCOUNT, ResourceArn=arn(bucket))


def test_simulation_shows_a_deny_without_words_as_explicit(server):
    bucket = server.bucket("silent")
    (name, _) = add_user(server, allow("s3:*"))
    (result,) = server.iam.simulate_principal_policy(
        PolicySourceArn=server.iam.get_user(UserName=name)["User"]["Arn"],
        ActionNames=["s3:GetObjectAcl"],
        ResourceArns=[arn(f"{bucket}/silent")],
    )["EvaluationResults"]
    assert result["EvalDecision"] == "explicitDeny"
    assert result["MatchedStatements"][0]["SourcePolicyId"] == "the authorizer Guard denies s3:GetObjectAcl"


def test_plugin_refuses_a_configuration_and_a_replica(server):
    source = versioned_bucket(server.s3)
    destination = versioned_bucket(server.s3)
    with refused(403, "AccessDenied", "the vault stays here"):
        put_rules(server.s3, source, rule(destination, Filter={"Prefix": "vault/"}))
    put_rules(server.s3, source, rule(destination))
    server.s3.put_object(Bucket=source, Key="vault/key")
    wait_for(lambda: status(server.s3, source, "vault/key") != "PENDING")
    assert server.keys(destination) == []


def test_deny_that_is_added_during_an_undo_applies_to_its_next_step(server):
    """The plugin adds the policy when the undo asks about the key ``trigger``."""
    bucket = server.bucket(versions=True)
    (_, keys) = add_user(server, allow("s3:*"))
    moment = datetime.now(UTC).isoformat()
    time.sleep(0.002)
    for key in ("trigger", "z"):
        server.s3.put_object(Bucket=bucket, Key=key)
    content = {"to": moment, "prefix": "", "dry_run": False}
    _, done = admin_call(server, "POST", f"/buckets/{bucket}/undo", content, keys)
    assert done["deleted"] == 1
    assert done["denied"] == 1
    assert server.keys(bucket) == ["z"]
