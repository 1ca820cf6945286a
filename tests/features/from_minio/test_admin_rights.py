"""What MinIO's admin API and listening must not allow, where they meet keys, denies and public policies."""

import json
from contextlib import closing
from http.client import HTTPConnection
from time import monotonic

import httpx
import pytest
from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.features.from_minio.admin_scene import ALLOWED, DENIED, UNKNOWN_KEY, running_scene
from tests.features.from_minio.event_stream_client import EventStream
from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.query_calls import connect
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.full

READ_ONLY = "arn:aws:iam::aws:policy/read-only"
ALL_CREATED = "events=s3%3AObjectCreated%3A%2A"


@pytest.fixture(scope="module")
def scene(tmp_path_factory):
    with running_scene(tmp_path_factory.mktemp("admin-rights")) as scene:
        yield scene


def presigned(url, pair, method="GET", seconds=600):
    request = AWSRequest(method, url)
    S3SigV4QueryAuth(Credentials(pair.access_key, pair.secret_key), "s3", "us-east-1", seconds).add_auth(
        request
    )
    return request.url


def administrator(scene, *denies):
    return minio_admin(scene.url, scene.user(allow("iam:*"), *denies))


def new_group(scene, *members):
    name = scene.name()
    scene.root.group_add(name, list(members))
    return name


@pytest.mark.ci
@pytest.mark.parametrize(
    "action",
    ["iam:DeleteAccessKey", "iam:DeleteUserPolicy", "iam:DetachUserPolicy", "iam:RemoveUserFromGroup"],
)
def test_user_is_not_removed_if_a_part_of_it_is_protected(scene, action):
    user = scene.user()
    scene.iam.attach_user_policy(UserName=user.user, PolicyArn=READ_ONLY)
    group = new_group(scene, user.user)
    subject = f"group/{group}" if "Group" in action else f"user/{user.user}"
    protection = {**deny(action), "Resource": f"arn:aws:iam::*:{subject}"}
    if "Detach" in action:
        protection["Condition"] = {"ArnEquals": {"iam:PolicyARN": READ_ONLY}}
    assert action in admin_error(administrator(scene, protection).user_remove, user.user)
    assert scene.read(user) == ALLOWED


def test_deny_for_parts_that_a_user_lacks_does_not_prevent_its_removal(scene):
    client = administrator(scene, deny(["iam:DetachUserPolicy", "iam:RemoveUserFromGroup"]))
    assert admin_error(client.user_remove, scene.user().user) == ""


@pytest.mark.ci
@pytest.mark.parametrize("action", ["iam:DeleteGroupPolicy", "iam:DetachGroupPolicy"])
def test_group_is_not_removed_if_its_policies_are_protected(scene, action):
    group = new_group(scene)
    scene.iam.attach_group_policy(GroupName=group, PolicyArn=READ_ONLY)
    scene.iam.put_group_policy(GroupName=group, PolicyName="rights", PolicyDocument=policy(allow("s3:*")))
    assert action in admin_error(administrator(scene, deny(action)).group_remove, group)


@pytest.mark.ci
def test_chosen_access_key_cannot_be_that_of_another(scene):
    client = minio_admin(scene.url, scene.user())
    for taken in (FIRST.access_key, SECOND.access_key, "configured", scene.user().user):
        error = admin_error(client.add_service_account, access_key=taken, secret_key="secret-of-mine")
        assert "already taken" in error
    for taken in (FIRST.access_key, SECOND.access_key, scene.service_account(FIRST).access_key):
        assert admin_error(scene.root.user_add, taken, "secret-of-mine").startswith("403")


@pytest.mark.ci
def test_upload_does_not_get_the_rights_of_the_next_owner_of_its_key(scene):
    user = scene.user()
    pair = {"access_key": scene.name(), "secret_key": "secret-of-key"}
    url = presigned(f"{scene.url}/lake/late", scene.service_account(user, **pair), "PUT")
    with closing(HTTPConnection(scene.url.removeprefix("http://"), timeout=PATIENCE)) as connection:
        headers = {"Content-Length": "4", "Expect": "100-continue"}
        connection.request("PUT", url.removeprefix(scene.url), headers=headers)
        assert connection.sock.recv(1024).startswith(b"HTTP/1.1 100")
        scene.root.user_remove(user.user)
        scene.service_account(FIRST, **pair)
        connection.send(b"data")
        assert connection.getresponse().status == 403


def test_new_secret_key_ends_the_stream_and_the_same_one_does_not(scene):
    user = scene.user()
    with EventStream(scene.url, "lake", user) as stream:
        scene.root.user_add(user.user, user.secret_key)
        scene.write(FIRST)
        assert stream.keys(1) == ["other"]
        scene.root.user_add(user.user, "secret-of-later")
        scene.write(FIRST)
        assert stream.keys(1) == []


def test_disabled_user_loses_its_stream_and_its_presigned_urls(scene):
    user = scene.user()
    key = scene.service_account(user)
    url = presigned(f"{scene.url}/lake/file", key)
    assert httpx.get(url, trust_env=False).status_code == 200
    with EventStream(scene.url, "lake", key) as stream:
        scene.root.user_disable(user.user)
        assert stream.keys() == []
    assert httpx.get(url, trust_env=False).status_code == 403
    assert scene.read(key) == UNKNOWN_KEY


@pytest.mark.ci
def test_stream_ends_when_its_presigned_url_expires(scene):
    def listen():
        url = presigned(f"{scene.url}/lake?{ALL_CREATED}", FIRST, seconds=2)
        deadline = monotonic() + PATIENCE
        with httpx.stream("GET", url, trust_env=False, timeout=PATIENCE) as reply:
            assert all(monotonic() < deadline for _ in reply.iter_raw())
        return reply.status_code == 200

    wait_for(listen, "a request that arrives before the expiry")


@pytest.mark.ci
def test_url_of_version_2_cannot_be_changed_to_listen(scene):
    s3 = connect(scene.url, "s3", FIRST, signature_version="s3")
    url = s3.generate_presigned_url("list_objects", {"Bucket": "lake"})
    assert httpx.get(f"{url}&{ALL_CREATED}", trust_env=False).status_code == 400


@pytest.mark.ci
def test_deny_of_the_list_of_buckets_refuses_listening_to_all(scene):
    with EventStream(scene.url, "", scene.user(deny("s3:ListAllMyBuckets"))) as stream:
        assert f"{stream.status} AccessDenied" == DENIED


@pytest.mark.ci
def test_anonymous_listener_gets_no_metadata_and_ends_with_public_access(scene):
    s3 = connect(scene.url, "s3", FIRST)
    bucket = scene.name()
    s3.create_bucket(Bucket=bucket)
    s3.delete_public_access_block(Bucket=bucket)
    s3.put_bucket_policy(Bucket=bucket, Policy=policy({**allow("s3:List*", bucket), "Principal": "*"}))
    url = f"{scene.url}/{bucket}?{ALL_CREATED}"
    with httpx.stream("GET", url, trust_env=False, timeout=PATIENCE) as reply:
        lines = reply.iter_lines()
        s3.put_object(Bucket=bucket, Key="shown", Metadata={"note": "private"})
        line = next(lines)
        block = {"RestrictPublicBuckets": True}
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
        assert "".join(lines).strip() == ""
    assert json.loads(line)["Records"][0]["s3"]["object"]["key"] == "shown"
    assert "private" not in line
    assert FIRST.access_key not in line
