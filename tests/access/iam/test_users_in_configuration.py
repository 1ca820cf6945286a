"""The settings ``users``, ``groups`` and ``policies`` through restarts, with and without a key file."""

import json
import re
import sqlite3
from contextlib import closing

import pytest
from bleepstore.auth.users.key_file import KeyFile
from bleepstore.sqlite.stored_keys import source_keys

from tests.support.accounts import FIRST, Account
from tests.support.printed_keys import pair_in, sign_as
from tests.support.query_calls import KeyPair, add_access_key, outcome
from tests.support.server import ServerProcess
from tests.support.status_client import call, problems, wait_for_problem, wait_until_resolved

APP = KeyPair("app", "app", "first-secret")
DENIED = "403 AccessDenied"
UNKNOWN = "403 InvalidAccessKeyId"


def entry(pair=APP, **more):
    return {"name": pair.user, "access_key": pair.access_key, "secret_key": pair.secret_key, **more}


def allow(action, resource="*"):
    return {
        "Version": "2012-10-17",
        "Statement": [{"Effect": "Allow", "Action": action, "Resource": resource}],
    }


class Store:
    """A server that is started again with other settings."""

    def __init__(self, folder, connect):
        self.server = ServerProcess(folder)
        self._connect = connect
        self.key_file = folder / "data.key"

    def start(self, *users, **settings):
        if self.server.process is not None:
            assert self.server.stop() == 0
        self.server.settings = {
            "auth": {"key_file": str(self.key_file)},
            "metadata": {"durability": "relaxed"},
            "console": {"enabled": False},
            "buckets": ["lake"],
            "users": users,
            **settings,
        }
        self.server.start()
        assert "Traceback" not in self.log
        assert APP.secret_key not in self.log

    @property
    def log(self):
        return self.server.log.read_text()

    def client(self, service, pair=FIRST):
        # botocore would refuse an access key of fewer than 16 characters as a parameter.
        return self._connect(service, pair, self.server.url, parameter_validation=False)

    def put(self, pair, key="a"):
        return outcome(self.client("s3", pair).put_object, Bucket="lake", Key=key, Body=b"")

    def list(self, pair):
        return outcome(self.client("s3", pair).list_objects_v2, Bucket="lake")

    def session(self, pair):
        keys = self.client("sts", pair).get_session_token()["Credentials"]
        return KeyPair(pair.user, keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])

    def documents(self):
        with closing(sqlite3.connect(self.server.directory / "data/metadata.db")) as database:
            return database.execute("SELECT name, seq, body FROM iam WHERE name NOT LIKE 'used/%'").fetchall()


@pytest.fixture
def store(tmp_path, connect):
    store = Store(tmp_path, connect)
    yield store
    store.server.kill()


@pytest.fixture(params=["sealed", "no key file"])
def any_store(store, request):
    if request.param == "no key file":
        store.key_file = store.key_file.parent / "missing/users.key"
    return store


def test_one_variable_gives_a_user_on_all_workers_and_its_secret_is_nowhere(any_store):
    store = any_store
    store.server.workers = 2
    store.server.environ = {"BLEEPSTORE_USERS": "app:first-secret:read-write:lake/raw/"}
    store.start()
    assert {(store.put(APP, "raw/a"), store.put(APP, "other")) for _ in range(4)} == {("", DENIED)}
    assert store.key_file.exists() == store.key_file.parent.exists()
    assert not [problem for problem in problems(store.server) if problem["kind"].startswith("user")]
    assert "feature level 12" in store.log
    assert bool(source_keys(store.server.directory / "data/metadata.db")) == store.key_file.exists()
    assert APP.secret_key not in json.dumps(call(store.server, "GET", "configuration"))
    assert store.server.files_with(APP.secret_key.encode()) == []


@pytest.mark.full
def test_unchanged_entries_write_nothing_and_changed_secret_ends_sessions(any_store):
    store = any_store
    more = {"groups": {"team": {"rights": ["all"]}}, "policies": {"all": allow("s3:*")}}
    store.start(entry(groups=["team"]), **more)
    session = store.session(APP)
    documents = store.documents()
    store.start(entry(groups=["team"]), **more)
    assert store.put(session) == ""
    assert store.documents() == documents
    changed = KeyPair("app", "app", "second-secret")
    store.start(entry(changed, groups=["team"]), **more)
    assert store.put(changed) == ""
    assert store.put(APP) == "403 SignatureDoesNotMatch"
    assert store.put(session) == "400 InvalidToken"
    if store.key_file.exists():  # otherwise the store cannot know that the secret was another one
        store.start(entry(groups=["team"]), **more)
        assert store.put(APP) == ""
        assert store.put(session) == "400 InvalidToken"


