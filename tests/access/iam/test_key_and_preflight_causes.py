"""The causes of InvalidAccessKeyId and of refused preflight requests."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import httpx
import pytest

from tests.access.iam.refusal_causes import Causes, run_remedy
from tests.support.accounts import FIRST
from tests.support.query_calls import KeyPair, add_access_key, outcome
from tests.support.waiting import wait_for

SWAPPED = KeyPair("", "wJalrXUtnFEMIK7MDENGbPxRfiCYSWAPPEDKEY12", "AKIAIOSFODNN7EXAMPLE")


@pytest.fixture
def causes(server):
    return Causes(server)


@pytest.mark.parametrize("version", ["s3v4", pytest.param("s3", marks=pytest.mark.full)])
def test_secret_key_as_access_key_is_in_no_output(server, causes, connect, bucket, version):
    client = connect("s3", SWAPPED, signature_version=version)
    form = client.generate_presigned_post(bucket, "k")
    link = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a"})
    for reply in (httpx.get(link), httpx.post(form["url"], data=form["fields"], files={"file": b""})):
        record = causes.record(reply.headers["x-amz-request-id"])
        assert "wJal" in record["cause"]
        assert "40 characters" in record["cause"]
        assert SWAPPED.access_key[:5] not in json.dumps(record)
    cause = causes.of(connect("sts", SWAPPED).get_caller_identity)
    assert "swapped" in cause
    assert SWAPPED.access_key[:5] not in cause + server.log.read_text()


@pytest.mark.full
def test_unknown_key_is_whole_only_in_the_form_of_aws(causes, connect):
    def cause_for(key):
        return causes.of(connect("s3", KeyPair("", key, "secret")).list_buckets)

    assert "`AKIAUNKNOWN000000000` (20 characters) does not exist" in cause_for("AKIAUNKNOWN000000000")
    assert "xyz" not in cause_for("xyz")
    assert "200 characters" in cause_for("x" * 200)
    run_remedy(cause_for("unknown"))


@pytest.mark.full
def test_inactive_key_is_enabled_by_the_remedy(causes, connect, iam, new_user, new_session):
    pair = new_user()
    session = new_session(pair)
    assert "without a session token" in causes.of(connect("s3", replace(session, token=None)).list_buckets)
    assert "quotes" in causes.of(connect("s3", replace(pair, access_key=f'"{pair.access_key}"')).list_buckets)
    iam.update_access_key(UserName=pair.user, AccessKeyId=pair.access_key, Status="Inactive")
    assert "a session that has ended" in causes.of(connect("s3", session).list_buckets)
    cause = causes.of(connect("sts", pair).get_caller_identity)
    assert f"`{pair.access_key}` (20 characters) of user {pair.user} is inactive." in cause
    run_remedy(cause)
    connect("sts", pair).get_caller_identity()


@pytest.mark.full
def test_expired_key_is_named_with_its_user(server, causes, connect, new_user):
    end = datetime.now(UTC) + timedelta(seconds=2)
    pair = add_access_key(server.url, FIRST, UserName=new_user().user, Expiration=end.isoformat())
    call = connect("sts", pair).get_caller_identity
    wait_for(lambda: outcome(call), "the key does not expire")
    cause = causes.of(call)
    assert f"of user {pair.user} expired at " in cause
    run_remedy(cause)


def preflight(url, origin, method, headers=""):
    asked = {"access-control-request-method": method, "access-control-request-headers": headers}
    return httpx.options(url, headers={"origin": origin, **asked})


@pytest.mark.full
def test_preflight_names_what_no_rule_allows(server, causes, s3, bucket):
    def cause_for(*request, name=bucket):
        return causes.of_reply(preflight(f"{server.url}/{name}/a", *request))

    app = "https://app.example"
    cause = cause_for(app, "PUT")
    assert f"`{bucket}` has no CORS rules" in cause
    assert f"origin `{app}`" in cause
    assert "PUT" in cause
    assert "does not exist" in cause_for(app, "PUT", name="absent")
    rules = [
        {"AllowedOrigins": ["https://other.example"], "AllowedMethods": ["GET", "DELETE"]},
        {"AllowedOrigins": [app], "AllowedMethods": ["PUT"], "AllowedHeaders": ["content-*"]},
    ]
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": rules})
    cause = cause_for("http://app.example", "PUT")
    assert cause.startswith("No CORS rule")
    assert "origin `http://app.example`" in cause
    assert "rule 2" in cause
    assert f"allows `{app}`" in cause
    assert "Add DELETE to AllowedMethods" in cause_for(app, "DELETE")
    cause = cause_for(app, "PUT", "Content-Type, X-Amz-Acl")
    assert "rule 2" in cause
    assert "header `x-amz-acl`" in cause
    assert "content-type" not in cause
    assert "the method `PATCH`" in cause_for(app, "PATCH")
