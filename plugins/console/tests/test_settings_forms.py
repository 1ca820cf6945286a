"""The tabs of a bucket's settings, and the forms for replication, encryption, inventory, log and website."""

import html
import re

import httpx
import pytest
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

CONFLICT = "changed after you opened this page"


class Tabs:
    """A visitor who sends forms with the hidden digest of the page that was opened last."""

    def __init__(self, console, bucket):
        self.console = console
        self.path = f"/buckets/{bucket}/settings"
        self.page = ""

    def open(self, tab, **query):
        return self._shown(self.console.get(f"{self.path}/{tab}", params=query), 200)

    def send(self, tab, status=200, **fields):
        seen = dict(re.findall('name="(seen)" value="([^"]+)"', self.page.partition('id="notices"')[0]))
        reply = self.console.post(f"{self.path}/{tab}", data=seen | fields, follow_redirects=True)
        return self._shown(reply, status)

    def undo(self):
        notice = self.page.partition('id="notices"')[2]
        fields = {
            name: html.unescape(text) for name, text in re.findall(r'name="(\w+)" value="([^"]*)"', notice)
        }
        action = re.findall('action="([^"]+)"', notice)[0]
        return self._shown(self.console.post(action, data=fields, follow_redirects=True), 200)

    def _shown(self, reply, status):
        assert reply.status_code == status, reply.text
        self.page = reply.text
        return html.unescape(reply.text)


@pytest.fixture
def tabs(console, bucket):
    return Tabs(console, bucket)


@pytest.fixture
def other(s3, bucket):
    s3.create_bucket(Bucket=f"{bucket}-other")
    return f"{bucket}-other"


def titles(page):
    return re.findall(">([^<]+)</a>", page.partition('aria-label="Settings"')[2].partition("</nav>")[0])


def test_all_tabs_open_as_form_and_as_text(tabs):
    names = titles(tabs.open("versioning"))
    assert names[:3] == ["Summary", "Policy", "Versioning"]
    assert len(names) == 15
    for title in names[1:-1]:
        for query in ({}, {"edit": "1"}):
            assert f'aria-current="page">{title}<' in tabs.open(title.lower().replace(" ", "-"), **query)


def test_policy_tab_links_to_the_editor(tabs):
    (link,) = re.findall('href="([^"]+)">Edit the policy', tabs.open("policy"))
    assert "Check a request" in tabs.console.get(link).text


def test_user_sees_only_the_tabs_that_it_may_read(sign_in_with, bucket):
    user = sign_in_with({"GetBucketWebsite": bucket, "GetBucketLogging": bucket, "ListBucket": bucket})
    page = user.get(f"/buckets/{bucket}/settings").text
    assert titles(page) == ["Summary", "Website", "Access log"]
    assert "<button" not in page.partition("<main")[2]


def test_form_without_digest_saves_nothing(s3, console, bucket):
    tags = [{"Key": "team", "Value": "a"}]
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags})

    reply = console.post(f"/buckets/{bucket}/settings/tags", data={"name": "mine", "value": "2"})

    assert reply.status_code == 409
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags


def test_form_does_not_overwrite_a_later_change(s3, bucket, tabs):
    tabs.open("tags")
    later = [{"Key": "later", "Value": "1"}]
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": later})
    assert CONFLICT in tabs.send("tags", 409, name="mine", value="2")
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == later
    assert "Saved the tags." in tabs.send("tags", name="mine", value="2")


def test_refused_text_is_shown_next_to_the_later_change(s3, bucket, tabs):
    tabs.open("tags", edit="tags")
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "later", "Value": "1"}]})
    page = tabs.send("tags", 409, document="<mine/>")
    assert re.search("Stored now.*<Key>later</Key>.*Your text.*<mine/>", page, re.DOTALL)


