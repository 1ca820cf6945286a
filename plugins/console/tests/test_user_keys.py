"""Chosen keys, keys with an expiry or a policy, and rights for a folder, as pages without scripts."""

import html
import json
import re
import shlex
import uuid
from datetime import UTC, datetime, timedelta

import boto3
import httpx
import pytest
from bleepstore.terminal import format_time
from bleepstore_console.users.connection_lines import connection_lines
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, Account
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

SECRET = "chosen-secret-4711"
LATER = "2099-01-31T12:00"


@pytest.fixture
def name() -> str:
    return f"user-{uuid.uuid4().hex[:12]}"


@pytest.fixture(scope="module")
def aws():
    return boto3.session.Session()


@pytest.fixture(scope="module")
def connect(aws, server):
    def connect(account, service="s3"):
        keys = {"aws_access_key_id": account.access_key, "aws_secret_access_key": account.secret_key}
        return aws.client(service, endpoint_url=server.url, region_name=server.region, **keys)

    return connect


@pytest.fixture(scope="module")
def iam(connect):
    return connect(FIRST, "iam")


@pytest.fixture
def add_user(console, name):
    """``add_user(**FIELDS)``: the page of the new user's key."""
    return lambda **fields: next_page(console, console.post("/users", data={"name": name, **fields}))


@pytest.fixture
def add_key(console, name):
    """``add_key(**FIELDS)``: a further key of the user."""

    def add_key(**fields):
        reply = console.post("/users/keys", data={"user": name, "action": "create", **fields})
        return shown_key(next_page(console, reply))

    return add_key


def next_page(console, reply):
    assert reply.status_code == 303, alert(reply)
    return console.get(reply.headers["location"]).text


def shown_key(page):
    """The secret is SECRET if the page does not show one."""
    keys = [html.unescape(text) for text in re.findall("<dd><code>(.+?)</code>", page)]
    return Account(*[*keys, SECRET][:2])


def alert(reply):
    return html.unescape(re.findall(r'role="alert"[^>]*>([^<]*)', reply.text)[0])


def open_form(reply):
    """The form that the page shows unfolded."""
    return html.unescape(re.findall(r"<details[^>]* open>\s*<summary class.*?</form>", reply.text, re.S)[0])


