"""Statements about access to buckets and objects, compared with real anonymous requests."""

import html
import json
import re
from typing import Any, NamedTuple

import httpx
import pytest
from bleepstore_console.sections.policy_grants import Extent, read_grants

from tests.support.accounts import SECOND
from tests.support.console_forms import send_settings
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

PRIVATE = "Private"
PERMITTED = "Users with permission"
PARTLY = "Anyone, in a part of the bucket"
CONDITIONAL = "Anyone, under certain conditions"
TAKEOVER = "Anyone can change permissions"
OBJECTS = "arn:aws:s3:::BUCKET/*"
LOCAL = {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
SETTING_READS = (
    "GetBucketPolicy",
    "GetBucketAcl",
    "GetBucketPublicAccessBlock",
    "GetBucketOwnershipControls",
)
REFERRED = {"StringLike": {"aws:Referer": "https://site.example/*"}}


def allow(action="s3:GetObject", path="/*", **elements):
    """A public statement. An element with the value ``None`` is left out."""
    resource = f"arn:aws:s3:::BUCKET{path}"
    statement = {"Effect": "Allow", "Principal": "*", "Action": action, "Resource": resource, **elements}
    return {name: value for name, value in statement.items() if value is not None}


def deny(action="s3:GetObject", path="/*", **elements):
    return allow(action, path, Effect="Deny", **elements)


class Case(NamedTuple):
    possible: str = ""
    """The anonymous requests that succeed."""
    readers: str = PRIVATE
    writers: str = PERMITTED
    policy: Any = ()
    object_acl: str = "private"
    bucket_acl: str = "private"
    block: str = ""
    ownership: str = ""


CASES = {
    "new bucket": Case(),
    "object ACL": Case("read", object_acl="public-read"),
    "object ACL, new ones blocked": Case("read", object_acl="public-read", block="BlockPublicAcls"),
    "object ACL, policies restricted": Case("read", object_acl="public-read", block="RestrictPublicBuckets"),
    "object ACL, ignored": Case("", PRIVATE, object_acl="public-read", block="IgnorePublicAcls"),
    "object ACL, disabled": Case("", PRIVATE, object_acl="public-read", ownership="BucketOwnerEnforced"),
    "bucket ACL": Case(
        "list upload delete", "Anyone can list objects", "Anyone", bucket_acl="public-read-write"
    ),
    "bucket ACL, ignored": Case("", PRIVATE, bucket_acl="public-read-write", block="IgnorePublicAcls"),
    "bucket ACL for accounts": Case("", "Every account can list objects", bucket_acl="authenticated-read"),
    "policy": Case("read", "Anyone", policy=[allow()]),
    "policy, new ones blocked": Case("read", "Anyone", policy=[allow()], block="BlockPublicPolicy"),
    "policy, ACLs ignored": Case("read", "Anyone", policy=[allow()], block="IgnorePublicAcls"),
    "policy, restricted": Case(policy=[allow("s3:*")], block="RestrictPublicBuckets"),
    "prefix": Case("read", PARTLY, policy=[allow(path="/open/*")]),
    "wildcards": Case("read", PARTLY, policy=[allow("S3:g?t*", "/*.txt", Principal={"AWS": ["*"]})]),
    "NotAction": Case("read upload", "Anyone", "Anyone", [allow(None, NotAction="s3:Delete*")]),
    "NotResource": Case("read", PARTLY, policy=[allow(Resource=None, NotResource=f"{OBJECTS}.key")]),
    "NotPrincipal": Case(
        policy=[
            allow("s3:PutObject"),
            deny("s3:PutObject", Principal=None, NotPrincipal={"AWS": SECOND.access_key}),
        ]
    ),
    "network, restricted": Case(
        "read", CONDITIONAL, policy=[allow(Condition=LOCAL)], block="RestrictPublicBuckets"
    ),
    "referer": Case("", CONDITIONAL, policy=[allow(Condition=REFERRED)]),
    "referer, restricted": Case(policy=[allow(Condition=REFERRED)], block="RestrictPublicBuckets"),
    "deny of a part": Case("read", PARTLY, policy=[allow(), deny(path="/secret/*")]),
    "deny of all": Case(policy=[allow("s3:PutObject", "/open/*"), deny("s3:Put*", "/o*")]),
    "deny with a condition": Case("read", CONDITIONAL, policy=[allow(), deny(Condition=REFERRED)]),
    "read and delete": Case(
        "read delete", "Anyone", "Anyone can delete objects", [allow(), allow("s3:DeleteObject")]
    ),
    "list": Case("list", "Anyone can list objects", policy=[allow("s3:ListBucket", "")]),
    "policy changes": Case("", TAKEOVER, TAKEOVER, [allow("s3:PutBucketPolicy", "")]),
    "upload": Case("upload", PERMITTED, "Anyone", [allow("s3:PutObject")]),
    "other account": Case("", PERMITTED, policy=[allow("s3:*", Principal={"AWS": SECOND.access_key})]),
}


@pytest.fixture
def prepare(s3, bucket):
    def prepare(case: Case) -> None:
        s3.put_object(Bucket=bucket, Key="open/a.txt", Body=b"x", ACL=case.object_acl)
        s3.put_bucket_acl(Bucket=bucket, ACL=case.bucket_acl)
        if case.policy:
            policy = json.dumps({"Statement": case.policy})
            s3.put_bucket_policy(Bucket=bucket, Policy=policy.replace("BUCKET", bucket))
        if case.block:
            s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={case.block: True})
        if case.ownership:
            controls = {"Rules": [{"ObjectOwnership": case.ownership}]}
            s3.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls=controls)

    return prepare


