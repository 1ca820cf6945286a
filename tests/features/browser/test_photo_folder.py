"""A folder of photos is uploaded, browsed as a grid, sorted, partly moved, deleted and restored."""

import json

import boto3
import pytest

from tests.features.browser.console_picture import photo
from tests.features.browser.console_sign_in import sign_in
from tests.support.accounts import FIRST, Account

pytestmark = pytest.mark.system

PAGE = 200
KEYS = "return [...document.querySelectorAll('#objects [data-key]')].map((row) => row.dataset.key)"
SHOWS = """
const [selector, text] = arguments;
const texts = [...document.querySelectorAll(selector)].map((each) => each.textContent);
return document.readyState === "complete" && texts.some((each) => each.includes(text));
"""
PRESS = """
const [selector, text] = arguments;
const matches = (each) => each.textContent.includes(text) && !each.disabled && each.checkVisibility();
const control = [...document.querySelectorAll(selector)].find(matches);
if (control && document.readyState === "complete") return !!setTimeout(() => control.click());
"""
SELECT_FIRST = """
const boxes = document.querySelectorAll("#objects [data-key] input");
boxes[0].click();
boxes[arguments[0] - 1].dispatchEvent(new MouseEvent("click", {bubbles: true, shiftKey: true}));
"""
THUMBNAILS = """
const requests = performance.getEntriesByType("resource").filter(({name}) => name.includes("/thumbnail?"));
const running = (time) => requests.filter((each) => each.startTime <= time && time < each.responseEnd).length;
return [requests.length, Math.max(...requests.map((each) => running(each.startTime)))];
"""
NEW_UPLOAD_STATE = """
const isShown = document.querySelector("[data-folder$='Photos/']");
const state = isShown ? "done" : `running: ${document.querySelector("#transfers")?.innerText}`;
return state !== arguments[0] && state;
"""


def user_of_folder(server, bucket, prefix):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    iam = boto3.session.Session(**keys, region_name=server.region).client("iam", endpoint_url=server.url)
    statements = [
        {"Effect": "Allow", "Action": "s3:*Object*", "Resource": f"arn:aws:s3:::{bucket}/{prefix}*"},
        {
            "Effect": "Allow",
            "Action": ["s3:ListBucket", "s3:ListBucketVersions"],
            "Resource": f"arn:aws:s3:::{bucket}",
            "Condition": {"StringLike": {"s3:prefix": f"{prefix}*"}},
        },
    ]
    iam.create_user(UserName=bucket)
    document = json.dumps({"Version": "2012-10-17", "Statement": statements})
    iam.put_user_policy(UserName=bucket, PolicyName="folder", PolicyDocument=document)
    key = iam.create_access_key(UserName=bucket)["AccessKey"]
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


def press(browser, selector, text=""):
    browser.wait(PRESS, selector, text)


def upload(browser, directory, count):
    """A higher number is a smaller file, so the order of sizes differs from the order of names."""
    directory.mkdir()
    pictures = [photo(seed, 40) for seed in range(9)]
    longest = max(map(len, pictures))
    for number in range(1, count + 1):
        content = pictures[number % 9].ljust(longest + count - number, b"\0")
        (directory / f"IMG_{number}.jpg").write_bytes(content)
    browser.drop(directory, 600, 300)
    state = ""
    while state != "done":  # each wait ends with some progress, so a slow machine has the time that it needs
        state = browser.wait(NEW_UPLOAD_STATE, state)


def browse_and_sort(browser, names):
    press(browser, "#objects a", "Photos")
    browser.wait(SHOWS, ".about", f"{len(names):,} objects")
    assert browser.run(KEYS) == names[:PAGE]
    press(browser, ".views [title=Grid]")
    browser.wait("return document.querySelectorAll('.grid img').length >= 18")
    requests, at_once = browser.run(THUMBNAILS)
    assert requests < PAGE / 2
    assert at_once <= 4
    browser.run("document.querySelector('.grid tbody tr:last-child').scrollIntoView()")
    browser.wait("return document.querySelector('.grid tbody tr:last-child img')?.naturalWidth")
    for order, expected in (("descending", names), ("ascending", names[::-1])):
        press(browser, "#objects th a", "Size")
        browser.wait(SHOWS, f".grid [aria-sort={order}]", "Size")
        assert browser.run(KEYS) == expected[:PAGE]


def move_first(browser, count):
    """Move the first objects into a new folder ``Best``."""
    browser.run(SELECT_FIRST, count)
    browser.wait(SHOWS, "#list .count", f"{count} selected")
    top = browser.run(
        "scrollTo(0, 3000); return document.querySelector('#list .selection').getClientRects()[0].y"
    )
    assert 0 <= top < 50
    press(browser, "#list .selection button", "Move")
    press(browser, "#destination-dialog button", "New folder")
    browser.wait("return document.querySelector('#name-dialog').open")
    browser.run("document.querySelector('#entry-name').value = 'Best'")
    press(browser, "#name-dialog button", "Create")
    browser.wait(SHOWS, "#destination-dialog [aria-current]", "Best")
    press(browser, "#destination-dialog button", "Move here")
    browser.wait(SHOWS, ".notice", f"Moved {count} objects")


def delete_all_pages(browser, entries, in_folder):
    press(browser, "#list .all")
    press(browser, "#list .everything", f"Select all {entries:,}")
    browser.wait(SHOWS, "#list .count", f"{entries:,} selected")
    press(browser, "#list .selection button", "Delete")
    browser.wait(SHOWS, "dialog .question li", f"Best{in_folder} objects, ")
    press(browser, "dialog .question button", "Delete")
    browser.wait(SHOWS, "#list .empty", "This folder is empty")


@pytest.fixture
def bucket(s3, make_bucket):
    name = make_bucket()
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    return name


@pytest.mark.parametrize(("count", "prefix"), [(2_000, ""), (240, "ada/")], ids=["owner", "user of a folder"])
def test_photos_are_uploaded_sorted_moved_deleted_and_restored(
    browser, server, s3, bucket, tmp_path, count, prefix
):
    def stored():
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
        return {
            each["Key"]: each["ETag"] for page in pages for each in page.get("Contents", ()) if each["Size"]
        }

    browser.look()
    sign_in(browser, server.console, user_of_folder(server, bucket, prefix) if prefix else FIRST)
    if f"/buckets/{bucket}" not in browser.url:
        press(browser, f"{'main' if prefix else '.side'} a[href^='/buckets/{bucket}']")
    browser.wait(SHOWS, "#list .empty", "is empty")
    upload(browser, tmp_path / "Photos", count)
    names = [f"{prefix}Photos/IMG_{number}.jpg" for number in range(1, count + 1)]
    uploaded = stored()
    assert set(uploaded) == set(names)

    browse_and_sort(browser, names)
    move_first(browser, 30)
    moved = {name: name.replace("Photos/", "Photos/Best/") for name in names[-30:]}
    expected = {moved.get(name, name): etag for name, etag in uploaded.items()}
    assert stored() == expected

    delete_all_pages(browser, entries=count - 30 + 1, in_folder=30)
    assert stored() == {}
    press(browser, ".notice button", "Undo")
    browser.wait(SHOWS, ".about", f"1 folder, {count - 30:,} objects")
    assert stored() == expected
