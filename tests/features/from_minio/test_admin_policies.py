"""Policies through MinIO's admin API."""

import json
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from typing import Any

import httpx
import pytest
from bleepstore_minio_compat.admin.entities import ROOT_HOLDER
from minio import MinioAdmin

from tests.support.accounts import FIRST, SECOND
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.query_calls import KeyPair, add_access_key, connect, outcome, request_session
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.full

BUILT_IN = {"consoleAdmin", "diagnostics", "readonly", "readwrite", "writeonly"}
_numbers = count()


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path_factory.mktemp("policies")).start()
    try:
        connect(server.url, "s3", FIRST).create_bucket(Bucket="lake")
        yield server
    finally:
        server.kill()


@pytest.fixture
def admin(server: ServerProcess) -> MinioAdmin:
    return minio_admin(server.url)


@pytest.fixture
def iam(server: ServerProcess) -> Any:
    return connect(server.url, "iam", FIRST)


def document(*statements: dict[str, Any]) -> dict[str, Any]:
    return {"Version": "2012-10-17", "Statement": [{"Effect": "Allow"} | item for item in statements]}


def writing(folder: str) -> dict[str, Any]:
    return document({"Action": ["s3:PutObject"], "Resource": [f"arn:aws:s3:::lake/{folder}/*"], "Sid": ""})


def new_user(server: ServerProcess, *statements: dict[str, Any]) -> KeyPair:
    """A user, with a policy of its name if there are statements."""
    name = f"user{next(_numbers)}"
    iam = connect(server.url, "iam", FIRST)
    iam.create_user(UserName=name)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    if statements:
        minio_admin(server.url).policy_add(name, policy=document(*statements))
        minio_admin(server.url).policy_set(name, user=name)
    return KeyPair(name, key["AccessKeyId"], key["SecretAccessKey"])


def attached(iam: Any, user: KeyPair) -> set[str]:
    return {p["PolicyName"] for p in iam.list_attached_user_policies(UserName=user.user)["AttachedPolicies"]}


def test_built_in_policies_are_listed_and_not_stored_before_their_use(tmp_path: Path) -> None:
    server = ServerProcess(tmp_path).start()
    try:
        admin = minio_admin(server.url)
        listed = json.loads(admin.policy_list())
        assert listed.keys() == BUILT_IN
        assert json.loads(admin.policy_info("readonly")) == listed["readonly"]
        assert "XMinioAdminNoSuchUser" in admin_error(admin.attach_policy, ["readonly"], user="missing")
        assert "cannot be removed" in admin_error(admin.policy_remove, "readonly")
        assert connect(server.url, "iam", FIRST).list_policies(Scope="Local")["Policies"] == []
        admin.policy_set(",".join(BUILT_IN), user=new_user(server).user)
        assert json.loads(admin.policy_list()) == listed
    finally:
        server.kill()


@pytest.mark.ci
def test_create_replaces_beyond_the_limit_of_versions(server: ServerProcess, admin: MinioAdmin) -> None:
    user = new_user(server, *writing("first")["Statement"])
    for number in range(7):
        admin.policy_add(user.user, policy=writing(str(number)))
    assert json.loads(admin.policy_info(user.user)) == writing("6")
    s3 = connect(server.url, "s3", user)
    assert outcome(s3.put_object, Bucket="lake", Key="6/a") == ""
    assert outcome(s3.put_object, Bucket="lake", Key="5/a") == "403 AccessDenied"
    assert admin_error(admin.policy_remove, user.user).startswith("400 XMinioIAMPolicyInUse")
    admin.policy_set("", user=user.user)
    for _ in range(2):
        admin.policy_remove(user.user)
    assert admin_error(admin.policy_info, user.user).startswith("404 XMinioAdminNoSuchPolicy")


