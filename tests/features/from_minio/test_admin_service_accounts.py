"""Service accounts through MinIO's admin API, with minio-py, and all commands with the real ``mc``."""

import json

import pytest

from tests.features.from_minio.admin_scene import ALLOWED, DENIED, READ, UNKNOWN_KEY, running_scene
from tests.features.from_minio.mc_program import Mc
from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.query_calls import KeyPair, request_session
from tests.support.repository import ROOT

pytestmark = pytest.mark.full

PAGE = ROOT / "docs/from-minio/mc.md"
LATER = "2099-01-31T12:00:00Z"


@pytest.fixture(scope="module")
def scene(tmp_path_factory):
    with running_scene(tmp_path_factory.mktemp("service-accounts")) as scene:
        yield scene


def info(scene, key):
    return json.loads(scene.root.get_service_account(key.access_key))


def test_user_adds_lists_and_removes_its_own_key(scene):
    user = scene.user()
    key = scene.service_account(user, policy=READ, expiration=LATER, name="job", description="at night")
    client = minio_admin(scene.url, user)
    assert scene.read(key) == ALLOWED
    assert scene.write(key) == DENIED
    assert json.loads(client.list_service_account(user.user))["accounts"] == [
        {
            "parentUser": user.user,
            "accountStatus": "on",
            "impliedPolicy": False,
            "expiration": LATER,
            "accessKey": key.access_key,
            "name": "job",
            "description": "at night",
        }
    ]
    assert json.loads(json.loads(client.get_service_account(key.access_key))["policy"]) == READ
    assert admin_error(client.update_service_account, access_key=key.access_key, name="x").startswith(DENIED)
    client.delete_service_account(key.access_key)
    assert scene.read(key) == UNKNOWN_KEY


def test_root_key_administers_unless_it_has_a_policy(scene):
    full = scene.service_account(FIRST)
    narrow = scene.service_account(FIRST, policy=READ)
    assert scene.write(full) == ALLOWED
    assert scene.read(narrow) == ALLOWED
    assert scene.write(narrow) == DENIED
    assert info(scene, full)["parentUser"] == FIRST.access_key
    listed = json.loads(scene.root.list_service_account(FIRST.access_key))["accounts"]
    assert {full.access_key, narrow.access_key} <= {account["accessKey"] for account in listed}
    assert "root@service-accounts" not in json.loads(minio_admin(scene.url, full).user_list())


@pytest.mark.ci
def test_restricted_callers_cannot_add_or_widen_keys(scene):
    user = scene.user(allow("iam:*"))
    everything = json.loads(policy(allow("s3:*"), {"Effect": "Allow", "Action": "admin:*"}))
    narrow = scene.service_account(user, policy=everything)
    expiring = scene.service_account(user, expiration=LATER)
    callers = (
        narrow,
        expiring,
        request_session(scene.url, user),
        scene.user(deny("iam:CreateAccessKey")),
        SECOND,
    )
    for client in (minio_admin(scene.url, caller) for caller in callers):
        assert admin_error(client.add_service_account).startswith(DENIED)
        wider = {"access_key": narrow.access_key, "policy": {"Version": "", "Statement": None}}
        assert admin_error(client.update_service_account, **wider).startswith(DENIED)


@pytest.mark.ci
def test_permissions_boundary_limits_own_keys(scene):
    user = scene.user()
    boundary = "arn:aws:iam::aws:policy/read-only"
    scene.iam.put_user_permissions_boundary(UserName=user.user, PermissionsBoundary=boundary)
    assert admin_error(minio_admin(scene.url, user).add_service_account).startswith(DENIED)


@pytest.mark.ci
def test_user_cannot_see_or_remove_keys_of_others(scene):
    other = scene.user()
    client = minio_admin(scene.url, scene.user())
    for key in (scene.service_account(other), scene.service_account(FIRST)):
        assert admin_error(client.get_service_account, key.access_key).startswith(DENIED)
        assert admin_error(client.delete_service_account, key.access_key).startswith(DENIED)
    assert admin_error(client.list_service_account, other.user).startswith(DENIED)


def test_first_key_of_a_user_is_not_a_service_account(scene):
    user = scene.user()
    assert admin_error(scene.root.delete_service_account, user.user).startswith("404")
    again = {"access_key": user.user, "secret_key": user.secret_key, "policy": READ}
    assert "already taken" in admin_error(minio_admin(scene.url, user).add_service_account, **again)


