"""The settings page of a bucket, used by a browser without scripts."""

import html
import json
import queue
import re
import threading
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, Account
from tests.support.console_forms import send_settings
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for


@pytest.fixture
def page(console, bucket):
    """``page(TAB, edit="cors")``: the text of the settings page."""

    def page(tab: str = "", **query: object) -> str:
        reply = console.get(f"/buckets/{bucket}/settings/{tab}".rstrip("/"), params=query)
        assert reply.status_code == 200, reply.text
        return reply.text

    return page


@pytest.fixture
def save(console, bucket):
    """``save(SECTION, FIELD=VALUE)``: sends a form, and returns the page that follows."""

    def save(section: str, expected: int = 200, **fields: object) -> str:
        reply = send_settings(console, bucket, section, **fields)
        assert reply.status_code == expected, reply.text
        return reply.text

    return save


def test_public_read_is_turned_on_and_off_and_keeps_other_statements(s3, bucket, page, save):
    other = {
        "Sid": "a",
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:*",
        "Resource": f"arn:aws:s3:::{bucket}/x",
    }
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [other]}))
    assert "Private" in page("policy")
    assert "The policy lets anyone read objects" in save("policy", public="on")
    statements = json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"]
    assert [statement["Action"] for statement in statements] == ["s3:*", "s3:GetObject"]
    save("policy", public="off")
    assert json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"] == [other]


def test_deleted_objects_are_kept_for_the_days_of_the_form(s3, bucket, page, save):
    assert "are not kept" in page("versioning")
    assert "are kept for 12 days" in save("versioning", do="keep", days="12")
    assert s3.get_bucket_versioning(Bucket=bucket)["Status"] == "Enabled"
    assert "Days: enter a whole number" in save("versioning", 400, do="keep", days="many")
    assert "versioning is suspended" in save("versioning", do="off")
    assert "kept without a time limit" in save("versioning", do="enable")
    assert "versioning is suspended" in save("versioning", do="suspend")