def test_cors_form_keeps_the_other_parts_of_its_rule(s3, bucket, tabs):
    methods = ["DELETE", "GET", "HEAD", "POST", "PUT"]
    rule = {"ID": "mine", "AllowedHeaders": ["*"], "AllowedMethods": methods, "ExposeHeaders": ["x-a"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [{**rule, "AllowedOrigins": ["*"]}]})
    tabs.open("cors")
    tabs.send("cors", origins="https://a.example")
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == [
        {**rule, "AllowedOrigins": ["https://a.example"]}
    ]


@pytest.mark.full
def test_replication_rule_is_added_edited_paused_and_removed(s3, bucket, other, tabs):
    def stored():
        return s3.get_bucket_replication(Bucket=bucket)["ReplicationConfiguration"]["Rules"][0]

    assert f'<option value="{other}"' in tabs.open("replication")
    form = {"target": other, "prefix": "a/", "existing": "on"}
    id = f"to-{other}"
    refused = tabs.send("replication", 400, do="add", **form)
    assert f"needs versioning in {bucket} and {other}" in refused
    assert 'value="a/"' in refused
    assert "Status" not in s3.get_bucket_versioning(Bucket=other)
    page = tabs.send("replication", do="add", versioning="on", **form)
    assert f"Added the rule {id}" in page
    assert f"versioning on in {bucket} and {other}" in page
    assert "already copies these objects" in tabs.send("replication", 400, do="add", **form)
    rule = stored()
    rule["Destination"]["StorageClass"] = "STANDARD_IA"
    s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration={"Role": "", "Rules": [rule]})
    assert CONFLICT in tabs.send("replication", 409, do="remove", id=id)
    assert f"Edit {id}</h3>" in tabs.open("replication", id=id)
    tabs.send("replication", do="save", id=id, target=other, prefix="b/", markers="on")
    rule |= {
        "Filter": {"Prefix": "b/"},
        "ExistingObjectReplication": {"Status": "Disabled"},
        "DeleteMarkerReplication": {"Status": "Enabled"},
    }
    assert stored() == rule
    assert "Paused the rule" in tabs.send("replication", do="pause", id=id)
    assert stored() == {**rule, "Status": "Disabled"}
    tabs.send("replication", do="resume", id=id)
    assert "<strong>Off</strong>" in tabs.send("replication", do="remove", id=id)
    tabs.undo()
    assert stored() == rule
    s3.delete_bucket_replication(Bucket=bucket)


