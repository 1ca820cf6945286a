"""Screens of the console pass the checks of `screen_checks.py`."""

import json
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import boto3
import pytest
from bleepstore.client.rights import call_to_grant
from bleepstore.problems import Problem, Problems

from tests.features.browser.console_picture import landscape
from tests.features.browser.console_sign_in import sign_in
from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST, Account
from tests.support.query_calls import add_access_key, connect, outcome, request_session
from tests.support.server import ServerProcess
from tests.support.status_client import problems
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

LONG = "a_long_name_without_any_spaces_" * 3 + ".txt"
PHOTOS = "/buckets/photos"
SCREENS = {
    "sign-in": Screen("/sign-in", "#access-key", person="stranger"),
    "wrong keys": Screen(
        "/sign-in",
        "[role=alert]",
        "$('#access-key').value = $('#secret-key').value = 'wrong'; $('#access-key').form.submit()",
        "stranger",
    ),
    "buckets": Screen("/", ".list meter"),
    "new bucket": Screen("/", ".pop[open]", "$('main .pop').open = true"),
    "no list of buckets": Screen("/", "#known-bucket", person="writer"),
    "missing bucket": Screen("/buckets/never-made", "[role=alert]"),
    "refused folder": Screen("/buckets/plain", "#allowed-folder", person="writer"),
    "unknown page": Screen("/nothing", "h1"),
    "folder": Screen(PHOTOS, ".unfinished"),
    "typed path": Screen(f"{PHOTOS}?prefix=2026/", ".pop[open]", "$('.place .pop').open = true"),
    "empty folder": Screen(f"{PHOTOS}?prefix=nothing/", ".empty"),
    "folder for uploads": Screen(
        f"{PHOTOS}?prefix=inbox/", "#transfers pre:not([hidden])", "upload(`${Date.now()}.txt`)", "writer"
    ),
    "question about a file": Screen(PHOTOS, "#existing-files[open]", "upload('notes.txt')"),
    "question about files": Screen(PHOTOS, "#existing-files[open]", f"upload('notes.txt', '{LONG}')"),
    "refused form": Screen(PHOTOS, "[role=alert] li", "choose('notes.txt'); $('.upload').submit()"),
    "unfinished uploads": Screen(f"{PHOTOS}/uploads", ".unfinished"),
    "picture": Screen(f"{PHOTOS}?object=hills.png", ".preview img"),
    "text and forms": Screen(f"{PHOTOS}?object=notes.txt", ".panel details[open]", "unfold()"),
    "table": Screen(f"{PHOTOS}?object=cities.csv", ".cells"),
    "result of a query": Screen(
        f"{PHOTOS}?object=cities.csv",
        ".cells:not(:has(th + th))",
        "$('#sql').value = 'SELECT s.city FROM S3Object s';"
        "$('#sql').dispatchEvent(new KeyboardEvent('keydown', {key: 'Enter'}))",
    ),
    "assumed format and a note": Screen(
        f"{PHOTOS}?object=report.csv&sql=SELECT+MAX(_2)+FROM+S3Object", ".query [role=status]"
    ),
    "wrong query": Screen(f"{PHOTOS}?object=cities.csv&sql=SELECT+FROM", "#sql-error"),
    "link": Screen(f"{PHOTOS}?object={LONG}", ".share .link", "$('.share button').click()"),
    "page of a link": Screen(f"{PHOTOS}?object={LONG}", "main .link", "$('.share').submit()"),
    "search": Screen(f"{PHOTOS}/search?text=t", "#found input[name=key]"),
    "question before deletion": Screen(
        "/buckets/plain", "button.danger", "$('[name=key]').checked = true; $('[name=key]').form.submit()"
    ),
    "offer to undo": Screen(
        f"{PHOTOS}?prefix=old/",
        ".notice form",
        "$('[name=key]').checked = true; $('[name=key]').form.submit()",
    ),
    "versions": Screen(f"{PHOTOS}/versions?key=notes.txt", "button[name=version]"),
    "deleted objects": Screen(f"{PHOTOS}/deleted", "input[name=key]"),
    "question before permanent deletion": Screen(
        f"{PHOTOS}/deleted", "dialog .question", "$('[name=key]').click(); $('[data-action=delete]').click()"
    ),
    "earlier time": Screen(PHOTOS + "/at?time={earlier}", ".list"),
    "undo": Screen(PHOTOS + "/undo?time={earlier}", ".counts"),
    "settings": Screen(f"{PHOTOS}/settings/lifecycle", ".rules", "unfold()"),
    "settings of a new bucket": Screen("/buckets/plain/settings/delete", "#delete-name"),
    "document": Screen(f"{PHOTOS}/settings/lifecycle?edit=lifecycle", "#document"),
    "notifications": Screen(f"{PHOTOS}/settings/notifications", ".rules", "unfold()"),
    "users": Screen("/users", ".pop[open]", "$('main .pop').open = true"),
    "user": Screen("/users?user=writer", ".panel details[open]", "unfold()"),
    "refused user": Screen(
        "/users",
        ".pop[open] [role=alert]",
        "$('#new-user').value = 'kim'; $('#new-secret-key').value = 'short'; $('#new-user').form.submit()",
    ),
    "limited keys": Screen("/users?user=catalog", ".expired", "$('.keys details').open = true"),
    "refused key": Screen(
        "/users?user=writer",
        ".new-key[open] [role=alert]",
        "$('#key-policy').value = '{}'; $('#key-policy').form.submit()",
    ),
    "users for a limited key": Screen("/users?user=writer", ".panel .keys", person="limited"),
    "chosen key": Screen(
        "/users",
        ".program",
        "$('#new-user').value = $('#new-access-key').value = Date.now();"
        "$('#new-bucket').value = 'absent/raw/';"
        "$('#new-secret-key').value = 'long enough'; $('#new-user').form.submit()",
    ),
    "own keys": Screen("/users", ".new-key[open]", "unfold()", "writer"),
    "new key": Screen(
        "/users", ".program", "$('#new-user').value = Date.now(); $('#new-user').form.submit()"
    ),
    "activity": Screen("/activity?errors=1", "#requests details[open]", "unfold()"),
    "replication": Screen("/buckets/copied/settings/replication", "#replication [role=alert]"),
    "server": Screen("/server", "[role=alert] a"),
    "backups without a target": Screen("/backups", "main pre"),
}