@pytest.fixture(scope="module")
def anonymous(server):
    with httpx.Client(base_url=server.url, trust_env=False, timeout=PATIENCE) as client:
        yield client


def possible_requests(anonymous, bucket):
    replies = {
        "read": anonymous.get(f"/{bucket}/open/a.txt"),
        "list": anonymous.get(f"/{bucket}"),
        "upload": anonymous.put(f"/{bucket}/open/b.txt", content=b"x"),
        "delete": anonymous.delete(f"/{bucket}/open/b.txt"),
    }
    return " ".join(name for name, reply in replies.items() if reply.is_success)


def value(reply, title):
    (text,) = re.findall(rf"<dt>{title}</dt>\s*<dd>([^<]*)", reply.text)
    return html.unescape(text).strip()


def summary_lines(console, bucket):
    """The texts of the summary below its heading, one for each element."""
    page = console.get(f"/buckets/{bucket}/settings").text
    texts = re.split(r"<[^>]*>", page.partition("Summary</h2>")[2])
    return [text.strip() for text in texts if text.strip()]


def object_access(console, bucket):
    return value(console.get(f"/buckets/{bucket}?prefix=open/&object=open/a.txt"), "Who can read")


def press(console, bucket, **button):
    return send_settings(console, bucket, "policy", **button)


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_policy_tab_and_panel_agree_with_anonymous_requests(console, anonymous, bucket, prepare, case):
    prepare(case)
    assert possible_requests(anonymous, bucket) == case.possible
    assert object_access(console, bucket).startswith("Anyone") == ("read" in case.possible)
    tab = console.get(f"/buckets/{bucket}/settings/policy")
    assert value(tab, "Who can read") == case.readers
    assert value(tab, "Who can write") == case.writers
    assert summary_lines(console, bucket)[1] == case.readers


def test_block_closes_acls_and_policy_until_it_is_removed(console, anonymous, bucket, prepare):
    prepare(Case(policy=[allow()], object_acl="public-read", bucket_acl="public-read-write"))
    assert f"Who can read: {PRIVATE}." in press(console, bucket, do="block").text
    assert possible_requests(anonymous, bucket) == ""
    assert "Who can read: Anyone. Who can write: Anyone." in press(console, bucket, do="unblock").text
    assert possible_requests(anonymous, bucket) == "read list upload delete"


@pytest.mark.parametrize(
    ("case", "button"),
    [
        (Case(readers=PARTLY, policy=[allow(), allow(path="/open/*")]), {"public": "off"}),
        (Case(block="RestrictPublicBuckets"), {"public": "on"}),
        (Case(readers=CONDITIONAL, policy=[allow(Condition=LOCAL)]), {"do": "block"}),
    ],
)
def test_button_with_partial_effect_reports_the_real_readers(console, bucket, prepare, case, button):
    prepare(case)
    assert f"Who can read: {case.readers}." in press(console, bucket, **button).text


