"""The screens that say who has access, in Chromium."""

import pytest
from bleepstore.client.rights import statements

from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST, Account
from tests.support.iam_policies import policy
from tests.support.query_calls import connect
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

PANEL = "/buckets/open?prefix=kim/&object=kim/a.txt"
SCREENS = {
    "access to a new bucket": Screen("/buckets/new/settings/policy", ".access"),
    "access to a public bucket": Screen("/buckets/open/settings/policy", ".access .badge"),
    "blocked access": Screen(
        "/buckets/closed/settings/policy", "[value=unblock]", "$('[value=block]').click()"
    ),
    "link in one folder": Screen(PANEL, ".share .link", "$('.share button').click()", person="kim"),
    "permissions of a user": Screen("/users?user=kim", ".panel details[open]", "unfold()"),
    "check of a pattern": Screen("/users/policies?who=anonymous&action=GetObject&resource=open/*", ".denied"),
}


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("access"), settings={"buckets": ["new", "closed"]})
    try:
        s3 = connect(server.start().url, "s3", FIRST)
        s3.create_bucket(Bucket="open", ACL="public-read-write")
        s3.put_object(Bucket="open", Key="kim/a.txt", Body=b"text", ACL="public-read")
        read = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}
        s3.put_bucket_policy(Bucket="open", Policy=policy({**read, "Resource": "arn:aws:s3:::open/www/*"}))
        yield server
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.fixture(scope="module")
def people(store):
    iam = connect(store.url, "iam", FIRST)
    iam.create_user(UserName="kim")
    document = policy(*statements("read-write", "open/kim/"))
    iam.put_user_policy(UserName="kim", PolicyName="folder", PolicyDocument=document)
    key = iam.create_access_key(UserName="kim")["AccessKey"]
    return {"administrator": FIRST, "kim": Account(key["AccessKeyId"], key["SecretAccessKey"])}


@pytest.mark.parametrize("name", SCREENS)
def test_screen_has_no_fault_of_accessibility_and_fits(browser, store, people, name):
    screen = SCREENS[name]
    open_screen(browser, store.console, people[screen.person], screen)
    assert faults_of_screen(browser, name) == []
