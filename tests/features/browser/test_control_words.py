"""Each control of the file browser has visible words at each width, unless its icon is obvious."""

import json

import boto3
import pytest

from tests.features.browser.console_picture import photo
from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST, Account

pytestmark = pytest.mark.system

WIDTHS = (320, 390, 660, 800, 910, 1024, 1200, 1366)
OBVIOUS = (
    "[data-step=close], [data-step=back], .selection [type=reset], .notice .dismiss",  # a cross
    "[data-step=previous], [data-step=next]",  # arrows
    ".more > button",  # three dots
    ".preview > a",  # the picture itself
)
WITHOUT_WORDS = """
const isShown = (element) => element.checkVisibility({visibilityProperty: true}) && element.offsetWidth > 1;
const hasWords = (node) => node.nodeType === Node.TEXT_NODE
  ? /[a-z0-9]/i.test(node.data)
  : isShown(node) && [...node.childNodes].some(hasWords);
return [...document.querySelectorAll("a, button, summary, label.button")]
  .filter((control) => isShown(control) && !control.matches(arguments[0]) && !hasWords(control))
  .map((control) => control.outerHTML);
"""
FOLDER = "/buckets/holidays?prefix=ada/"
PANEL = f"{FOLDER}&object=ada/beach.jpg"
SELECT = "$('tbody [name=key]').click()"
SELECTED = ".count:not(:empty)"
SCREENS = {
    "tools": Screen(FOLDER, "#objects"),
    "tools of a user": Screen(FOLDER, ".folder-links [href$=settings]", person="user"),
    "more tools": Screen(FOLDER, ".pop[open]", "$('.folder-links summary').click()"),
    "go to path": Screen(FOLDER, ".pop[open]", "$('.place summary').click()"),
    "tools for a selection": Screen(FOLDER, SELECTED, SELECT),
    "tools next to the panel": Screen(PANEL, ".panel"),
    "selection of a user next to the panel": Screen(PANEL, SELECTED, SELECT, person="user"),
    "tools of the viewer": Screen(f"{PANEL}&full=1", ".viewer"),
    "tools of a search": Screen("/buckets/holidays/search?text=jpg", "#found [data-key]"),
    "tools for deleted objects": Screen("/buckets/holidays/deleted?prefix=ada/", ".deleted"),
    "tools for snapshots": Screen("/buckets/holidays/snapshots", ".snapshots", "$('.pop form').submit()"),
}


@pytest.fixture(scope="module")
def accounts(server, s3):
    s3.create_bucket(Bucket="holidays")
    s3.put_bucket_versioning(Bucket="holidays", VersioningConfiguration={"Status": "Enabled"})
    for number, name in enumerate(("beach.jpg", "harbour.jpg", "blurred.jpg", "2025/hills.jpg")):
        s3.put_object(Bucket="holidays", Key=f"ada/{name}", Body=photo(number, 400))
    s3.delete_object(Bucket="holidays", Key="ada/blurred.jpg")

    session = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name=server.region)
    iam = session.client("iam", endpoint_url=server.url)
    bucket = "arn:aws:s3:::holidays"
    in_folder = {"StringLike": {"s3:prefix": "ada/*"}}
    statements = [
        {"Effect": "Allow", "Action": "s3:*Object", "Resource": f"{bucket}/ada/*"},
        {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": bucket, "Condition": in_folder},
    ]
    policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
    iam.create_user(UserName="traveller")
    iam.put_user_policy(UserName="traveller", PolicyName="folder", PolicyDocument=policy)
    key = iam.create_access_key(UserName="traveller")["AccessKey"]
    return {"administrator": FIRST, "user": Account(key["AccessKeyId"], key["SecretAccessKey"])}


@pytest.mark.parametrize("name", SCREENS)
def test_screen_at_each_width_has_words_on_its_controls(browser, server, accounts, name):
    screen = SCREENS[name]
    open_screen(browser, server.console, accounts[screen.person], screen)
    for width in WIDTHS:
        browser.look(width=width)
        browser.run("await new Promise(requestAnimationFrame)")
        assert browser.run(WITHOUT_WORDS, ", ".join(OBVIOUS)) == [], width
        assert browser.run("return document.documentElement.scrollWidth") <= width
    assert faults_of_screen(browser, name) == []