@pytest.mark.ci
def test_create_with_the_same_document_keeps_path_and_version(admin: MinioAdmin, iam: Any) -> None:
    created = iam.create_policy(PolicyName="deep", Path="/team/", PolicyDocument=json.dumps(writing("a")))
    for _ in range(2):
        admin.policy_add("deep", policy=writing("b"))
    assert iam.get_policy(PolicyArn=created["Policy"]["Arn"])["Policy"]["DefaultVersionId"] == "v2"


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "policy", "error"),
    [
        ("kept", document({"Action": "s3:*"}), "XMinioMalformedIAMPolicy: Missing required field Resource"),
        (
            "kept",
            document({"Action": "admin:*", "Condition": {"Near": {"a:b": 1}}}),
            "Unknown condition type",
        ),
        ("kept", writing("a" * 7000), "split it into several policies"),
        ("KEPT", writing("b"), "differs in case"),
        ("team/kept", writing("b"), "XMinioAdminInvalidArgument: The policy name"),
    ],
    ids=["resource", "condition", "size", "case", "name"],
)
def test_refused_create_keeps_the_policy(admin: MinioAdmin, name: str, policy: Any, error: str) -> None:
    admin.policy_add("kept", policy=writing("a"))
    assert error in admin_error(admin.policy_add, name, policy=policy)
    assert json.loads(admin.policy_info("kept")) == writing("a")


def test_attach_and_detach_succeed_twice(server: ServerProcess, admin: MinioAdmin, iam: Any) -> None:
    user = new_user(server)
    for added in (["readonly", "writeonly"], []):
        reply = admin.attach_policy(["readonly", "writeonly"], user=user.user)
        assert json.loads(reply)["policiesAttached"] == added
    for removed in (["readonly"], []):
        assert json.loads(admin.detach_policy(["readonly"], user=user.user))["policiesDetached"] == removed
    assert "XMinioAdminNoSuchPolicy" in admin_error(admin.detach_policy, ["writeOnly"], user=user.user)
    assert attached(iam, user) == {"writeonly"}


def test_failed_attach_changes_nothing(server: ServerProcess, admin: MinioAdmin, iam: Any) -> None:
    user = new_user(server, {"Action": "kms:*"})
    # "admin" is a policy of BleepStore, and a script may have failed to create its own of this name.
    assert "XMinioAdminNoSuchPolicy" in admin_error(admin.policy_set, "readonly,admin", user=user.user)
    assert "XMinioAdminNoSuchGroup" in admin_error(admin.policy_set, "readonly", group="missing")
    names = [f"many{number}" for number in range(21)]
    for name in names:
        admin.policy_add(name, policy=writing(name))
    assert "PoliciesPerUser: 20" in admin_error(admin.attach_policy, names, user=user.user)
    assert attached(iam, user) == {user.user}
    admin.policy_set(",".join(names[:20]), user=user.user)
    assert attached(iam, user) == set(names[:20])


def test_entities_name_users_and_groups(server: ServerProcess, admin: MinioAdmin, iam: Any) -> None:
    user = new_user(server, {"Action": "kms:*"}).user
    iam.create_group(GroupName="team")
    iam.add_user_to_group(GroupName="team", UserName=user)
    admin.attach_policy([user], group="team")
    result = json.loads(admin.get_policy_entities([user, "missing"], ["team"], [user]))
    team = [{"group": "team", "policies": [user]}]
    assert result["userMappings"] == [{"user": user, "policies": [user], "memberOfMappings": team}]
    assert result["groupMappings"] == team
    assert result["policyMappings"] == [{"policy": user, "users": [user], "groups": ["team"]}]


@pytest.mark.ci
def test_calls_need_the_rights_of_an_administrator(server: ServerProcess, admin: MinioAdmin) -> None:
    user = new_user(server)
    admin.policy_set("readwrite", user=user.user)
    for caller in (user, SECOND):
        other = minio_admin(server.url, caller)
        errors = [
            admin_error(other.policy_add, "new", policy=writing("a")),
            admin_error(other.policy_info, "diagnostics"),
            admin_error(other.policy_list),
            admin_error(other.policy_remove, "missing"),
            admin_error(other.policy_set, "", user=user.user),
            admin_error(other.attach_policy, ["consoleAdmin"], user=user.user),
            admin_error(other.detach_policy, ["readwrite"], user=user.user),
            admin_error(other.get_policy_entities, [], [], []),
        ]
        assert {error.partition(":")[0] for error in errors} == {"403 AccessDenied"}
    session = minio_admin(server.url, request_session(server.url, FIRST))
    assert admin_error(session.policy_set, "consoleAdmin", user=user.user).startswith("403")


@pytest.mark.ci
@pytest.mark.parametrize(
    "statement",
    [
        {"Action": "*", "Resource": "arn:aws:s3:::*"},
        {"NotAction": "s3:GetObject", "Resource": "*"},
        {"NotAction": "s3:GetObject", "NotResource": "arn:aws:s3:::other"},
        {"Action": "admin:ServerInfo"},
    ],
    ids=json.dumps,
)
def test_allow_does_not_open_iam(server: ServerProcess, statement: dict[str, Any]) -> None:
    user = new_user(server, statement)
    assert outcome(connect(server.url, "iam", user).list_users) == "403 AccessDenied"


