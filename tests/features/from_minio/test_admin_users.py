"""Users and groups through MinIO's admin API, with minio-py."""

import json
import shutil

import httpx
import pytest
from minio.minioadmin import _COMMAND

from tests.features.from_minio.admin_scene import (
    ALLOWED,
    CONFIGURED,
    DENIED,
    READ,
    UNKNOWN_KEY,
    running_scene,
)
from tests.support.accounts import FIRST, SECOND
from tests.support.commands import run
from tests.support.encryption import encrypting_server
from tests.support.iam_policies import allow, deny, policy
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.query_calls import KeyPair, add_access_key, connect, outcome, request_session
from tests.support.releases.archives import feature_level_of
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def scene(tmp_path_factory):
    with running_scene(tmp_path_factory.mktemp("admin-users")) as scene:
        yield scene


def exists(scene, name):
    return outcome(scene.iam.get_user, UserName=name) == ""


@pytest.mark.parametrize("name", ["ann", "first.last+tag@example.com"])
def test_added_user_signs_with_its_name(scene, name):
    scene.root.user_add(name, "secret-of-ann")
    pair = KeyPair(name, name, "secret-of-ann")
    assert connect(scene.url, "sts", pair).get_caller_identity()["Arn"].endswith(f":user/{name}")
    assert scene.read(pair) == DENIED


def test_add_user_again_ends_sessions_only_with_new_secret(scene):
    user = scene.user()
    session = request_session(scene.url, user)
    scene.root.user_add(user.user, user.secret_key)
    assert scene.read(session) == ALLOWED
    scene.root.user_add(user.user, "secret-of-second-run")
    assert scene.read(session) == "400 InvalidToken"
    assert scene.read(user) == "403 SignatureDoesNotMatch"
    assert scene.read(KeyPair(user.user, user.user, "secret-of-second-run")) == ALLOWED


def test_failed_add_user_leaves_no_user(scene):
    taken = scene.service_account(scene.user()).access_key
    name = scene.name()
    assert admin_error(scene.root.user_add, name, "short").startswith("400 XMinioAdminInvalidSecretKey")
    assert admin_error(scene.root.user_add, "a b", "long-enough").startswith(
        "400 XMinioAdminInvalidAccessKey"
    )
    for key in (taken, FIRST.access_key, "root@service-accounts"):
        assert admin_error(scene.root.user_add, key, "long-enough").startswith(
            "403 XMinioInvalidIAMCredentials"
        )
    assert not any(exists(scene, user) for user in (name, taken, FIRST.access_key, "root@service-accounts"))


@pytest.mark.ci
def test_add_user_refuses_name_that_differs_only_in_case(scene):
    user = scene.user()
    assert "case-insensitive" in admin_error(scene.root.user_add, user.user.upper(), "long-enough")
    assert scene.read(user) == ALLOWED


@pytest.mark.ci
def test_disabled_user_stops_its_keys_and_enabled_user_restores_their_states(scene):
    user = scene.user()
    on = scene.service_account(user)
    off = scene.service_account(user)
    scene.root.update_service_account(access_key=off.access_key, status="off")
    session = request_session(scene.url, on)
    assert {scene.read(pair) for pair in (user, on, session)} == {ALLOWED}
    scene.root.user_disable(user.user)
    assert {scene.read(pair) for pair in (user, on, off, session)} == {UNKNOWN_KEY}
    assert json.loads(scene.root.user_info(user.user))["status"] == "disabled"
    arn = scene.iam.get_user(UserName=user.user)["User"]["Arn"]
    simulated = scene.iam.simulate_principal_policy(PolicySourceArn=arn, ActionNames=["s3:GetObject"])
    assert simulated["EvaluationResults"][0]["EvalDecision"] == "explicitDeny"
    scene.root.user_enable(user.user)
    results = [scene.read(pair) for pair in (user, on, off, session)]
    assert results == [ALLOWED, ALLOWED, UNKNOWN_KEY, "400 InvalidToken"]


def test_add_user_enables_user_and_its_first_key(scene):
    user = scene.user()
    scene.root.user_disable(user.user)
    iam = connect(scene.url, "iam", FIRST, parameter_validation=False)  # the key is shorter than those of AWS
    iam.update_access_key(UserName=user.user, AccessKeyId=user.user, Status="Inactive")
    scene.root.user_add(user.user, user.secret_key)
    assert scene.read(user) == ALLOWED


