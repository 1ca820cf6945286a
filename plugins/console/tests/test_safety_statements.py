"""The file browser promises a way back only if there is one, and shows unreadable values as unknown."""

import html
import json
import re

import pytest

from tests.support.console_forms import send_settings


def set_versioning(s3, bucket, status):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


@pytest.fixture
def version(s3, bucket):
    """Turns versioning on, and returns the version of the object ``docs/a``."""
    set_versioning(s3, bucket, "Enabled")
    return s3.put_object(Bucket=bucket, Key="docs/a", Body=b"first")["VersionId"]


def content(s3, bucket):
    return s3.get_object(Bucket=bucket, Key="docs/a")["Body"].read()


def submit(console, page, route):
    """Send the page's last form for this route, with its hidden fields and its button."""
    action, form = re.findall(f'method="post" action="([^"]*/{route})"(.*?)</form>', page, re.DOTALL)[-1]
    fields = dict(re.findall(r'name="([^"]*)" value="([^"]*)"', form))
    return html.unescape(console.post(action, data=fields, follow_redirects=True).text)


def question(console, bucket):
    return console.post(f"/buckets/{bucket}/ask-before-deletion", data={"folder": "docs/"}).text


def panel(console, bucket):
    return console.get(f"/buckets/{bucket}?prefix=docs/&object=docs/a").text


@pytest.mark.usefixtures("version")
@pytest.mark.parametrize("open_page", [panel, question])
def test_delete_after_versioning_was_suspended_asks_first(console, s3, bucket, open_page):
    page = open_page(console, bucket)
    set_versioning(s3, bucket, "Suspended")
    warning = submit(console, page, "delete")
    assert "This cannot be undone" in warning
    assert content(s3, bucket) == b"first"
    assert "Deleted " in submit(console, warning, "delete")
    assert s3.list_objects_v2(Bucket=bucket, Prefix="docs/a")["KeyCount"] == 0


@pytest.mark.usefixtures("version")
@pytest.mark.parametrize(("listing", "deletion"), [("ListBucket", "Delete*"), ("List*", "DeleteObject")])
def test_delete_by_user_who_cannot_restore_asks_first(sign_in_with, s3, bucket, listing, deletion):
    user = sign_in_with({listing: bucket, deletion: f"{bucket}/*"})
    warning = user.post(f"/buckets/{bucket}/delete", data={"key": "docs/a", "ask": "1"}).text
    assert "you may not restore" in warning
    assert "unknown how long" in warning
    assert content(s3, bucket) == b"first"


@pytest.mark.usefixtures("version")
def test_promise_of_undo_names_shortest_expiry_that_applies(console, s3, bucket):
    assert "can expire" not in question(console, bucket)
    send_settings(console, bucket, "versioning", do="keep", days="30")
    assert "can expire after 30 days" in question(console, bucket)
    rules = [
        {
            "Status": status,
            "Filter": {"Prefix": prefix},
            "NoncurrentVersionExpiration": {"NoncurrentDays": days},
        }
        for status, prefix, days in (("Disabled", "", 1), ("Enabled", "logs/", 2), ("Enabled", "docs/a", 3))
    ]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    assert "can expire after 3 days" in question(console, bucket)
    assert "can expire after 3 days" in console.get(f"/buckets/{bucket}/versions?key=docs/a").text


def test_undo_after_removal_or_upload_counts_only_restored_objects(console, s3, bucket, version):
    for key in ("docs/kept", "docs/rewritten"):
        s3.put_object(Bucket=bucket, Key=key)
    page = submit(console, question(console, bucket), "delete")
    s3.delete_object(Bucket=bucket, Key="docs/a", VersionId=version)
    s3.put_object(Bucket=bucket, Key="docs/rewritten")
    assert "Restored 1 of 3 objects." in submit(console, page, "deleted")


@pytest.mark.usefixtures("version")
def test_restore_with_suspended_versioning_asks_before_replacing(console, s3, bucket):
    set_versioning(s3, bucket, "Suspended")
    s3.put_object(Bucket=bucket, Key="docs/a", Body=b"only copy")
    warning = submit(console, console.get(f"/buckets/{bucket}/versions?key=docs/a").text, "versions")
    assert content(s3, bucket) == b"only copy"
    assert "permanently replaces" in warning
    submit(console, warning, "versions")
    assert content(s3, bucket) == b"first"


def test_upload_dialog_with_suspended_versioning_promises_no_restore(console, s3, bucket):
    set_versioning(s3, bucket, "Suspended")
    assert "Replacing cannot be undone" in console.get(f"/buckets/{bucket}").text


@pytest.mark.usefixtures("version")
@pytest.mark.parametrize("label", ["Lock", "Legal hold", "Tags"])
def test_panel_shows_unreadable_value_as_unknown(console, sign_in_with, bucket, label):
    user = sign_in_with({"ListBucket": bucket, "GetObject": f"{bucket}/*"})
    row = f"<dt>{label}</dt><dd>Unknown"
    assert row in panel(user, bucket)
    assert row not in panel(console, bucket)


@pytest.mark.usefixtures("version")
@pytest.mark.parametrize("action", ["move", "copy"])
def test_transfer_into_public_folder_asks_unless_already_public(console, s3, bucket, action):
    def send(route, **fields):
        return console.post(f"/buckets/{bucket}/{route}", data=fields, follow_redirects=True).text

    public = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{bucket}/www/*",
    }
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [public]}))
    assert "can let anyone read" in send("object/move?object=docs/a", to="www/a")
    warning = send("moves", action=action, key="docs/a", to=f"{bucket}/www/")
    assert "can let anyone read" in warning
    assert s3.list_objects_v2(Bucket=bucket, Prefix="www/")["KeyCount"] == 0
    submit(console, warning, "run")
    send("moves", action=action, key="www/a", to=f"{bucket}/www/old/")
    assert s3.list_objects_v2(Bucket=bucket, Prefix="www/old/")["KeyCount"] == 1