def test_policy_tab_with_unreadable_acl_shows_unknown(sign_in_with, bucket, prepare):
    prepare(CASES["bucket ACL"])
    tab = sign_in_with({"GetBucketPolicy": bucket}).get(f"/buckets/{bucket}/settings/policy")
    assert value(tab, "Who can read") == value(tab, "Who can write") == "Unknown"
    assert "does not block" not in tab.text


@pytest.mark.parametrize("refused", SETTING_READS)
def test_summary_with_one_unreadable_setting_is_not_private(sign_in_with, bucket, refused):
    console = sign_in_with({action: bucket for action in SETTING_READS if action != refused})
    assert PRIVATE not in summary_lines(console, bucket)


def test_summary_with_acl_for_another_account_is_not_private(console, server, s3, bucket):
    other_account = server.client(SECOND).list_buckets()["Owner"]["ID"]
    s3.put_bucket_acl(Bucket=bucket, GrantRead=f"id={other_account}")
    assert summary_lines(console, bucket)[1] == PERMITTED


def test_summary_of_first_bucket_is_private_with_one_reservation(sign_in, unconfigured_server):
    console = sign_in(of=unconfigured_server.start())
    console.post("/buckets", data={"name": "photos"})
    title, verdict, reservation, next_title, *others = summary_lines(console, "photos")
    assert title == "Who can read"
    assert verdict == PRIVATE
    assert reservation.count(".") == 1
    assert next_title == "Who can write"
    assert "default root credentials" not in " ".join(others)


@pytest.mark.parametrize("case", [Case(), Case(block="IgnorePublicAcls")], ids=["applies", "ignored"])
def test_reservation_names_public_acls_only_while_they_apply(console, bucket, prepare, case):
    prepare(case)
    reservation = summary_lines(console, bucket)[2]
    assert ("public ACL" in reservation) == (not case.block)


def test_summary_with_configured_default_credentials_names_them_below_private(console, bucket):
    lines = summary_lines(console, bucket)
    assert lines[1] == PRIVATE
    assert "default root credentials" in lines[3]


def test_panel_with_unmet_condition_is_not_private(console, bucket, prepare):
    prepare(CASES["referer"])
    assert object_access(console, bucket).startswith("It may be public")


@pytest.mark.parametrize(("acl", "expected"), [("public-read", "Anyone"), ("private", "Unknown")])
def test_panel_with_unreadable_settings_is_not_private(sign_in_with, bucket, prepare, acl, expected):
    prepare(Case(object_acl=acl))
    console = sign_in_with({"ListBucket": bucket, "GetObject": f"{bucket}/*"})
    assert object_access(console, bucket).startswith(expected)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("object ACL, policies restricted", "except for objects with a public ACL"),
        ("network, restricted", "Partly public"),
        ("deny of a part", "Partly public"),
    ],
)
def test_website_with_some_public_objects_says_so(console, s3, bucket, prepare, name, expected):
    prepare(CASES[name])
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    assert expected in console.get(f"/buckets/{bucket}/settings/website").text


def test_share_without_read_permission_warns(sign_in_with, bucket, prepare):
    prepare(Case())
    reply = sign_in_with({"ListBucket": bucket}).post(f"/buckets/{bucket}/share", data={"key": "open/a.txt"})
    assert "The link does not work now" in reply.text


@pytest.mark.full
def test_settings_of_the_server_that_affect_access_are_shown(sign_in, tmp_path):
    settings = {
        "buckets": ["photos"],
        "server": {"for_tests": True, "lenient": True},
        "auth": {"acls": "disabled"},
    }
    server = ServerProcess(tmp_path, settings=settings, forked=False)
    try:
        console = sign_in(of=server.start())
        tab = console.get("/buckets/photos/settings/policy")
    finally:
        server.kill()
    assert value(tab, "Who can read") == PRIVATE
    assert "default root credentials" in tab.text
    assert "--lenient" in tab.text
    assert "A plugin" not in tab.text


def test_policy_in_the_syntax_of_other_servers_is_public():
    statement = {"effect": "Allow", "notprincipal": {"AWS": "1"}, "action": "s3:GetObject", "resource": "*"}
    assert read_grants(json.dumps({"statement": statement}), "photos").public == {"s3:getobject": Extent.ALL}