@pytest.mark.parametrize(
    "granted",
    [
        {"rights": ["write-only:lake"]},
        {"rights": ["writers"]},
        {"groups": ["team"]},
        {"policy": allow("s3:*")},
    ],
    ids=["rights", "managed", "group", "policy"],
)
def test_removed_right_is_removed_and_right_from_iam_stays(store, granted):
    more = {"groups": {"team": {"rights": ["write-only"]}}, "policies": {"writers": allow("s3:PutObject")}}
    store.start(entry(**granted), **more)
    store.client("iam").attach_user_policy(UserName="app", PolicyArn="arn:aws:iam::aws:policy/read-only")
    assert store.put(APP) == ""
    store.start(entry(), **more)
    assert store.put(APP) == DENIED
    assert store.list(APP) == ""
    assert re.search("user app: .*no permissions", store.log)


def test_changed_managed_policy_gets_a_new_version(store):
    store.start(entry(rights=["some", "read-only:logs"]), policies={"some": allow("s3:PutObject")})
    assert re.search("user app: .*bucket logs.* not exist", store.log)
    store.start(entry(rights=["some"]), policies={"some": allow("s3:ListBucket")})
    assert store.put(APP) == DENIED
    assert store.list(APP) == ""
    assert store.client("iam").list_policies(Scope="Local")["Policies"][0]["DefaultVersionId"] == "v2"


@pytest.mark.full
def test_disabled_key_and_detached_right_stay_and_deleted_user_returns(store):
    user = entry(rights=["write-only", "read-only:lake"])
    store.start(user)
    iam = store.client("iam")
    iam.detach_user_policy(UserName="app", PolicyArn="arn:aws:iam::aws:policy/write-only")
    iam.update_access_key(UserName="app", AccessKeyId="app", Status="Inactive")
    store.start(user)
    assert store.list(APP) == UNKNOWN
    assert "key app was disabled" in store.log
    iam = store.client("iam")
    iam.update_access_key(UserName="app", AccessKeyId="app", Status="Active")
    assert store.put(APP) == DENIED
    assert store.list(APP) == ""
    iam.delete_access_key(UserName="app", AccessKeyId="app")
    store.start(user)
    assert store.put(APP) == DENIED
    assert store.list(APP) == ""
    assert "key app was deleted" in store.log
    iam = store.client("iam")
    iam.delete_access_key(UserName="app", AccessKeyId="app")
    iam.delete_user_policy(UserName="app", PolicyName="read-only@lake")
    iam.delete_user(UserName="app")
    store.start(user)
    assert store.put(APP) == ""
    assert store.list(APP) == ""


def test_removed_user_cannot_sign_and_is_no_problem(any_store):
    store = any_store
    store.start(entry(rights=["read-only"]))
    session = store.session(APP)
    store.start()
    assert "user app: is disabled" in store.log
    assert store.list(APP) == UNKNOWN
    assert store.list(session) != ""
    assert [problem for problem in problems(store.server) if problem["kind"].startswith("user")] == []


def test_lost_key_file_is_repaired_and_sessions_stay(store):
    store.start(entry(rights=["read-only"]))
    session = store.session(APP)
    store.key_file.unlink()
    assert problems(store.server, "user-key-file") == []
    store.start(entry(rights=["read-only"]))
    assert store.list(APP) == ""
    assert store.list(session) == ""
    assert source_keys(store.server.data / "metadata.db") <= KeyFile(store.key_file, None).names()


def test_user_from_iam_is_extended_and_its_lost_key_file_is_not_replaced(store):
    store.start()
    store.client("iam").create_user(UserName="app")
    own = add_access_key(store.server.url, FIRST, UserName="app")
    store.key_file.rename(saved := store.key_file.with_name("saved"))
    store.start(entry(rights=["read-only"]))
    assert "user app: already exists" in store.log
    assert store.list(APP) == ""
    assert store.list(own) == UNKNOWN
    assert not store.key_file.exists()
    saved.rename(store.key_file)
    assert store.list(own) == ""


