"""A session ends with its key, and cannot create anything that outlasts it."""

from argparse import ArgumentParser
from contextlib import closing
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from bleepstore.access import Authentication, Identity, PolicyText, Session, User, UserKey
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.auth.users.session_tokens import read_token, token_key
from bleepstore.client.blocking import BlockingClient
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.http.dates import iso_time, parse_iso_time
from bleepstore.secret import Secret
from bleepstore.settings import Settings
from bleepstore_iam import access_keys, sts
from bleepstore_iam.call import Call
from bleepstore_iam.call_transaction import Transaction
from bleepstore_iam.commands import user_session
from bleepstore_iam.fixed_rules import fixed_refusal
from bleepstore_iam.iam_errors import IamError

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, policy
from tests.support.query_calls import add_access_key, outcome

NOW = 1_800_000_000_000
SETTINGS = Settings()
ACCOUNTS = ConfiguredAccounts(SETTINGS.auth)
ROOT = Identity(account=ACCOUNTS.first, access_key=SETTINGS.auth.access_key)
ALICE = User(name="alice", id="1", arn="arn:alice")
SESSION = Session(name="job", access_key="ASIA", id="1", arn="arn", issued=NOW, token=Secret("token"))
TEMPORARY = Identity(account=ACCOUNTS.first, session=SESSION, expires=NOW + 1)


@pytest.fixture
def call_iam(server):
    """Calls an action that the SDK lacks, as the root account."""
    with closing(BlockingClient(server.url, FIRST.access_key, Secret(FIRST.secret_key), "us-east-1")) as root:
        yield root.iam


@pytest.fixture
def key_end():
    return datetime.now(UTC).replace(microsecond=0) + timedelta(hours=2)


@pytest.fixture
def key(server, new_user, key_end):
    """A key pair that expires at ``key_end``."""
    user = new_user(allow("s3:*"))
    return add_access_key(server.url, FIRST, UserName=user.user, Expiration=key_end.isoformat())


def end_of_session(client, hours):
    return client.get_session_token(DurationSeconds=hours * 3600)["Credentials"]["Expiration"]


def test_session_is_cut_to_the_expiry_of_its_key(connect, key, key_end):
    assert end_of_session(connect("sts", key), hours=3) == key_end


def test_new_expiry_of_a_key_limits_its_next_session(connect, call_iam, key, key_end):
    earlier = key_end - timedelta(hours=1)
    call_iam("ChangeAccessKey", UserName=key.user, AccessKeyId=key.access_key, Expiration=earlier.isoformat())
    assert end_of_session(connect("sts", key), hours=3) == earlier


@pytest.mark.parametrize(
    "change",
    [{"Expiration": ""}, {"PolicyDocument": policy(allow("s3:*"))}, {"SecretAccessKey": "another-secret"}],
    ids=["expiry", "policy", "secret"],
)
def test_change_of_a_key_ends_its_sessions(connect, call_iam, new_session, key, change):
    s3 = connect("s3", new_session(key))
    s3.list_buckets()
    call_iam("ChangeAccessKey", UserName=key.user, AccessKeyId=key.access_key, **change)
    assert outcome(s3.list_buckets) == "400 InvalidToken"


def test_disabled_user_loses_its_sessions_for_good(connect, call_iam, new_session, key):
    s3 = connect("s3", new_session(key))
    s3.list_buckets()
    call_iam("DisableUser", UserName=key.user)
    assert outcome(s3.list_buckets) == "403 InvalidAccessKeyId"
    call_iam("EnableUser", UserName=key.user)
    assert outcome(s3.list_buckets) == "400 InvalidToken"


def test_purged_user_loses_its_sessions(connect, call_iam, new_session, key):
    s3 = connect("s3", new_session(key))
    s3.list_buckets()
    call_iam("PurgeUser", UserName=key.user)
    assert outcome(s3.list_buckets) == "403 InvalidAccessKeyId"


def test_session_cannot_renew_itself(connect, new_session):
    client = connect("sts", new_session(FIRST))
    assert outcome(client.get_session_token) == "403 AccessDenied"


@pytest.mark.parametrize(
    "action",
    [
        "sts:AssumeRole",
        "sts:GetSessionToken",
        "sts:GetFederationToken",
        "iam:CreateAccessKey",
        "s3:CreateJob",
        "s3:PutAnalyticsConfiguration",
        "s3:PutBucketLogging",
        "s3:PutBucketNotification",
        "s3:PutInventoryConfiguration",
        "s3:PutLifecycleConfiguration",
        "s3:PutReplicationConfiguration",
    ],
)
def test_session_starts_nothing_that_outlasts_it(action):
    assert fixed_refusal(TEMPORARY, action)
    assert fixed_refusal(ROOT, action) is None