def fill(s3, target):
    """Create buckets with all settings. Returns a time before the last changes."""
    s3.create_bucket(Bucket="plain")
    s3.put_object(Bucket="plain", Key="report.txt", Body=b"text")
    photos = {"Bucket": "photos"}
    s3.put_bucket_versioning(**photos, VersioningConfiguration={"Status": "Enabled"})
    public = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::photos/*",
    }
    s3.put_bucket_policy(**photos, Policy=json.dumps({"Version": "2012-10-17", "Statement": [public]}))
    rule = {"ID": "old-files", "Status": "Enabled", "Filter": {"Prefix": "old/"}, "Expiration": {"Days": 30}}
    s3.put_bucket_lifecycle_configuration(**photos, LifecycleConfiguration={"Rules": [rule]})
    origin = {"AllowedOrigins": ["https://app.example.com"], "AllowedMethods": ["GET"]}
    s3.put_bucket_cors(**photos, CORSConfiguration={"CORSRules": [origin]})
    s3.put_bucket_tagging(**photos, Tagging={"TagSet": [{"Key": "team", "Value": "design"}]})
    queue = {"QueueArn": target, "Events": ["s3:ObjectRemoved:*"]}
    s3.put_bucket_notification_configuration(
        **photos, NotificationConfiguration={"QueueConfigurations": [queue]}
    )
    s3.put_object(**photos, Key="hills.png", Body=landscape(1, 120, 80), ContentType="image/png")
    s3.put_object(**photos, Key="cities.csv", Body=b"city,people\n" + b"Lisbon,545000\n" * 30)
    s3.put_object(**photos, Key="report.csv", Body="Raport\n\ncity;people\nŁódź;9\n".encode("cp1250"))
    for key in ("notes.txt", "draft.txt", LONG, "2026/list.txt", "old/1.txt", "old/2.txt"):
        s3.put_object(**photos, Key=key, Body=b"some notes\n" * 50, Metadata={"author": "kim"}, Tagging="a=1")
    s3.create_multipart_upload(**photos, Key="film.mp4", Metadata={"mtime": "1.000", "file-size": "90000000"})
    earlier = int(time.time()) + 1  # the form has whole seconds
    wait_for(lambda: time.time() > earlier + 0.002)
    s3.put_object(**photos, Key="notes.txt", Body=b"other notes\n" * 50, Metadata={"author": "kim"})
    s3.delete_object(**photos, Key="draft.txt")
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(earlier))


def add_failing_replication(s3):
    """A bucket with a rule whose target was deleted."""
    for name in ("copied", "copies"):
        s3.create_bucket(Bucket=name)
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    rule = {"ID": "second-copy", "Status": "Enabled", "Destination": {"Bucket": "arn:aws:s3:::copies"}}
    s3.put_bucket_replication(Bucket="copied", ReplicationConfiguration={"Role": "", "Rules": [rule]})
    s3.delete_bucket(Bucket="copies")
    s3.put_object(Bucket="copied", Key=LONG, Body=b"text")
    wait_for(lambda: s3.head_object(Bucket="copied", Key=LONG)["ReplicationStatus"] == "FAILED")


def client(server, service, account=FIRST):
    keys = {"aws_access_key_id": account.access_key, "aws_secret_access_key": account.secret_key}
    return boto3.session.Session(**keys, region_name=server.region).client(service, endpoint_url=server.url)


def add_writer(server):
    """A user who may upload to one bucket and see the own keys. One of its requests is refused."""
    iam = client(server, "iam")
    iam.create_user(UserName="writer")
    statements = [
        {"Effect": "Allow", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::photos/*"},
        {"Effect": "Allow", "Action": "iam:*AccessKey*", "Resource": "*"},
    ]
    document = json.dumps({"Version": "2012-10-17", "Statement": statements})
    iam.put_user_policy(UserName="writer", PolicyName="uploads", PolicyDocument=document)
    key = iam.create_access_key(UserName="writer")["AccessKey"]
    writer = Account(key["AccessKeyId"], key["SecretAccessKey"])
    s3 = client(server, "s3", writer)
    with pytest.raises(s3.exceptions.ClientError):
        s3.get_object(Bucket="plain", Key=LONG)
    return writer


def add_catalog(server):
    """A user with keys of all kinds. Returns a key with an expiry. A request of its session is refused."""
    iam = client(server, "iam")
    user = {"UserName": "catalog"}
    iam.create_user(**user)
    iam.attach_user_policy(**user, **call_to_grant("admin")[1])
    folder = call_to_grant("read-only", f"absent/{LONG}/")[1]
    iam.put_user_policy(**user, **folder)
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::photos/{LONG}"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    for seconds in (0.2, 2, 20):  # on a busy machine, the time can pass before the call arrives
        soon = datetime.now(UTC) + timedelta(seconds=seconds)
        if not outcome(add_access_key, server.url, FIRST, **user, Expiration=soon.isoformat()):
            break
    add_access_key(server.url, FIRST, **user, AccessKeyId="<&>", PolicyDocument=folder["PolicyDocument"])
    add_access_key(server.url, FIRST, **user, PolicyDocument=document)
    limited = add_access_key(server.url, FIRST, **user, AccessKeyId=LONG, Expiration="2099-01-31T12:00:00Z")
    keys = request_session(server.url, limited, statement)
    assert outcome(connect(server.url, "s3", keys).list_buckets) == "403 AccessDenied"
    wait_for(lambda: datetime.now(UTC) > soon)
    return limited


@pytest.fixture(scope="module")
def store(tmp_path_factory, app):
    """The address of a console, the keys of its people, and a time before the last changes."""
    settings = {
        "buckets": [{"photos": {"quota": "1GiB"}}],
        "notifications": {"targets": {"notes": {"type": "webhook", "url": app.origin}}},
    }
    server = ServerProcess(tmp_path_factory.mktemp("screens"), settings=settings)
    try:
        limited = add_catalog(server.start())
        earlier = fill(client(server, "s3"), "arn:minio:sqs::notes:webhook")
        add_failing_replication(client(server, "s3"))
        people = {"administrator": FIRST, "writer": add_writer(server), "stranger": Account("", "")}
        yield server.console, {**people, "limited": limited}, earlier
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.mark.parametrize("name", SCREENS)
def test_screen_has_no_fault_of_accessibility_and_fits(browser, store, name):
    screen = SCREENS[name]
    (console, people, earlier) = store
    open_screen(browser, console, people[screen.person], screen, earlier=earlier)
    assert faults_of_screen(browser, name) == []


def test_problems_have_no_fault_of_accessibility_and_a_loss_is_acknowledged(browser, tmp_path):
    server = ServerProcess(tmp_path)
    try:
        records = Problems(server.start().directory / "data")
        damage = Problem(kind="damage", severity="critical", text=f"{LONG} is damaged.", remedy="Run `mend`.")
        records.record(replace(damage, kind="loss", subject="a\nb", severity="warning", is_loss=True))
        for number in range(12):
            records.record(replace(damage, subject=str(number)))
        assert len(problems(server)) == 13
        browser.look()
        sign_in(browser, server.console)
        assert faults_of_screen(browser, "folded problems") == []
        browser.run("document.querySelector('#problems summary').click()")
        assert faults_of_screen(browser, "problems") == []
        browser.run("setTimeout(() => document.querySelector('#problems button').click())")
        browser.wait(
            "return document.querySelector('#problems summary')?.textContent.includes('12 problems')"
        )
    finally:
        server.kill()
