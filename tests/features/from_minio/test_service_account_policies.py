"""A service account whose policy has no statements has no rights, and ``info`` can be written back."""

import json

import pytest

from tests.features.from_minio.admin_scene import ALLOWED, DENIED, READ, Scene, running_scene
from tests.features.from_minio.mc_program import Mc
from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import add_access_key, connect, outcome, request_session
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess

EMPTY = json.loads(policy())
ALL = (ALLOWED, ALLOWED)
ONLY_READ = (ALLOWED, DENIED)
NONE = (DENIED, DENIED)
WITHOUT_STATEMENTS = ["{}", '{"Version": "2012-10-17"}', policy(), '{"Statement": null}', "null", " "]


@pytest.fixture(scope="module")
def scene(tmp_path_factory):
    with running_scene(tmp_path_factory.mktemp("key-policies")) as scene:
        yield scene


def rights(scene, key):
    return scene.read(key), scene.write(key)


def info(scene, key):
    return json.loads(scene.root.get_service_account(key.access_key))


def edit(scene, key, document):
    scene.root.update_service_account(access_key=key.access_key, policy=document)


def write_back(scene, key):
    edit(scene, key, json.loads(info(scene, key)["policy"]))


def test_key_of_root_with_empty_statement_has_no_permissions_also_after_writing_back(scene):
    key = scene.service_account(FIRST, policy=EMPTY)
    assert rights(scene, key) == NONE
    assert outcome(connect(scene.url, "iam", key).list_users) == DENIED
    write_back(scene, key)
    assert rights(scene, key) == NONE


@pytest.mark.full
def test_edit_keeps_key_that_inherits_and_empty_statement_removes_its_rights(scene):
    key = scene.service_account(FIRST)
    session = request_session(scene.url, key)
    write_back(scene, key)
    assert rights(scene, key) == rights(scene, session) == ALL
    edit(scene, key, EMPTY)
    assert rights(scene, key) == NONE


@pytest.mark.parametrize("document", WITHOUT_STATEMENTS)
def test_sts_and_iam_refuse_policy_without_statements(scene, document):
    role = {"RoleArn": "arn:aws:iam::123456789012:role/any", "RoleSessionName": "job"}
    sts = connect(scene.url, "sts", FIRST)
    assert {
        outcome(sts.assume_role, **role, Policy=document),
        outcome(sts.get_federation_token, Name="job", Policy=document),
        outcome(add_access_key, scene.url, FIRST, UserName="configured", PolicyDocument=document),
        outcome(scene.iam.create_policy, PolicyName="empty", PolicyDocument=document),
    } == {"400 MalformedPolicyDocument"}


def test_keys_of_release_0_4_keep_their_rights_also_after_the_way_back(tmp_path):
    release = environment_of("bc53116", tmp_path / "code")
    server = ServerProcess(tmp_path / "server", settings={"buckets": ["lake"]}, code=release)

    def restart(code):
        server.code = code
        return Scene(server.restart())

    try:
        scene = Scene(server.start())
        server.client().put_object(Bucket="lake", Key="file", Body=b"data")
        wide, narrow = (scene.service_account(FIRST, policy=document) for document in (EMPTY, READ))
        scene = restart({})
        assert [rights(scene, key) for key in (wide, narrow)] == [ALL, ONLY_READ]
        assert [info(scene, key)["impliedPolicy"] for key in (wide, narrow)] == [True, False]
        for key in (wide, narrow):
            write_back(scene, key)
        locked = scene.service_account(FIRST, policy=EMPTY)
        scene = restart(environment_of(LAST_RELEASE, tmp_path / "last-release"))
        write_back(scene, locked)
        assert [rights(scene, key) for key in (wide, narrow, locked)] == [ALL, ONLY_READ, NONE]
    finally:
        server.kill()


@pytest.mark.full
@pytest.mark.system
def test_mc_writes_back_each_kind_of_policy_without_a_change(scene, tmp_path):
    user = scene.user()
    mc = Mc(tmp_path, scene.url)
    file = tmp_path / "policy.json"
    condition = {"Bool": {"aws:SecureTransport": False}, "IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    of_iam = policy(
        allow(["s3:ListBucket", "s3:GetObject"], "lake/*", "lake") | {"Condition": condition},
        deny("*", "secret/*"),
    )
    keys = {
        scene.service_account(user): ALL,
        scene.service_account(user, policy=EMPTY): NONE,
        add_access_key(scene.url, FIRST, UserName=user.user, PolicyDocument=of_iam): ONLY_READ,
    }
    for key, expected in keys.items():
        before = info(scene, key)
        named = ("s3", key.access_key)
        printed = mc("admin", "user", "svcacct", "info", *named, "--policy")
        in_json = json.dumps(mc.json("admin", "accesskey", "info", *named)[0]["policy"])
        for document in (printed, in_json):
            file.write_text(document)
            mc("admin", "user", "svcacct", "edit", *named, "--policy", file.name)
            assert info(scene, key) == before
            assert rights(scene, key) == expected
    for document, expected in ((policy(), NONE), ("{}", ALL)):
        file.write_text(document)
        mc("admin", "user", "svcacct", "edit", *named, "--policy", file.name)
        assert rights(scene, key) == expected
