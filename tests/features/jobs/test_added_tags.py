"""``bleepstore batch tag --add`` keeps the other tags."""

import json
import sqlite3
from contextlib import closing

import pytest
from bleepstore.cli.main import main
from bleepstore.s3.tags import ADD_TAGS_HEADER

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, deny, policy
from tests.support.jobs import job_server
from tests.support.query_calls import add_access_key, connect

OTHER_WRITER = """
from bleepstore.s3.object import object_tagging
authorize = object_tagging.authorize_facts
async def after_another_writer(x, facts):
    from bleepstore.metadata.commands import PutObjectDocument
    record = x.loaded_object
    if record.key == "raced" and record.properties.tags is None:
        place = {"bucket": record.bucket, "key": record.key, "version": None, "name": "tags"}
        await x.services.metadata.apply(PutObjectDocument(**x.services.stamp(), **place, body=b"other=1"))
    await authorize(x, facts)
object_tagging.authorize_facts = after_another_writer
"""
"""Changes the tags of the key ``raced`` after the task has read them."""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = job_server(tmp_path_factory.mktemp("tags"))
    server.prelude = OTHER_WRITER
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.fixture
def tag(server, monkeypatch, capsys):
    """Runs the command. Returns the error codes by key, and standard error."""

    def tag(bucket, *words, keys=FIRST):
        monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", keys.access_key)
        monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", keys.secret_key)
        main(["batch", "tag", f"s3://{bucket}", *words, "--json", "--endpoint", server.url])
        output, errors = capsys.readouterr()
        return {task["key"]: task["code"] for task in json.loads(output)["failures"]}, errors

    return tag


def test_add_keeps_other_tags_and_fails_for_an_object_with_too_many(server, s3, tag):
    bucket = server.bucket("none")
    s3.put_object(Bucket=bucket, Key="some", Tagging="kept=1&changed=old")
    s3.put_object(Bucket=bucket, Key="full", Tagging="&".join(f"t{number}=" for number in range(9)))
    failures, errors = tag(bucket, "--add", "changed=new", "--add", "a b=ü")
    assert failures == {"full": "BadRequest"}
    assert "removes" not in errors
    assert server.tags(bucket, "none") == {"changed": "new", "a b": "ü"}
    assert server.tags(bucket, "some") == {"kept": "1", "changed": "new", "a b": "ü"}
    assert len(server.tags(bucket, "full")) == 9
    with closing(sqlite3.connect(next(server.directory.rglob("metadata.db")))) as database:
        assert database.execute("SELECT feature_level FROM state").fetchone() == (14,)


def test_add_keeps_the_tag_of_a_concurrent_writer(server, tag):
    bucket = server.bucket("raced")
    assert tag(bucket, "--add", "added=2")[0] == {}
    assert server.tags(bucket, "raced") == {"other": "1", "added": "2"}


def test_add_without_the_right_to_read_tags_changes_nothing(server, tag):
    bucket = server.bucket("a")
    iam = connect(server.url, "iam", FIRST)
    iam.create_user(UserName="blind")
    rights = policy(allow("s3:*"), deny("s3:GetObjectTagging", "*"))
    iam.put_user_policy(UserName="blind", PolicyName="rights", PolicyDocument=rights)
    keys = add_access_key(server.url, FIRST, UserName="blind")
    assert tag(bucket, "--add", "a=b", keys=keys)[0] == {"a": "AccessDenied"}
    assert server.tags(bucket, "a") == {}


def test_conditions_see_the_existing_and_the_added_tags_together(server, s3, tag):
    bucket = server.bucket()
    iam = connect(server.url, "iam", FIRST)
    for key, tags in {"known": "kind=1", "foreign": "other=1", "frozen": "kind=frozen"}.items():
        s3.put_object(Bucket=bucket, Key=key, Tagging=tags)
    conditions = (
        {"ForAnyValue:StringNotEquals": {"s3:RequestObjectTagKeys": ["kind", "year"]}},
        {"StringEquals": {"s3:ExistingObjectTag/kind": "frozen"}},
    )
    rights = policy(allow("s3:*"), *(deny("s3:PutObjectTagging") | {"Condition": one} for one in conditions))
    iam.create_user(UserName="narrow")
    iam.put_user_policy(UserName="narrow", PolicyName="rights", PolicyDocument=rights)
    failures, _ = tag(bucket, "--add", "year=1", keys=add_access_key(server.url, FIRST, UserName="narrow"))
    assert failures == {"foreign": "AccessDenied", "frozen": "AccessDenied"}
    assert server.tags(bucket, "known") == {"kind": "1", "year": "1"}


def test_header_of_the_job_has_no_effect_in_a_request_of_a_client(server):
    bucket = server.bucket()
    s3 = connect(server.url, "s3", FIRST)
    s3.put_object(Bucket=bucket, Key="a", Tagging="old=1")
    s3.meta.events.register(
        "before-sign.s3", lambda request, **_: request.headers.add_header(ADD_TAGS_HEADER, "true")
    )
    s3.put_object_tagging(Bucket=bucket, Key="a", Tagging={"TagSet": [{"Key": "new", "Value": "2"}]})
    assert server.tags(bucket, "a") == {"new": "2"}


def test_set_warns_that_it_removes_other_tags(server, tag):
    assert "--set removes all other tags" in tag(server.bucket("a"), "--set", "a=b")[1]