def test_removed_user_leaves_no_keys_rights_or_memberships(scene):
    user = scene.user()
    group = scene.name()
    key = scene.service_account(user)
    scene.root.group_add(group, [user.user])
    scene.root.user_remove(user.user)
    assert scene.read(user) == UNKNOWN_KEY
    assert scene.read(key) == UNKNOWN_KEY
    assert admin_error(scene.root.user_remove, user.user).startswith("404 XMinioAdminNoSuchUser")
    scene.root.user_add(user.user, user.secret_key)
    assert scene.read(user) == DENIED
    assert scene.read(key) == UNKNOWN_KEY
    assert json.loads(scene.root.group_info(group))["members"] == []


@pytest.mark.ci
def test_list_shows_users_of_iam_and_of_the_configuration(scene):
    name = scene.name()
    group = scene.name()
    scene.iam.create_user(UserName=name)
    scene.iam.attach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/read-only")
    scene.iam.put_user_policy(UserName=name, PolicyName="more", PolicyDocument=json.dumps(READ))
    scene.root.group_add(group, [name])
    users = json.loads(scene.root.user_list())
    assert {SECOND.access_key, CONFIGURED.user} <= users.keys()
    del users[name]["updatedAt"]
    assert users[name] == {"policyName": "more,read-only", "status": "enabled", "memberOf": [group]}


def test_secret_keys_of_the_configuration_cannot_be_changed(scene):
    scene.root.user_add(CONFIGURED.user, CONFIGURED.secret_key)
    for name in (CONFIGURED.user, SECOND.access_key):
        assert "configuration" in admin_error(scene.root.user_add, name, "another-secret")


@pytest.mark.ci
def test_disabled_group_grants_nothing_and_its_denies_hold(scene):
    member = scene.user()
    reader = scene.user()
    group = scene.name()
    scene.iam.delete_user_policy(UserName=reader.user, PolicyName="rights")
    for _ in range(2):
        scene.root.group_add(group, [member.user, reader.user])
    document = policy(allow("s3:GetObject"), deny("s3:PutObject"))
    scene.iam.put_group_policy(GroupName=group, PolicyName="rights", PolicyDocument=document)
    scene.root.group_disable(group)
    assert scene.read(reader) == DENIED
    assert scene.read(member) == ALLOWED
    assert scene.write(member) == DENIED
    assert json.loads(scene.root.group_info(group))["status"] == "disabled"
    scene.root.group_enable(group)
    assert scene.read(reader) == ALLOWED
    assert admin_error(scene.root.group_remove, group).startswith("400 XMinioAdminGroupNotEmpty")
    scene.root.group_remove(group, [member.user, reader.user])
    scene.root.group_remove(group)
    assert admin_error(scene.root.group_info, group).startswith("404 XMinioAdminNoSuchGroup")


@pytest.mark.ci
def test_group_with_missing_user_is_not_created(scene):
    group = scene.name()
    error = admin_error(scene.root.group_add, group, [scene.user().user, "missing"])
    assert error.startswith("404 XMinioAdminNoSuchUser")
    assert group not in json.loads(scene.root.group_list())


@pytest.mark.ci
def test_callers_without_rights_are_refused(scene):
    user = scene.user()
    other = scene.user()
    limited = scene.service_account(scene.user(allow("iam:*")), policy=json.loads(policy(allow("s3:*"))))
    for caller in (user, SECOND, limited, request_session(scene.url, FIRST)):
        client = minio_admin(scene.url, caller)
        calls = [
            (client.user_add, scene.name(), "long-enough"),
            (client.user_add, other.user, "long-enough"),
            (client.user_remove, other.user),
            (client.user_disable, other.user),
            (client.group_add, scene.name(), [other.user]),
        ]
        assert {admin_error(*call)[:16] for call in calls} == {DENIED}
    for caller in (user, SECOND, limited):
        client = minio_admin(scene.url, caller)
        calls = [(client.user_list,), (client.user_info, other.user), (client.group_list,), (client.info,)]
        assert {admin_error(*call)[:16] for call in calls} == {DENIED}
    assert scene.read(other) == ALLOWED


def test_denies_and_conditions_of_an_administrator_hold(scene):
    other = scene.user()
    name = scene.name()
    here = {**deny("iam:CreateAccessKey"), "Condition": {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}}
    plain = {**deny("iam:UpdateAccessKey"), "Condition": {"Bool": {"aws:SecureTransport": "false"}}}
    client = minio_admin(scene.url, scene.user(allow("iam:*"), here, plain, deny("iam:DeleteUser")))
    assert "iam:CreateAccessKey" in admin_error(client.user_add, name, "long-enough")
    assert "iam:UpdateAccessKey" in admin_error(client.user_disable, other.user)
    assert "iam:DeleteUser" in admin_error(client.user_remove, other.user)
    assert not exists(scene, name)
    assert other.user in json.loads(client.user_list())