def test_same_pair_can_be_added_again_and_another_secret_is_refused(scene):
    user = scene.user()
    pair = {"access_key": scene.name(), "secret_key": "secret-of-key"}
    key = scene.service_account(user, **pair, policy=READ)
    session = request_session(scene.url, key)
    assert scene.service_account(user, **pair, policy=READ) == key
    client = minio_admin(scene.url, user)
    other = {**pair, "secret_key": "secret-of-other"}
    for error in (
        admin_error(client.add_service_account, **other),
        admin_error(scene.root.add_service_account, **pair),
    ):
        assert error.startswith("400 XMinioIAMServiceAccountNotAllowed")
    assert scene.read(key) == ALLOWED
    assert scene.read(session) == ALLOWED


def test_edit_changes_only_the_given_values(scene):
    key = scene.service_account(scene.user(), policy=READ, expiration=LATER, name="job")

    def edit(**values):
        return admin_error(scene.root.update_service_account, access_key=key.access_key, **values)

    assert edit(secret_key="secret-of-edit", description="new") == ""
    key = KeyPair(key.user, key.access_key, "secret-of-edit")
    assert scene.read(key) == ALLOWED
    assert scene.write(key) == DENIED
    assert [info(scene, key)[name] for name in ("name", "description", "expiration")] == ["job", "new", LATER]
    assert edit(policy={"Statment": []}, status="off").startswith("400")
    assert "in the future" in edit(expiration="2001-01-01T00:00:00Z")
    assert edit(policy={"Version": "", "Statement": None}, expiration="1970-01-01T00:00:00Z") == ""
    assert scene.write(key) == ALLOWED
    assert "expiration" not in info(scene, key)


@pytest.mark.system
def test_mc_manages_users_groups_and_service_accounts(scene, tmp_path):
    mc = Mc(tmp_path, scene.url)
    (tmp_path / "read.json").write_text(json.dumps(READ))

    def admin(command):
        return mc.json("admin", *command.split())

    for _ in range(2):
        for line in PAGE.read_text().split("```sh\n")[1].split("```")[0].splitlines():
            admin(line.removeprefix("mc admin "))
        admin(
            f"accesskey create s3 {FIRST.access_key} --access-key own --secret-key secret-of-own --name own"
        )
    job = KeyPair("app", "job", "secret-of-job")
    assert scene.read(job) == ALLOWED
    assert scene.write(job) == DENIED
    assert admin("user info s3 app")[0]["memberOf"] == [{"name": "apps", "policies": ["readwrite"]}]
    assert "app" in [user["accessKey"] for user in admin("user list s3")]
    assert admin("group info s3 apps")[0]["members"] == ["app"]
    assert [key["accessKey"] for key in admin("user svcacct ls s3 app")] == ["job"]
    assert admin("user svcacct info s3 job")[0]["parentUser"] == "app"
    assert admin("accesskey info s3 own")[0]["name"] == "own"
    assert "job" in mc("admin", "accesskey", "ls", "s3")
    assert admin("accesskey create s3 app --expiry-duration 1h")[0]["expiration"] < LATER
    admin("accesskey edit s3 job --description nightly")
    admin("user svcacct disable s3 job")
    assert scene.read(job) == UNKNOWN_KEY
    admin("user svcacct enable s3 job")
    assert scene.read(job) == ALLOWED
    assert scene.write(job) == DENIED
    for command in ("accesskey rm s3 job", "user disable s3 app", "user rm s3 app", "group rm s3 apps"):
        admin(command)


@pytest.mark.system
def test_mc_shows_the_server_and_our_command_for_other_calls(scene, tmp_path):
    mc = Mc(tmp_path, scene.url)
    text = mc("admin", "info", "s3")
    assert "Version: BleepStore" in text
    assert "1 Bucket" in text
    assert "1 drive online" in text
    assert "`bleepstore admin quota`" in mc.attempt("quota", "info", "s3/lake").stderr
    assert "`bleepstore admin requests`" in mc.attempt("--debug", "admin", "trace", "s3").stderr
    assert "Total size: 4 B" in mc("stat", "s3/lake")


@pytest.mark.ci
@pytest.mark.system
def test_mc_lists_own_keys_of_user_who_may_not_list_users(scene, tmp_path):
    user = scene.user()
    key = scene.service_account(user)
    mc = Mc(tmp_path, scene.url, user.access_key, user.secret_key)
    assert key.access_key in mc("admin", "accesskey", "ls", "s3")