@pytest.mark.full
def test_encryption_form_keeps_blocked_types_and_names_what_is_missing(s3, bucket, tabs):
    def stored():
        return s3.get_bucket_encryption(Bucket=bucket)["ServerSideEncryptionConfiguration"]["Rules"][0]

    assert "The server has no root key." in tabs.open("encryption")
    assert "SSE-S3 for new objects" in tabs.send("encryption", algorithm="AES256", key="ignored")
    tabs.send("encryption", algorithm="")
    with pytest.raises(ClientError, match="NotFound"):
        stored()
    rule = {"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}, "BucketKeyEnabled": True}
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    tabs.open("encryption")
    assert "The key typo is not in" in tabs.send("encryption", algorithm="aws:kms", key="typo")
    assert stored()["ApplyServerSideEncryptionByDefault"]["KMSMasterKeyID"] == "typo"
    tabs.send("encryption", algorithm="")
    assert stored() == rule


@pytest.mark.full
def test_inventory_is_added_run_edited_and_removed(s3, bucket, other, tabs):
    def stored():
        return s3.get_bucket_inventory_configuration(Bucket=bucket, Id="all")["InventoryConfiguration"]

    form = {"id": "all", "target": other, "target_prefix": "reports", "field": ["Size"]}
    assert "No report yet." in tabs.send("inventory", do="add", **form)
    assert "no other report" in tabs.send("inventory", 400, do="add", **form)
    page = tabs.send("inventory", do="run", id="all")
    assert tabs.console.get(re.findall('Last report: <a href="([^"]+)"', page)[0]).status_code == 200
    inventory = stored() | {"OptionalFields": ["ObjectOwner", "Size"]}
    inventory["Destination"]["S3BucketDestination"]["Encryption"] = {"SSES3": {}}
    s3.put_bucket_inventory_configuration(Bucket=bucket, Id="all", InventoryConfiguration=inventory)
    tabs.open("inventory", id="all")
    tabs.send("inventory", do="save", frequency="Weekly", **form | {"field": ["ETag"]})
    tabs.send("inventory", do="pause", id="all")
    changes = {
        "OptionalFields": ["ObjectOwner", "ETag"],
        "Schedule": {"Frequency": "Weekly"},
        "IsEnabled": False,
    }
    assert stored() == inventory | changes
    assert "<strong>Off</strong>" in tabs.send("inventory", do="remove", id="all")


def test_access_log_form_keeps_the_format_of_keys(s3, bucket, other, tabs, sign_in_with):
    log = {"TargetBucket": other, "TargetPrefix": "a/", "TargetObjectKeyFormat": {"SimplePrefix": {}}}
    s3.put_bucket_logging(Bucket=bucket, BucketLoggingStatus={"LoggingEnabled": log})
    tabs.open("access-log")
    assert f"Set to {other}/b/" in tabs.send("access-log", do="save", target=other, prefix="b/")
    assert s3.get_bucket_logging(Bucket=bucket)["LoggingEnabled"] == log | {"TargetPrefix": "b/"}
    assert "<strong>Off</strong>" in tabs.send("access-log", do="off")
    user = Tabs(sign_in_with({"*BucketLogging": bucket}), bucket)
    user.open("access-log")
    assert "requires you to have s3:PutObject" in user.send("access-log", 400, do="save", target=other)


@pytest.mark.full
def test_website_is_turned_on_made_public_and_opened_by_its_link(server, s3, bucket, tabs):
    tabs.open("website")
    page = tabs.send("website", do="save", index="index.html", error="404.html")
    assert "Not public" in page
    assert "The home page is missing" in page
    s3.put_object(Bucket=bucket, Key="index.html", Body=b"home")
    button_form = re.search('<form(?:(?!<form).)*value="public"', page, re.DOTALL)[0]
    assert 'name="seen"' in button_form
    page = tabs.send("website", do="public")
    (host,) = re.findall(r'href="http://([^"/]+\.localhost:\d+)/"', page)
    assert host == f"{bucket}.s3-website.localhost:{server.port}"
    assert httpx.get(server.url, headers={"host": host}, trust_env=False).text == "home"
    rules = [{"Redirect": {"HostName": "a.example"}}]
    website = {"IndexDocument": {"Suffix": "a"}, "RoutingRules": rules}
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=website)
    assert CONFLICT in tabs.send("website", 409, do="save", index="b")
    assert "without a slash" in tabs.send("website", 400, do="save", index="b/c")
    tabs.send("website", do="save", index="b")
    assert "is not a website" in tabs.send("website", do="off")
    tabs.undo()
    stored = s3.get_bucket_website(Bucket=bucket)
    assert stored["IndexDocument"] == {"Suffix": "b"}
    assert stored["RoutingRules"] == rules


@pytest.mark.full
def test_tabs_follow_the_configuration(tmp_path, sign_in, server):
    target = {"endpoint": server.url, "access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
    settings = {
        "buckets": ["photos"],
        "replication": {"targets": {"office": target, "foreign": {**target, "sources": ["other"]}}},
        "encryption": {"root_key": "ab" * 32},
        "server": {"websites": {"www.example": "photos"}},
        "plugins": {"disabled": ["inventory", "access_log"]},
    }
    second = ServerProcess(tmp_path, settings=settings)
    try:
        tabs = Tabs(sign_in(FIRST, second.start()), "photos")
        page = tabs.open("replication")
        assert re.findall('<option value="([^"]+)"', page) == ["office"]
        assert {"Inventory", "Access log"}.isdisjoint(titles(page))
        failed = tabs.send("replication", 400, do="add", target="office", versioning="on")
        assert "office has no such bucket" in failed
        assert "versioning on in photos." in failed
        assert "no root key" not in tabs.open("encryption")
        tabs.open("website")
        assert f'href="http://www.example:{second.port}/"' in tabs.send("website", index="index.html")
    finally:
        second.kill()
