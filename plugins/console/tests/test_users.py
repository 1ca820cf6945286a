"""Users, their rights and keys, as pages without scripts."""

import html
import plistlib
import re
import uuid

import boto3
import httpx
import pytest
from bleepstore_console.users.connection_lines import connection_lines
from botocore.exceptions import ClientError

from tests.support.accounts import Account
from tests.support.minio_admin import minio_admin


@pytest.fixture
def name() -> str:
    return f"user-{uuid.uuid4().hex[:12]}"


def add(console: httpx.Client, name: str, rights: str, bucket: str = "") -> Account:
    """Create a user, and read its keys from the page that shows them."""
    reply = console.post("/users", data={"name": name, "rights": rights, "bucket": bucket})
    assert reply.status_code == 303, reply.text
    return new_key(console.get(reply.headers["location"]).text)


def new_key(page: str) -> Account:
    access_key, secret_key = re.findall("<dd><code>(.+?)</code>", page)
    return Account(access_key, html.unescape(secret_key))


def client(server, account: Account):
    session = boto3.session.Session(account.access_key, account.secret_key, region_name=server.region)
    return session.client("s3", endpoint_url=server.url)


def test_new_user_has_its_rights_in_one_bucket_only(console, server, s3, bucket, name):
    s3.put_object(Bucket=bucket, Key="key", Body=b"text")
    user = client(server, add(console, name, "read-only", bucket))
    assert user.get_object(Bucket=bucket, Key="key")["Body"].read() == b"text"
    with pytest.raises(ClientError, match="AccessDenied"):
        user.put_object(Bucket=bucket, Key="key", Body=b"")
    with pytest.raises(ClientError, match="AccessDenied"):
        user.list_objects_v2(Bucket="small")
    assert f"read-only in {bucket}" in console.get("/users").text


@pytest.mark.full
def test_disabled_user_is_marked(console, server, name):
    add(console, name, "read-only")
    minio_admin(server.url).user_disable(name)
    page = console.get("/users", params={"user": name}).text
    assert f"{name}</a> (disabled)" in page
    assert "none of its keys works" in page


@pytest.mark.full
def test_new_secret_key_is_shown_once_with_lines_for_programs(console, server, name):
    reply = console.post("/users", data={"name": name, "rights": "read-only"})
    page = html.unescape(console.get(reply.headers["location"]).text)
    key = new_key(page)
    for line in (
        f"export AWS_ENDPOINT_URL={server.url}",
        f'aws_secret_access_key="{key.secret_key}"',
        f"secret_access_key = {key.secret_key}",
        f"KEY_ID '{key.access_key}'",
        f"\nAWS_SECRET_ACCESS_KEY={key.secret_key}",
    ):
        assert line in page
    for path in (reply.headers["location"], f"/users?user={name}"):
        assert key.secret_key not in html.unescape(console.get(path).text)


def test_lines_for_python_and_duckdb_are_valid(console, server, name):
    key = add(console, name, "read-only")
    lines = connection_lines(server.url, server.region, key.access_key, key.secret_key)
    texts = {program: text for program, _, text in lines}
    names: dict = {}
    exec(texts["boto3"], names)
    assert "Buckets" in names["s3"].list_buckets()
    assert "USE_SSL false" in texts["DuckDB"]


def test_cyberduck_profile_has_the_address_and_no_secret(console, server):
    profile = plistlib.loads(console.get("/users/cyberduck", params={"key": "AKIA1"}).content)
    address = f"{profile['Scheme']}://{profile['Default Hostname']}:{profile['Default Port']}"
    assert address == server.url
    assert profile["Username Placeholder"] == "AKIA1"


@pytest.mark.full
def test_replaced_key_stops_working_when_it_is_disabled(console, server, s3, bucket, name):
    old = add(console, name, "read-write", bucket)
    created = console.post("/users/keys", data={"user": name, "action": "create"})
    new = new_key(console.get(created.headers["location"]).text)
    assert "then disable the old one" in console.get(f"/users?user={name}").text
    console.post("/users/keys", data={"user": name, "key": old.access_key, "action": "disable"})
    client(server, new).list_objects_v2(Bucket=bucket)
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        client(server, old).list_objects_v2(Bucket=bucket)
    console.post("/users/keys", data={"user": name, "key": old.access_key, "action": "delete"})
    page = console.get(f"/users?user={name}").text
    assert f"Deleted the key {old.access_key}." in page
    assert f"<code>{old.access_key}" not in page
    assert f"<code>{new.access_key}" in page


def test_right_that_is_removed_ends_at_once(console, server, s3, bucket, name):
    user = client(server, add(console, name, "read-only", bucket))
    user.list_objects_v2(Bucket=bucket)
    page = console.get(f"/users?user={name}").text
    form = dict(
        re.findall(r'name="(user|action|parameter|value)" value="([^"]*)"', page.split("<h3>Permissions")[1])
    )
    assert console.post("/users/rights", data=form).status_code == 303
    with pytest.raises(ClientError, match="AccessDenied"):
        user.list_objects_v2(Bucket=bucket)


def test_user_is_deleted_only_after_its_name_was_typed(console, name):
    add(console, name, "read-write")
    refused = console.post("/users/delete", data={"user": name, "typed": "another"})
    assert refused.status_code == 400
    assert name in console.get("/users").text
    console.post("/users/delete", data={"user": name, "typed": name})
    assert f"Deleted the user {name}." in console.get("/users").text
    assert name not in console.get("/users").text


@pytest.mark.full
@pytest.mark.parametrize(
    ("form", "sentence"),
    [
        ({"rights": "everything"}, "must be one of read-only"),
        ({"rights": "admin", "bucket": "No!"}, "is not a valid bucket name"),
    ],
)
def test_invalid_rights_create_no_user(console, name, form, sentence):
    reply = console.post("/users", data={"name": name, **form})
    assert reply.status_code == 400
    assert sentence in reply.text
    assert name not in console.get("/users").text


def test_user_without_the_right_to_manage_users_sees_no_others(console, sign_in, name):
    visitor = sign_in(add(console, name, "read-only"))
    page = visitor.get("/users")
    assert page.status_code == 200
    assert "not see or change keys" in page.text
    assert visitor.post("/users", data={"name": "made-by-a-user"}).status_code == 403


def test_incomplete_form_for_the_removal_of_a_right_is_refused(console, name):
    add(console, name, "read-only")
    reply = console.post("/users/rights", data={"user": name, "action": "DeleteUserPolicy"})
    assert reply.status_code == 400
    assert 'role="alert"' in reply.text