def test_lifecycle_rule_is_checked_before_it_is_turned_on(s3, bucket, page, save):
    for number in range(4):
        s3.put_object(Bucket=bucket, Key=f"logs/{number}", Body=b"12345")
    text = save("lifecycle", do="add", id="old <logs>", prefix="logs/", days="5", disabled="on")
    assert "old &lt;logs&gt;" in text
    assert "deletes objects 5 days" in text
    assert "below logs/" in text
    assert "Would remove nothing within 9 days" in page("lifecycle", days=9)
    assert "Would delete 4 objects (20 B) within 9 days" in page("lifecycle", days=9, disabled=1)
    save("lifecycle", do="enable", id="old <logs>")
    assert "Would delete 4 objects (20 B) within 9 days" in page("lifecycle", days=9)
    (rule,) = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert rule["Status"] == "Enabled"
    assert rule["Expiration"] == {"Days": 5}
    assert rule["Filter"] == {"Prefix": "logs/"}
    save("lifecycle", do="delete", id="old <logs>")
    with pytest.raises(ClientError, match="NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)
    assert "three actions" in save("lifecycle", 400, do="add", id="empty")


def test_quota_accepts_units_and_no_limit(bucket, page, save):
    assert 'value="50 GB"' in save("quota", size="50 GB", objects="1,000")
    assert 'value="1000"' in page("quota")
    assert "enter a size such as" in save("quota", 400, size="much")
    assert "50 GB" not in save("quota", size="", objects="")


@pytest.mark.parametrize(
    ("typed", "count"),
    [("50 GB", 50 * 10**9), ("50 GiB", 50 * 2**30), ("1.5 tb", 1500 * 10**9), ("1001", 1001)],
)
def test_quota_has_the_units_of_the_configuration(save, typed, count):
    shown = re.search(r'name="size"[^>]* value="([^"]*)"', page := save("quota", size=typed, objects=""))
    assert f'max="{count}"' in page
    assert shown
    assert f'max="{count}"' in save("quota", size=shown[1], objects="")


def test_quota_with_decimal_comma_is_refused(save):
    assert "enter a size such as" in save("quota", 400, size="1,5 GB")
    assert "enter a whole number" in save("quota", 400, size="", objects="1,5")


def test_origins_are_written_as_one_cors_rule(s3, bucket, page, save):
    save("cors", origins="https://a.example\r\nhttps://b.example/\r\n")
    (rule,) = s3.get_bucket_cors(Bucket=bucket)["CORSRules"]
    assert rule["AllowedOrigins"] == ["https://a.example", "https://b.example"]
    assert "https://a.example\nhttps://b.example</textarea>" in page("cors")
    rule["AllowedMethods"] = ["GET"]
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    assert "Edit them as XML" in page("cors")
    save("cors", origins="")
    with pytest.raises(ClientError, match="NoSuchCORSConfiguration"):
        s3.get_bucket_cors(Bucket=bucket)


def test_tags_are_replaced_and_rows_without_name_left_out(s3, bucket, save):
    save("tags", name=["team", "", "cost"], value=["web", "lost", ""])
    tags = {"team": "web", "cost": ""}
    assert {tag["Key"]: tag["Value"] for tag in s3.get_bucket_tagging(Bucket=bucket)["TagSet"]} == tags
    save("tags", name=[""], value=[""])
    with pytest.raises(ClientError, match="NoSuchTagSet"):
        s3.get_bucket_tagging(Bucket=bucket)


def test_object_lock_is_turned_on_only_with_consent(s3, bucket, save):
    save("versioning", do="enable")
    assert "cannot be turned off again" in save("object-lock", 400)
    assert "New objects are not locked automatically" in save("object-lock", understood="on")
    assert "cannot be deleted for 2 years" in save("object-lock", mode="GOVERNANCE", unit="Years", time="2")
    lock = s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"]
    assert lock["Rule"]["DefaultRetention"] == {"Mode": "GOVERNANCE", "Years": 2}


@pytest.mark.parametrize(
    ("section", "text", "shown"),
    [
        ("policy", '{"Version": "2012-10-17", "Statement": []', "alert"),
        ("cors", "<CORSConfiguration><CORSRule/></CORSConfiguration>", "alert"),
    ],
)
def test_refused_document_is_shown_again_with_the_error(save, section, text, shown):
    page = save(section, 400, document=text)
    assert f'role="{shown}"' in page
    assert text.replace("<", "&lt;").replace(">", "&gt;").replace('"', "&#34;") in page


def test_pasted_policy_can_have_a_byte_order_mark_but_no_trailing_comma(s3, bucket, save):
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject"}
    text = json.dumps({"Statement": [{**statement, "Resource": f"arn:aws:s3:::{bucket}/*"}]})
    save("policy", document=f"\ufeff{text}\r\n")
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == text
    assert "line 2, column 12: remove the trailing comma" in save(
        "policy", 400, document='{\r\n  "Id": "a",}'
    )


def test_document_is_edited_as_text(s3, bucket, page, save):
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    assert "&lt;Key&gt;a&lt;/Key&gt;" in page("tags", edit="tags")
    save("tags", document="<Tagging><TagSet><Tag><Key>c</Key><Value>d</Value></Tag></TagSet></Tagging>")
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == [{"Key": "c", "Value": "d"}]


def test_bucket_is_deleted_only_if_its_name_is_entered(s3, bucket, console, save):
    save("versioning", do="enable")
    s3.put_object(Bucket=bucket, Key="a", Body=b"")
    s3.delete_object(Bucket=bucket, Key="a")
    assert "to delete it, enter its name" in save("delete", 400, name="other", content="on")
    assert "not empty" in save("delete", 409, name=bucket)
    save("delete", name=bucket, content="on")
    assert console.get(f"/buckets/{bucket}/settings").status_code == 404


def test_new_bucket_keeps_deleted_objects_on_request(s3, console):
    name = "console-keeps-deleted"
    assert console.post("/buckets", data={"name": name, "keep_deleted": "on"}).status_code == 303
    assert "are kept for 30 days" in console.get(f"/buckets/{name}/settings").text
    s3.delete_bucket(Bucket=name)


@pytest.mark.full
def test_public_rights_of_acl_and_block_are_named_and_removed(s3, bucket, page, save):
    s3.put_bucket_ownership_controls(
        Bucket=bucket, OwnershipControls={"Rules": [{"ObjectOwnership": "BucketOwnerPreferred"}]}
    )
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    assert "lets anyone list objects" in page("policy")
    assert "lets anyone" not in save("policy", do="reset-acl")
    save("policy", public="on")
    s3.put_public_access_block(
        Bucket=bucket,
        PublicAccessBlockConfiguration={"RestrictPublicBuckets": True, "BlockPublicPolicy": False},
    )
    assert "the public access block overrides it" in page("policy")
    assert "The policy lets anyone read objects" in save("policy", do="unblock")


@pytest.mark.full
def test_user_is_offered_only_what_it_may_change(console, sign_in, bucket):
    name = f"user-{bucket[-12:]}"
    reply = console.post("/users", data={"name": name, "rights": "read-only", "bucket": bucket})
    keys = re.findall("<dd><code>(.+?)</code>", console.get(reply.headers["location"]).text)
    visitor = sign_in(Account(*map(html.unescape, keys)))
    text = visitor.get(f"/buckets/{bucket}/settings").text
    assert 'id="quota"' not in text
    assert "/settings/tags" in text
    tabs = re.findall(f'<a href="(/buckets/{bucket}/settings/[^"?]+)"', text)
    assert len(tabs) > 8
    for tab in tabs:
        assert "<button" not in visitor.get(tab).text.partition("<main")[2], tab
    refused = visitor.post(f"/buckets/{bucket}/settings/quota", data={"size": "1 GB"})
    assert refused.status_code == 403
    assert "is restricted to administrators" in refused.text


@pytest.mark.full
def test_notification_shows_the_last_delivery(tmp_path, sign_in):
    """The target is a web server of this test."""
    received = queue.SimpleQueue()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            received.put(self.rfile.read(int(self.headers["content-length"])))
            self.send_response(200)
            self.send_header("content-length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            """Print nothing."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as target:
        thread = threading.Thread(target=target.serve_forever)
        thread.start()
        url = f"http://127.0.0.1:{target.server_port}/"
        targets = {"notifications": {"targets": {"jobs": {"type": "webhook", "url": url}}}}
        server = ServerProcess(tmp_path, settings={"buckets": ["images"], **targets}, forked=False)
        try:
            console = sign_in(FIRST, server.start())
            path = "/buckets/images/settings/notifications"
            (arn,) = re.findall('<option value="(arn:[^"]+)"', console.get(path).text)
            rule = {"do": "add", "arn": arn, "event": ["s3:ObjectCreated:*"], "suffix": ".jpg"}
            assert console.post(path, data=rule).status_code == 303
            text = console.get(path).text
            assert "objects created: " in text
            assert "end with .jpg" in text
            assert console.put("/buckets/images/file?key=cat.jpg", content=b"meow").is_success
            received.get(timeout=PATIENCE)
            accepted = "Last delivery just now: accepted"
            wait_for(lambda: accepted in console.get(path).text, lambda: console.get(path).text)
            (id,) = re.findall('name="id" value="([^"]+)"', text)
            send_settings(console, "images", "notifications", do="delete", id=id)
            assert "No rules" in console.get(path).text
        finally:
            server.kill()
            target.shutdown()
            thread.join()


@pytest.mark.full
def test_forms_of_disabled_features_show_the_refusal(tmp_path, sign_in):
    settings = {"buckets": ["images"], "plugins": {"disabled": ["lifecycle", "notifications", "undo"]}}
    server = ServerProcess(tmp_path, settings=settings, forked=False)
    try:
        console = sign_in(FIRST, server.start())
        path = "/buckets/images/settings"
        text = console.get(f"{path}/versioning").text
        assert "Quota" in text
        for absent in ("Lifecycle", "Notifications", "Keep deleted objects for"):
            assert absent not in text
        assert console.get(f"{path}/lifecycle").headers["location"] == path
        assert "keep_deleted" not in console.get("/").text
        send_settings(console, "images", "versioning", do="enable")
        earlier = console.get("/buckets/images/at", params={"time": datetime.now(UTC).isoformat()}).text
        assert "No versions of that time" in earlier
        assert "/buckets/images/undo" not in earlier
        rule = {"do": "add", "arn": "arn:bleepstore:sqs::jobs:webhook", "event": ["s3:ObjectCreated:*"]}
        for section, form, feature in (
            ("lifecycle", {"do": "add", "id": "old", "days": "5"}, "lifecycle"),
            ("versioning", {"do": "keep", "days": "5"}, "lifecycle"),
            ("notifications", rule, "notifications"),
        ):
            assert (
                f"The feature {feature} is disabled" in send_settings(console, "images", section, **form).text
            )
    finally:
        server.stop()