def test_key_of_another_user_is_a_problem_until_it_is_removed_there(store):
    store.start()
    store.client("iam").create_user(UserName="bob")
    bob = add_access_key(store.server.url, FIRST, UserName="bob", AccessKeyId="app")
    store.start(entry(rights=["read-only"]))
    problem = wait_for_problem(store.server, "user-key-taken")
    assert "user bob already has it" in problem["text"]
    assert "bleepstore user key bob --remove app" in problem["remedy"]
    assert store.list(APP) == "403 SignatureDoesNotMatch"
    assert store.list(bob) == DENIED
    store.client("iam").delete_access_key(UserName="bob", AccessKeyId="app")
    wait_until_resolved(store.server, "user-key-taken")
    assert store.list(APP) == ""


def test_key_follows_its_entry_to_another_name_and_replaced_key_is_removed(any_store):
    store = any_store
    store.start(entry(rights=["write-only"]))
    store.start(entry(name="shop", rights=["read-only"]))
    assert store.put(APP) == DENIED
    assert store.list(APP) == ""
    new = KeyPair("shop", "new", "second-secret")
    store.start(entry(new, rights=["read-only"]))
    assert store.list(APP) == UNKNOWN
    assert store.list(new) == ""
    assert "can no longer sign" not in store.log


def test_further_keys_have_an_expiry_and_a_policy(store):
    narrow = KeyPair("app", "narrow", "second-secret")
    old = KeyPair("app", "old", "third-secret")
    keys = [
        {"access_key": "narrow", "secret_key": narrow.secret_key, "policy": allow("s3:ListBucket")},
        {"access_key": "old", "secret_key": old.secret_key, "expires": "2020-01-31"},
    ]
    store.start(entry(rights=["read-write"], keys=keys))
    assert store.put(narrow) == DENIED
    assert store.list(narrow) == ""
    assert store.list(old) == UNKNOWN
    assert "key old has expired" in store.log


def test_account_that_hides_the_key_of_a_user_is_logged(store):
    store.start()
    store.client("iam").create_user(UserName="bob")
    add_access_key(store.server.url, FIRST, UserName="bob", AccessKeyId="tenant")
    store.server.accounts = (FIRST, Account("tenant", "tenant-secret"))
    store.start()
    assert re.search("user bob cannot sign .*key tenant", store.log)


def test_key_that_left_its_entry_is_removed_from_the_renamed_user(store):
    store.start(entry(rights=["read-write"]))
    store.client("iam").update_user(UserName="app", NewUserName="app-old")
    new = KeyPair("app", "app-2", "second-secret")
    store.start(entry(new, rights=["read-only"]))
    assert store.put(APP) == UNKNOWN
    assert store.list(new) == ""
    assert store.put(new) == DENIED


def test_disabled_key_stays_disabled_in_a_later_entry(store):
    first = KeyPair("app", "app-2", "second-secret")
    last = entry(name="last", rights=["read-write"])
    store.start(entry(rights=["read-write"]))
    store.client("iam").update_access_key(UserName="app", AccessKeyId="app", Status="Inactive")
    store.start(entry(first, rights=["read-write:lake/raw/*"]), last)
    assert store.put(APP) == UNKNOWN
    assert re.search("user last: .*key app .*stays disabled", store.log)
    assert re.search(r"user app: .*lake/raw/\* .*not a wildcard", store.log)


def test_commands_sign_with_a_configured_key_and_say_that_it_returns(store, run, monkeypatch):
    spare = {"access_key": "spare", "secret_key": "${SPARE_SECRET}"}
    store.server.environ = {"SPARE_SECRET": "only-the-server-has-it"}
    store.start(entry(rights=["admin"], keys=[spare]), entry(KeyPair("web", "web", "second-secret")))
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(store.server.directory / "bleepstore.yaml"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", store.server.url)
    sign_as(monkeypatch, APP)
    assert store.put(pair_in(run("session")[1])) == ""
    for arguments in (("key", "app", "--remove", "spare"), ("remove", "web")):
        code, _, error = run(*arguments)
        assert code == 0
        assert "will recreate" in error
