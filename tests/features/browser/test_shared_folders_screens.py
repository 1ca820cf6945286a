"""The screens of users with rights on single folders."""

import json
import uuid

import boto3
import pytest
from bleepstore.client.rights import statements

from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST, Account

RIGHTS = {
    "anna": (
        "read-write:{bucket}/home/anna/",
        "read-only:{bucket}/Reports 2026/",
        "write-only:{bucket}/inbox/",
    ),
    "ben": (),
    "scanner": ("write-only:",),
}
SCREENS = {
    "shared folders": Screen("/", ".list.shared", person="anna"),
    "shared folder": Screen("/buckets/{bucket}?prefix=home/anna/", ".path .refused", person="anna"),
    "refused bucket with shared folders": Screen("/buckets/{bucket}", ".list.shared", person="anna"),
    "summary with one folder": Screen("/buckets/{bucket}/settings", ".is-unknown", person="anna"),
    "nothing shared": Screen("/", ".nothing-shared", person="ben"),
    "rights on a pattern of buckets": Screen("/", ".patterns", person="scanner"),
}


@pytest.fixture(scope="module")
def lake(s3):
    bucket = f"lake-{uuid.uuid4().hex[:4]}"
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="home/anna/notes.txt", Body=b"text")
    return bucket


@pytest.fixture(scope="module")
def people(server, lake):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    iam = boto3.session.Session(**keys, region_name=server.region).client("iam", endpoint_url=server.url)
    accounts = {}
    for person, rights in RIGHTS.items():
        user = {"UserName": f"{person}.{lake[-4:]}"}
        iam.create_user(**user)
        for number, text in enumerate(rights):
            document = {
                "Version": "2012-10-17",
                "Statement": statements(*text.format(bucket=lake).split(":")),
            }
            iam.put_user_policy(**user, PolicyName=f"rights-{number}", PolicyDocument=json.dumps(document))
        key = iam.create_access_key(**user)["AccessKey"]
        accounts[person] = Account(key["AccessKeyId"], key["SecretAccessKey"])
    return accounts


@pytest.mark.parametrize("name", SCREENS)
def test_screen_has_no_faults(browser, server, people, lake, name):
    open_screen(browser, server.console, people[SCREENS[name].person], SCREENS[name], bucket=lake)
    assert faults_of_screen(browser, name) == []
