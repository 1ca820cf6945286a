"""What a row keeps if its file is replaced, copied or damaged."""

import json
import mmap
import os
import shutil
from contextlib import contextmanager

import pytest
from botocore.exceptions import ClientError

from tests.modes.folders.folder_server import write
from tests.modes.folders.unscanned import server  # noqa: F401 - a fixture
from tests.support.status_client import problems
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Unsigned

# ruff: noqa: F811 - the tests use the imported fixture

pytestmark = pytest.mark.system


def publish(server, folder, key, tagging="a=b"):
    server.s3.put_object(Bucket=folder.name, Key=key, Body=b"public", ACL="public-read", Tagging=tagging)
    return folder / key


def anonymous_status(server, path, method="GET"):
    return Unsigned(server).ask(method, f"/{path.parent.name}/{path.name}").status


@pytest.mark.parametrize("finder", ["GET", "HEAD", "rescan"])
def test_new_bytes_are_private(server, folder, finder):
    path = publish(server, folder, "a")
    write(folder / "draft", b"secret").rename(path)
    if finder == "rescan":
        server.run("rescan", then=["--fix", "--bucket", folder.name], status=1)

    assert anonymous_status(server, path, "HEAD" if finder == "HEAD" else "GET") == 403
    assert server.read(folder.name, "a") == b"secret"
    assert server.tags(folder.name, "a") == {}


def test_same_bytes_stay_public(server, folder):
    path = publish(server, folder, "a")
    for change in (
        lambda: path.chmod(0o600),
        lambda: shutil.copy2(path, folder / "copy").rename(path),
        lambda: os.utime(path, (1, 1)),
    ):
        change()
        assert anonymous_status(server, path) == 200
        assert server.tags(folder.name, "a") == {"a": "b"}


def test_tags_stay_that_users_groups_and_sessions_deny(server, folder):
    def deny(key):
        condition = {"StringEquals": {f"s3:ExistingObjectTag/{key}": "1"}}
        statement = {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "*", "Condition": condition}
        return json.dumps({"Version": "2012-10-17", "Statement": [statement]})

    iam = server.iam
    iam.create_user(UserName="reader")
    iam.put_user_policy(UserName="reader", PolicyName="inline", PolicyDocument=deny("user"))
    iam.create_group(GroupName="readers")
    iam.put_group_policy(GroupName="readers", PolicyName="inline", PolicyDocument=deny("group"))
    iam.create_policy(PolicyName="managed", PolicyDocument=deny("managed"))
    server.client(service="sts").get_federation_token(Name="guest", Policy=deny("session"))

    write(publish(server, folder, "a", "user=1&group=1&managed=1&session=1&other=1"), b"secret")

    assert list(server.tags(folder.name, "a")) == ["user", "group", "managed", "session"]


@contextmanager
def silent_writer(server, path):
    """Upload a file, and yield a mapping of it. Writing to a page that is already dirty changes no date."""
    server.s3.put_object(Bucket=path.parent.name, Key=path.name, Body=b"intact")
    with path.open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:
        mapped[0] = mapped[0]
        server.s3.head_object(Bucket=path.parent.name, Key=path.name)
        yield mapped


def test_bit_rot_in_an_uploaded_file_is_damage_until_the_file_is_written(server, folder):
    path = folder / "a"
    with silent_writer(server, path) as mapped:
        mapped[0] = ord("I")

    output = server.run("rescan", then=["--verify", "--fix", "--bucket", folder.name], status=1)
    assert f"damaged {folder.name}/a" in output
    for _ in range(2):
        with pytest.raises(ClientError, match="InternalError"):
            server.read(folder.name, "a")
    wait_for(lambda: folder.name in str(problems(server, "damaged-object")))

    write(path, b"intact")
    assert server.read(folder.name, "a") == b"intact"
    wait_for(lambda: folder.name not in str(problems(server, "damaged-object")))