@pytest.mark.ci
def test_session_reads_replies_with_its_own_secret_key(scene):
    assert CONFIGURED.user in json.loads(
        minio_admin(scene.url, request_session(scene.url, FIRST)).user_list()
    )


@pytest.mark.ci
def test_user_changes_its_own_secret_only_with_its_first_key(scene):
    user = scene.user()
    by_key = minio_admin(scene.url, scene.service_account(user))
    assert admin_error(by_key.user_add, user.user, "secret-of-other").startswith(DENIED)
    minio_admin(scene.url, user).user_add(user.user, "secret-of-mine")
    assert scene.read(KeyPair(user.user, user.user, "secret-of-mine")) == ALLOWED


@pytest.mark.ci
def test_users_of_iam_and_of_the_configuration_cannot_add_own_keys(scene):
    name = scene.name()
    scene.iam.create_user(UserName=name)
    for pair in (add_access_key(scene.url, FIRST, UserName=name), CONFIGURED):
        assert admin_error(minio_admin(scene.url, pair).add_service_account).startswith(DENIED)


@pytest.mark.ci
def test_other_calls_name_our_command(scene):
    assert "501 NotImplemented" in (error := admin_error(scene.root.bucket_quota_get, "lake"))
    assert "`bleepstore admin quota`" in error
    with httpx.Client(base_url=scene.url, trust_env=False) as client:
        assert client.get("/minio/admin/v4/info").status_code == 426
        assert client.get("/minio/admin/v3/groups").json()["Code"] == "AccessDenied"


@pytest.mark.ci
def test_presigned_url_is_not_an_admin_call(scene):
    parameters = {"Bucket": "minio", "Key": "admin/v3/groups"}
    s3 = connect(scene.url, "s3", FIRST, signature_version="s3v4")
    assert httpx.get(s3.generate_presigned_url("get_object", parameters), trust_env=False).status_code == 403


@pytest.mark.ci
def test_bucket_named_minio_keeps_its_keys_and_admin_calls_name_it(scene):
    s3 = connect(scene.url, "s3", FIRST)
    key = {"Bucket": "minio", "Key": "admin/v3/groups"}
    s3.create_bucket(Bucket="minio")
    try:
        s3.put_object(**key, Body=b"data")
        assert s3.get_object(**key)["Body"].read() == b"data"
        assert "bucket named minio" in admin_error(scene.root.user_add, scene.name(), "long-enough")
    finally:
        s3.delete_object(**key)
        s3.delete_bucket(Bucket="minio")


def test_add_user_without_usable_key_file_names_the_setting(tmp_path):
    (tmp_path / "file").write_text("")
    server = ServerProcess(tmp_path, settings={"auth": {"key_file": "file"}}).start()
    try:
        assert "BLEEPSTORE_AUTH_KEY_FILE" in admin_error(
            minio_admin(server.url).user_add, "ann", "long-enough"
        )
        assert "ann" not in json.loads(minio_admin(server.url).user_list())
    finally:
        server.kill()


@pytest.mark.ci
def test_refused_caller_causes_no_decryption(scene):
    client = minio_admin(scene.url, SECOND)
    for method, command in [("PUT", _COMMAND.ADD_USER), ("PUT", _COMMAND.SERVICE_ACCOUNT_ADD)]:
        request = {"method": method, "command": command, "query_params": {"accessKey": "x"}, "body": b"plain"}
        assert admin_error(client._url_open, **request).startswith(DENIED)
        assert admin_error(scene.root._url_open, **request).startswith("400 XMinioAdminConfigBadJSON")


@pytest.mark.ci
def test_restored_backup_has_disabled_user_and_the_log_has_the_calls(tmp_path):
    old = encrypting_server(tmp_path / "old")
    new = encrypting_server(tmp_path / "new")
    try:
        root = minio_admin(old.start().url)
        root.user_add("ann", "secret-of-ann")
        assert feature_level_of(old.directory / "data" / "metadata.db") == 12
        root.user_disable("ann")
        assert feature_level_of(old.directory / "data" / "metadata.db") == 13
        assert "ann (disabled)" in command(old, "user", "list")
        wait_for(lambda: "AddUser" in command(old, "admin", "requests"))
        old.run("backup", then=[tmp_path / "backup"])
        new.run("restore", then=[tmp_path / "backup"])
        shutil.copy(old.directory / "data.key", new.directory)
        caller = connect(new.start().url, "sts", KeyPair("ann", "ann", "secret-of-ann")).get_caller_identity
        assert outcome(caller) == "403 InvalidClientTokenId"
        minio_admin(new.url).user_enable("ann")
        assert outcome(caller) == ""
    finally:
        old.kill()
        new.kill()


def command(server, *words):
    return run(*words, "--config", str(server.configure()), "--endpoint", server.url)
