"""The tabs of a bucket's settings in Chromium, and the website that one of them links to."""

import json

import boto3
import pytest

from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

SITE = "www.site.example"
SETTINGS = f"/buckets/{SITE}/settings"
SAVE_QUOTA = "const size = document.querySelector('#quota-size'); size.value = 1e9; size.form.submit()"
SCREENS = {
    "replication rules": Screen(f"{SETTINGS}/replication", "details[open] #rule-form", "unfold()"),
    "inventory": Screen(f"{SETTINGS}/inventory?id=daily", "#rule-form h3"),
    "default encryption": Screen(f"{SETTINGS}/encryption", "#algorithm"),
    "access log": Screen(f"{SETTINGS}/access-log", "#field-target"),
    "website": Screen(f"{SETTINGS}/website", ".website .badge.good"),
    "summary": Screen(SETTINGS, ".bucket-summary .is-public"),
    "summary of a new bucket": Screen("/buckets/plain/settings", ".bucket-summary"),
    "versioning": Screen(f"{SETTINGS}/versioning", "#keep-days"),
    "versioning off": Screen("/buckets/plain/settings/versioning", "#keep-days"),
    "quota in use": Screen("/buckets/archive/settings/quota", "meter", SAVE_QUOTA),
    "policy": Screen(f"{SETTINGS}/policy", "section#readers"),
}


def fill(s3):
    s3.create_bucket(Bucket="plain")
    for name in (SITE, "archive"):
        s3.create_bucket(Bucket=name)
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=SITE, Key="index.html", Body=b"<h1>Hello</h1>", ContentType="text/html")
    read = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{SITE}/*",
    }
    s3.put_bucket_policy(Bucket=SITE, Policy=json.dumps({"Statement": [read]}))
    s3.put_bucket_website(Bucket=SITE, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    archive = {"Bucket": "arn:aws:s3:::archive"}
    rules = [
        {"ID": id, "Status": status, "Prefix": f"{id}/", "Destination": archive}
        for id, status in (("pictures", "Enabled"), ("drafts", "Disabled"))
    ]
    s3.put_bucket_replication(Bucket=SITE, ReplicationConfiguration={"Role": "", "Rules": rules})
    inventory = {
        "Id": "daily",
        "IsEnabled": True,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "Destination": {"S3BucketDestination": {**archive, "Format": "CSV"}},
    }
    s3.put_bucket_inventory_configuration(Bucket=SITE, Id="daily", InventoryConfiguration=inventory)
    expiry = {
        "ID": "drafts",
        "Status": "Enabled",
        "Prefix": "drafts/",
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
    }
    s3.put_bucket_lifecycle_configuration(Bucket=SITE, LifecycleConfiguration={"Rules": [expiry]})
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(Bucket=SITE, ServerSideEncryptionConfiguration={"Rules": [default]})
    log = {"TargetBucket": "archive", "TargetPrefix": "logs/"}
    s3.put_bucket_logging(Bucket=SITE, BucketLoggingStatus={"LoggingEnabled": log})


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("settings"))
    try:
        session = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name=server.start().region)
        fill(session.client("s3", endpoint_url=server.url))
        yield server
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.mark.parametrize("name", SCREENS)
def test_screen_has_no_fault_of_accessibility_and_fits(browser, store, name):
    open_screen(browser, store.console, FIRST, SCREENS[name])
    assert faults_of_screen(browser, name) == []


def test_link_opens_the_website_whose_scripts_cannot_read_the_api(browser, store):
    open_screen(browser, store.console, FIRST, SCREENS["website"])
    browser.go(browser.run("return document.querySelector('.website a').href"))
    assert browser.url == f"http://{SITE}.s3-website.localhost:{store.port}/"
    assert browser.run("return document.querySelector('h1').textContent") == "Hello"
    read = "return await fetch(arguments[0]).then((reply) => reply.status, () => 'blocked')"
    assert browser.run(read, f"{store.url}/{SITE}/index.html") == "blocked"
    assert browser.run(read, "/_bleepstore/health") == 404
