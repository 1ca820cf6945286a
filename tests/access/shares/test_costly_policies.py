"""While a user without rights sends the most costly policies, others wait little, and memory is bounded."""

import json
import re
from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, deny, policy
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.query_calls import KeyPair, connect, outcome
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Wire

MAX_GROWTH = 100
"""MiB. The key of one encrypted admin call takes 64."""
NOBODY = KeyPair("nobody", "nobody", "secret-of-nobody")
MANY_CHARACTERS = "".join(map(chr, range(0x3400, 0xD000)))
"""A text is compared with a pattern by one row of bits for each of its characters."""
_numbers = count()


@pytest.fixture(scope="module", autouse=True)
def nobody(server):
    minio_admin(server.url).user_add(NOBODY.access_key, NOBODY.secret_key)


@pytest.fixture
def check(server, bystander):
    """Fails if another account waits long during a function, or if the server grows much."""
    process = Path(f"/proc/{server.process.pid}")

    def mebibytes(field):
        with suppress(FileNotFoundError):
            return int(re.findall(rf"{field}:\s+(\d+)", (process / "status").read_text())[0]) / 1024
        return 0  # only Linux has the file

    def check(work):
        with suppress(OSError):
            (process / "clear_refs").write_text("5")  # resets the peak
        before = mebibytes("VmRSS")
        bystander.check(work)
        assert mebibytes("VmHWM") - before < MAX_GROWTH

    return check


def add_key(server, *statements):
    reply = minio_admin(server.url, NOBODY).add_service_account(policy=json.loads(policy(*statements)))
    keys = json.loads(reply)["credentials"]
    return KeyPair(NOBODY.user, keys["accessKey"], keys["secretKey"])


def iam_status(server, caller, **form):
    """The form is not escaped, so that it holds the most characters."""
    wire = Wire(server, FIRST)
    body = "&".join(f"{name}={value}" for name, value in form.items()).encode()
    request = AWSRequest("POST", f"http://{wire.host}/", {"Host": wire.host}, body)
    SigV4Auth(Credentials(caller.access_key, caller.secret_key), "iam", "us-east-1").add_auth(request)
    with wire.connect() as connection:
        connection.send(request_bytes("POST", "/", {**request.headers, "Content-Length": len(body)}, body))
        return connection.reply().status


def patterns(form, number):
    """No earlier request had them, so the server has not cached them."""
    return [form.format(f"{next(_numbers):x}") for _ in range(number)]


def brackets_in_resource():
    resources = patterns("arn:aws:s3:::{}" + "[" * 20_000, 1)
    return [{"Effect": "Deny", "NotAction": "s3:GetObject", "Resource": resources}]


REFUSED = {
    "brackets in action": (lambda: [deny(patterns("s3:{}" + "[" * 20_000, 1))], "no action"),
    "brackets in resource": (brackets_in_resource, "limit is 6144"),
    "open variables": (lambda: [deny("s3:*", "${" * 10_000)], "limit is 6144"),
    "many actions": (lambda: [deny(patterns("s3:*?{}*", 1400))], "limit is 6144"),
    "many statements": (lambda: [deny("s3:*")] * 380, "limit is 6144"),
    "largest body": (lambda: [deny([[]] * 60_000)], "larger than 20 KB"),
}
"""A function for the statements, and a part of the error."""


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=pytest.mark.full if at else ()) for at, name in enumerate(REFUSED)]
)
def test_refused_policy_of_service_account_holds_up_nobody(server, check, name):
    statements, cause = REFUSED[name]

    def work():
        assert cause in admin_error(add_key, server, *statements())

    check(work)


def many_actions():
    return deny(patterns("s3:*e?{}*", 380))


def many_resources():
    return allow("s3:*", *patterns("*a?{}*", 240))


def many_conditions():
    """Each condition needs an action that has its key, and only the last pattern matches one."""
    keys = dict.fromkeys(patterns("s3:ExistingObjectTag/{}", 95), "a")
    actions = [*patterns("s3:*{}*", 230), "s3:PutObjectVersionTagging"]
    return deny(actions) | {"Condition": {"StringEquals": keys}}


@pytest.mark.parametrize(
    "statement",
    [many_conditions, *(pytest.param(one, marks=pytest.mark.full) for one in (many_actions, many_resources))],
)
def test_largest_accepted_policy_and_its_first_use_hold_up_nobody(server, check, statement):
    def work():
        client = connect(server.url, "s3", add_key(server, statement()))
        assert outcome(client.get_object, Bucket="bystander", Key="a" * 1000) == "403 AccessDenied"

    check(work)


@pytest.fixture(scope="module")
def searching_key(server):
    """A key whose policy searches inside the resource of each call."""
    return add_key(server, {"Effect": "Deny", "NotAction": "s3:PutObject", "Resource": "arn:aws:s3:::*a?b*"})


@pytest.mark.parametrize(
    ("form", "status"),
    [
        ({"Action": "GetPolicy", "PolicyArn": "arn:aws:s3:::" + MANY_CHARACTERS * 2}, 400),
        ({"Action": "GetUser", "Tags.member.1.Key": "a", "Tags.member.1.Value": MANY_CHARACTERS}, 400),
        ({"Action": "GetUser", **{f"TagKeys.member.{n}": n for n in range(1, 990)}}, 409),
    ],
    ids=["resource", "value of tag", "number of tags"],
)
def test_long_parameter_of_iam_is_refused_before_policies_read_it(server, check, searching_key, form, status):
    def work():
        assert iam_status(server, searching_key, **form) == status

    check(work)


def test_long_name_in_simulation_is_refused_before_it_replaces_variables(server, check):
    form = {
        "Action": "SimulateCustomPolicy",
        "ActionNames.member.1": "s3:GetObject",
        "PolicyInputList.member.1": policy(allow("s3:*", "${aws:username}" * 1000)),
    }

    def work():
        assert iam_status(server, FIRST, **form, CallerArn="user/" + "a" * 100_000) == 400
        assert iam_status(server, FIRST, **form, CallerArn="user/" + "a" * 128) == 200

    check(work)
