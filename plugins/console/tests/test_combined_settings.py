"""Statements about access and safety stay true if another setting, version or account is involved."""

import html
import json
import re

import boto3
import pytest
from bleepstore_console.sections.access_settings import BLOCK_FLAGS

from tests.support.accounts import SECOND
from tests.support.console_forms import send_settings


def page(console, bucket, path):
    return html.unescape(console.get(f"/buckets/{bucket}{path}").text)


def send(console, bucket, route, **fields):
    return html.unescape(console.post(f"/buckets/{bucket}/{route}", data=fields, follow_redirects=True).text)


def save(console, bucket, tab, **fields):
    return html.unescape(send_settings(console, bucket, tab, **fields).text)


def keys(s3, bucket):
    return [found["Key"] for found in s3.list_objects_v2(Bucket=bucket)["Contents"]]


def set_rule(s3, bucket, status="Enabled", **actions):
    rule = {"ID": "tidy", "Status": status, "Filter": {"Prefix": "t/"}, **actions}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})


def allow(s3, bucket, principal="*", action="s3:GetObject", key="*", **elements):
    resource = f"arn:aws:s3:::{bucket}/{key}"
    statement = {"Effect": "Allow", "Principal": principal, "Action": action, "Resource": resource}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement | elements]}))


@pytest.mark.parametrize("expiration", [{"Date": "2020-01-01T00:00:00Z"}, {"Days": 1}])
def test_move_into_expiring_folder_asks_first(console, s3, bucket, expiration):
    s3.put_object(Bucket=bucket, Key="a")
    set_rule(s3, bucket, Expiration=expiration)
    assert "can delete t/a" in send(console, bucket, "object/move?object=a", to="t/a")
    question = send(console, bucket, "moves", action="move", key="a", to=f"{bucket}/t/")
    assert "can delete t/a" in question
    assert keys(s3, bucket) == ["a"]
    (route,) = re.findall(r'action="(/moves/[^"]*/run)"', question)
    assert "Moved a" in console.post(route, data={"existing": "continue"}, follow_redirects=True).text


@pytest.mark.parametrize(
    ("status", "old", "new"), [("Disabled", "a", "t/a"), ("Enabled", "t/a", "t/b"), ("Enabled", "a", "b")]
)
def test_move_without_new_expiry_asks_nothing(console, s3, bucket, status, old, new):
    s3.put_object(Bucket=bucket, Key=old)
    set_rule(s3, bucket, status, Expiration={"Days": 1})
    send(console, bucket, f"object/move?object={old}", to=new)
    assert keys(s3, bucket) == [new]


def test_panel_of_expiring_object_shows_date(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="t/a")
    set_rule(s3, bucket, Expiration={"Date": "2099-01-01T00:00:00Z"})
    assert re.search(r"<dt>Expires</dt><dd>[^<]*2099", page(console, bucket, "?object=t/a"))


def test_panel_with_versions_mentions_their_acls_until_blocked(console, s3, bucket):
    save(console, bucket, "versioning", do="enable")
    s3.put_object(Bucket=bucket, Key="a", ACL="public-read")
    s3.put_object(Bucket=bucket, Key="a")
    assert "Other versions" in page(console, bucket, "?object=a")
    save(console, bucket, "policy", do="block")
    assert "Other versions" not in page(console, bucket, "?object=a")


def test_panel_of_another_accounts_object_says_so(console, server, s3, bucket):
    allow(s3, bucket, {"AWS": SECOND.access_key}, "s3:PutObject")
    session = boto3.session.Session(SECOND.access_key, SECOND.secret_key, region_name=server.region)
    other = session.client("s3", endpoint_url=server.url)
    other.put_object(Bucket=bucket, Key="theirs", ACL="bucket-owner-full-control")
    s3.put_object(Bucket=bucket, Key="ours")
    assert "not the bucket's owner" in page(console, bucket, "?object=theirs")
    assert "not the bucket's owner" not in page(console, bucket, "?object=ours")


@pytest.mark.parametrize("key", ["shared", "private"])
def test_panel_with_named_readers_mentions_them_for_their_objects(console, s3, bucket, key):
    allow(s3, bucket, {"AWS": SECOND.access_key}, key="shared")
    s3.put_object(Bucket=bucket, Key=key)
    assert ("that it names" in page(console, bucket, f"?object={key}")) == (key == "shared")


def test_summary_with_block_mentions_acls_for_other_accounts(console, bucket):
    save(console, bucket, "policy", do="block")
    assert "with other accounts by an ACL" in page(console, bucket, "/settings")


def test_block_with_policy_for_one_network_claims_no_effect_on_it(console, s3, bucket):
    allow(s3, bucket, Condition={"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}})
    tab = save(console, bucket, "policy", do="block")
    assert BLOCK_FLAGS["RestrictPublicBuckets"] not in tab
    assert "policy stays in effect" in tab


@pytest.mark.parametrize("tab", ["replication", "access-log", "inventory"])
def test_summary_with_public_destination_warns(console, s3, bucket, tab):
    target = f"{bucket}-copy"
    s3.create_bucket(Bucket=target)
    for name in (bucket, target):
        save(console, name, "versioning", do="enable")
    assert "of their destination" not in page(console, bucket, "/settings")
    save(console, bucket, tab, do="add", id="a", target=target, format="CSV", frequency="Daily")
    summary = page(console, bucket, "/settings")
    assert "of their destination" in summary
    assert "allows public access" not in summary
    allow(s3, target)
    assert f"{target} allows public access" in page(console, bucket, "/settings")


def test_replication_to_public_bucket_needs_confirmation(console, s3, bucket):
    target = f"{bucket}-copy"
    s3.create_bucket(Bucket=target)
    allow(s3, target)
    path = f"/buckets/{bucket}/settings/replication"
    form = {"do": "add", "target": target, "versioning": "on"}
    question = console.post(path, data=form)
    assert "enabled rule" not in page(console, bucket, "/settings")
    assert 'name="public"' in question.text
    console.post(path, data={**form, "public": "on"})
    assert "1 enabled rule" in page(console, bucket, "/settings")


@pytest.mark.parametrize("days", [1, 90])
def test_time_limit_with_shorter_rule_mentions_it(console, s3, bucket, days):
    set_rule(s3, bucket, NoncurrentVersionExpiration={"NoncurrentDays": days})
    reply = save(console, bucket, "versioning", do="keep", days="90")
    assert ("can remove them sooner" in reply) == (days == 1)


def test_delete_bucket_with_lock_warns_of_partial_deletion(console, s3, bucket):
    assert "stops at locked" not in page(console, bucket, "/settings/delete")
    locked = f"{bucket}-lock"
    s3.create_bucket(Bucket=locked, ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=locked, Key="free")
    s3.put_object(Bucket=locked, Key="held", ObjectLockLegalHoldStatus="ON")
    assert "stops at locked" in page(console, locked, "/settings/delete")
    assert "1 object or version, but" in send(console, locked, "settings/delete", name=locked, content="on")
    assert keys(s3, locked) == ["held"]


def test_replace_questions_with_versioning_promise_only_while_it_is_on(console, s3, bucket):
    save(console, bucket, "versioning", do="enable")
    for key in ("a", "t/a"):
        s3.put_object(Bucket=bucket, Key=key)
    question = send(console, bucket, "moves", action="move", key="a", to=f"{bucket}/t/")
    assert "If versioning is still on, <em>Replace" in question
    assert "If versioning is still on" in page(console, bucket, "")