def allow(iam, name, *actions):
    statement = {"Effect": "Allow", "Action": actions, "Resource": "*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    iam.put_user_policy(UserName=name, PolicyName="more", PolicyDocument=document)


def test_chosen_secret_works_and_is_in_no_reply_or_log(console, server, connect, bucket, name):
    fields = {"name": name, "rights": "read-only", "access_key": f"{name}-key", "secret_key": SECRET}
    replies = [console.post("/users", data=fields)]
    replies += [
        console.get(path) for path in ("/users/new-key", f"/users?user={name}", "/activity?console=1")
    ]
    connect(Account(f"{name}-key", SECRET)).list_objects_v2(Bucket=bucket)
    assert "AWS_SECRET_ACCESS_KEY=YOUR_SECRET_KEY" in replies[1].text
    assert SECRET not in "".join(f"{reply.headers.raw}{reply.text}" for reply in replies)
    assert SECRET not in server.log.read_text()


@pytest.mark.parametrize(
    "rights", [{"rights": "read-write"}, {"rights": "write-only", "bucket": "lake/raw/"}]
)
@pytest.mark.parametrize(
    ("fields", "status", "cause"),
    [
        ({"access_key": "fine", "secret_key": "7-chars"}, 400, "secret key must have 8 to 256"),
        ({"access_key": "a/b", "secret_key": SECRET}, 400, "'/' at position 2"),
        ({"access_key": FIRST.access_key, "secret_key": SECRET}, 409, "already exists"),
    ],
)
def test_refused_key_leaves_no_user_and_keeps_the_form(console, iam, name, rights, fields, status, cause):
    reply = console.post("/users", data={"name": name, **rights, **fields})
    form = open_form(reply)
    assert reply.status_code == status
    assert cause in form
    assert fields["secret_key"] not in reply.text
    for text in (name, fields["access_key"], rights.get("bucket", "")):
        assert f'value="{text}"' in form
    assert f"selected>{rights['rights']}<" in form
    with pytest.raises(iam.exceptions.NoSuchEntityException):
        iam.get_user(UserName=name)


def test_refused_name_keeps_the_existing_user(console, iam, add_user, name):
    add_user(rights="read-only")
    reply = console.post("/users", data={"name": name, "rights": "admin"})
    assert reply.status_code == 409
    assert "already exists" in open_form(reply)
    assert len(iam.list_access_keys(UserName=name)["AccessKeyMetadata"]) == 1


def test_user_that_cannot_be_deleted_after_a_refusal_is_reported(iam, sign_in, add_user, name):
    key = shown_key(add_user())
    allow(iam, name, "iam:CreateUser")
    reply = sign_in(key).post("/users", data={"name": f"{name}-2"})
    assert f"user {name}-2 was created" in alert(reply)
    assert "without a key" in alert(reply)
    assert "not be deleted" in alert(reply)


@pytest.mark.parametrize(
    ("fields", "cause"),
    [
        ({"expires": "2001-01-01T00:00"}, "must be in the future"),
        ({"expires": "soon"}, "must be a time"),
        ({"policy": "</textarea>{"}, "The policy is invalid"),
        ({"policy": "{}", "key_rights": "read-only"}, "not both"),
        ({"key_bucket": "lake/raw/"}, "key has in lake/raw/"),
        ({"key_bucket": "No!", "key_rights": "read-only"}, "is not a valid bucket name"),
    ],
)
def test_refused_further_key_changes_nothing_and_keeps_the_form(console, iam, add_user, name, fields, cause):
    add_user()
    reply = console.post(
        "/users/keys", data={"user": name, "action": "create", "secret_key": SECRET, **fields}
    )
    assert reply.status_code == 400
    assert SECRET not in reply.text
    assert reply.text.count("</textarea>") == 1
    assert cause in alert(reply)
    assert all(text in open_form(reply) for text in (alert(reply), *fields.values()))
    assert len(iam.list_access_keys(UserName=name)["AccessKeyMetadata"]) == 1


def test_list_of_users_counts_more_than_two_keys(console, add_user, add_key, name):
    add_user()
    keys = [add_key() for _ in range(3)]
    page = console.get("/users", params={"user": name}).text
    assert all(key.access_key in page for key in keys)
    assert re.findall(rf'>{name}</a>.*?class="size">(\d+)', page, re.S) == ["4"]


def test_second_key_needs_only_the_permission_of_aws(iam, sign_in, add_user, name):
    key = shown_key(add_user())
    allow(iam, name, "iam:CreateAccessKey")
    visitor = sign_in(key)
    empty = dict.fromkeys(("user", "access_key", "secret_key", "expires", "key_rights", "policy"), "")
    second, third = (visitor.post("/users/keys", data={"action": "create", **empty}) for _ in range(2))
    assert second.status_code == 303
    assert third.status_code == 403
    assert "iam:AddAccessKey" in alert(third)


@pytest.mark.full
def test_key_with_rights_for_a_folder_is_narrowed_and_listed(
    console, connect, add_user, add_key, bucket, name
):
    add_user(rights="read-write")
    s3 = connect(add_key(key_rights="read-write", key_bucket=f"{bucket}/raw/", expires=LATER))
    s3.put_object(Bucket=bucket, Key="raw/1", Body=b"")
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.put_object(Bucket=bucket, Key="raw2/1", Body=b"")
    page = console.get("/users", params={"user": name}).text
    assert f"At most read-write in {bucket}/raw/" in page
    assert f"Expires {format_time('2099-01-31T12:00Z')}" in page
    assert "does not exist" not in page


def test_policy_document_of_a_key_applies_and_is_listed(console, connect, add_user, add_key, bucket, name):
    add_user(rights="read-write")
    statement = {"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    s3 = connect(add_key(policy=document))
    s3.list_buckets()
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.list_objects_v2(Bucket=bucket)
    assert document in html.unescape(console.get("/users", params={"user": name}).text)


def test_missing_bucket_and_missing_rights_get_notes(console, add_user, name):
    assert f"The user {name} has no permissions yet" in add_user(rights="")
    reply = console.post("/users/rights", data={"user": name, "rights": "admin", "bucket": "absent/a b/"})
    panel = next_page(console, reply)
    created = add_user(name=f"{name}-2", rights="read-only", bucket="absent")
    assert "admin in absent/a b/" in panel
    assert "absent does not exist" in panel
    assert "absent does not exist" in created
    assert "no permissions yet" not in panel + created


@pytest.mark.full
@pytest.mark.parametrize("access_key", ["0", "<b>\"'&amp;%41+#?\\`$(x);=", "k" * 128], ids=len)
def test_unusual_access_key_signs_in_and_is_deleted(console, sign_in, iam, add_user, name, access_key):
    page = add_user(rights="read-only", access_key=access_key, secret_key=f" {SECRET} ")
    assert shown_key(page).access_key == access_key
    assert "<b>" not in page
    (link,) = re.findall(r'href="(/users/cyberduck[^"]*)', page)
    assert httpx.URL(html.unescape(link)).params["key"] == access_key
    assert sign_in(Account(access_key, f" {SECRET} ")).get("/").status_code == 200
    for action in ("disable", "delete"):
        (key,) = set(re.findall(r'name="key" value="([^"]*)"', console.get(f"/users?user={name}").text))
        console.post("/users/keys", data={"user": name, "key": html.unescape(key), "action": action})
    assert iam.list_access_keys(UserName=name)["AccessKeyMetadata"] == []


def test_lines_for_programs_quote_the_access_key():
    key = "`a'b\"$c\\"
    texts = {program: text for program, _, text in connection_lines("http://s3", "eu", key, "secret")}
    assert f"AWS_ACCESS_KEY_ID={key}" in shlex.split(texts["AWS CLI"])
    assert json.loads(re.findall("aws_access_key_id=(.*),", texts["boto3"])[0]) == key
    assert "KEY_ID '`a''b\"$c\\'," in texts["DuckDB"]
    assert f"access_key_id = `{key}`\n" in texts["rclone"]
    assert 'AWS_ACCESS_KEY_ID="`a\'b\\"\\$c\\\\"\n' in texts[".env"]


@pytest.mark.full
@pytest.mark.parametrize("limit", [{"expires": LATER}, {"key_rights": "admin"}])
def test_limited_key_is_offered_no_forms_and_gets_the_reason(sign_in, add_user, add_key, name, limit):
    add_user(rights="admin")
    visitor = sign_in(add_key(**limit))
    page = visitor.get("/users", params={"user": name}).text
    assert "cannot change users" in page
    assert 'post" action="/users' not in page
    for path, fields in (
        ("/users", {"name": f"{name}-2"}),
        ("/users/keys", {"user": name, "action": "create"}),
        ("/users/rights", {"user": name, "rights": "read-only"}),
        ("/users/delete", {"user": name, "typed": name}),
    ):
        reply = visitor.post(path, data=fields)
        assert reply.status_code == 403
        assert "cannot manage users or keys" in alert(reply)


@pytest.mark.full
@pytest.mark.parametrize("rights", ["read-write", "write-only"])
@pytest.mark.parametrize("limited", ["user", "key"])
def test_rights_for_a_folder_open_it_and_break_no_page(
    s3, sign_in, add_user, add_key, bucket, rights, limited
):
    for key in ("raw/inside.txt", "outside.txt"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"text")
    if limited == "user":
        key = shown_key(add_user(rights=rights, bucket=f"{bucket}/raw/"))
    else:
        add_user(rights="admin")
        key = add_key(key_rights=rights, key_bucket=f"{bucket}/raw/")
    visitor = sign_in(key)
    base = f"/buckets/{bucket}"
    folder = visitor.get("/open", params={"name": f"{bucket}/raw/"}, follow_redirects=True).text
    assert 'class="upload"' in folder
    assert ("inside.txt" in folder) == (rights == "read-write")
    assert visitor.put(f"{base}/file", params={"key": "raw/new.txt"}, content=b"text").is_success
    file = {"key": "raw/in-parts.txt", "size": 4, "modified": 1000}
    file["upload"] = visitor.post(f"{base}/uploads", params=file).json()["upload"]
    etag = visitor.put(f"{base}/uploads/part", params={**file, "number": 1}, content=b"text").json()["etag"]
    assert visitor.post(f"{base}/uploads/complete", params=file, json={1: etag}).is_success
    assert "Delete bucket" not in visitor.get(f"{base}/settings").text
    paths = ["/", "/users", "/users/new-key", "/activity", "/server", base]
    paths += [
        f"{base}/{page}" for page in ("settings", "search", "deleted", "versions", "at", "uploads", "file")
    ]
    for path in paths:
        for key, prefix in (("raw/inside.txt", "raw/"), ("outside.txt", "")):
            query = {"prefix": prefix, "folder": prefix, "key": key, "object": key, "text": "side"}
            assert visitor.get(path, params=query).status_code in (200, 403), path


def test_expired_key_ends_the_sign_in_and_its_links(console, sign_in, add_user, add_key, bucket, name):
    add_user(rights="read-only")
    paths = ("/", "/users", f"/buckets/{bucket}/file?key=k", "share")
    for seconds in (2, 10, 60):  # a busy machine needs more time to sign in
        end = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=seconds)
        try:
            key = add_key(expires=end.isoformat())
            visitors = {path: sign_in(key) for path in paths}
            break
        except AssertionError:
            if datetime.now(UTC) < end:
                raise
    wait_for(lambda: datetime.now(UTC) > end)
    replies = [visitors.pop("share").post(f"/buckets/{bucket}/share", data={"key": "k"})]
    replies += [visitor.get(path) for path, visitor in visitors.items()]
    assert all("your access key has expired" in next_page(visitors["/"], reply) for reply in replies)
    again = visitors["/"].post("/sign-in", data={"access_key": key.access_key, "secret_key": key.secret_key})
    assert again.status_code == 403
    assert "This access key has expired" in alert(again)
    page = console.get("/users", params={"user": name}).text
    assert ">Expired<" in page
    assert f'aria-label="Delete {key.access_key}"' in page


def test_link_of_a_key_that_expires_earlier_has_its_time(sign_in, add_user, add_key, bucket):
    add_user(rights="read-only")
    end = datetime.now(UTC).replace(microsecond=0) + timedelta(hours=2)
    visitor = sign_in(add_key(expires=end.isoformat()))
    visitor.headers["Accept"] = "application/json"
    hour, day = (
        visitor.post(f"/buckets/{bucket}/share", data={"key": "k", "period": period}).json()
        for period in ("3600", "86400")
    )
    assert datetime.fromisoformat(day["until"]) == end
    assert ["access key expires" in link["warning"] for link in (hour, day)] == [False, True]


def test_temporary_key_at_the_sign_in_gets_the_reason(console, connect):
    keys = connect(FIRST, "sts").get_session_token()["Credentials"]
    fields = {"access_key": keys["AccessKeyId"], "secret_key": keys["SecretAccessKey"]}
    reply = console.post("/sign-in", data=fields)
    assert reply.status_code == 403
    assert "needs a permanent access key" in alert(reply)


@pytest.mark.full
def test_key_from_the_configuration_is_marked(sign_in, tmp_path):
    server = ServerProcess(tmp_path, settings={"users": [f"app:{SECRET}:read-only"]}, forked=False)
    try:
        console = sign_in(of=server.start())
        assert "the next start creates it again" in console.get("/users?user=app").text
    finally:
        server.kill()