@pytest.mark.ci
def test_deny_of_admin_action_also_applies_to_iam(server: ServerProcess) -> None:
    user = new_user(server, {"Action": "admin:*"}, {"Effect": "Deny", "Action": "admin:CreatePolicy"})
    iam = connect(server.url, "iam", user)
    inline = {"UserName": user.user, "PolicyName": "more", "PolicyDocument": json.dumps(writing("a"))}
    assert outcome(iam.list_users) == ""
    assert outcome(iam.put_user_policy, **inline) == "403 AccessDenied"


def test_each_admin_action_allows_its_call_and_its_deny_refuses_it(server: ServerProcess) -> None:
    user = new_user(server, {"Action": "kms:*"})
    other = new_user(server).user
    admin = minio_admin(server.url)
    caller = minio_admin(server.url, user)
    calls: list[tuple[str, Callable[[], Any]]] = [
        ("CreateUser", lambda: caller.user_add("delegated", "secret-of-delegated")),
        ("CreateUser", lambda: caller.user_add("delegated", "another-secret")),
        ("GetUser", lambda: caller.user_info("delegated")),
        ("ListUsers", caller.user_list),
        ("DisableUser", lambda: caller.user_disable("delegated")),
        ("EnableUser", lambda: caller.user_enable("delegated")),
        ("ListServiceAccounts", lambda: caller.list_service_account("delegated")),
        ("AddUserToGroup", lambda: caller.group_add("delegates", [other])),
        ("GetGroup", lambda: caller.group_info("delegates")),
        ("ListGroups", caller.group_list),
        ("DisableGroup", lambda: caller.group_disable("delegates")),
        ("EnableGroup", lambda: caller.group_enable("delegates")),
        ("RemoveUserFromGroup", lambda: caller.group_remove("delegates", [other])),
        ("CreatePolicy", lambda: caller.policy_add("delegated", policy=writing("a"))),
        ("CreatePolicy", lambda: caller.policy_add("delegated", policy=writing("b"))),
        ("GetPolicy", lambda: caller.policy_info("delegated")),
        ("ListUserPolicies", caller.policy_list),
        ("AttachUserOrGroupPolicy", lambda: caller.policy_set("delegated", user=other)),
        ("UpdatePolicyAssociation", lambda: caller.detach_policy(["delegated"], user=other)),
        ("DeletePolicy", lambda: caller.policy_remove("delegated")),
        ("DeleteUser", lambda: caller.user_remove("delegated")),
        ("ServerInfo", caller.info),
    ]
    for name, call in calls:
        action = {"Action": f"admin:{name}"}
        admin.policy_add(user.user, policy=document({"Action": "admin:*"}, action | {"Effect": "Deny"}))
        assert admin_error(call).startswith("403 AccessDenied"), name
        admin.policy_add(user.user, policy=document(action))
        assert admin_error(call) == "", name


def test_single_admin_action_gives_no_key_of_the_root_user(server: ServerProcess, admin: MinioAdmin) -> None:
    admin.add_service_account(access_key="of-root", secret_key="secret-of-root")
    user = new_user(server, {"Action": ["admin:CreateUser", "admin:CreateServiceAccount"]})
    assert outcome(add_access_key, server.url, user, UserName=ROOT_HOLDER) == "403 AccessDenied"
    assert outcome(add_access_key, server.url, user, UserName=new_user(server).user) == ""


@pytest.mark.parametrize(("policy", "status"), [("consoleAdmin", 200), ("readwrite", 403)])
def test_console_has_administration_for_console_admin(
    server: ServerProcess, policy: str, status: int
) -> None:
    user = new_user(server)
    other = new_user(server).user
    url = server.console
    minio_admin(server.url).policy_set(policy, user=user.user)
    with httpx.Client(base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False) as console:
        console.post("/sign-in", data={"access_key": user.access_key, "secret_key": user.secret_key})
        assert console.get("/", follow_redirects=True).status_code == 200
        assert {console.get(page).status_code for page in ("/server", "/activity")} == {status}
        assert (other in console.get("/users").text) is (status == 200)