@pytest.mark.parametrize("limits", [(), ((PolicyText("of the key", policy(allow("iam:*"))),),)])
def test_key_with_an_expiry_cannot_create_or_prolong_keys(limits):
    identity = Identity(account=ACCOUNTS.first, expires=NOW, limits=limits)
    assert fixed_refusal(identity, "iam:CreateAccessKey")
    assert fixed_refusal(identity, "iam:ChangeAccessKey")


def request_of(identity, *, restored_at=0):
    """A request at the time NOW, in a store without users."""

    async def last_restore():
        return restored_at

    metadata = SimpleNamespace(
        store_id="store", iam_seq=1, last_restore=last_restore, may_miss_revocations=False
    )
    x = Exchange()
    x.now = NOW
    x.method = "POST"
    x.authentication = Authentication(identity=identity)
    x.services = SimpleNamespace(
        accounts=ACCOUNTS, settings=SETTINGS, metadata=metadata, users=None, shared={}
    )
    return x


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("action", "seconds", "key_seconds", "lifetime"),
    [
        ("AssumeRole", "", None, 3600),
        ("AssumeRole", "900", None, 900),
        ("AssumeRole", "604800", None, 604_800),
        ("AssumeRole", "900", 899, 899),
        ("AssumeRole", "900", 901, 900),
        ("GetSessionToken", "", None, 43_200),
        ("GetSessionToken", "129600", None, 129_600),
        ("GetFederationToken", "", None, 43_200),
        ("GetFederationToken", "", 60, 60),
    ],
)
async def test_token_and_reply_have_the_same_expiry(action, seconds, key_seconds, lifetime):
    key = UserKey(ALICE, Secret("secret"), seq=1, expires=key_seconds and NOW + 1000 * key_seconds)
    x = request_of(Identity(account=ACCOUNTS.first, user=ALICE, access_key="alice"))
    x.services.users = SimpleNamespace(key=AsyncMock(return_value=key))
    reply = await sts.ACTIONS[action](Call(x, {"DurationSeconds": seconds, "Name": "visitor"}))
    keys = reply["Credentials"]
    assert read_token(keys["SessionToken"], keys["AccessKeyId"], "store").expires == NOW + 1000 * lifetime
    assert parse_iso_time(keys["Expiration"]) == NOW + 1000 * lifetime


def test_new_key_must_expire_in_the_future():
    x = request_of(ROOT)
    assert access_keys._expiration(Call(x, {"Expiration": iso_time(NOW + 1000)})) == NOW + 1000
    with pytest.raises(IamError, match="future"):
        access_keys._expiration(Call(x, {"Expiration": iso_time(NOW)}))


@pytest.mark.anyio
@pytest.mark.parametrize(("restored_at", "issued"), [(NOW - 1, NOW), (NOW + 1, NOW + 1)])
async def test_new_session_is_never_older_than_the_last_restore(restored_at, issued):
    reply = await sts.get_session_token(Call(request_of(ROOT, restored_at=restored_at), {}))
    keys = reply["Credentials"]
    token = read_token(keys["SessionToken"], keys["AccessKeyId"], "store")
    claims, _ = token.open(token_key(SETTINGS.auth.secret_key, "store", 0))
    assert claims.issued == issued


@pytest.mark.anyio
async def test_caller_gets_no_session_of_another_owner_of_its_access_key():
    caller = Identity(account=ACCOUNTS.first, user=ALICE, access_key=ROOT.access_key)
    with pytest.raises(IamError, match="Only the access key"):
        await sts.get_session_token(Call(request_of(caller), {}))


@pytest.mark.anyio
async def test_key_that_ends_between_two_steps_of_a_call_is_refused():
    transaction = Transaction(request_of(Identity(account=ACCOUNTS.first, access_key="app", expires=NOW)))
    with pytest.raises(S3Error, match="InvalidAccessKeyId"):
        await transaction.decision("iam:ListUsers")
    with pytest.raises(S3Error, match="InvalidAccessKeyId"):
        await transaction.authorized("ListUsers", {}, own_keys=False, extra="")


def test_session_of_a_shell_lasts_one_hour_by_default():
    parser = ArgumentParser()
    user_session.configure(parser)
    assert parser.parse_args([]).duration == 3_600_000
